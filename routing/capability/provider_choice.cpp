// SPDX-License-Identifier: BSD-3-Clause
// ProviderSet: the choice of one provider.
#include <algorithm>

#include "routing/base/mix.h"
#include "routing/capability/provider_set.h"
#include "routing/lookup/load_table.h"

namespace posthaste::routing {

namespace {

// Separates the messages that a provider itself sends in a conversation. They go to another
// provider, which is remembered under a key of its own, so that the conversation stays with the
// first one.
constexpr std::uint64_t kFromProvider = 0x5bd1e995a3c59ac3;

// Points of removed providers that one walk passes at most.
constexpr std::uint32_t kRemovedPointsMax = ProviderSet::kScan * ProviderRing::kPoints;

}  // namespace

// Walks along the rings of base and layer as if they were one, so that the walk ends where it does
// in a set without a layer.
template <typename MayWin>
std::uint32_t ProviderSet::nearest(std::uint64_t key,
                                   bool local_only,
                                   const MayWin& may_win) const noexcept {
    const RingKey from(key);
    ProviderRing::Walk base(ring(local_only), from.position);
    ProviderRing::Walk recent(recent_rings_[local_only ? 1 : 0], from.position);
    std::uint32_t found = RingPoint::kEnd;
    std::uint64_t least = ProviderRing::Walk::kOver - 1;
    std::uint32_t steps = 0;
    std::uint32_t passed = 0;
    while (steps < ProviderRing::kWalk && passed < kRemovedPointsMax &&
           std::min(base.way(), recent.way()) <= least) {
        const bool in_base =
            base.way() != recent.way()
                ? base.way() < recent.way()
                : has_lower_id(rows_[base.point().provider], recent_rows_[recent.point().provider]);
        ProviderRing::Walk& walk = in_base ? base : recent;
        const RingPoint point = walk.point();
        walk.next();
        if (in_base && is_removed(point.provider)) {
            ++passed;
            continue;
        }
        ++steps;
        const std::uint32_t number = point.provider + (in_base ? 0 : base_rows_);
        const std::uint64_t distance = from.distance(point.position);
        if (distance <= least && may_win(*numbered(number)) &&
            (distance < least || has_lower_id(*numbered(number), *numbered(found)))) {
            least = distance;
            found = number;
        }
    }
    return found;
}

// State of one choice.
class ProviderChoice {
  public:
    ProviderChoice(const ProviderSet& set, const Ask& ask, ChoiceContext& context) noexcept
        : set_(set), ask_(ask), context_(context), draw_(draw_of(ask.key, ask.chosen_before)) {}

    [[nodiscard]] const Provider* sticky() noexcept;
    // For all other strategies.
    [[nodiscard]] const Provider* remembered_or_new() noexcept;
    // If no other provider is left.
    [[nodiscard]] const Provider* silent() noexcept;

  private:
    [[nodiscard]] bool sends(const Provider& provider) const noexcept {
        return ask_.sender != nullptr && provider.agent == *ask_.sender;
    }

    [[nodiscard]] bool available(const Provider& provider) const noexcept {
        return !context_.routers.out(provider.router) && !sends(provider);
    }

    [[nodiscard]] const Provider& member(const ProviderPool& pool, std::uint32_t i) const noexcept {
        return set_.list(pool.at(i), 1)[0];
    }

    enum class Among : std::uint8_t { available, running };

    [[nodiscard]] const Provider* sticky_in(bool local_only) noexcept;
    [[nodiscard]] const Provider* nearest(bool local_only, Among among) const noexcept;
    [[nodiscard]] const Provider* known() noexcept;
    [[nodiscard]] const Provider* anew(bool local_only) noexcept;
    [[nodiscard]] const Provider* by_priority(bool local_only) noexcept;
    [[nodiscard]] const Provider* weighted(bool local_only) noexcept;
    [[nodiscard]] const Provider* least_loaded(const ProviderPool& pool) noexcept;
    [[nodiscard]] const Provider* drawn(const ProviderPool& pool) noexcept;
    [[nodiscard]] const Provider* drawn_beside(const ProviderPool& pool,
                                               const Provider& first) noexcept;
    [[nodiscard]] const Provider* scan(const ProviderPool& pool, std::uint32_t from) noexcept;
    [[nodiscard]] const Provider* any(bool local_only) const noexcept;
    [[nodiscard]] const Provider* member_of(std::uint16_t router) const noexcept;

