// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/policy/scan_timer.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <system_error>
#include <utility>

#include "routing/policy/scan_costs.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kScanTimingsMax = 4;
constexpr std::size_t kCostliestRulesShown = 5;
// Counted from the command, so that a waiting command does not take longer.
constexpr std::chrono::seconds kScanTimingLimit{5};

struct ScanTiming {
    Json answer;
    bool is_done = false;
    std::atomic<bool> is_abandoned{false};  // the only member that the timing thread reads
};

class ScanTimingReply final : public StreamingReply {
  public:
    explicit ScanTimingReply(std::shared_ptr<ScanTiming> timing) : timing_(std::move(timing)) {}

    ~ScanTimingReply() override { timing_->is_abandoned = true; }

    [[nodiscard]] std::optional<Answer> next() override {
        return timing_->is_done ? std::optional(Answer{std::move(timing_->answer)}) : std::nullopt;
    }

    [[nodiscard]] bool is_endless() const override { return false; }

  private:
    std::shared_ptr<ScanTiming> timing_;
};

std::uint64_t scan_clock_ns() {
    const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(now.count());
}

void put_scan_costs(const routing::PolicySet& set, const routing::ScanCosts& costs, Json& answer) {
    answer["scan_ns"] = costs.scan_ns;
    answer["timed_rules"] = costs.rules.size();
    const std::size_t shown = std::min(costs.rules.size(), kCostliestRulesShown);
    for (const routing::RuleCost& cost : std::span(costs.rules).first(shown)) {
        answer["costliest"].push_back({{"policy", set.policies()[set.policy_of(cost.rule)].name},
                                       {"rule", set.rule(cost.rule).expression.text},
                                       {"where", set.rule(cost.rule).where},
                                       {"scan_ns", cost.scan_ns}});
    }
}

}  // namespace

Reply ScanTimer::add_times(Json answer,
                           std::shared_ptr<const routing::PolicySet> set,
                           std::vector<std::uint8_t> payload) {
    answer["scan_ns"] = nullptr;
    answer["rules"] = set == nullptr ? 0 : set->rule_count();
    answer["timed_rules"] = 0;
    answer["costliest"] = Json::array();
    if (set == nullptr || !start_thread()) {
        return {std::move(answer)};
    }
    const auto timing = std::make_shared<ScanTiming>();
    timing->answer = std::move(answer);
    const auto deadline = std::chrono::steady_clock::now() + kScanTimingLimit;
    auto job = [timing, deadline, set = std::move(set), payload = std::move(payload)]() mutable {
        auto costs = routing::measure_scan_costs(*set, payload, scan_clock_ns, [&] {
            return !timing->is_abandoned && std::chrono::steady_clock::now() < deadline;
        });
        // The completion takes the set along, because the control thread must free it.
        return Builder::Completion([timing, set = std::move(set), costs = std::move(costs)] {
            if (costs.has_value()) {
                put_scan_costs(*set, *costs, timing->answer);
            }
            timing->is_done = true;
        });
    };
    if (!thread_->submit(std::move(job))) {
        return {std::move(timing->answer)};
    }
    return {.ongoing = std::make_unique<ScanTimingReply>(timing)};
}

bool ScanTimer::start_thread() {
    try {
        if (!thread_) {
            thread_.emplace(BuilderOptions{.jobs_max = kScanTimingsMax, .name = "scan-timer"});
        }
        return true;
    } catch (const std::system_error&) {
        return false;  // the process has reached its limit of threads
    }
}

void ScanTimer::collect() {
    if (is_busy()) {
        thread_->collect();
    }
}

}  // namespace posthaste::controlplane
