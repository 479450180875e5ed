// SPDX-License-Identifier: BSD-3-Clause
// Goal: a sender chooses as in a set of only the providers that accept it. Method: random sets of
// up to 100,000 providers that change in layers and merges, compared with such a set.
#include "routing/capability/tenant_parts.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <ranges>
#include <vector>

#include "routing/base/mix.h"
#include "routing/capability/provider_updates.h"
#include "routing/lookup/load_table.h"
#include "tests/support/providers.h"

namespace posthaste::routing {
namespace {

struct SharedShape {
    std::uint32_t providers;
    std::uint16_t tenants;
    std::uint16_t slot_step = 1;  // a large one reaches beyond TenantFilter::kLowSlots
};

// The providers of a name, and the set that follows their changes as in a router.
class SharedProviders {
  public:
    SharedProviders(const SharedShape& shape, unsigned seed) : shape_(shape), random_(seed) {
        for (std::uint32_t number = 0; number < shape.providers; ++number) {
            put(number);
        }
        publish();
    }

    // Removes a few providers, often of one tenant, and adds or changes others.
    void change() {
        const std::uint16_t shrinking = drawn_tenant();
        auto left = random_() % 3 == 0 ? random_() % 200 : 0;
        std::erase_if(members_, [&](const auto& member) {
            const bool leaves = left > 0 && member.second.tenant == shrinking;
            if (leaves) {
                --left;
                updates_.add({.remove = true, .provider = member.second});
            }
            return leaves;
        });
        for (auto more = 1 + random_() % 5; more > 0; --more) {
            put(static_cast<std::uint32_t>(random_() % (shape_.providers + 4)));
        }
        publish();
    }

    // One tenant, a few, about half or nearly all.
    TenantFilter drawn_filter() {
        const auto kind = random_() % 4;
        const std::uint16_t own = drawn_tenant();
        const auto percent = std::array{0U, 300U / shape_.tenants / 2, 50U, 95U}[kind];
        TenantFilter filter;
        for (std::uint16_t tenant = 0; tenant < shape_.tenants; ++tenant) {
            if (slot_of(tenant) != own && random_() % 100 >= percent) {
                filter.refuse(slot_of(tenant));
            }
        }
        return filter;
    }

    [[nodiscard]] std::vector<Provider> accepting(const TenantFilter& filter) const {
        return members_ | std::views::values |
               std::views::filter([&](const Provider& one) { return filter.accepts(one.tenant); }) |
               std::ranges::to<std::vector>();
    }

    [[nodiscard]] const ProviderSet& set() const { return *set_; }

  private:
    [[nodiscard]] std::uint16_t slot_of(std::uint32_t tenant) const {
        return static_cast<std::uint16_t>(tenant * shape_.slot_step);
    }

    std::uint16_t drawn_tenant() {
        return slot_of(static_cast<std::uint32_t>(random_() % shape_.tenants));
    }

    // The first tenant has half of the providers.
    void put(std::uint32_t number) {
        Provider provider = support::provider_of(
            number, std::array<std::uint16_t, 4>{kNoRouter, 1, 2, 3}[random_() % 4]);
        provider.tenant = random_() % 2 == 0 ? 0 : drawn_tenant();
        provider.priority = static_cast<std::uint16_t>(random_() % 3 + (provider.tenant == 0));
        provider.weight = static_cast<std::uint16_t>(1 + random_() % 100);
        provider.state = random_() % 8 != 0   ? AgentState::running
                         : random_() % 2 == 0 ? AgentState::draining
                                              : AgentState::stopped;
        members_[number] = provider;
        updates_.add({.provider = provider});
    }

    void publish() {
        while (updates_.has_work()) {
            set_ = updates_.step(set_.get(), {}).set;
        }
    }

    SharedShape shape_;
    std::mt19937_64 random_;
    std::map<std::uint32_t, Provider> members_;
    ProviderUpdates updates_;
    std::unique_ptr<const ProviderSet> set_;
};

// Narrows and chooses as a worker does.
struct TenantChooser {
    const Provider* choose(const ProviderSet& whole, const TenantFilter& filter, Ask ask) {
        const auto [set, narrowed_by] = narrow(whole, filter);
        if (set == nullptr) {
            return nullptr;
        }
        ask.filter = narrowed_by;
        if (ask.strategy == Strategy::sticky && ask.key % 2 == 0) {
            const bool here = ask.local_only || ask.local_first;
            ask.prefetched_choice = ask.filter != nullptr && ask.key % 4 == 0
                                        ? set->prefetch_choice(ask.key, here, *ask.filter)
                                        : set->prefetch_choice(ask.key, here);
        }
        ChoiceContext context{routers, loads, conversations};
        return set->choose(ask, context);
    }

