// SPDX-License-Identifier: BSD-3-Clause
// ProviderSet: the choice of one provider, in a set or in those of its parts that accept the
// sender.
#include <algorithm>
#include <array>
#include <span>

#include "routing/base/mix.h"
#include "routing/capability/provider_set.h"
#include "routing/capability/tenant_parts.h"
#include "routing/lookup/load_table.h"

namespace posthaste::routing {

namespace {

// Separates the messages that a provider itself sends in a conversation. They go to another
// provider, which is remembered under a key of its own, so that the conversation stays with the
// first one.
constexpr std::uint64_t kFromProvider = 0x5bd1e995a3c59ac3;

// Points of removed providers that one walk passes at most.
constexpr std::uint32_t kRemovedPointsMax = ProviderSet::kScan * ProviderRing::kPoints;

// More tenants than routers can be configured with.
constexpr std::size_t kAcceptingPartsMax = 512;

// The members of a ProviderPool of each of up to kSetsMax sets, one pool after the other.
template <std::size_t kSetsMax>
class JoinedPool {
  public:
    JoinedPool() noexcept {}  // NOLINT(*-member-init,*-use-equals-default): most ranges stay unused

    void add(const ProviderSet& set, const ProviderPool& pool) noexcept {
        if (pool.size() != 0) {
            ranges_[count_++] = {&set, size_, pool.first, pool.count, pool.remote_first};
            size_ += pool.size();
        }
    }

    void clear() noexcept { count_ = size_ = 0; }

    [[nodiscard]] std::uint32_t size() const noexcept { return size_; }

    [[nodiscard]] const Provider& operator[](std::uint32_t i) const noexcept {
        const Range* range = ranges_.data();
        if constexpr (kSetsMax > 1) {
            range = std::ranges::upper_bound(range, range + count_, i, {}, &Range::start) - 1;
            i -= range->start;
        }
        return range->set
            ->providers()[ProviderPool{range->first, range->count, range->remote}.at(i)];
    }

  private:
    struct Range {
        const ProviderSet* set;
        std::uint32_t start;
        std::uint32_t first, count, remote;
    };

    std::array<Range, kSetsMax> ranges_;
    std::uint32_t count_ = 0;
    std::uint32_t size_ = 0;
};

}  // namespace

// Walks along the rings of base and layer as if they were one, so that the walk ends where it does
// in a set without a layer.
template <typename MayWin>
ProviderSet::Nearest ProviderSet::nearest(std::uint64_t key,
                                          bool local_only,
                                          const MayWin& may_win) const noexcept {
    static constexpr ProviderRing kEmpty;
    const RingKey from(key);
    const ProviderRing* const of_layer = recent_ring(local_only);
    ProviderRing::Walk base(ring(local_only), from.position);
    ProviderRing::Walk recent(of_layer != nullptr ? *of_layer : kEmpty, from.position);
    std::uint32_t found = RingPoint::kEnd;
    std::uint64_t least = Nearest{}.distance;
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
    return {found, least, std::min(base.way(), recent.way()) > least};
}

// State of one choice. It chooses in the union of up to kSetsMax sets: the set itself, or those of
// its parts that Ask::filter accepts.
template <std::size_t kSetsMax>
class ProviderChoice {
  public:
    // NOLINTNEXTLINE(*-member-init): most of sets_ stays unused
    ProviderChoice(const ProviderSet& set, const Ask& ask, ChoiceContext& context) noexcept
        : whole_(set), ask_(ask), context_(context), draw_(draw_of(ask.key, ask.chosen_before)) {
        if constexpr (kSetsMax == 1) {
            sets_[count_++] = &set;
        } else {
            set.parts().for_accepting(*ask.filter, [this](const TenantPart& part) {
                if (count_ < kSetsMax) {
                    sets_[count_++] = part.set;
                }
            });
        }
    }

    [[nodiscard]] const Provider* choose() noexcept {
        const Provider* const chosen =
            ask_.strategy == Strategy::sticky ? sticky() : remembered_or_new();
        return chosen != nullptr ? chosen : silent();
    }

  private:
    using Pool = JoinedPool<kSetsMax>;

    [[nodiscard]] std::span<const ProviderSet* const> sets() const noexcept {
        return {sets_.data(), kSetsMax == 1 ? 1 : count_};
    }

