// SPDX-License-Identifier: BSD-3-Clause
// Takes what a worker has handed to the control thread.
#pragma once

#include <rte_mbuf.h>

#include <vector>

#include "dataplane/worker.h"
#include "tests/support/fake_mbuf.h"

namespace posthaste::test {

inline std::vector<FrameBytes> punted(dataplane::Worker& worker) {
    std::vector<FrameBytes> frames;
    for (unsigned of = 0; of < dataplane::kPuntClassCount; ++of) {
        std::array<dataplane::Punted, dataplane::kBurstMax> items;
        while (const unsigned count =
                   worker.punts(static_cast<dataplane::PuntClass>(of)).pop(items)) {
            for (const dataplane::Punted& item : std::span(items).first(count)) {
                frames.push_back(bytes_of_chain(item.frame));
                frames.back().push_back(static_cast<std::uint8_t>(of));
                rte_pktmbuf_free(item.frame);
            }
        }
    }
    return frames;
}

// What the worker tells the control thread besides punted frames.
inline std::vector<routing::AgentId> reported(dataplane::Worker& worker) {
    std::vector<routing::AgentId> all(dataplane::kBurstMax);
    all.resize(worker.discovery_ring().pop(all));
    std::array<dataplane::Misrouted, dataplane::kBurstMax> misrouted;
    const unsigned count = worker.not_here_ring().pop(misrouted);
    for (const dataplane::Misrouted& report : std::span(misrouted).first(count)) {
        all.push_back(report.destination);
    }
    return all;
}

}  // namespace posthaste::test
