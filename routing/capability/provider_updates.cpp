// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/provider_updates.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "routing/capability/tenant_parts.h"

namespace posthaste::routing {

namespace {

std::size_t layer_rows_of(const ProviderSet& set) noexcept {
    return set.layer() == nullptr ? 0 : set.layer()->rows();
}

// A merge computes the points of a layer's providers again, but it need not sort their rows.
std::size_t layer_work_of(const ProviderSet* set) noexcept {
    return set == nullptr ? 0 : layer_rows_of(*set) * ProviderUpdates::kWorkPerChange / 4;
}

std::size_t copied_for_parts(const ProviderSet& set) noexcept {
    return set.is_shared() ? set.parts().copied() : 0;
}

}  // namespace

struct ProviderUpdates::Merge {
    // Both threads only read these two until `done`.
    std::optional<ProviderSet> from;
    std::vector<ProviderChange> changes;
    std::unique_ptr<const ProviderSet> result;  // the job's until `done`
    std::atomic<bool> done{false};
    std::vector<ProviderChange> since;  // in layers over `from`; the job does not use it
};

bool ProviderUpdates::is_current() const noexcept {
    return waiting_.empty() && (merge_ == nullptr || merge_->changes.empty());
}

ProviderUpdates::Step ProviderUpdates::step(const ProviderSet* now, const MergeExecutor& executor) {
    if (!has_work()) {
        return {};
    }
    if (merge_ != nullptr && executor) {
        return step_beside_merge(now);
    }
    if (merge_ != nullptr) {  // its result is dropped
        waiting_.insert(waiting_.begin(), merge_->changes.begin(), merge_->changes.end());
        merge_.reset();
        return make_base(now);
    }
    if (now != nullptr && !wants_merge(*now) && (executor || waiting_.size() <= kStepChangesMax)) {
        Step made = make_layer(*now);
        if (worn_ && !executor) {
            made.set = make_base(made.set.get()).set;
        }
        return made;
    }
    const std::size_t size = now == nullptr ? 0 : now->providers().size() + layer_work_of(now);
    const std::size_t copies = now != nullptr && now->is_shared() ? 2 : 1;
    if (!executor || copies * (size + kWorkPerChange * waiting_.size()) <= kStepMergeMax) {
        return make_base(now);
    }
    // A few changes do not wait for the merge.
    Step made;
    if (now != nullptr && !waiting_.empty() && waiting_.size() <= kStepChangesMax &&
        layer_rows_of(*now) < 2 * kLayerRowsMax) {
        made = make_layer(*now);
    }
    start_merge(made.set != nullptr ? made.set.get() : now, executor);
    return made;
}

ProviderUpdates::Step ProviderUpdates::step_beside_merge(const ProviderSet* now) {
    Step made;
    if (merge_->done.load(std::memory_order_acquire)) {
        const std::shared_ptr<Merge> merge = std::exchange(merge_, nullptr);
        made.shown = std::move(merge->changes);
        if (made.shown.empty() && waiting_.size() <= kStepChangesMax) {
            made.shown = std::exchange(waiting_, {});
            merge->since.insert(merge->since.end(), made.shown.begin(), made.shown.end());
        }
        made.applied = merge->since.size();
        made.set = merge->since.empty() ? std::move(merge->result)
                                        : ProviderSet::update(*merge->result, merge->since);
        spent_ = 0;
        worn_ = made.set->is_worn();
    } else if (now != nullptr && merge_->changes.empty() && !waiting_.empty() &&
               merge_->since.size() + waiting_.size() <= kStepChangesMax) {
        made = make_layer(*now);
        merge_->since.insert(merge_->since.end(), made.shown.begin(), made.shown.end());
    }
    return made;
}

bool ProviderUpdates::wants_merge(const ProviderSet& now) const noexcept {
    const std::size_t size = now.providers().size();
    const std::size_t rows = layer_rows_of(now) + waiting_.size();
    return worn_ || size <= kWithoutLayerMax || spent_ + rows >= size ||
           rows > std::min(kLayerRowsMax, size / 4);
}

ProviderUpdates::Step ProviderUpdates::make_layer(const ProviderSet& now) {
    Step made;
    if (waiting_.size() <= kStepChangesMax) {
        made.shown = std::exchange(waiting_, {});
    } else {
        const auto end = waiting_.begin() + kStepChangesMax;
        made.shown.assign(waiting_.begin(), end);
        waiting_.erase(waiting_.begin(), end);
    }
    made.set = ProviderSet::update(now, made.shown);
    made.copied = layer_rows_of(now) + copied_for_parts(*made.set);
    made.applied = made.shown.size();
    spent_ += static_cast<std::uint32_t>(layer_rows_of(*made.set));
    worn_ = made.set->is_worn();
    return made;
}

ProviderUpdates::Step ProviderUpdates::make_base(const ProviderSet* now) {
    Step made;
    made.shown = std::exchange(waiting_, {});
    made.set = ProviderSet::make(now, made.shown);
    made.copied = made.set->providers().size() + layer_work_of(now) + copied_for_parts(*made.set);
    made.applied = made.shown.size();
    spent_ = 0;
    worn_ = false;
    return made;
}

void ProviderUpdates::start_merge(const ProviderSet* now, const MergeExecutor& executor) {
    const auto merge = std::make_shared<Merge>();
    if (now != nullptr) {
        merge->from.emplace(*now);
    }
    merge->changes = std::exchange(waiting_, {});
    const bool accepted = executor([merge] {
        merge->result = ProviderSet::make(merge->from ? &*merge->from : nullptr, merge->changes);
        merge->done.store(true, std::memory_order_release);
    });
    if (accepted) {
        merge_ = merge;
    } else {
        waiting_ = std::move(merge->changes);
    }
}

}  // namespace posthaste::routing
