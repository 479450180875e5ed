// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/sources.h"

#include <utility>

namespace posthaste::gate {

using routing::Type;

Sources::~Sources() {
    for (const routing::AgentId& id : owned()) {
        owners_.erase(id);
    }
}

std::vector<routing::AgentId> Sources::owned() const {
    std::vector<routing::AgentId> ids;
    for (const auto& [id, source] : sources_) {
        if (source.is_owned) {
            ids.push_back(id);
        }
    }
    return ids;
}

std::vector<routing::AgentId> Sources::requested() const {
    std::vector<routing::AgentId> ids;
    for (const auto& [id, source] : sources_) {
        ids.push_back(id);
    }
    return ids;
}

// A router gives the id of an agent without a key to any program of its host. With a key, the
// router judges, so that an agent can replace its own dead connection.
bool Sources::allows_register(std::span<const std::uint8_t> frame, link::Time now) {
    const routing::AgentId& id = header_of(frame).source;
    if (const auto owner = owners_.find(id); owner != owners_.end() && owner->second != this) {
        const Source& held = owner->second->sources_.at(id);
        if (!held.has_key && now - held.renewed_at < held.lease) {
            return false;
        }
    }
    if (sources_.size() >= kIdsMax && !sources_.contains(id) &&
        std::erase_if(sources_, [](const auto& each) { return !each.second.is_owned; }) == 0) {
        return false;
    }
    sources_[id].has_key = !in_payload(frame, routing::Tlv::public_key).empty();
    offers_.add(frame);
    return true;
}

bool Sources::receives(FrameBytes message) const {
    const routing::WireHeader& header = header_of(message);
    if (routing::Addressing{header.addressing()} != routing::Addressing::agent) {
        return has_registered_ && offers_.may_include(header.destination);
    }
    const auto found = sources_.find(header.destination);
    return found != sources_.end() && found->second.was_owned;
}

// By the answer to its heartbeat, an agent learns that another process has taken its id.
bool Sources::allows(std::span<const std::uint8_t> frame, link::Time now) {
    if (type_of(frame) == Type::register_agent) {
        return allows_register(frame, now);
    }
    const auto found = sources_.find(header_of(frame).source);
    return type_of(frame) == Type::hello ||
           (found != sources_.end() &&
            (found->second.is_owned ||
             (type_of(frame) == Type::heartbeat && found->second.was_owned)));
}

bool Sources::follow(std::span<const std::uint8_t> frame, link::Time now) {
    const routing::WireHeader& header = header_of(frame);
    const auto found =
        type_of(frame) == Type::ack ? sources_.find(header.destination) : sources_.end();
    if (found == sources_.end()) {
        return false;
    }
    Source& source = found->second;
    const auto asked = static_cast<Type>(header.performative);
    source.renewed_at = now;
    if (asked == Type::deregister && source.is_owned) {
        owners_.erase(header.destination);
        sources_.erase(found);
    }
    if (asked != Type::register_agent) {
        return false;
    }
    const link::Duration lease = lease_in(frame);  // without one, the registration lasts
    source.lease = lease != link::Duration::zero() ? lease : link::Duration::max();
    Sources* const former = std::exchange(owners_[header.destination], this);
    if (former != nullptr) {
        former->sources_.at(header.destination).is_owned = false;
    }
    source.is_owned = source.was_owned = has_registered_ = true;
    return former != this;
}

}  // namespace posthaste::gate