    const ProviderSet& set_;
    const Ask& ask_;
    ChoiceContext& context_;
    std::uint64_t draw_;                   // random value of this choice
    std::uint64_t memory_key_ = ask_.key;  // key in the flow cache
    const Provider* nearest_ = nullptr;    // nearest of all providers in the ring, for any sender
    std::uint32_t budget_ = ProviderSet::kScan;  // providers that may still be examined
};

// If none of the next points in the ring belongs to a provider that may win, takes any.
const Provider* ProviderChoice::nearest(bool local_only, Among among) const noexcept {
    const std::uint32_t winner =
        set_.nearest(ask_.key, local_only, [this, among](const Provider& provider) {
            return available(provider) &&
                   (among == Among::available || provider.state == AgentState::running);
        });
    if (winner != RingPoint::kEnd) {
        return set_.numbered(winner);
    }
    const bool saw_all = set_.ring(local_only).count() <= ProviderRing::kWalk &&
                         set_.totals().points(local_only) <= ProviderRing::kWalk;
    return saw_all ? nullptr : any(local_only);
}

const Provider* ProviderChoice::sticky_in(bool local_only) noexcept {
    const bool asked = local_only == (ask_.local_only || ask_.local_first);
    std::uint32_t winner = asked ? ask_.prefetched_choice : RingPoint::kEnd;
    if (winner == RingPoint::kEnd) {
        if (set_.totals().points(local_only) == 0) {
            return nullptr;
        }
        winner = set_.prefetch_choice(ask_.key, local_only);
    }
    if (winner == RingPoint::kEnd) [[unlikely]] {
        return any(local_only);  // the walk has met only removed providers
    }
    nearest_ = set_.numbered(winner);
    const Provider* provider = nearest_;
    if (!available(*provider)) [[unlikely]] {
        if (sends(*provider)) {
            memory_key_ = ask_.key ^ kFromProvider;
        }
        provider = nearest(local_only, Among::available);
    }
    if (provider == nullptr || provider->state == AgentState::running ||
        context_.conversations.uses(memory_key_, provider->agent_slot)) [[likely]] {
        return provider;
    }
    return nearest(local_only, Among::running);
}

const Provider* ProviderChoice::sticky() noexcept {
    const Provider* provider = nullptr;
    if (ask_.local_only || ask_.local_first) {
        provider = sticky_in(true);
    }
    // No local provider takes precedence over the others.
    const bool first = !ask_.local_only && (!ask_.local_first || set_.totals().local_in_ring == 0);
    bool same = provider != nullptr && provider == nearest_;
    if (provider == nullptr && !ask_.local_only) {
        memory_key_ = ask_.key;
        provider = sticky_in(false);
        same = first && provider == nearest_;
    }
    if (provider != nullptr) {
        context_.conversations.keep(memory_key_, provider->agent_slot);
    }
    context_.cacheable = same;
    return provider;
}

// By rendezvous hashing, so that all frames of a conversation go to the same one.
const Provider* ProviderChoice::silent() noexcept {
    const auto score = [this](const Provider& one) {
        return conversation_key(ask_.key, one.agent);
    };
    const Provider* best = nullptr;
    for (const bool is_local : {true, false}) {
        for (const Provider& provider : set_.not_running(is_local)) {
            if (provider.is_silent(context_.loads) && available(provider) &&
                (is_local || !ask_.local_only) &&
                (best == nullptr || score(provider) > score(*best))) {
                best = &provider;
            }
        }
    }
    context_.cacheable = false;
    return best;
}

// The provider stored for the conversation, if it may still be used.
const Provider* ProviderChoice::known() noexcept {
    const auto usable = [this](const Provider* provider) {
        return provider != nullptr && provider->state != AgentState::stopped &&
               (!ask_.local_only || provider->local()) && !context_.routers.out(provider->router);
    };
    const auto ask_for = [this](std::uint64_t key) {
        const std::uint32_t agent_slot = context_.conversations.find(key);
        return agent_slot == FlowCache::kNone ? nullptr : set_.of_slot(agent_slot);
    };
    const Provider* provider = ask_for(ask_.key);
    if (provider != nullptr && sends(*provider)) [[unlikely]] {
        memory_key_ = ask_.key ^ kFromProvider;
        provider = ask_for(memory_key_);
        return usable(provider) && !sends(*provider) ? provider : nullptr;
    }
    return usable(provider) ? provider : nullptr;
}

const Provider* ProviderChoice::remembered_or_new() noexcept {
    const Provider* provider = known();
    context_.cacheable = memory_key_ == ask_.key;
    if (provider != nullptr) {
        return provider;
    }
    if (ask_.local_only || ask_.local_first) {
        provider = anew(true);
    }
    if (provider == nullptr && !ask_.local_only) {
        provider = anew(false);
    }
    if (provider != nullptr) {
        context_.conversations.keep(memory_key_, provider->agent_slot);
    }
    return provider;
}

const Provider* ProviderChoice::anew(bool local_only) noexcept {
    const ProviderPool pool = set_.totals().running(local_only);
    if (pool.size() == 0) {
        return nullptr;
    }
    const Provider* choice = nullptr;
    switch (ask_.strategy) {
        case Strategy::sticky:
        case Strategy::priority:
            choice = by_priority(local_only);
            break;
        case Strategy::weighted:
            choice = weighted(local_only);
            break;
        case Strategy::least_loaded:
            choice = least_loaded(pool);
            break;
    }
    return choice == nullptr ? any(local_only) : choice;
}

const Provider* ProviderChoice::by_priority(bool local_only) noexcept {
    const auto groups = set_.layer_ == nullptr ? set_.base_->groups : set_.layer_->groups();
    for (std::size_t i = 0; i < groups.size() && budget_ > 0; ++i) {
        ProviderPool group = groups[i];
        group.remote_count = local_only ? 0 : group.remote_count;
        if (const Provider* const choice = drawn(group); choice != nullptr) {
            return choice;
        }
    }
    return nullptr;
}

// With a layer, a draw first selects the base or the layer by their weights. The weight of the base
// includes its removed rows, so drawing again after one of them keeps all shares right.
const Provider* ProviderChoice::weighted(bool local_only) noexcept {
    const ProviderRun& base = *set_.base_;
    const ProviderPool pool = set_.totals().running(local_only);
    if (set_.layer_ == nullptr ? base.columns(local_only) == nullptr
                               : set_.layer_->has_equal_weights(local_only)) {
        return drawn(pool);
    }
    const ProviderRun* const recent = set_.layer_ == nullptr ? nullptr : &set_.layer_->recent();
    const std::uint64_t of_recent = recent == nullptr ? 0 : recent->totals.weight_of(local_only);
    const std::uint64_t of_both = of_recent + base.totals.weight_of(local_only);
    for (std::uint32_t i = 0; i < ProviderSet::kWalk; ++i) {
        const std::uint64_t drawing = mix(draw_ + i * kMixStep);
        const bool in_base = of_recent == 0 || mix(drawing) % of_both >= of_recent;
        const ProviderRun& run = in_base ? base : *recent;
        const std::uint32_t row = run.draw_by_weight(drawing, local_only);
        if (!(in_base && set_.is_removed(row)) && available(run.rows[row])) {
            return &run.rows[row];
        }
    }
    return drawn(pool);
}

// Two random choices (Mitzenmacher 2001).
const Provider* ProviderChoice::least_loaded(const ProviderPool& pool) noexcept {
    const Provider* const first = drawn(pool);
    const Provider* const second = first == nullptr ? nullptr : drawn_beside(pool, *first);
    if (second == nullptr) {
        return first;
    }
    const LoadTable& loads = context_.loads;
    return loads.rank(second->agent_slot) < loads.rank(first->agent_slot) ? second : first;
}

// A random available provider of the pool. If few are available, the next one after a random start.
const Provider* ProviderChoice::drawn(const ProviderPool& pool) noexcept {
    const std::uint32_t size = pool.size();
    if (size == 0) {
        return nullptr;
    }
    std::uint32_t from = 0;
    for (std::uint32_t i = 0; i < ProviderSet::kTries && budget_ > 0; ++i, --budget_) {
        from = drawn_index(draw_ + i * kMixStep, size);
        if (const Provider& choice = member(pool, from); available(choice)) {
            return &choice;
        }
        if (size <= ProviderSet::kTries) {
            break;  // the scan below examines all of them
        }
    }
    return scan(pool, from);
}

// A random available provider of the pool other than `first`; null if none was found within the
// limits.
const Provider* ProviderChoice::drawn_beside(const ProviderPool& pool,
                                             const Provider& first) noexcept {
    const std::uint32_t others = pool.size() - 1;
    if (others == 0) {
        return nullptr;
    }
    std::uint32_t from = 0;
    for (std::uint32_t i = 0; i < ProviderSet::kTries; ++i) {
        from = drawn_index(~draw_ + i * kMixStep, others);
        // Draws from the others only: the last provider takes the index of `first`.
        const Provider& at = member(pool, from);
        const Provider& choice = &at == &first ? member(pool, others) : at;
        if (available(choice)) {
            return &choice;
        }
    }
    for (std::uint32_t i = 0; i <= others && i < ProviderSet::kWalk; ++i) {
        const Provider& choice = member(pool, (from + i) % pool.size());
        if (&choice != &first && available(choice)) {
            return &choice;
        }
    }
    return nullptr;
}

const Provider* ProviderChoice::scan(const ProviderPool& pool, std::uint32_t from) noexcept {
    const std::uint32_t size = pool.size();
    std::uint32_t at = from;
    for (std::uint32_t i = 0; i < size && budget_ > 0; ++i, --budget_) {
        if (const Provider& choice = member(pool, at); available(choice)) {
            return &choice;
        }
        at = at + 1 == size ? 0 : at + 1;
    }
    return nullptr;
}

// Any running provider: a local one, or one at the live router that the key prefers (rendezvous
// hashing, Thaler and Ravishankar 1998).
const Provider* ProviderChoice::any(bool local_only) const noexcept {
    if (const ProviderList local = set_.local(); !local.empty()) {
        const auto count = static_cast<std::uint32_t>(local.size());
        const std::uint32_t at = scaled(static_cast<std::uint32_t>(draw_ >> 32), count);
        if (!sends(local[at])) {
            return &local[at];
        }
        if (count > 1) {
            return &local[at + 1 == count ? 0 : at + 1];
        }
    }
    if (local_only) {
        return nullptr;
    }
    const Provider* best = nullptr;
    std::uint64_t best_score = 0;
    for (const std::uint16_t router : set_.routers()) {
        const std::uint64_t score = mix(draw_ + (router + 1) * kMixStep);
        if (!context_.routers.out(router) && (best == nullptr || score > best_score)) {
            const Provider* const found = member_of(router);
            best = found == nullptr ? best : found;
            best_score = found == nullptr ? best_score : score;
        }
    }
    return best;
}

// A running provider at this router; null if the sender is the only one.
const Provider* ProviderChoice::member_of(std::uint16_t router) const noexcept {
    const RouterMembers members(*set_.base_, set_.layer_.get(), router);
    const std::uint32_t at = scaled(static_cast<std::uint32_t>(draw_), members.size());
    if (const Provider& found = members[at]; !sends(found)) {
        return &found;
    }
    return members.size() == 1 ? nullptr : &members[at + 1 == members.size() ? 0 : at + 1];
}

std::uint32_t ProviderSet::prefetch_choice(std::uint64_t key, bool local_only) const noexcept {
    const std::uint32_t winner = nearest(key, local_only, [](const Provider&) { return true; });
    if (winner != RingPoint::kEnd) [[likely]] {
        prefetch_line(numbered(winner));
    }
    return winner;
}

FirstDraws ProviderSet::first_draws(bool local_only) const noexcept {
    FirstDraws draws{.running = base_->totals.running(local_only),
                     .preferred = {},
                     .weights = base_->columns(local_only)};
    for (std::size_t i = 0; i < base_->groups.size() && draws.preferred.size() == 0; ++i) {
        draws.preferred = base_->groups[i];
        draws.preferred.remote_count = local_only ? 0 : draws.preferred.remote_count;
    }
    return draws;
}

// Only the base is considered, so with a layer the choice may read other rows.
void ProviderSet::prefetch_draws(const Ask& ask) const noexcept {
    const bool local_only = ask.local_only || (ask.local_first && local_running_ != 0);
    const ProviderPool pool = ask.strategy == Strategy::priority
                                  ? first_draws(local_only).preferred
                                  : base_->totals.running(local_only);
    if (pool.size() == 0) {
        return;
    }
    const std::uint64_t draw = draw_of(ask.key, ask.chosen_before);
    const std::uint32_t first = drawn_index(draw, pool.size());
    prefetch_line(rows_ + pool.at(first));
    if (ask.strategy == Strategy::least_loaded) {
        prefetch_line(rows_ + pool.at(drawn_index(~draw, pool.size() - 1)));
    } else if (ask.strategy == Strategy::weighted && base_->columns(local_only) != nullptr) {
        prefetch_line(base_->columns(local_only) + first);
    }
}

const Provider* ProviderSet::choose_with_care(const Ask& ask,
                                              ChoiceContext& context) const noexcept {
    ProviderChoice choice(*this, ask, context);
    const Provider* const chosen =
        ask.strategy == Strategy::sticky ? choice.sticky() : choice.remembered_or_new();
    return chosen != nullptr ? chosen : choice.silent();
}

}  // namespace posthaste::routing
