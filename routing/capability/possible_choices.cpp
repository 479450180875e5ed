// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/possible_choices.h"

#include <algorithm>
#include <iterator>
#include <set>

namespace posthaste::routing {

namespace {

// A worker gives up after ProviderRing::kWalk points and takes any provider. These limits keep the
// providers that are nearer than a steady one, present or former, well within that walk.
constexpr std::size_t kNearerMax = ProviderRing::kWalk / ProviderRing::kPoints / 4;
constexpr std::size_t kPointsMax = ProviderRing::kWalk / 2;
// Points or rows, most of which may belong to other routers.
constexpr std::size_t kExaminedMax = 8'192;

// The providers that one router chooses from: all of them, or those attached to that router.
using Scope = std::optional<std::uint16_t>;

bool is_in_scope(const Provider& provider, Scope scope) noexcept {
    return !scope || provider.router == *scope;
}

class ChoiceSearch {
  public:
    ChoiceSearch(const ChoicePeriod& period, std::uint64_t key) noexcept
        : period_(period), key_(key) {}

    [[nodiscard]] std::optional<std::vector<const Provider*>> run();

  private:
    struct Nearest {
        const Provider* steady = nullptr;
        std::vector<Provider> nearer{};  // now, or earlier in the period
    };

    [[nodiscard]] bool is_steady(const Provider& provider) const;
    [[nodiscard]] std::uint64_t distance_of(const Provider& provider) const noexcept;
    [[nodiscard]] std::optional<Nearest> find_nearest(Scope scope, const Provider* except) const;
    [[nodiscard]] std::optional<std::vector<Provider>> find_choices(Scope scope,
                                                                    const Provider* except) const;
    [[nodiscard]] bool append_successors(const Provider& left,
                                         Scope scope,
                                         std::vector<Provider>& choices) const;
    void add(const Provider& provider);

