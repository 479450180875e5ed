// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/live_fib.h"

#include <optional>
#include <utility>

#include "controlplane/router.h"
#include "controlplane/routes/change_event.h"

namespace posthaste::controlplane {

using routing::AgentId;
using routing::FibEntry;

LiveFib::LiveFib(Router& router) : RealFib(*router.fib), router_(router) {}

const FibEntry* LiveFib::set(const FibEntry& entry, std::uint32_t last_heard_ms) {
    std::optional<NotedEvent> event;
    if (router_.events.wants(EventTopic::agents)) {
        event = event_of(find(entry.agent), &entry, router_.config, router_.wall_ms());
    }
    const FibEntry* const now = RealFib::set(entry, last_heard_ms);
    if (now == nullptr) {
        return nullptr;
    }
    if (router_.fib_maintenance != nullptr) {
        router_.fib_maintenance->after_set(*now, router_.now_ms());
    }
    if (event) {
        router_.events.note(*std::move(event));
    }
    return now;
}

void LiveFib::remove(const AgentId& agent) {
    const FibEntry* const before = find(agent);
    if (before == nullptr) {
        return;
    }
    if (router_.events.wants(EventTopic::agents)) {
        if (auto event = event_of(before, nullptr, router_.config, router_.wall_ms())) {
            router_.events.note(*std::move(event));
        }
    }
    if (router_.fib_maintenance != nullptr) {
        router_.fib_maintenance->before_removal(*before);
    }
    RealFib::remove(agent);
}

}  // namespace posthaste::controlplane
