// SPDX-License-Identifier: BSD-3-Clause
// Counters of one worker. Its lcore writes them; any thread may read them at any time.
//
// These hold between bursts:
//   by ingress port: received + resubmitted + copied == sent + punted + dropped
//   by egress port:  queued + taken_over == transmitted + tx_discarded + handed_over + backlog
//   in total:        queued == sent + answered + injected + mirrored
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "dataplane/burst/burst.h"
#include "routing/base/counter.h"
#include "routing/frame/drop.h"

namespace posthaste::dataplane {

using routing::Counter;

// Counters up to `drops` belong to the ingress port, those from `queued` on to the egress port.
struct alignas(64) PortCounters {
    Counter received;
    Counter received_bytes;
    Counter resubmitted;
    Counter copied;  // by policies, and of multicast frames, also those that got no mbuf
    Counter sent;    // frames forwarded to any egress port
    Counter punted;
    Counter dropped;             // sum of `drops`
    Counter answered;            // error frames sent for dropped frames
    Counter answers_suppressed;  // errors not sent: rate limit or full backlog
    Counter path_tests;          // of other routers
    std::array<Counter, routing::kDropCount> drops;

    Counter queued;       // put into this worker's backlog
    Counter taken_over;   // received over the handoff ring, from workers without a queue
    Counter handed_over;  // put into the handoff ring, for the worker with the queue
    Counter transmitted;  // accepted by the transmit queue
    Counter transmitted_bytes;
    Counter tx_discarded;  // freed from the backlog: port down, shutdown, or by TxWatchdog
    Counter backlog;       // gauge: frames in the backlog now
    Counter tx_refused;    // of tx_discarded: the driver refused them, but accepted later frames
    Counter tx_flushed;    // of tx_discarded: the transmit queue was stalled
};

// Of an ingress port: taken and all of `left` add up to its `received`.
struct alignas(64) FastPathCounters {
    Counter taken;
    std::array<Counter, kSlowReasonCount> left;
};

enum class Stage : std::uint8_t {
    receive,
    fast_path,
    parse,  // with prefetch_lookups; or shed
    lookup,
    source_check,
    heartbeat,
    policy_in,
    capability,
    fan_out,
    resolve,
    policy_out,
    rewrite,
    punt,
    answer,
    transmit,
    settle,
    count
};

inline constexpr unsigned kStageCount = static_cast<unsigned>(Stage::count);

inline constexpr std::array<std::string_view, kStageCount> kStageNames = {
    "receive",
    "fast_path",
    "parse",
    "lookup",
    "source_check",
    "heartbeat",
    "policy_in",
    "capability",
    "fan_out",
    "resolve",
    "policy_out",
    "rewrite",
    "punt",
    "answer",
    "transmit",
    "settle",
};

static_assert(!kStageNames.back().empty(), "every Stage has a name");

// One burst in kStageSampling is timed. StageCounters count timed bursts only.
inline constexpr unsigned kStageSampling = 16;

struct StageCounters {
    Counter calls;
    Counter frames;  // in the burst; from parse to answer, those that the fast path left
    Counter cycles;  // TSC
};

// Counters for frames addressed to capabilities.
struct CapabilityCounters {
    std::array<Counter, routing::kStrategyMax + 1U> chosen;  // by routing::Strategy
    Counter remembered;                                      // flow cache hits
    Counter kept;          // flow cache entries added, or moved to another provider
    Counter held;          // flow cache entries now
    Counter failovers;     // chosen provider was gone, and another one was taken
    Counter no_provider;   // no usable provider
    Counter unsubscribed;  // multicast frames that were dropped because they had no recipient
    Counter fan_outs;      // multicast frames with at least one recipient
    Counter copies;        // copies made for them; the original frame is not counted
    Counter names;         // capability names in frames that were checked
    Counter names_hashed;  // of these, names that were not remembered and had to be hashed
};

struct alignas(64) WorkerCounters {
    explicit WorkerCounters(unsigned ports) : port(ports), fast_path(ports) {}

    std::vector<PortCounters> port;
    std::vector<FastPathCounters> fast_path;  // by port
    std::array<StageCounters, kStageCount> stage;
    Counter injected;      // frames that the control thread sent through this worker
    Counter mirrored;      // copies sent by mirror policies
    Counter scans_failed;  // frames dropped because Hyperscan failed
    Counter busy_cycles;   // TSC cycles of turns that moved at least one frame
    Counter total_cycles;
    Counter loops;
    Counter performatives[256];
    CapabilityCounters capability;
};

}  // namespace posthaste::dataplane
