// SPDX-License-Identifier: BSD-3-Clause
// RouterSocket: the UDP socket of one connection. When it is closed, the router gets "port
// unreachable" for its next frame.
#pragma once

#include <functional>
#include <span>

#include "controlplane/files/descriptor.h"
#include "tools/daemon/address.h"
#include "tools/daemon/events.h"
#include "tools/gate/counters.h"

namespace posthaste::gate {

class RouterSocket {
  public:
    using Frame = std::span<std::uint8_t>;

    enum class Verdict : std::uint8_t { pass, drop, held };  // a held frame is offered again

    // To a router on loopback, each socket has an address of its own, and so is a host of its own.
    // Other sockets differ only in their ports.
    class Addresses {
      public:
        Addresses();

      private:
        friend class RouterSocket;

        std::uint32_t next_;
    };

    RouterSocket(Addresses& addresses, Counters& counters)
        : addresses_(addresses), counters_(counters) {}

    // Returns 0 or an errno. An open socket is replaced by one with another address or port, and
    // stays open if that fails.
    [[nodiscard]] int open(const link::SocketAddress& router);

    [[nodiscard]] int reopen() { return open(router_); }

    void close() { socket_.reset(); }

    [[nodiscard]] int descriptor() const { return socket_.get(); }

    [[nodiscard]] const link::SocketAddress& own_address() const { return own_; }

    // Sends those of the whole frames that `filter` passes.
    void send(Frame frames, const std::function<Verdict(Frame)>& filter);
    // Reads one batch, and passes each frame, without the marks and padding of shared datagrams.
    void receive(const std::function<void(Frame)>& take);

  private:
    struct TxBurst;

    void flush(TxBurst& burst);
    void send_individually(std::span<const std::uint8_t> frames);
    void cut(Frame datagram, const std::function<void(Frame)>& take);

    Addresses& addresses_;
    Counters& counters_;
    controlplane::Descriptor socket_;
    link::SocketAddress own_;
    link::SocketAddress router_;
    // Some ways lose trains without an error. Loopback and a socket port that shares do not.
    bool uses_gso_ = false;
    bool gso_failed_ = false;
    bool shares_datagrams_ = false;  // as the router's last ack says
    bool is_loopback_ = false;
};

}  // namespace posthaste::gate
