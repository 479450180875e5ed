// SPDX-License-Identifier: BSD-3-Clause
// Connection: one client, from its handshake to its close.
#pragma once

#include <optional>

#include "tools/gate/certificates.h"
#include "tools/gate/client_socket.h"
#include "tools/gate/options.h"
#include "tools/gate/queues.h"
#include "tools/gate/registrations.h"
#include "tools/gate/router_socket.h"
#include "tools/gate/router_watch.h"
#include "tools/gate/shares.h"
#include "tools/gate/socket_check.h"
#include "tools/gate/sources.h"
#include "tools/gate/turns.h"
#include "tools/gate/upgrade.h"

namespace posthaste::gate {

class Connection;

// What all connections share.
struct Common {
    const Options& options;
    const std::optional<Certificates>& certificates;
    RouterWatch& router;
    std::function<void(Connection&)> destroy;
    Shares<Connection> open{options.connections_max};
    Shares<Connection> handshakes{options.handshakes_max};  // and those that are closing
    Turns turns{};
    Queues queues{};
    Sources::Owners owners{};
    Registrations registrations{options.agents_per_address_max};
    RouterSocket::Addresses addresses{};
    Counters counters{};
    link::Time message_at{};  // of the last message between agents
};

class Connection {
  public:
    // It takes a place among the handshakes. `tls` is an SSL, which it takes over; or null.
    Connection(Common& common,
               controlplane::Descriptor accepted,
               link::SocketAddress peer,
               void* tls);
    ~Connection();
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    // Tells an open one the reason. The connection is destroyed a moment later.
    void close(close_code code, const std::string& reason);

    // Closes the connection if its certificate is revoked, has expired or has lost its CA. False:
    // it was closed.
    bool review_certificate();

    [[nodiscard]] std::time_t certificate_expires_at() const { return certificate_expires_at_; }

    [[nodiscard]] bool is_open() const { return phase_ == Phase::open; }

    // The client's real address, with its port unless a proxy has told it.
    [[nodiscard]] const std::string& client() const { return client_; }

    [[nodiscard]] const std::string& subject() const { return subject_; }

    // The address that the router sees.
    [[nodiscard]] std::string source() const { return udp_.own_address().to_text(); }

    [[nodiscard]] std::vector<routing::AgentId> agents() const {
        return sources_ ? sources_->owned() : std::vector<routing::AgentId>();
    }

  private:
    enum class Phase : std::uint8_t { tls, request, open, closing };

    void await_turn();
    [[nodiscard]] bool refuses_proxy_protocol();
    void go_on_opening();
    [[nodiscard]] std::optional<HttpRefusal> find_place();
    void upgrade(const char* head);
    void read_client();
    void send_to_router(RouterSocket::Frame frames);
    [[nodiscard]] bool allows(RouterSocket::Frame frame, link::Time now);
    void mark_register(RouterSocket::Frame frame, link::Time now);
    void refuse_register(FrameBytes frame);
    void follow(FrameBytes response, link::Time now);
    [[nodiscard]] bool is_socket_conflict(FrameBytes frame) const;
    void read_router();
    [[nodiscard]] bool replace_socket();
    void repeat_register();
    void announce_departure();
    void expire();
    void settle();
    void check_life();
    void refuse(Refusal reason, const std::string& text);

    Common& common_;
    Phase phase_ = Phase::tls;
    IpAddress peer_;  // of the TCP connection, so it may be a proxy's
    IpAddress holder_;
    std::string client_;
    std::string subject_;
    std::time_t certificate_expires_at_ = Validity::kNever;
    std::string first_bytes_;
    std::optional<Shares<Connection>::Place> place_;
    std::optional<Sources> sources_;
    SocketCheck socket_check_;
    ClientSocket socket_;
    RouterSocket udp_;
    link::DescriptorWatch udp_readable_;
    link::Timer timer_;
    link::Timer age_limit_;
    bool is_trusted_ = false;
    std::uint8_t replacements_ = 0;        // of the UDP socket since the last acknowledged register
    bool has_sent_only_registers_ = true;  // so each error or cookie responds to a register
    std::size_t counted_bytes_ = 0;        // in the Queues
    std::uint8_t checks_ = 0;              // of its life without a registration, or without bytes
};

}  // namespace posthaste::gate
