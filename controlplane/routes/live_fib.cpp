// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/live_fib.h"

#include <optional>
#include <utility>

#include "controlplane/routes/change_event.h"

namespace posthaste::controlplane {

using routing::AgentId;
using routing::FibEntry;

const FibEntry* LiveFib::set(const FibEntry& entry, std::uint32_t last_heard_ms) {
    std::optional<NotedEvent> event;
    if (parts_.events.wants(EventTopic::agents)) {
        event = event_of(find(entry.agent), &entry, parts_.config, parts_.clock.wall_ms());
    }
    const FibEntry* const now = RealFib::set(entry, last_heard_ms);
    if (now == nullptr) {
        return nullptr;
    }
    parts_.fib_maintenance.after_set(*now, parts_.clock.now_ms());
    if (event) {
        parts_.events.note(*std::move(event));
    }
    return now;
}

void LiveFib::remove(const AgentId& agent) {
    const FibEntry* const before = find(agent);
    if (before == nullptr) {
        return;
    }
    if (parts_.events.wants(EventTopic::agents)) {
        if (auto event = event_of(before, nullptr, parts_.config, parts_.clock.wall_ms())) {
            parts_.events.note(*std::move(event));
        }
    }
    parts_.fib_maintenance.before_removal(*before);
    RealFib::remove(agent);
}

}  // namespace posthaste::controlplane
