// SPDX-License-Identifier: BSD-3-Clause
// ClientSocket: an accepted TCP connection in the event loop, for a WebSocket or one HTTP request.
#pragma once

#include <string_view>

#include "controlplane/files/descriptor.h"
#include "tools/daemon/events.h"
#include "tools/gate/websocket.h"

namespace posthaste::gate {

class ClientSocket {
  public:
    struct Events {
        link::Callback readable;
        link::Callback sent;    // a part of the queue has left, or the stream has ended
        link::Callback closed;  // after close(); it must destroy the socket
    };

    ClientSocket(controlplane::Descriptor accepted, Events events);
    ~ClientSocket();
    ClientSocket(const ClientSocket&) = delete;
    ClientSocket& operator=(const ClientSocket&) = delete;

    [[nodiscard]] websocket* web() { return &web_; }

    [[nodiscard]] tcp_stream* tcp() { return &web_.tcp; }

    [[nodiscard]] std::size_t queued() const { return tcp_queued(&web_.tcp); }

    void watch_input(bool wanted);

    void write(std::string_view text) { tcp_write(tcp(), text.data(), text.size()); }

    // Sends what the kernel takes of the queue, and the rest later.
    void flush();
    // Sends the queue, and waits a moment for the client to close. Bytes that are left unread would
    // cause a reset, and the client could lose the reason.
    void close(link::Duration patience);

  private:
    void discard_input();

    websocket web_{};
    Events events_;
    bool is_closing_ = false;
    link::DescriptorWatch readable_;
    link::DescriptorWatch writable_;
    link::Timer closed_;
};

}  // namespace posthaste::gate
