// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/service/service_judge.h"

#include <utility>

namespace posthaste::controlplane {

using routing::RouterCondition;

namespace {

bool is_valid(std::optional<std::uint64_t> at_ms, std::uint64_t now_ms) noexcept {
    return at_ms && now_ms < *at_ms + ServiceJudge::kValidMs;
}

}  // namespace

void ServiceJudge::take_answer(bool is_able, std::uint64_t now_ms) noexcept {
    if (!is_able) {
        answers_.last_unable_ms = now_ms;
        return;
    }
    if (!is_valid(answers_.last_able_ms, now_ms)) {
        answers_.first_able_ms = now_ms;
    }
    answers_.last_able_ms = now_ms;
}

ServiceState ServiceJudge::judge(const ServiceFacts& facts, std::uint64_t now_ms) noexcept {
    if (std::exchange(path_tests_, facts.path_tests) != facts.path_tests) {
        tested_ms_ = now_ms;
    }
    // After a PAUSE storm, routers recover at different times. That must not start a failover.
    yields_for_stall_ = facts.is_impaired && now_ms < healthy_until_ms_ &&
                        (yields_for_stall_ || facts.has_hung_queue);
    if (yields_for_stall_) {
        return {RouterCondition::cut_off, Fitness::yields, true};
    }
    const bool is_tested = is_valid(tested_ms_, now_ms);
    const bool in_cluster =
        facts.in_cluster || (facts.may_be_first && (facts.reaches_other || !is_tested));
    if (facts.reaches_other || (in_cluster && !facts.others_expected)) {
        cut_off_since_ms_.reset();
        answers_ = {};
        return in_cluster && !facts.lacks_sessions
                   ? ServiceState{}
                   : ServiceState{RouterCondition::no_moves, Fitness::keeps};
    }
    cut_off_since_ms_ = cut_off_since_ms_.value_or(now_ms);
    const std::uint64_t cut_off_ms = now_ms - *cut_off_since_ms_;
    if (!in_cluster && cut_off_ms < kPatienceMs) {
        return {RouterCondition::no_moves, Fitness::keeps};
    }
    const bool says_able = is_valid(answers_.last_able_ms, now_ms) &&
                           *answers_.last_able_ms >= *answers_.first_able_ms + kConfirmMs;
    const bool says_unable = is_valid(answers_.last_unable_ms, now_ms);
    const bool better = says_able ||
                        (facts.hears_able_master && !says_unable && cut_off_ms >= kPatienceMs) ||
                        (!in_cluster && is_tested);
    // Without word from the others, VRRP finds out whether one of them is able.
    const bool yields = better || (!says_unable && cut_off_ms >= kAnswerMs);
    return {RouterCondition::cut_off, yields ? Fitness::yields : Fitness::keeps, better};
}

}  // namespace posthaste::controlplane
