// SPDX-License-Identifier: BSD-3-Clause
// HandoverModule: the side of the running router in a replacement. It gives its sessions to the new
// process while it forwards, and learns whether that process has started. Control thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/core/module.h"
#include "controlplane/files/descriptor.h"
#include "controlplane/handover/session_feed.h"
#include "controlplane/store/store_module.h"

namespace posthaste::controlplane {

class HandoverModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        const routing::Rib& rib;
        const routing::Fib& fib;
        StoreModule& store;
    };

    static constexpr std::array kPhases{Phase::upkeep};

    explicit HandoverModule(const Parts& parts);
    ~HandoverModule() override;

    // The router's X25519 key. It must outlive the last cycle.
    void pass_on(const routing::Bytes32& exchange_secret) noexcept {
        exchange_secret_ = &exchange_secret;
    }

    // From now on a new process may connect. The caller holds the instance lock. An error is only
    // logged.
    void listen();

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    void add_wakers(std::vector<Waker>& wakers) const override;
    void stop() override;

    // Call it between two cycles. True: the new process has all sessions as they are, and waits for
    // the ports. No cycle may follow.
    [[nodiscard]] bool try_to_hand_over();

    [[nodiscard]] bool has_handed_over() const noexcept { return handed_over_; }

    // Call it when the workers have stopped. After a handover, it sends the last replay counters.
    void send_last_keys();

    enum class Successor : std::uint8_t {
        forwards,
        failed,
        unknown,  // this process was told to end before it knew
    };

    // Call it when everything is released. Waits until the new process forwards or has ended.
    [[nodiscard]] Successor await_successor() const;

  private:
    void accept();
    void stop_listening();
    // These two return false if the connection has ended.
    [[nodiscard]] bool receive();
    [[nodiscard]] bool send();
    void give_up(const std::string& why);

    Parts parts_;
    const routing::Bytes32* exchange_secret_ = nullptr;
    Descriptor epoll_;
    Descriptor listener_;
    Descriptor successor_;
    std::optional<SessionFeed> feed_;  // while successor_ is open
    std::string unsent_;
    bool asked_ = false;  // to hand over
    bool handed_over_ = false;
};

}  // namespace posthaste::controlplane
