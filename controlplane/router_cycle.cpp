// SPDX-License-Identifier: BSD-3-Clause
// Router: the cycle, and the other calls that go to every module alike.
#include <algorithm>

#include "controlplane/core/publisher.h"
#include "controlplane/router.h"

namespace posthaste::controlplane {

namespace {

constexpr std::uint64_t kSecondMs = 1'000;

}  // namespace

bool Router::cycle(std::uint64_t now_ms) {
    bool more = serve(now_ms);
    more = modules_.poll(Phase::upkeep, now_ms) || more;
    if (now_ms - second_began_ms_ >= kSecondMs) {
        second_began_ms_ = now_ms;
        modules_.poll(Phase::every_second, now_ms);
    }
    return more;
}

bool Router::serve(std::uint64_t now_ms) {
    bool more = false;
    const auto poll = [&](Phase phase) { more = modules_.poll(phase, now_ms) || more; };
    {
        const CycleWatch::Span span(cycles_, builder_part_);
        builder_.collect();
        spare_threads_.collect();
    }
    poll(Phase::collect);
    // Frames are judged with the changes of operators, the builder and other routers.
    publisher_->publish(now_ms);
    poll(Phase::admit);
    poll(Phase::receive);
    poll(Phase::timers);
    // Messages that wait for a route return to workers that have it.
    publisher_->publish(now_ms);
    poll(Phase::answer);
    return more;
}

bool Router::is_work_pending() const {
    return builder_.pending() + spare_threads_.pending() > 0 ||
           std::ranges::any_of(modules_.all(), &Module::is_work_pending);
}

std::vector<Waker> Router::wakers() const {
    std::vector<Waker> wakers;
    for (const auto& module : modules_.all()) {
        module->add_wakers(wakers);
    }
    return wakers;
}

std::uint64_t Router::in_flight() const {
    std::uint64_t sum = 0;
    for (const auto& module : modules_.all()) {
        sum += module->in_flight();
    }
    return sum;
}

void Router::begin_drain(std::uint64_t now_ms) {
    for (const auto& module : modules_.all()) {
        module->begin_drain(now_ms);
    }
}

void Router::save() {
    std::ranges::for_each(modules_.all(), &Module::save);
}

void Router::release() {
    std::for_each(modules_.all().rbegin(), modules_.all().rend(), [](const auto& module) {
        module->release();
    });
}

}  // namespace posthaste::controlplane
