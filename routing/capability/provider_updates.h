// SPDX-License-Identifier: BSD-3-Clause
// ProviderUpdates: turns the changes of one ProviderSet into its next versions, in steps of bounded
// work. Control thread only.
//
// A step usually makes only a new layer. The layer is merged into a new base once the layers since
// the last merge have cost as much as a merge does. A small merge is part of a step. A large one
// runs on another thread; changes that come meanwhile go into layers of the old base, and are
// applied again to the new one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "routing/capability/provider.h"
#include "routing/capability/provider_set.h"

namespace posthaste::routing {

// Runs a job on another thread. The job owns all that it uses. False: it was not accepted.
using MergeExecutor = std::function<bool(std::function<void()>)>;

class ProviderUpdates {
  public:
    // Work is counted in providers that are copied from one run to the next. A change costs more,
    // because its points are computed and sorted.
    static constexpr std::size_t kWorkPerChange = 16;
    static constexpr std::size_t kWithoutLayerMax = 256;  // providers
    static constexpr std::size_t kLayerRowsMax = 16'384;
    static constexpr std::size_t kStepChangesMax = 1'024;  // that one step puts into a layer
    static constexpr std::size_t kStepMergeMax = 16'384;   // work of a merge within a step

    struct Step {
        std::unique_ptr<const ProviderSet> set;  // null: the set stays as it is
        std::vector<ProviderChange> shown;       // the changes that `set` is the first to have
        std::size_t copied = 0;                  // providers, by this thread
        std::size_t applied = 0;                 // changes, by this thread
    };

    void add(const ProviderChange& change) { waiting_.push_back(change); }

    // Changes that no step has taken yet.
    [[nodiscard]] std::size_t waiting() const noexcept { return waiting_.size(); }

    // Whether the last set has all changes.
    [[nodiscard]] bool is_current() const noexcept;

    // False: step() has nothing to do.
    [[nodiscard]] bool has_work() const noexcept {
        return !waiting_.empty() || merge_ != nullptr || worn_;
    }

    // `now`: the last set that a step has returned; null before the first. With an empty executor,
    // the step does all the work that there is.
    [[nodiscard]] Step step(const ProviderSet* now, const MergeExecutor& executor);

  private:
    struct Merge;

    [[nodiscard]] Step step_beside_merge(const ProviderSet* now);
    [[nodiscard]] bool wants_merge(const ProviderSet& now) const noexcept;
    [[nodiscard]] Step make_layer(const ProviderSet& now);
    [[nodiscard]] Step make_base(const ProviderSet* now);
    // The merge takes the waiting changes.
    void start_merge(const ProviderSet* now, const MergeExecutor& executor);

    std::vector<ProviderChange> waiting_;
    std::shared_ptr<Merge> merge_;
    std::uint32_t spent_ = 0;  // work for layers since the last merge
    bool worn_ = false;        // the set needs a merge, even without further changes
};

}  // namespace posthaste::routing
