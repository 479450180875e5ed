// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/service/stall_recovery.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "controlplane/ports/port_xstats.h"
#include "controlplane/process/log.h"
#include "controlplane/routes/paths_module.h"
#include "dataplane/bonds/bond.h"

namespace posthaste::controlplane {

namespace {

// After a reset, a hung queue accepts frames until its ring is full. The probes must fill it.
constexpr unsigned kQueueProbesPerSecond = 64;
constexpr unsigned kRedetectionSeconds = 12;

// A memif or vhost queue stalls whenever its peer stops, which is no fault of this router.
bool is_watched_for_stalls(const PortSlot& slot) {
    return !slot.device->is_socket() && slot.device->peer_loss() == dataplane::PeerLoss::no_peer;
}

// Only with NICs does a refused frame indicate a full ring. The kernel also refuses large frames.
bool spans_nics(const PortSlot& slot) {
    return slot.bond != nullptr && slot.bond->is_lacp() &&
           dataplane::traits_of(slot.device->driver()).cards.vendor != 0;
}

// For example rx_xoff_packets (Intel), or rx_pause_frames and rx_pfc_frames (Broadcom).
std::uint64_t pause_frames_received(const PortSlot& slot) {
    std::uint64_t frames = 0;
    for (const dataplane::Xstats& xstats : poll_xstats(slot)) {
        for (const auto& [name, value] : xstats) {
            for (const char* const word : {"xoff", "pause", "pfc"}) {
                frames += name.starts_with("rx_") && name.find(word) != name.npos ? value : 0;
            }
        }
    }
    return frames;
}

// An Ethernet loopback frame (EtherType 0x9000) to the sender's own address. Switches discard it.
std::array<std::uint8_t, 60> queue_probe(const routing::Mac& mac) {
    std::array<std::uint8_t, 60> frame{};
    auto* const source = std::ranges::copy(mac.bytes, frame.data()).out;
    *std::ranges::copy(mac.bytes, source).out = 0x90;
    return frame;
}

std::size_t nic_count(const PortSlot& slot) {
    return slot.bond != nullptr ? slot.bond->size() : 1;
}

bool is_nic_in_use(const PortSlot& slot, std::size_t nic) {
    return slot.bond != nullptr ? (*slot.bond)[nic].status.state == dataplane::MemberState::active
                                : slot.up;
}

void repair_nic(const PortSlot& slot,
                RepairEscalation& escalation,
                RepairEscalation::Suspect suspect,
                const char* symptom) {
    using dataplane::DeviceState;
    dataplane::Bond* const bond = slot.bond;
    for (std::size_t i = 0; bond != nullptr && i < bond->size(); ++i) {
        suspect.has_spare |= i != suspect.nic && is_usable((*bond)[i].status.state);
    }
    const auto [repair, readmit] = escalation.next(suspect);
    constexpr std::array kVerbs = {"restarting", "resetting", "excluding"};
    log_warning("port " + slot.applied.name + ": " + symptom + "; " +
                kVerbs[static_cast<std::size_t>(repair)] +
                (bond != nullptr ? " member " + (*bond)[suspect.nic].name : " the device"));
    const DeviceState need =
        repair == NicRepair::restart ? DeviceState::needs_restart : DeviceState::needs_reset;
    if (bond == nullptr) {
        dataplane::change_device_state(slot.ethdev(), DeviceState::works, need);
        return;
    }
    if (readmit.has_value()) {
        bond->set_excluded(*readmit, false);
    }
    if (repair == NicRepair::exclude) {
        bond->set_excluded(suspect.nic, true);
    } else {
        bond->request_repair(suspect.nic, need);
    }
}

}  // namespace

void StallRecovery::poll() {
    bits_ = {};
    for (std::size_t port = 0; port < parts_.ports.size(); ++port) {
        const PortSlot& slot = parts_.ports[port];
        if (slot.owner != port || !is_watched_for_stalls(slot)) {
            continue;
        }
        const std::uint64_t seed = parts_.paths.path_tests().session() + (port << 32);
        Device& device =
            devices_.try_emplace(port, seed, parts_.workers.size(), nic_count(slot)).first->second;
        watch(port, device);
        const bool has_silent_member = spans_nics(slot) && watch_lacp_members(port, device);
        const bool is_hung = has_silent_member || (bits_.hung >> port & 1U) != 0;
        for (std::size_t nic = 0; nic < nic_count(slot); ++nic) {
            device.escalation.observe(nic, is_nic_in_use(slot, nic), is_hung);
        }
        if (slot.bond != nullptr) {
            readmit_members(port, device);
        }
    }
    parts_.paths.set_degraded_ports(bits_.degraded);
}

void StallRecovery::watch(std::size_t owner, Device& device) {
    const PortSlot& slot = parts_.ports[owner];
    std::uint32_t ports = 0;
    bool is_hung = false;
    for (std::size_t port = 0; port < parts_.ports.size(); ++port) {
        if (parts_.ports[port].owner == owner) {
            ports |= 1U << port;
            is_hung |= slot.up && parts_.paths.has_silent_queue(port);
        }
    }
    const bool was_degraded = device.policy.is_degraded();
    bool is_suspect = is_hung || was_degraded;
    for (std::size_t worker = 0; worker < device.queues.size(); ++worker) {
        QueueProgress& progress = device.queues[worker].progress;
        progress.observe(totals_of(owner, worker), spans_nics(slot));
        if (!slot.up) {
            progress.clear();
        }
        is_hung |= progress.is_hung();
        is_suspect |= progress.is_suspect();
    }
    if (is_suspect) {
        device.pause_frames = pause_frames_received(slot);
    }
    const bool leaks_buffers = dataplane::traits_of(slot.device->driver()).keeps_buffers;
    if (device.policy.observe({.is_hung = is_hung,
                               .pause_frames = device.pause_frames,
                               .may_reset = slot.applied.reset_on_stall && !leaks_buffers,
                               .nics = static_cast<unsigned>(nic_count(slot)),
                               .recovery_s = kRedetectionSeconds + slot.device->tx_descriptors() /
                                                                       kQueueProbesPerSecond})) {
        repair(owner, device);
    } else if (slot.up) {
        probe(owner, device);
    }
    if (was_degraded && !device.policy.is_degraded() && slot.up) {
        log_notice("port " + slot.applied.name + ": all transmit queues work again");
    }
    bits_.suspect |= is_suspect ? ports : 0;
    bits_.hung |= is_hung ? ports : 0;
    bits_.degraded |= device.policy.is_degraded() ? ports : 0;
    bits_.unrepaired |= device.policy.is_unrepaired() ? ports : 0;
}

// The switch drops a member that cannot send LACP frames. The bond's queues then work again, so
// only the member's own counter shows the hang.
bool StallRecovery::watch_lacp_members(std::size_t owner, Device& device) const {
    constexpr unsigned kSilentSecondsMax = 35;  // the slow LACP rate is one frame in 30 s
    const PortSlot& slot = parts_.ports[owner];
    bool is_any_hung = false;
    for (std::size_t i = 0; i < slot.bond->size(); ++i) {
        if (i == device.members.size()) {
            device.members.push_back({StallPolicy(routing::KeyHash::random_key().words[0])});
        }
        LacpMember& member = device.members[i];
        const std::uint64_t transmitted = slot.bond->stats(i).tx_frames;
        const bool is_silent = std::exchange(member.transmitted, transmitted) == transmitted &&
                               dataplane::has_link((*slot.bond)[i].status.state);
        member.silent_s = is_silent ? member.silent_s + 1 : 0;
        const bool is_hung = member.silent_s >= kSilentSecondsMax;
        is_any_hung |= is_hung;
        if (member.silent_s + StallPolicy::kPauseQuietSeconds >= kSilentSecondsMax) {
            device.pause_frames = pause_frames_received(slot);
        }
        if (member.policy.observe({.is_hung = is_hung,
                                   .pause_frames = device.pause_frames,
                                   .may_reset = slot.applied.reset_on_stall})) {
            member.silent_s = 0;
            repair_nic(slot, device.escalation, {.nic = i}, "a member transmits no LACP frames");
        }
    }
    return is_any_hung;
}

// A member with one hung queue is better than no member.
void StallRecovery::readmit_members(std::size_t owner, Device& device) const {
    constexpr unsigned kDownSecondsMax = 10;  // time for another member to restart and negotiate
    const PortSlot& slot = parts_.ports[owner];
    device.down_s = slot.up ? 0 : device.down_s + 1;
    if (device.down_s >= kDownSecondsMax || !slot.applied.reset_on_stall) {
        for (std::size_t i = 0; i < slot.bond->size(); ++i) {
            slot.bond->set_excluded(i, false);
        }
    }
}

QueueProgress::Totals StallRecovery::totals_of(std::size_t owner, std::size_t worker) const {
    QueueProgress::Totals totals;
    for (std::size_t port = 0; port < parts_.ports.size(); ++port) {
        if (parts_.ports[port].owner == owner) {
            const dataplane::PortCounters& counters = parts_.workers[worker].counters().port[port];
            totals.transmitted += counters.transmitted.read();
            totals.flushed += counters.tx_flushed.read();
            totals.refused += counters.tx_refused.read();
        }
    }
    return totals;
}

// Once traffic has moved away, only probes show whether a queue still hangs.
void StallRecovery::probe(std::size_t owner, Device& device) {
    const auto frame = queue_probe(parts_.ports[owner].device->mac());
    const bool is_degraded = device.policy.is_degraded();
    const unsigned count = is_degraded ? kQueueProbesPerSecond : 1;
    for (unsigned worker = 0; worker < device.queues.size(); ++worker) {
        Queue& queue = device.queues[worker];
        queue.is_probed = queue.progress.is_suspect() || (queue.is_probed && is_degraded);
        for (unsigned sent = 0; queue.is_probed && sent < count; ++sent) {
            if (!parts_.io.originate(static_cast<std::uint16_t>(owner), frame, worker)) {
                break;
            }
        }
    }
}

void StallRecovery::repair(std::size_t owner, Device& device) const {
    const PortSlot& slot = parts_.ports[owner];
    for (Queue& queue : device.queues) {
        queue.progress.clear();
    }
    // The bonding driver does not report which member refuses frames, so they take turns.
    const bool is_guess = slot.bond != nullptr && slot.bond->is_lacp();
    for (std::size_t tried = 0; tried < nic_count(slot); ++tried) {
        const std::size_t nic = device.next_member++ % nic_count(slot);
        if (is_nic_in_use(slot, nic)) {
            repair_nic(slot,
                       device.escalation,
                       {.nic = nic, .is_guess = is_guess},
                       "a transmit queue hangs");
            return;
        }
    }
}

}  // namespace posthaste::controlplane
