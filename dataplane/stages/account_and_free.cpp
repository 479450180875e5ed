// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/account_and_free.h"

#include <rte_mbuf.h>

#include "routing/base/check.h"

namespace posthaste::dataplane {

namespace {

// Calls `count` once for each value that lanes have. Usually all have the same.
template <typename T, typename Count>
void count_values(LaneMask lanes, const std::array<T, kBurstMax>& values, Count&& count) noexcept {
    while (lanes.any()) {
        const T value = values[*lanes.begin()];
        const LaneMask same = like_first(lanes, values);
        count(value, same.count());
        lanes = lanes - same;
    }
}

void count_fast_path(const Burst& burst, FastPathCounters& counters) noexcept {
    counters.taken.add(burst.fast.count());
    for (const unsigned lane : burst.received - burst.fast) {
        counters.left[static_cast<std::size_t>(burst.slow_reason[lane])].add(1);
    }
}

}  // namespace

bool conserved(const Burst& burst) noexcept {
    const LaneMask places[] = {
        burst.live, burst.routed, burst.finished, burst.sent, burst.punted, burst.dropped};
    LaneMask all;
    unsigned lanes = 0;
    for (const LaneMask place : places) {
        all |= place;
        lanes += place.count();
    }
    return all == burst.received && lanes == burst.received.count() &&
           !((burst.answered | burst.answer_refused) - burst.dropped).any() &&
           !(burst.answered & burst.answer_refused).any();
}

void count(const Burst& burst, WorkerCounters& worker) noexcept {
    DCHECK(conserved(burst));
    DCHECK(!(burst.live | burst.finished).any());
    PortCounters& counters = worker.port[burst.ingress];
    switch (burst.origin) {
        case Origin::received:
            counters.received.add(burst.received.count());
            counters.received_bytes.add(burst.received_bytes);
            count_fast_path(burst, worker.fast_path[burst.ingress]);
            break;
        case Origin::resubmitted:
            // A policy resubmits copies of frames that were counted as dropped or sent.
            (burst.revisit == Revisit::none ? counters.resubmitted : counters.copied)
                .add(burst.received.count());
            break;
        case Origin::copied:
            counters.copied.add(burst.received.count());
            break;
    }
    counters.sent.add(burst.sent.count());
    count_values(burst.sent, burst.egress, [&worker](std::uint16_t port, unsigned lanes) {
        worker.port[port].queued.add(lanes);
    });
    count_values(burst.messages, burst.performative, [&worker](std::uint8_t code, unsigned lanes) {
        worker.performatives[code].add(lanes);
    });
    if (burst.path_tests.any()) [[unlikely]] {
        counters.path_tests.add(burst.path_tests.count());
    }
    if (burst.punted.any()) {
        counters.punted.add(burst.punted.count());
    }
    if (burst.dropped.any()) {
        counters.dropped.add(burst.dropped.count());
        counters.answered.add(burst.answered.count());
        counters.queued.add(burst.answered.count());
        counters.answers_suppressed.add(burst.answer_refused.count());
        for (const unsigned lane : burst.dropped) {
            counters.drops[static_cast<std::size_t>(burst.reason[lane])].add(1);
        }
    }
}

void release(Burst& burst) noexcept {
    std::array<rte_mbuf*, kBurstMax> dead;
    unsigned dead_count = 0;
    for (const unsigned lane : burst.dropped - burst.answered) {
        dead[dead_count++] = burst.frame[lane];
    }
    if (dead_count > 0) {
        rte_pktmbuf_free_bulk(dead.data(), dead_count);
    }
    for (const unsigned lane : burst.surplus_of) {
        rte_pktmbuf_free(burst.surplus[lane]);
    }
}

}  // namespace posthaste::dataplane