    const ChoicePeriod& period_;
    RingKey key_;
    std::vector<const Provider*> found_;
};

bool ChoiceSearch::is_steady(const Provider& provider) const {
    return provider.state == AgentState::running &&
           std::ranges::count(period_.changes, provider.agent, &Provider::agent) == 0 &&
           period_.was_usable(provider);
}

std::uint64_t ChoiceSearch::distance_of(const Provider& provider) const noexcept {
    std::uint64_t least = UINT64_MAX;
    for (const std::uint32_t position : ProviderRing::positions(provider.agent)) {
        least = std::min(least, key_.distance(position));
    }
    return least;
}

// A provider that has registered again has another agent slot, and that row is among the changes.
void ChoiceSearch::add(const Provider& provider) {
    const Provider* const row = period_.set.of_slot(provider.agent_slot, &provider.agent);
    if (row != nullptr && std::ranges::count(found_, row) == 0) {
        found_.push_back(row);
    }
}

// Providers at the same distance count as nearer. nullopt: no steady provider is near enough.
std::optional<ChoiceSearch::Nearest> ChoiceSearch::find_nearest(Scope scope,
                                                                const Provider* except) const {
    const ProviderSet& set = period_.set;
    const bool local_only = scope == kNoRouter;
    Nearest nearest;
    std::uint64_t least = ProviderRing::Walk::kOver - 1;
    std::vector<Provider> passed(period_.changes.begin(), period_.changes.end());
    std::size_t examined = 0;
    std::size_t points = 0;
    for (const ProviderRing* const ring : {&set.ring(local_only), set.recent_ring(local_only)}) {
        if (ring == nullptr) {
            continue;
        }
        const bool is_base = ring == &set.ring(local_only);
        for (ProviderRing::Walk walk(*ring, key_.position); walk.way() <= least; walk.next()) {
            const RingPoint point = walk.point();
            const Provider& row = *set.numbered(point.provider + (is_base ? 0 : set.base_rows()));
            const bool counts =
                !(is_base && set.is_removed(point.provider)) && is_in_scope(row, scope);
            if (++examined > kExaminedMax || (counts && ++points > kPointsMax)) {
                return std::nullopt;
            }
            if (counts && &row != except && key_.distance(point.position) <= least) {
                passed.push_back(row);
                if (is_steady(row)) {
                    least = key_.distance(point.position);
                    nearest.steady = &row;
                }
            }
        }
    }
    for (const Provider& row : passed) {
        if (nearest.steady != nullptr && row != *nearest.steady && is_in_scope(row, scope) &&
            distance_of(row) <= least && std::ranges::count(nearest.nearer, row) == 0) {
            nearest.nearer.push_back(row);
        }
    }
    return nearest.steady == nullptr || nearest.nearer.size() > kNearerMax ? std::nullopt
                                                                           : std::optional(nearest);
}

// The running providers that follow `left` in the set or did so, up to the first steady one.
bool ChoiceSearch::append_successors(const Provider& left,
                                     Scope scope,
                                     std::vector<Provider>& choices) const {
    const ProviderList all = period_.set.providers();
    Provider from = left;
    from.state = AgentState::running;
    std::size_t first = 0;
    for (std::size_t end = all.size(); first < end;) {
        const std::size_t middle = first + (end - first) / 2;
        if (is_listed_before(from, all[middle])) {
            end = middle;
        } else {
            first = middle + 1;
        }
    }
    const auto may_follow = [&](const Provider& row) {
        return row.state == AgentState::running && is_in_scope(row, scope) && row != from;
    };
    for (std::size_t i = 0; i < std::min(all.size(), kExaminedMax); ++i) {
        const Provider& next = all[(first + i) % all.size()];
        if (!may_follow(next)) {
            continue;
        }
        choices.push_back(next);
        if (is_steady(next)) {
            const bool wraps = first + i >= all.size();
            std::ranges::copy_if(
                period_.changes, std::back_inserter(choices), [&](const Provider& row) {
                    const bool is_after = is_listed_before(from, row);
                    const bool is_before = is_listed_before(row, next);
                    return may_follow(row) &&
                           (wraps ? is_after || is_before : is_after && is_before);
                });
            return true;
        }
    }
    return false;
}

// What one router may have chosen. The nearest steady provider comes first.
std::optional<std::vector<Provider>> ChoiceSearch::find_choices(Scope scope,
                                                                const Provider* except) const {
    auto nearest = find_nearest(scope, except);
    if (!nearest) {
        return std::nullopt;
    }
    if (except != nullptr) {
        nearest->nearer.push_back(*except);
    }
    // A router that only prefers its own providers takes any successor.
    const Scope of_successors = scope == kNoRouter ? Scope() : scope;
    std::vector<Provider> choices{*nearest->steady};
    for (const Provider& nearer : nearest->nearer) {
        choices.push_back(nearer);
        if (!append_successors(nearer, of_successors, choices)) {
            return std::nullopt;
        }
    }
    return choices;
}

std::optional<std::vector<const Provider*>> ChoiceSearch::run() {
    const bool has_local =
        period_.set.totals().local != 0 || std::ranges::any_of(period_.changes, &Provider::local);
    const auto first =
        find_choices(period_.local_first && has_local ? Scope(kNoRouter) : Scope(), nullptr);
    if (!first) {
        return std::nullopt;
    }
    std::set<std::uint16_t> next_routers;
    for (const Provider& choice : *first) {
        add(choice);
        next_routers.insert(choice.router);
    }
    next_routers.erase(kNoRouter);
    const Provider& steady = *found_.front();
    for (const std::uint16_t router : next_routers) {
        // News that the steady provider was briefly absent may still be on its way.
        auto there = router == steady.router ? find_choices(router, &steady) : std::nullopt;
        there = there ? there : find_choices(router, nullptr);
        if (!there) {
            return std::nullopt;
        }
        for (const Provider& choice : *there) {
            add(choice);
        }
    }
    return found_;
}

}  // namespace

std::optional<std::vector<const Provider*>> possible_choices(const ChoicePeriod& period,
                                                             std::uint64_t conversation_key) {
    return ChoiceSearch(period, conversation_key).run();
}

}  // namespace posthaste::routing
