// SPDX-License-Identifier: BSD-3-Clause
// The back end for libzmq, whose server is zeromq-proxy. Requests use DEALER sockets, streams PUSH
// and PULL, and messages to all XPUB and SUB.
#include <unistd.h>
#include <zmq.h>

#include <stdexcept>

#include "tools/benchmark/messages/client.h"
#include "tools/benchmark/messages/clock.h"
#include "tools/benchmark/messages/zeromq_socket.h"

namespace message_load {
namespace {

class ZeromqClient final : public Client {
  public:
    ZeromqClient(const Settings& settings, std::size_t index, Reader& reader)
        : settings_(settings), reader_(reader), socket_(zeromq_socket(type())) {
        set_option(socket_, ZMQ_IMMEDIATE, 1);  // it is writable only when it is connected
        if (!settings.receives) {
            set_option(socket_, ZMQ_RCVTIMEO, kTimeoutMs);
            set_option(socket_, ZMQ_SNDTIMEO, kTimeoutMs);
        }
        const std::string url = "tcp://" + settings.host + ":" + std::to_string(settings.port);
        require_zeromq(zmq_connect(socket_, url.c_str()) == 0);
        if (type() == ZMQ_SUB) {
            subscribe("");
            subscribe(settings.name + std::to_string(getpid()) + "/" + std::to_string(index));
        } else if (type() == ZMQ_XPUB) {
            await_subscribers();
        } else if (type() != ZMQ_PULL) {
            zmq_pollitem_t writable{socket_, 0, ZMQ_POLLOUT, 0};
            if (zmq_poll(&writable, 1, kTimeoutMs) != 1) {
                throw std::runtime_error("libzmq: no connection");
            }
        }
    }

    std::string address() const override { return settings_.name; }

    void serve() override {
        while (take(0) || zmq_errno() == EINTR) {
        }
    }

    bool request(Bytes message) override { return send(message) && take(0); }

    bool ask(Bytes message) override { return send(message); }

    // The descriptor tells only of changes, so it is awaited only when no message is left.
    void work(std::int64_t until_ns) override {
        int descriptor = kNoDescriptor;
        std::size_t bytes = sizeof descriptor;
        zmq_getsockopt(socket_, ZMQ_FD, &descriptor, &bytes);
        if (take(ZMQ_DONTWAIT) || await_readable(descriptor, until_ns)) {
            while (take(ZMQ_DONTWAIT)) {
            }
        }
    }

    bool send(Bytes message) override {
        return zmq_send(socket_, message.data(), message.size(), 0) >= 0;
    }

    // The library's thread sends the rest, while the process waits for the receivers.
    bool flush() override { return true; }

    void end() override { zmq_ctx_shutdown(zeromq_context()); }

  private:
    int type() const {
        if (settings_.requests) {
            return ZMQ_DEALER;
        }
        if (settings_.to == To::all) {
            return settings_.receives ? ZMQ_SUB : ZMQ_XPUB;
        }
        return settings_.receives ? ZMQ_PULL : ZMQ_PUSH;
    }

    void subscribe(const std::string& topic) {
        require_zeromq(zmq_setsockopt(socket_, ZMQ_SUBSCRIBE, topic.data(), topic.size()) == 0);
    }

    // Messages to all are dropped until the subscriptions have reached their sender. So each
    // receiver also subscribes to a topic of its own, and the sender counts these.
    void await_subscribers() {
        const std::string awaited = '\1' + settings_.name;
        std::string said(awaited.size(), '\0');
        for (std::size_t count = 0; count < settings_.receivers;) {
            const int bytes = zmq_recv(socket_, said.data(), said.size(), 0);
            require_zeromq(bytes >= 0);
            count += static_cast<std::size_t>(bytes) > awaited.size() && said == awaited ? 1 : 0;
        }
    }

    // A request comes in two parts: the caller's address, and the data.
    bool take(int flags) {
        zmq_msg_t part;
        zmq_msg_init(&part);
        const bool came = zmq_msg_recv(&part, socket_, flags) >= 0;
        if (came && settings_.requests && settings_.receives) {
            zmq_msg_send(&part, socket_, zmq_msg_more(&part) != 0 ? ZMQ_SNDMORE : 0);
        } else if (came) {
            reader_.read(
                {static_cast<const std::uint8_t*>(zmq_msg_data(&part)), zmq_msg_size(&part)});
        }
        zmq_msg_close(&part);
        return came;
    }

    const Settings& settings_;
    Reader& reader_;
    void* socket_;
};

const bool kHasZeromq = add_library<ZeromqClient>("zeromq");

}  // namespace
}  // namespace message_load
