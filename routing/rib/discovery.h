// SPDX-License-Identifier: BSD-3-Clause
// Discovery: decides which unknown agents and capabilities to ask other routers about.
//
// Control thread only. A pure state machine: time is an argument; if the clock goes back, it stands
// still. Lcores report unknown agents. Discovery requests each once and waits until a router knows
// it, all asked routers have denied it, its claim arrives, or the timeout. An agent that all
// routers denied is not requested again before the timeout. A rate limit covers all requests. The
// caller sends the requests that take_requests() returns; if there is no other router, they time
// out. At most in_flight_max agents are waited for; one more displaces the oldest. Capabilities are
// handled like agents, by their keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "routing/base/sender_shares.h"
#include "routing/base/shared_rate.h"
#include "routing/lookup/lookup_counters.h"
#include "routing/rib/aging_ids.h"

namespace posthaste::routing {

struct DiscoveryOptions {
    std::uint32_t in_flight_max = 4'096;
    std::uint32_t requests_per_second = 1'000;  // also the largest burst
    std::uint32_t timeout_ms = 1'000;
    // Ports share the requests per second; `places` is ignored.
    ShareLimits sharing{};
    // Only for answer_times(), since most answers take less than a millisecond. Null: no times.
    std::uint64_t (*now_ns)() noexcept = nullptr;
};

// wanted == requested + suppressed + rate_limited + refused. requested == in flight + answered +
// unanswered + displaced.
struct DiscoveryCounts {
    std::uint64_t wanted = 0;
    std::uint64_t requested = 0;
    std::uint64_t suppressed = 0;    // requested already, or denied by all routers shortly before
    std::uint64_t rate_limited = 0;  // may be requested later
    std::uint64_t refused = 0;       // no valid agent id, or requests are disabled
    std::uint64_t answered = 0;
    std::uint64_t found = 0;  // part of `answered`: the agent exists
    std::uint64_t unanswered = 0;
    std::uint64_t displaced = 0;  // the table was full
    std::uint64_t late = 0;       // answers that came when the agent was not waited for
};

class Discovery {
  public:
    explicit Discovery(const DiscoveryOptions& options,
                       const KeyHash::Key& key = KeyHash::random_key());
    Discovery(const Discovery&) = delete;
    Discovery& operator=(const Discovery&) = delete;

    // Changes DiscoveryOptions::sharing.
    void share(const ShareLimits& sharing);

    // True: a request will be sent; it is in the next take_requests(). `user`: number of the port
    // that has a message for the agent. `sender`: of that message; it has a share of its port's
    // rate.
    bool want(const AgentId& agent,
              std::uint64_t now_ms,
              std::size_t user = 0,
              const ShareUser* sender = nullptr);
    // Records how many routers were asked; 0: no router has the agent. Ignored if it is not waited
    // for any more.
    void asked(const AgentId& agent, std::size_t routers);
    // A router knows the agent.
    void answered(const AgentId& agent);
    // An asked router does not know the agent. True: it was the last one, so no router has it.
    bool denied(const AgentId& agent);
    // The agent has become known in any way. O(1), and free of cost while there are no requests.
    void known(const AgentId& agent);
    // Ends requests whose timeout is over.
    void advance(std::uint64_t now_ms);
    // New requests since the last call that are still needed, in order.
    [[nodiscard]] std::vector<AgentId> take_requests();

    // Whether an answer is still expected.
    [[nodiscard]] bool waits_for(const AgentId& agent) const { return waiting_.contains(agent); }

    // Whether all asked routers denied the agent a short time ago.
    [[nodiscard]] bool is_nowhere(const AgentId& agent) const { return nowhere_.contains(agent); }

    [[nodiscard]] std::uint32_t in_flight() const noexcept {
        return static_cast<std::uint32_t>(waiting_.size());
    }

    [[nodiscard]] const DiscoveryOptions& options() const noexcept { return options_; }

    [[nodiscard]] const DiscoveryCounts& counts() const noexcept { return counts_; }

    // From a request to its answer.
    [[nodiscard]] const LookupTimes& answer_times() const noexcept { return answer_times_; }

  private:
    struct Asked {
        bool taken = false;       // returned by take_requests()
        std::size_t routers = 0;  // asked routers that have not denied it yet
        std::uint64_t at_ns = 0;
    };

    struct Nothing {};

    [[nodiscard]] bool take_share(std::size_t user, const ShareUser& sender);
    bool end(const AgentId& agent, bool is_found);

    DiscoveryOptions options_;
    SharedRate rate_;
    std::vector<FairRate> senders_;  // by user
    AgingIds<Asked> waiting_;        // requests not taken yet come last
    AgingIds<Nothing> nowhere_;      // denied by all routers
    std::uint64_t now_ms_ = 0;
    DiscoveryCounts counts_;
    LookupTimes answer_times_;
};

}  // namespace posthaste::routing