    [[nodiscard]] bool has_points(bool local_only) const noexcept {
        return std::ranges::any_of(sets(), [local_only](const ProviderSet* set) {
            return set->totals().points(local_only) != 0;
        });
    }

    [[nodiscard]] bool sends(const Provider& provider) const noexcept {
        return ask_.sender != nullptr && provider.agent == *ask_.sender;
    }

    [[nodiscard]] bool available(const Provider& provider) const noexcept {
        return !context_.routers.out(provider.router) && !sends(provider);
    }

    enum class Among : std::uint8_t { available, running };

    [[nodiscard]] const Provider* sticky() noexcept;
    // For all other strategies.
    [[nodiscard]] const Provider* remembered_or_new() noexcept;
    // If no other provider is left.
    [[nodiscard]] const Provider* silent() noexcept;
    [[nodiscard]] const Provider* sticky_in(bool local_only) noexcept;
    [[nodiscard]] const Provider* nearest_if(bool local_only, const auto& may_win) const noexcept;
    [[nodiscard]] const Provider* nearest(bool local_only, Among among) const noexcept;
    [[nodiscard]] const Provider* known() noexcept;
    [[nodiscard]] const Provider* anew(bool local_only) noexcept;
    [[nodiscard]] const Provider* by_priority(bool local_only) noexcept;
    [[nodiscard]] const Provider* weighted(const Pool& pool, bool local_only) noexcept;
    [[nodiscard]] const Provider* draw_by_weight(std::uint64_t drawing,
                                                 std::uint64_t weight,
                                                 bool local_only) const noexcept;
    [[nodiscard]] const Provider* least_loaded(const Pool& pool) noexcept;
    [[nodiscard]] const Provider* drawn(const Pool& pool) noexcept;
    [[nodiscard]] const Provider* drawn_beside(const Pool& pool, const Provider& first) noexcept;
    [[nodiscard]] const Provider* scan(const Pool& pool, std::uint32_t from) noexcept;
    [[nodiscard]] const Provider* any(bool local_only) const noexcept;
    [[nodiscard]] const Provider* any_of(const ProviderSet& set, bool local_only) const noexcept;
    [[nodiscard]] const Provider* member_of(const ProviderSet& set,
                                            std::uint16_t router) const noexcept;

