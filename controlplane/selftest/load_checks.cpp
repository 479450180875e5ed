// SPDX-License-Identifier: BSD-3-Clause
// Checks with load: the counter of lost frames, and the rate without loss (RFC 2544, 26.1).
#include <algorithm>
#include <string>

#include "controlplane/selftest/checks.h"

namespace posthaste::controlplane::selftest {
namespace {

constexpr std::uint32_t kTrialsMax = 8;
constexpr std::uint64_t kRateLeast = 1'000;  // frames a second; less would prove nothing
constexpr unsigned kLoadFlows = 256;

struct RateFound {
    std::uint64_t rate = 0;    // 0: every trial lost frames
    std::uint64_t lossy = 0;   // the lowest rate that lost frames; 0: none did
    bool is_receiver = false;  // the receiving card counted most of that loss
};

RateFound search_rate(const Direction& way, const std::vector<Probe>& probes, std::uint32_t ms) {
    RateFound found;
    std::uint64_t passed = 0;  // the highest offered rate without loss
    std::uint64_t offered = 0;
    for (std::uint32_t trial = 0; trial < kTrialsMax; ++trial) {
        // A switch that has forgotten the receiver would flood the load to all its ports.
        const Probe reminder = way.reversed().unicast();
        static_cast<void>(way.cable.exchange(opposite(way.from), {&reminder, 1}));
        const Flood flood = way.cable.load(way.from, probes, offered, ms);
        const std::uint64_t sent = flood.sent * 1'000 / ms;
        if (flood.lost() == 0) {
            found.rate = std::max(found.rate, sent);
            passed = offered;
        } else {
            found.lossy = offered == 0 ? std::max<std::uint64_t>(sent, 1) : offered;
            found.is_receiver = flood.missed * 2 >= flood.lost();
        }
        if (found.lossy <= std::max(passed + passed / 50, kRateLeast)) {
            break;
        }
        // What has arrived under overload is a good guess. After it, look down fast, then bisect.
        offered = passed != 0  ? (passed + found.lossy) / 2
                  : trial == 0 ? flood.received * 950 / ms
                               : found.lossy / (trial == 1 ? 2 : 4);
        offered = std::max(offered, kRateLeast);
    }
    return found;
}

}  // namespace

CheckResult check_loss_counter(const Direction& way) {
    const Flood flood = way.cable.overflow(way.from, way.unicast());
    const std::string& receiver = way.receiver().name;
    CheckResult result{Verdict::ok,
                       std::to_string(flood.lost()) + " frames are lost at a full queue, and " +
                           receiver + " counts " + std::to_string(flood.missed) + " as missed",
                       {},
                       {{"sent", flood.sent}, {"lost", flood.lost()}, {"missed", flood.missed}}};
    if (flood.lost() == 0) {
        result.verdict = Verdict::skipped;
        result.text = "a full queue loses no frame: flow control pauses the sender";
    } else if (flood.missed < flood.lost() - flood.lost() / 10) {
        result.verdict = Verdict::warning;
        result.text += ", so an overload may go unnoticed";
        result.cure =
            "turn off flow control on the switch, or watch the drop counters of the switch or "
            "the hypervisor; if a direct cable gives the same, send us this report";
    }
    return result;
}

CheckResult check_rate(const Direction& way, std::uint16_t ip_bytes, std::uint32_t ms) {
    Probe probe = way.unicast();
    probe.ip_bytes = ip_bytes;
    const std::uint32_t trial_ms = std::max<std::uint32_t>(ms / kTrialsMax, 1);
    const RateFound found = search_rate(way, way.flows(probe, kLoadFlows), trial_ms);
    // With Ethernet header, tag and FCS; on the wire also preamble and gap.
    const std::uint64_t frame_bytes = ip_bytes + (way.vlan == 0 ? 18U : 22U);
    const std::uint64_t bits = found.rate * (frame_bytes + 20) * 8;
    const std::string size = "frames of " + std::to_string(frame_bytes) + " bytes: ";
    CheckResult result;
    result.figures = {{"frame_bytes", frame_bytes},
                      {"frames_per_second", found.rate},
                      {"bits_per_second", bits},
                      {"trial_ms", trial_ms}};
    if (found.rate == 0) {
        result.verdict = Verdict::warning;
        result.text = size + (found.lossy == 0 ? "none was sent"
                                               : "some are lost even at " +
                                                     std::to_string(found.lossy) + " frames/s");
        result.cure = "give the workers cores of their own, and look for a policer on the switch";
        return result;
    }
    const std::uint64_t megabits = std::min(way.cable.link(0).megabits, way.cable.link(1).megabits);
    result.text = size + std::to_string(found.rate) + " frames/s without loss, " +
                  std::to_string(bits / 1'000'000) + " Mbit/s";
    if (megabits != 0) {
        result.text += ", " + std::to_string(bits / 10'000 / megabits) + "% of the link";
    }
    result.text += found.lossy == 0    ? "; limited by the sender"
                   : found.is_receiver ? "; above that the receiver misses frames"
                                       : "; above that frames are lost in transit";
    return result;
}

}  // namespace posthaste::controlplane::selftest
