// SPDX-License-Identifier: BSD-3-Clause
// Operations: commands about health, rates, top talkers and the log.
#include <algorithm>

#include "controlplane/monitoring/health.h"
#include "controlplane/monitoring/open_metrics.h"
#include "controlplane/operations.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

Json talker_rows(const Router& router, const TopTalkers& talkers, unsigned count) {
    const std::uint64_t ms = router.now_ms() - talkers.since_ms();
    Json rows = Json::array();
    for (const TopTalkers::Talker& talker : talkers.top(count)) {
        const routing::AgentRecord* const here = router.rib.find_agent(talker.agent);
        const bool is_named = here != nullptr && !here->registration.name.empty();
        rows.push_back(
            {{"agent", talker.agent.to_text()},
             {"name", is_named ? Json(here->registration.name) : Json()},
             {"port",
              here == nullptr ? Json()
                              : Json(router.config.ports[here->registration.endpoint.port].name)},
             {"frames_per_second", per_second(talker.frames, ms)}});
    }
    return rows;
}

}  // namespace

void Operations::sample_counters(std::uint64_t now_ms) {
    if (rates_.wants_sample(now_ms)) {
        rates_.add(port_totals());
    }
    if (now_ms - stalls_observed_ms_ < StallWatch::kIntervalMs) {
        return;
    }
    const std::uint64_t passed_ms = now_ms - std::exchange(stalls_observed_ms_, now_ms);
    for (std::size_t i = 0; i < stalls_.size(); ++i) {
        const bool was_stalled = stalls_[i].is_stalled();
        stalls_[i].observe(router_.workers[i]->counters().loops.read(), passed_ms);
        if (stalls_[i].is_stalled() && !was_stalled) {
            log_error("worker " + std::to_string(i) +
                      " hangs, and its queues are not served; restart the router, or stop what "
                      "else runs on CPU " +
                      std::to_string(router_.cpus[i + 1]));
        } else if (was_stalled && !stalls_[i].is_stalled()) {
            log_notice("worker " + std::to_string(i) + " runs again");
        }
    }
}

Outcome Operations::liveness() {
    const auto stalled = std::ranges::find_if(stalls_, &StallWatch::is_stalled);
    if (stalled != stalls_.end()) {
        return refuse(code::failed,
                      "worker " + std::to_string(stalled - stalls_.begin()) + " hangs");
    }
    return Json();
}

Outcome Operations::readiness() {
    if (router_.draining) {
        return refuse(code::refused, "the router shuts down");
    }
    if (std::ranges::none_of(router_.ports, &PortSlot::up)) {
        return refuse(code::failed, "no port is up");
    }
    return liveness();
}

Outcome Operations::check() {
    return judge_health(*snapshot(), *show_rates(Rates::kSecondsMax));
}

Outcome Operations::show_metrics() {
    return Json{{"text", to_open_metrics(metrics(), *snapshot())}};
}

Outcome Operations::show_rates(unsigned seconds) {
    if (seconds > Rates::kSecondsMax) {
        return refuse(
            code::usage,
            "--seconds: rates are kept for " + std::to_string(Rates::kSecondsMax) + " s at most");
    }
    return rates_.until(port_totals(), seconds, names(ValueKind::port));
}

Outcome Operations::top(unsigned count) {
    return Json{{"senders", talker_rows(router_, router_.fib_maintenance->senders(), count)},
                {"receivers", talker_rows(router_, router_.fib_maintenance->receivers(), count)}};
}

Outcome Operations::show_log(unsigned count) {
    Json rows = Json::array();
    for (const LogEntry& entry : recent_log(count)) {
        rows.push_back(
            {{"time", entry.time}, {"level", to_text(entry.level)}, {"message", entry.text}});
    }
    return rows;
}

}  // namespace posthaste::controlplane
