// SPDX-License-Identifier: BSD-3-Clause
#include "routing/rib/leases.h"

#include <algorithm>

namespace posthaste::routing {

namespace {

// Heartbeats may be this far ahead of `now_ms`, because lcores read the clock later than the
// control thread.
constexpr std::uint32_t kAheadMaxMs = 60'000;

// A gate's client without offers cannot be stopped during its lease. Its session stays for this
// much longer, so that its peers find it stopped: they keep their replies for an unknown agent.
constexpr std::uint64_t kStoppedAfterLeaseMs = 10'000;

}  // namespace

void Leases::start(AgentRecord& record, std::uint32_t lease_ms, std::uint64_t now_ms) {
    record.heard_ms = now_ms;
    record.disconnected = false;
    if (record.registration.origin != Origin::registered) {
        record.registration.lease_ms = 0;
        record.deadline_ms = 0;
        wheel_.remove(record);
        return;
    }
    record.registration.lease_ms = lease_ms;
    record.deadline_ms = now_ms + record.registration.lease_ms;
    // If the deadline moves back, the wheel is updated only when the old deadline is reached. So a
    // refresh touches no other record.
    if (!record.due.in() || record.deadline_ms < record.due.at_ms) {
        wheel_.set(record, record.deadline_ms);
    }
}

// Uses the lease slot only if it has changed since the last read. An agent that only
// registers leaves it unchanged, and after 2^32 ms an old value would look new.
void Leases::read_heartbeat(AgentRecord& record,
                            std::uint64_t now_ms,
                            std::optional<std::uint32_t> slot_ms) {
    if (!slot_ms || *slot_ms == record.slot_ms) {
        return;
    }
    record.slot_ms = *slot_ms;
    const std::uint32_t age = static_cast<std::uint32_t>(now_ms) - *slot_ms;
    const bool ahead = -age <= kAheadMaxMs;  // also if it is now
    const std::uint64_t heard_ms = ahead ? now_ms : now_ms - std::min<std::uint64_t>(age, now_ms);
    if (heard_ms > record.heard_ms) {
        record.heard_ms = heard_ms;
        record.disconnected = false;
        record.deadline_ms = heard_ms + record.registration.lease_ms;
    }
}

void Leases::note_heard(AgentRecord& session, std::uint32_t slot_ms) noexcept {
    const std::uint32_t later = slot_ms - static_cast<std::uint32_t>(session.heard_ms);
    if (slot_ms != session.slot_ms && static_cast<std::int32_t>(later) > 0 &&
        session.registration.origin == Origin::registered) {
        session.heard_ms += later;
        session.disconnected = false;
        session.deadline_ms = session.heard_ms + session.registration.lease_ms;
    }
    session.slot_ms = slot_ms;
}

void Leases::hold(std::uint16_t port, std::uint64_t until_ms) {
    if (port >= held_until_ms_.size()) {
        held_until_ms_.resize(port + 1U);
    }
    held_until_ms_[port] = std::max(held_until_ms_[port], until_ms);
}

bool Leases::renew(AgentRecord& record,
                   std::uint64_t now_ms,
                   std::optional<std::uint32_t> slot_ms) {
    read_heartbeat(record, now_ms, slot_ms);
    record.heard_ms = std::max(record.heard_ms, from_ms_);
    const std::uint16_t port = record.registration.endpoint.port;
    const std::uint64_t held_ms = port < held_until_ms_.size() ? held_until_ms_[port] : 0;
    record.deadline_ms = std::clamp(held_ms, record.heard_ms, record.heard_ms + kHeldMaxMs) +
                         record.registration.lease_ms;
    if (record.disconnected && record.offers.empty() && !record.silent) {
        record.deadline_ms += kStoppedAfterLeaseMs;
    }
    if (record.deadline_ms > now_ms) {
        wheel_.set(record, record.deadline_ms);
    }
    return record.deadline_ms > now_ms;
}

}  // namespace posthaste::routing
