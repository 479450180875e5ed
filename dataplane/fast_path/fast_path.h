// SPDX-License-Identifier: BSD-3-Clause
// FastPath: forwards the messages and answers the heartbeats of a burst, before the pipeline stages
// (the slow path) see it. The stages handle all other frames, and all that fail a check.
//
// The stages define the correct behaviour: the fast path must treat each frame as they would. Owned
// by one lcore.
#pragma once

#include <memory>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/tx_backlog.h"
#include "dataplane/fast_path/capability_directory.h"
#include "dataplane/stages/capability_tables.h"
#include "dataplane/stages/flow_lookup.h"
#include "routing/base/simd.h"
#include "routing/identity/tag_batch.h"
#include "routing/lookup/resolver.h"

namespace posthaste::routing {
class DeferredCredit;
class SelectionCache;
}  // namespace posthaste::routing

namespace posthaste::dataplane {

struct FastBurst;

// Whether this CPU has the instructions that the fast path uses.
[[nodiscard]] bool has_fast_path() noexcept;

// Frames per SIMD vector on this CPU: 16 with AVX-512, 8 with AVX2, 0 without a fast path.
[[nodiscard]] unsigned widest_vector_lanes() noexcept;

class FastPath {
  public:
    // `lanes`: frames per SIMD vector, 8 or 16, which the CPU must support; 0 disables the fast
    // path. `only_avx2`: with 8 lanes, use the same instructions on every CPU (for tests). `tx` is
    // indexed by port. `selections` may be null. All arguments must outlive this object.
    FastPath(unsigned lanes,
             bool only_avx2,
             routing::Fib& fib,
             routing::Resolver& resolver,
             BurstFlows& flows,
             const routing::SelectionCache* selections,
             std::span<TxBacklog> tx);
    ~FastPath();

    // Processes a newly received burst. Handled frames are added to `burst.fast` and
    // `burst.finished`; the others get a slow_reason, and go to the slow path unless they were
    // dropped. If there are such others, run() reserves room in the `tx` backlogs for the handled
    // frames.
    void run(Burst& burst, const CapabilityTables& tables) noexcept;

  private:
    [[nodiscard]] std::uint64_t ports_with_room(unsigned frames) const noexcept;
    POSTHASTE_AVX2_AES void run_steps(FastBurst& fast) noexcept;

    unsigned lanes_;
    routing::Fib& fib_;
    routing::Resolver& resolver_;
    BurstFlows& flows_;
    const routing::SelectionCache* selections_;
    std::span<TxBacklog> tx_;
    routing::TagBatch tags_;
    std::unique_ptr<CapabilityDirectory> directory_ = std::make_unique<CapabilityDirectory>();
    std::unique_ptr<routing::DeferredCredit> deferred_credit_;
};

}  // namespace posthaste::dataplane
