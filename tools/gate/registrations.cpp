// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/registrations.h"

#include <algorithm>

namespace posthaste::gate {

// Until the router has named the lease, the defaults of its lease_* keys apply.
link::Duration Registrations::assumed_lease(link::Duration requested) const {
    constexpr link::Duration kMin = std::chrono::seconds(1);
    constexpr link::Duration kDefault = std::chrono::seconds(30);
    constexpr link::Duration kMax = std::chrono::hours(1);
    return requested == link::Duration::zero()
               ? std::max(kDefault, longest_lease_)
               : std::clamp(requested, kMin, std::max(kMax, longest_lease_));
}

// A full table must not lock everybody out. The longest lease is the cheapest way to fill it.
Registrations::Entries::iterator Registrations::add(const Key& key, link::Duration requested) {
    if (entries_.size() >= capacity_) {
        remove(entries_.find(expiries_.rbegin()->second));
        ++evictions_;
    }
    ++counts_[key.second];
    return entries_.emplace(key, Entry{.requested = requested, .lease = assumed_lease(requested)})
        .first;
}

void Registrations::renew(Entries::iterator entry, link::Time now) {
    auto& [key, state] = *entry;
    expiries_.erase({state.expires_at, key});
    state.expires_at = now + state.lease;
    expiries_.emplace(state.expires_at, key);
}

Registrations::Entries::iterator Registrations::remove(Entries::iterator entry) {
    const auto& [key, state] = *entry;
    if (--counts_[key.second] == 0) {
        counts_.erase(key.second);
    }
    expiries_.erase({state.expires_at, key});
    return entries_.erase(entry);
}

void Registrations::expire(link::Time now) {
    while (!expiries_.empty() && expiries_.begin()->first <= now) {
        remove(entries_.find(expiries_.begin()->second));
    }
}

bool Registrations::allows_register(const Key& key, FrameBytes request, link::Time now) {
    const link::Duration requested = lease_in(request);
    auto entry = entries_.find(key);
    if (entry == entries_.end()) {
        const auto count = counts_.find(key.second);
        if (count != counts_.end() && count->second >= per_address_max_) {
            return false;
        }
        entry = add(key, requested);
    }
    Entry& state = entry->second;
    if (requested != state.requested && in_payload(request, routing::Tlv::adds).data() == nullptr) {
        state.has_varied = true;
        state.lease = std::max(state.lease, assumed_lease(requested));
    }
    state.phase = state.phase == Phase::leaving ? Phase::returning : state.phase;
    state.requested_at = now;
    ++state.unanswered;
    renew(entry, now);
    return true;
}

bool Registrations::allows(const IpAddress& holder, FrameBytes request, link::Time now) {
    if (per_address_max_ == 0) {
        return true;
    }
    expire(now);
    const Key key{header_of(request).source, holder};
    if (type_of(request) == routing::Type::register_agent) {
        return allows_register(key, request, now);
    }
    if (const auto entry = entries_.find(key); entry != entries_.end()) {
        if (type_of(request) == routing::Type::heartbeat) {
            renew(entry, now);
        } else if (type_of(request) == routing::Type::deregister &&
                   entry->second.phase == Phase::registered) {
            entry->second.phase = Phase::leaving;
        }
    }
    return true;
}

// The agent has moved, as a phone does between networks.
void Registrations::remove_earlier_addresses(Entries::iterator entry) {
    const routing::AgentId& id = entry->first.first;
    auto other = entry;
    while (other != entries_.begin() && std::prev(other)->first.first == id) {
        --other;
    }
    while (other != entries_.end() && other->first.first == id) {
        const bool is_earlier = other->second.requested_at < entry->second.requested_at;
        other = is_earlier ? remove(other) : std::next(other);
    }
}

void Registrations::acknowledged(const IpAddress& holder, FrameBytes ack, link::Time now) {
    if (per_address_max_ == 0) {
        return;
    }
    const Key key{header_of(ack).destination, holder};
    const routing::Type asked{header_of(ack).performative};
    auto entry = entries_.find(key);
    if (asked == routing::Type::deregister) {
        if (entry != entries_.end() && entry->second.phase == Phase::leaving) {
            remove(entry);
        }
        return;
    }
    if (entry == entries_.end()) {  // a router extends leases when it restarts or is overloaded
        entry = add(key, {});
    } else if (asked != routing::Type::register_agent) {
        return;
    }
    Entry& state = entry->second;
    state.phase = state.phase == Phase::leaving ? Phase::leaving : Phase::registered;
    if (const link::Duration granted = lease_in(ack); granted != link::Duration::zero()) {
        longest_lease_ = std::max(longest_lease_, granted);
        state.lease = state.has_varied ? std::max(state.lease, granted) : granted;
    }
    renew(entry, now);
    remove_earlier_addresses(entry);
}

void Registrations::refused(const IpAddress& holder, const routing::AgentId& id) {
    const auto entry = entries_.find({id, holder});
    if (entry != entries_.end() && entry->second.phase == Phase::requested &&
        --entry->second.unanswered == 0) {
        remove(entry);
    }
}

}  // namespace posthaste::gate