    const ProviderSet& whole_;
    const Ask& ask_;
    ChoiceContext& context_;
    std::uint64_t draw_;  // random value of this choice
    const std::uint64_t own_key_ = ask_.key ^ ask_.memory_salt;
    std::uint64_t memory_key_ = own_key_;  // key in the flow cache
    const Provider* nearest_ = nullptr;    // nearest of all providers in the ring, for any sender
    std::uint32_t budget_ = ProviderSet::kScan;  // providers that may still be examined
    std::uint32_t count_ = 0;
    std::array<const ProviderSet*, kSetsMax> sets_;
};

// A provider's distance from a key depends on no other provider. So the winner among several parts
// is the nearest of their winners.
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::nearest_if(bool local_only,
                                                     const auto& may_win) const noexcept {
    const Provider* winner = nullptr;
    std::uint64_t least = 0;
    for (const ProviderSet* const set : sets()) {
        const ProviderSet::Nearest found = set->nearest(ask_.key, local_only, may_win);
        if (found.number != RingPoint::kEnd &&
            (winner == nullptr || found.distance < least ||
             (found.distance == least && has_lower_id(*set->numbered(found.number), *winner)))) {
            winner = set->numbered(found.number);
            least = found.distance;
        }
    }
    return winner;
}

// If none of the next points in the ring belongs to a provider that may win, takes any.
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::nearest(bool local_only, Among among) const noexcept {
    const Provider* const winner = nearest_if(local_only, [this, among](const Provider& provider) {
        return available(provider) &&
               (among == Among::available || provider.state == AgentState::running);
    });
    const auto is_short = [local_only](const ProviderSet* set) {
        return set->ring(local_only).count() <= ProviderRing::kWalk &&
               set->totals().points(local_only) <= ProviderRing::kWalk;
    };
    return winner != nullptr || std::ranges::all_of(sets(), is_short) ? winner : any(local_only);
}

template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::sticky_in(bool local_only) noexcept {
    const bool is_prefetched = local_only == (ask_.local_only || ask_.local_first) &&
                               ask_.prefetched_choice != RingPoint::kEnd;
    const Provider* winner = is_prefetched ? whole_.numbered(ask_.prefetched_choice) : nullptr;
    if (winner == nullptr || !ask_.admits(*winner)) {
        if (!has_points(local_only)) {
            return nullptr;
        }
        winner = nearest_if(local_only, [](const Provider&) { return true; });
    }
    if (winner == nullptr) [[unlikely]] {
        return any(local_only);  // the walk has met only removed providers
    }
    nearest_ = winner;
    const Provider* provider = nearest_;
    if (!available(*provider)) [[unlikely]] {
        if (sends(*provider)) {
            memory_key_ = own_key_ ^ kFromProvider;
        }
        provider = nearest(local_only, Among::available);
    }
    if (provider == nullptr || provider->state == AgentState::running ||
        context_.conversations.uses(memory_key_, provider->agent_slot)) [[likely]] {
        return provider;
    }
    return nearest(local_only, Among::running);
}

template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::sticky() noexcept {
    const Provider* provider = nullptr;
    if (ask_.local_only || ask_.local_first) {
        provider = sticky_in(true);
    }
    // No local provider takes precedence over the others.
    const bool first = !ask_.local_only && (!ask_.local_first || !has_points(true));
    bool same = provider != nullptr && provider == nearest_;
    if (provider == nullptr && !ask_.local_only) {
        memory_key_ = own_key_;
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
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::silent() noexcept {
    const auto score = [this](const Provider& one) {
        return conversation_key(ask_.key, one.agent);
    };
    const Provider* best = nullptr;
    std::uint32_t left = 2 * ProviderSet::kScan;
    for (const ProviderSet* const set : sets()) {
        for (const bool is_local : {true, false}) {
            for (const Provider& provider : set->not_running(is_local).part(0, left)) {
                --left;
                if (provider.is_silent(context_.loads) && available(provider) &&
                    (is_local || !ask_.local_only) &&
                    (best == nullptr || score(provider) > score(*best))) {
                    best = &provider;
                }
            }
        }
    }
    context_.cacheable = false;
    return best;
}

// The provider stored for the conversation, if it may still be used.
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::known() noexcept {
    const auto usable = [this](const Provider* provider) {
        return provider != nullptr && provider->state != AgentState::stopped &&
               (!ask_.local_only || provider->local()) && !context_.routers.out(provider->router) &&
               ask_.admits(*provider);
    };
    const auto ask_for = [this](std::uint64_t key) {
        const std::uint32_t agent_slot = context_.conversations.find(key);
        return agent_slot == FlowCache::kNone ? nullptr : whole_.of_slot(agent_slot);
    };
    const Provider* provider = ask_for(own_key_);
    if (provider != nullptr && sends(*provider)) [[unlikely]] {
        memory_key_ = own_key_ ^ kFromProvider;
        provider = ask_for(memory_key_);
        return usable(provider) && !sends(*provider) ? provider : nullptr;
    }
    return usable(provider) ? provider : nullptr;
}

template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::remembered_or_new() noexcept {
    const Provider* provider = known();
    context_.cacheable = memory_key_ == own_key_;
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

template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::anew(bool local_only) noexcept {
    Pool pool;
    for (const ProviderSet* const set : sets()) {
        pool.add(*set, set->totals().running(local_only));
    }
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
            choice = weighted(pool, local_only);
            break;
        case Strategy::least_loaded:
            choice = least_loaded(pool);
            break;
    }
    return choice == nullptr ? any(local_only) : choice;
}

// Each round draws among the groups with the highest priority that is left.
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::by_priority(bool local_only) noexcept {
    std::array<std::uint16_t, kSetsMax> next;  // group of each set
    std::ranges::fill(std::span(next).first(sets().size()), 0);
    while (budget_ > 0) {
        Pool pool;
        std::array<std::uint16_t, kSetsMax> drawn_from;
        std::size_t count = 0;
        std::uint16_t highest = 0;
        for (std::uint16_t i = 0; i < sets().size(); ++i) {
            const ProviderSet& set = *sets_[i];
            const auto groups = set.layer_ == nullptr ? set.base_->groups : set.layer_->groups();
            while (next[i] < groups.size() && local_only && groups[next[i]].count == 0) {
                ++next[i];
            }
            if (next[i] == groups.size()) {
                continue;
            }
            ProviderPool group = groups[next[i]];
            group.remote_count = local_only ? 0 : group.remote_count;
            const std::uint16_t priority =
                kSetsMax == 1 ? 0 : set.providers()[group.at(0)].priority;
            if (priority > highest) {
                pool.clear();
                count = 0;
                highest = priority;
            }
            if (priority == highest) {
                pool.add(set, group);
                drawn_from[count++] = i;
            }
        }
        if (const Provider* const choice = drawn(pool); choice != nullptr || count == 0) {
            return choice;
        }
        for (const std::uint16_t i : std::span(drawn_from).first(count)) {
            ++next[i];
        }
    }
    return nullptr;
}

// A draw first selects a run, of a base or a layer, by its weight. The weight of a base includes
// its removed rows, so drawing again after one of them keeps all shares right.
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::weighted(const Pool& pool, bool local_only) noexcept {
    if (kSetsMax == 1 &&
        (whole_.layer_ == nullptr ? whole_.base_->columns(local_only) == nullptr
                                  : whole_.layer_->has_equal_weights(local_only))) {
        return drawn(pool);
    }
    std::uint64_t weight = 0;
    for (const ProviderSet* const set : sets()) {
        weight += set->base_->totals.weight_of(local_only) +
                  (set->recent_ == nullptr ? 0 : set->recent_->totals.weight_of(local_only));
    }
    for (std::uint32_t i = 0; i < ProviderSet::kWalk; ++i) {
        const Provider* const choice =
            draw_by_weight(mix(draw_ + i * kMixStep), weight, local_only);
        if (choice != nullptr && available(*choice)) {
            return choice;
        }
    }
    return drawn(pool);
}

// `weight`: that of all runs. Null: it has drawn a removed row.
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::draw_by_weight(std::uint64_t drawing,
                                                         std::uint64_t weight,
                                                         bool local_only) const noexcept {
    const bool has_one_run = kSetsMax == 1 && whole_.recent_ == nullptr;
    std::uint64_t left = has_one_run ? 0 : mix(drawing) % weight;
    for (const ProviderSet* const set : sets()) {
        for (const ProviderRun* const run : {set->recent_, set->base_.get()}) {
            const std::uint64_t of_run = run == nullptr ? 0 : run->totals.weight_of(local_only);
            if (left < of_run) {
                const std::uint32_t row = run->draw_by_weight(drawing, local_only);
                return run != set->recent_ && set->is_removed(row) ? nullptr : &run->rows[row];
            }
            left -= of_run;
        }
    }
    return nullptr;
}

// Two random choices (Mitzenmacher 2001).
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::least_loaded(const Pool& pool) noexcept {
    const Provider* const first = drawn(pool);
    const Provider* const second = first == nullptr ? nullptr : drawn_beside(pool, *first);
    if (second == nullptr) {
        return first;
    }
    const LoadTable& loads = context_.loads;
    return loads.rank(second->agent_slot) < loads.rank(first->agent_slot) ? second : first;
}

// A random available provider of the pool. If few are available, the next one after a random start.
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::drawn(const Pool& pool) noexcept {
    const std::uint32_t size = pool.size();
    if (size == 0) {
        return nullptr;
    }
    std::uint32_t from = 0;
    for (std::uint32_t i = 0; i < ProviderSet::kTries && budget_ > 0; ++i, --budget_) {
        from = drawn_index(draw_ + i * kMixStep, size);
        if (const Provider& choice = pool[from]; available(choice)) {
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
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::drawn_beside(const Pool& pool,
                                                       const Provider& first) noexcept {
    const std::uint32_t others = pool.size() - 1;
    if (others == 0) {
        return nullptr;
    }
    std::uint32_t from = 0;
    for (std::uint32_t i = 0; i < ProviderSet::kTries; ++i) {
        from = drawn_index(~draw_ + i * kMixStep, others);
        // Draws from the others only: the last provider takes the index of `first`.
        const Provider& at = pool[from];
        const Provider& choice = &at == &first ? pool[others] : at;
        if (available(choice)) {
            return &choice;
        }
    }
    for (std::uint32_t i = 0; i <= others && i < ProviderSet::kWalk; ++i) {
        const Provider& choice = pool[(from + i) % pool.size()];
        if (&choice != &first && available(choice)) {
            return &choice;
        }
    }
    return nullptr;
}

template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::scan(const Pool& pool, std::uint32_t from) noexcept {
    const std::uint32_t size = pool.size();
    std::uint32_t at = from;
    for (std::uint32_t i = 0; i < size && budget_ > 0; ++i, --budget_) {
        if (const Provider& choice = pool[at]; available(choice)) {
            return &choice;
        }
        at = at + 1 == size ? 0 : at + 1;
    }
    return nullptr;
}

template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::any(bool local_only) const noexcept {
    const Provider* found = nullptr;
    for (std::size_t i = 0; i < sets().size() && found == nullptr; ++i) {
        found = any_of(*sets_[(draw_ % kSetsMax + i) % sets().size()], local_only);
    }
    return found;
}

// Any running provider: a local one, or one at the live router that the key prefers (rendezvous
// hashing, Thaler and Ravishankar 1998).
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::any_of(const ProviderSet& set,
                                                 bool local_only) const noexcept {
    if (const ProviderList local = set.local(); !local.empty()) {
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
    for (const std::uint16_t router : set.routers()) {
        const std::uint64_t score = mix(draw_ + (router + 1) * kMixStep);
        if (!context_.routers.out(router) && (best == nullptr || score > best_score)) {
            const Provider* const found = member_of(set, router);
            best = found == nullptr ? best : found;
            best_score = found == nullptr ? best_score : score;
        }
    }
    return best;
}

// A running provider at this router; null if the sender is the only one.
template <std::size_t kSetsMax>
const Provider* ProviderChoice<kSetsMax>::member_of(const ProviderSet& set,
                                                    std::uint16_t router) const noexcept {
    const RouterMembers members(*set.base_, set.layer_.get(), router);
    const std::uint32_t at = scaled(static_cast<std::uint32_t>(draw_), members.size());
    if (const Provider& found = members[at]; !sends(found)) {
        return &found;
    }
    return members.size() == 1 ? nullptr : &members[at + 1 == members.size() ? 0 : at + 1];
}

namespace {

// Not inlined, since it takes over 32 KiB of the stack.
[[gnu::noinline]] const Provider* choose_among_parts(const ProviderSet& set,
                                                     const Ask& ask,
                                                     ChoiceContext& context) noexcept {
    return ProviderChoice<kAcceptingPartsMax>(set, ask, context).choose();
}

}  // namespace

std::uint32_t ProviderSet::prefetch_choice(std::uint64_t key, bool local_only) const noexcept {
    const std::uint32_t winner =
        nearest(key, local_only, [](const Provider&) { return true; }).number;
    if (winner != RingPoint::kEnd) [[likely]] {
        prefetch_line(numbered(winner));
    }
    return winner;
}

std::uint32_t ProviderSet::prefetch_choice(std::uint64_t key,
                                           bool local_only,
                                           const TenantFilter& filter) const noexcept {
    constexpr std::size_t kShareMin =
        16;  // of the parts; with fewer, most walks would be cut short
    if (kShareMin * parts_->accepting(filter).count < parts_->all().size()) {
        return RingPoint::kEnd;
    }
    constexpr std::uint32_t kBucketsMax = 48;
    std::uint32_t winner = RingPoint::kEnd;
    if (differs_from_base()) {
        const Nearest found = nearest(key, local_only, [&filter](const Provider& provider) {
            return filter.accepts(provider.tenant);
        });
        winner = found.is_final ? found.number : winner;
    } else if (ring(local_only).count() != 0) {
        winner = ring(local_only).sweep(RingKey(key), kBucketsMax, [&](std::uint32_t row) {
            return filter.accepts(base_tenants()[row]);
        });
    }
    if (winner != RingPoint::kEnd) {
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
    return ask.filter == nullptr ? ProviderChoice<1>(*this, ask, context).choose()
                                 : choose_among_parts(*this, ask, context);
}

}  // namespace posthaste::routing
