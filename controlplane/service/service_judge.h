// SPDX-License-Identifier: BSD-3-Clause
// ServiceJudge: decides what this router can do for agents, and whether a better router is there.
// Pure.
//
// A router is cut off if it has not joined its cluster yet, or if there are other routers and it
// reaches none of them on the fabric. That alone moves no agent, since the others may be dead or
// cut off too. A better router must show itself:
// - it answers on the management network that it reaches a third router;
// - it serves a shared address with its full priority;
// - it tests its path to this router, which has not joined the cluster.
//
// A router with a hung transmit queue that it can neither repair nor avoid still delivers some
// messages. It counts as cut off only while another router reports that it is healthy.
#pragma once

#include <cstdint>
#include <optional>

#include "controlplane/shared_address/virtual_router.h"
#include "routing/frame/message.h"

namespace posthaste::controlplane {

struct ServiceFacts {
    bool in_cluster = true;     // false: it has not read another router's claims yet, or has left
    bool may_be_first = false;  // it has no seeds, so it is its own cluster unless others know it
    bool others_expected = false;    // routers that have not left
    bool reaches_other = false;      // on the fabric
    bool lacks_sessions = false;     // there are members, but it exchanges claims with none
    bool hears_able_master = false;  // of a shared address
    std::uint64_t path_tests = 0;    // that it has answered since the start
    bool is_impaired = false;        // messages must pass a port that resets have not repaired
    bool has_hung_queue = false;     // in the last second
};

struct ServiceState {
    routing::RouterCondition condition = routing::RouterCondition::well;
    Fitness fitness = Fitness::able;
    bool gives_agents_away = false;

    friend bool operator==(const ServiceState&, const ServiceState&) = default;
};

class ServiceJudge {
  public:
    // When the whole fabric fails, routers notice it up to one path test apart. So an answer counts
    // only if it is confirmed after this time.
    static constexpr std::uint64_t kConfirmMs = 150;
    static constexpr std::uint64_t kAnswerMs = 300;  // then the others count as silent
    static constexpr std::uint64_t kValidMs = 700;   // of an answer, or a path test
    // A router has so long to join. By then, a master that is cut off has lowered its priority,
    // too.
    static constexpr std::uint64_t kPatienceMs = 1'000;
    static constexpr std::uint64_t kHealthyMs = 2'000;  // for which such an answer counts

    // Another router's answer to the question whether it reaches a third one.
    void take_answer(bool is_able, std::uint64_t now_ms) noexcept;
    [[nodiscard]] ServiceState judge(const ServiceFacts& facts, std::uint64_t now_ms) noexcept;

    // Another router accepts agents and has no stalled queue in their way.
    void note_healthy_router(std::uint64_t now_ms) noexcept {
        healthy_until_ms_ = now_ms + kHealthyMs;
    }

    [[nodiscard]] bool yields_for_stall() const noexcept { return yields_for_stall_; }

  private:
    struct Answers {
        std::optional<std::uint64_t> first_able_ms;  // of an unbroken series
        std::optional<std::uint64_t> last_able_ms;
        std::optional<std::uint64_t> last_unable_ms;
    };

    std::optional<std::uint64_t> cut_off_since_ms_;
    Answers answers_;
    std::uint64_t path_tests_ = 0;
    std::optional<std::uint64_t> tested_ms_;
    std::uint64_t healthy_until_ms_ = 0;
    bool yields_for_stall_ = false;
};

}  // namespace posthaste::controlplane