    RouterMask routers;
    LoadTable loads;
    FlowCache conversations{16'384};
};

constexpr SharedShape kSharedShapes[] = {
    {3, 2}, {40, 5}, {200, 2}, {1'000, 250}, {3'000, 12, 100}, {100'000, 3}, {100'000, 250}};

void expect_same_sticky_choices(const ProviderSet& shared,
                                const TenantFilter& filter,
                                const ProviderSet& alone,
                                unsigned round) {
    TenantChooser in_shared;
    TenantChooser in_alone;
    in_shared.routers.set_out(2, round % 3 == 0);
    in_alone.routers.set_out(2, round % 3 == 0);
    for (std::uint64_t i = 0; i < 600; ++i) {
        const std::size_t count = alone.providers().size();
        const Ask ask{.key = mix(i + round * 1'000),
                      .sender = count == 0 ? nullptr : &alone.providers()[i % count].agent,
                      .local_only = i % 5 == 0,
                      .local_first = i % 5 == 1};
        const Provider* const got = in_shared.choose(shared, filter, ask);
        const Provider* const wanted = in_alone.choose(alone, {}, ask);
        ASSERT_EQ(got == nullptr, wanted == nullptr) << "round " << round << ", key " << i;
        ASSERT_TRUE(got == nullptr || *got == *wanted) << "round " << round << ", key " << i;
    }
}

TEST(tenant_parts, a_sticky_choice_is_that_in_a_set_of_only_the_accepting_providers) {
    for (const SharedShape& shape : kSharedShapes) {
        SCOPED_TRACE(testing::Message() << shape.providers << " of " << shape.tenants);
        SharedProviders name(shape, shape.providers);
        const unsigned rounds = shape.providers > 10'000 ? 8 : 60;
        for (unsigned round = 0; round < rounds && !HasFailure(); ++round) {
            const TenantFilter filter = name.drawn_filter();
            const auto alone = support::set_of(name.accepting(filter));
            expect_same_sticky_choices(name.set(), filter, *alone, round);
            name.change();
        }
    }
}

TEST(tenant_parts, each_has_exactly_the_providers_of_its_tenant) {
    for (const SharedShape& shape : std::span(kSharedShapes).first(5)) {
        SharedProviders name(shape, 7);
        for (unsigned round = 0; round < 150; ++round, name.change()) {
            std::map<std::uint16_t, std::vector<Provider>> wanted;
            for (const Provider& provider : name.set().providers()) {
                wanted[provider.tenant].push_back(provider);
            }
            std::map<std::uint16_t, std::vector<Provider>> got;
            for_each_part(name.set(), [&got](const TenantPart& part) {
                got[part.tenant].assign(part.set->providers().begin(), part.set->providers().end());
                EXPECT_EQ(part.local_running, part.set->local().size());
            });
            ASSERT_EQ(got, wanted) << shape.providers << " providers, round " << round;
            ASSERT_EQ(name.set().is_shared(), wanted.size() > 1);
        }
    }
}

// How far the shares of the tenants are from the wanted ones, at most.
double largest_share_error(const std::map<std::uint16_t, double>& got,
                           const std::map<std::uint16_t, double>& wanted) {
    const auto sum = [](const auto& shares) {
        return std::ranges::fold_left(shares | std::views::values, 0.0, std::plus{});
    };
    double largest = 0;
    for (const auto& [tenant, share] : wanted) {
        const double drawn = got.contains(tenant) ? got.at(tenant) : 0;
        largest = std::max(largest, std::abs(drawn / sum(got) - share / sum(wanted)));
    }
    return largest;
}

void expect_shares(const SharedProviders& name, const TenantFilter& filter, Strategy strategy) {
    std::vector<Provider> eligible = name.accepting(filter);
    std::erase_if(eligible, [](const Provider& one) { return one.state != AgentState::running; });
    if (strategy == Strategy::priority && !eligible.empty()) {
        const auto highest = std::ranges::max(eligible, {}, &Provider::priority).priority;
        std::erase_if(eligible, [highest](const Provider& one) { return one.priority < highest; });
    }
    std::map<std::uint16_t, double> wanted;
    for (const Provider& provider : eligible) {
        wanted[provider.tenant] += strategy == Strategy::weighted ? provider.weight : 1;
    }
    std::ranges::sort(eligible, {}, &Provider::agent_slot);
    std::map<std::uint16_t, double> got;
    TenantChooser chooser;
    for (std::uint64_t i = 0; i < 4'000 && !eligible.empty(); ++i) {
        const Provider* const chosen =
            chooser.choose(name.set(), filter, {.key = mix(i), .strategy = strategy});
        ASSERT_NE(chosen, nullptr);
        ASSERT_TRUE(
            std::ranges::binary_search(eligible, chosen->agent_slot, {}, &Provider::agent_slot));
        ++got[chosen->tenant];
    }
    EXPECT_LT(largest_share_error(got, wanted), 0.04);
}

TEST(tenant_parts, other_strategies_keep_priorities_and_weights_among_the_accepting_providers) {
    for (const SharedShape& shape : kSharedShapes) {
        SharedProviders name(shape, 3);
        for (unsigned round = 0; round < 6 && !HasFailure(); ++round, name.change()) {
            const TenantFilter filter = name.drawn_filter();
            for (const Strategy strategy :
                 {Strategy::priority, Strategy::weighted, Strategy::least_loaded}) {
                SCOPED_TRACE(testing::Message() << shape.providers << " providers, round " << round
                                                << ", strategy " << static_cast<int>(strategy));
                expect_shares(name, filter, strategy);
            }
        }
    }
}

TEST(tenant_parts, a_change_copies_only_its_own_tenants_part) {
    const SharedProviders name({100'000, 250}, 1);
    Provider added = support::provider_of(200'000);
    added.tenant = 7;
    const auto next =
        ProviderSet::update(name.set(), std::array{ProviderChange{.provider = added}});
    EXPECT_EQ(next->parts().copied(), 1U);
    for (const auto& [before, after] :
         std::views::zip(name.set().parts().all(), next->parts().all())) {
        EXPECT_EQ(before.set == after.set, before.tenant != added.tenant);
    }
}

}  // namespace
}  // namespace posthaste::routing
