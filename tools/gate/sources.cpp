// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/sources.h"

#include <utility>

namespace posthaste::gate {

using routing::Type;

Sources::~Sources() {
    disown();
}

void Sources::disown() {
    for (auto& [id, source] : sources_) {
        if (source.is_owned) {
            owners_.erase(id);
        }
        source.is_owned = source.was_owned = false;
    }
    owned_ = 0;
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
    Source& source = sources_[id];
    source.has_key = !in_payload(frame, routing::Tlv::public_key).empty();
    source.conversation = header_of(frame).conversation;
    has_had_several_ |= sources_.size() > 1;
    return true;
}

// A client can request the id of a previous owner, but does not know that owner's conversation id.
// Anybody can get a cookie for any id.
bool Sources::receives(FrameBytes frame) const {
    const routing::WireHeader& header = header_of(frame);
    const Type type = type_of(frame);
    if (type == Type::message &&
        routing::Addressing{header.addressing()} != routing::Addressing::agent) {
        return owned_ != 0;
    }
    const auto found = sources_.find(header.destination);
    if (found != sources_.end() &&
        (found->second.was_owned ||
         (type != Type::message && found->second.conversation == header.conversation))) {
        return true;
    }
    return type == Type::cookie || (type == Type::error && header.destination == hello_.first &&
                                    header.conversation == hello_.second);
}

// By the answer to its heartbeat, an agent learns that another process has taken its id.
bool Sources::allows(std::span<const std::uint8_t> frame, link::Time now) {
    if (type_of(frame) == Type::register_agent) {
        return allows_register(frame, now);
    }
    if (type_of(frame) == Type::hello) {
        hello_ = {header_of(frame).source, header_of(frame).conversation};
        return true;
    }
    const auto found = sources_.find(header_of(frame).source);
    return found != sources_.end() &&
           (found->second.is_owned ||
            (type_of(frame) == Type::heartbeat && found->second.was_owned));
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
        --owned_;
    }
    if (asked != Type::register_agent) {
        return false;
    }
    const link::Duration lease = lease_in(frame);  // without one, the registration lasts
    source.lease = lease != link::Duration::zero() ? lease : link::Duration::max();
    Sources* const former = std::exchange(owners_[header.destination], this);
    if (former != nullptr) {
        former->sources_.at(header.destination).is_owned = false;
        --former->owned_;
    }
    ++owned_;
    source.is_owned = source.was_owned = has_registered_ = true;
    return former != this;
}

}  // namespace posthaste::gate
