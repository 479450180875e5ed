// SPDX-License-Identifier: BSD-3-Clause
// Sockets of libzmq that drop no message, for its clients and its proxy.
#pragma once

#include <zmq.h>

#include <stdexcept>
#include <string>

namespace message_load {

inline void require_zeromq(bool done) {
    if (!done) {
        throw std::runtime_error(std::string("libzmq: ") + zmq_strerror(zmq_errno()));
    }
}

inline void* zeromq_context() {
    static void* const context = zmq_ctx_new();
    return context;
}

inline void set_option(void* socket, int option, int value) {
    require_zeromq(zmq_setsockopt(socket, option, &value, sizeof value) == 0);
}

// At the limit of their queues, PUSH and PULL wait. The other types would drop, so they get none.
inline void* zeromq_socket(int type) {
    void* const socket = zmq_socket(zeromq_context(), type);
    require_zeromq(socket != nullptr);
    const int queued_max = type == ZMQ_PUSH || type == ZMQ_PULL ? 10'000 : 0;
    set_option(socket, ZMQ_SNDHWM, queued_max);
    set_option(socket, ZMQ_RCVHWM, queued_max);
    return socket;
}

}  // namespace message_load
