// SPDX-License-Identifier: BSD-3-Clause
// Agent: the client library in the event loop.
#pragma once

#include <posthaste.h>

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/daemon/events.h"
#include "tools/link/base/id.h"

namespace posthaste::link {

struct AgentOptions {
    std::vector<std::string> routers;
    std::uint16_t port = 0;
    bool spread = false;
    std::string name;
    std::string key_file;
    std::string secret_file;
    std::string ca_file;
    std::string cert_file;
    std::string cert_key_file;

    // As the library takes them after the address of a gate; empty: none.
    [[nodiscard]] std::string tls_files() const;
    // For messages: without credentials.
    [[nodiscard]] std::string router_list() const;
};

// Routers know no such destination, or know that it has ended.
[[nodiscard]] constexpr bool is_missing(ph_error error) {
    return error == PH_UNKNOWN_AGENT || error == PH_UNKNOWN_CAPABILITY || error == PH_NO_PROVIDER;
}

class Agent {
  public:
    using Ticket = std::uint64_t;
    // The data are those of the answer, or the text of a failure.
    using Answered = std::function<void(ph_error, const Id& from, std::string_view data)>;
    using Listed = std::function<void(const std::vector<ph_provider>&, ph_error)>;

    // Each may be left empty.
    struct Events {
        std::function<void(ph_state, ph_error)> state;
        std::function<void(ph_error)> offers_changed;
        std::function<void(const ph_message&)> request;
        std::function<void(const ph_datagram&)> datagram;
        std::function<void(const ph_refusal&)> refusal;
    };

    Agent();

    // Begins to register. It may be called again, but not from within an event.
    [[nodiscard]] std::expected<void, std::string> open(const AgentOptions& options,
                                                        const ph_key& key);
    // Deregisters. The state PH_ENDED follows.
    void end();

    [[nodiscard]] Id id() const { return id_of(ph_core_id(core_)); }

    [[nodiscard]] bool is_registered() const { return state_ == PH_REGISTERED; }

    [[nodiscard]] Time registered_at() const { return registered_at_; }

    // No name of a router has resolved, although that may have changed since.
    [[nodiscard]] bool has_missed_names() const { return has_missed_names_; }

    // The router's last reason for a refusal, which is then forgotten. Empty: it gave none.
    [[nodiscard]] std::string take_reason() { return std::exchange(reason_, {}); }

    // The same, or else the name of the error.
    [[nodiscard]] std::string take_reason(ph_error error);

    [[nodiscard]] const std::string& why_incomplete() const { return why_incomplete_; }

    ph_error offer(const std::string& capability);
    void withdraw(const std::string& capability);
    void drain();

    Ticket ask(const ph_address& to, std::string_view data, Duration timeout, Answered answered);
    // With PH_INCOMPLETE the list is partial. After another error it is empty.
    Ticket list_providers(const std::string& capability, Duration timeout, Listed listed);
    void forget(Ticket ticket);
    void reply(const ph_message& request, std::string_view data, bool failed);

    ph_error send_datagram(const ph_datagram& datagram, Time now);
    [[nodiscard]] std::size_t datagram_bytes(const Id& to) const;
    [[nodiscard]] Time datagrams_wait_until(Time now) const;

    Events on;

  private:
    // The core, for a call after which it has work.
    ph_core* changed_core();
    Ticket await(Ticket ticket, Answered answered);
    void work();
    void take(const ph_event& event);

    std::unique_ptr<ph_sockets, decltype(&ph_sockets_close)> sockets_{nullptr, ph_sockets_close};
    ph_core* core_ = nullptr;
    DescriptorWatch readable_;
    Task work_;
    Timer due_;
    std::map<Ticket, Answered> waiting_;
    ph_state state_ = PH_NEW;
    Time registered_at_;
    std::string reason_;
    bool has_missed_names_ = false;
    std::string why_incomplete_;
};

}  // namespace posthaste::link
