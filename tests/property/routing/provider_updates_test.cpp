// SPDX-License-Identifier: BSD-3-Clause
// A set that has come about by layers and merges, against one that is made afresh from the same
// providers. All random numbers have fixed seeds.
#include "routing/capability/provider_updates.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <utility>
#include <vector>

#include "routing/capability/nearest_avx2.h"
#include "routing/capability/provider_union.h"
#include "routing/lookup/load_table.h"
#include "routing/lookup/route_table.h"
#include "tests/support/providers.h"

namespace posthaste::routing {
namespace {

constexpr std::uint32_t kUpdatedSlots = 1U << 16;
constexpr std::uint16_t kUpdatedRouters = 40;

// A set, its updates, and the providers that it should have. Merges run when the test says so.
struct UpdatedSet {
    void put(const Provider& provider) {
        agents[provider.agent_slot] = provider;
        updates.add({.remove = false, .provider = provider});
    }

    void remove(std::uint32_t number) {
        agents.erase(number);
        updates.add({.remove = true, .provider = support::provider_of(number)});
    }

    ProviderUpdates::Step step() {
        ProviderUpdates::Step made = updates.step(set.get(), [this](std::function<void()> job) {
            if (accepts) {
                merge = std::move(job);
            }
            return accepts;
        });
        if (made.set != nullptr) {
            set = std::move(made.set);
        }
        return made;
    }

    void end_merge() {
        if (merge) {
            std::exchange(merge, nullptr)();
        }
    }

    void settle() {
        while (updates.has_work()) {
            end_merge();
            step();
        }
    }

    [[nodiscard]] std::unique_ptr<const ProviderSet> afresh() const {
        std::vector<Provider> all;
        all.reserve(agents.size());
        for (const auto& [number, provider] : agents) {
            all.push_back(provider);
        }
        return support::set_of(all);
    }

    std::map<std::uint32_t, Provider> agents;
    ProviderUpdates updates;
    std::unique_ptr<const ProviderSet> set;
    std::function<void()> merge;
    bool accepts = true;
};

// An lcore for which each conversation is new.
struct ForgetfulLcore {
    const Provider* choose(const ProviderSet& set, const Ask& ask) {
        conversations.keep(ask.key, kUpdatedSlots);  // no provider has that slot
        ChoiceContext context{routers, loads, conversations};
        return set.choose(ask, context);
    }

    RouterMask routers;
    std::vector<std::uint32_t> words = std::vector<std::uint32_t>(kUpdatedSlots);
    LoadTable loads{words.data(), kUpdatedSlots};
    FlowCache conversations{64};
};

Provider drawn_provider(std::mt19937& random, std::uint32_t number) {
    const auto draw = [&random](std::uint32_t below) {
        return static_cast<std::uint16_t>(random() % below);
    };
    Provider provider =
        support::provider_of(number, draw(4) == 0 ? kNoRouter : draw(kUpdatedRouters));
    provider.priority = draw(200) == 0 ? 900 + draw(3) : draw(3);
    provider.weight = 1 + draw(4);
    if (draw(6) == 0) {
        provider.state = draw(2) == 0 ? AgentState::draining : AgentState::stopped;
    }
    return provider;
}

void expect_same_lists(const ProviderSet& set, const ProviderSet& fresh, const RouterMask& mask) {
    ASSERT_TRUE(std::ranges::equal(set.providers(), fresh.providers()));
    ASSERT_TRUE(std::ranges::equal(set.local(), fresh.local()));
    ASSERT_TRUE(std::ranges::equal(set.remote(), fresh.remote()));
    ASSERT_TRUE(std::ranges::equal(set.routers(), fresh.routers()));
    ASSERT_EQ(set.available(mask), fresh.available(mask));
    const std::uint32_t end = set.totals().local + set.totals().remote_running;
    std::array<std::uint32_t, 2> next = {end, end};  // at a router in use, and at one that is out
    for (std::uint32_t i = set.totals().count; i-- > 0;) {
        const Provider& provider = set.providers()[i];
        ASSERT_EQ(provider, fresh.providers()[i]);
        ASSERT_EQ(set.index_of(provider), i);
        ASSERT_EQ(set.of_slot(provider.agent_slot), &provider);
        if (i < end && !provider.local()) {
            next[mask.out(provider.router) ? 1 : 0] = i;
        }
        if (i % 61 == 0) {
            ASSERT_EQ(set.next_remote(i, mask, false), next[0]);
            ASSERT_EQ(set.next_remote(i, mask, true), next[1]);
        }
    }
}

void expect_same_choices(const ProviderSet& set,
                         const ProviderSet& fresh,
                         ForgetfulLcore& lcore,
                         std::mt19937& random) {
    const bool avx2 = RouteTable::has_avx2();
    for (std::uint32_t i = 0; i < 300; ++i) {
        constexpr Strategy kExact[] = {
            Strategy::sticky, Strategy::sticky, Strategy::priority, Strategy::least_loaded};
        const Ask ask{.key = mix(random()),
                      .strategy = kExact[i % 4],
                      .local_only = i % 3 == 1,
                      .local_first = i % 9 == 2};
        const Provider* const chosen = lcore.choose(set, ask);
        const Provider* const expected = lcore.choose(fresh, ask);
        ASSERT_EQ(chosen == nullptr, expected == nullptr);
        ASSERT_TRUE(chosen == nullptr || *chosen == *expected) << ask.key;
        if (avx2 && set.ring(ask.local_only).count() > 0) {
            const std::uint32_t number = nearest_avx2(set, ask.key, ask.local_only);
            ASSERT_TRUE(number == RingPoint::kEnd ||
                        number == set.prefetch_choice(ask.key, ask.local_only));
        }
    }
}

TEST(provider_updates, any_changes_give_the_lists_and_choices_of_a_set_made_afresh) {
    std::size_t with_layer = 0;
    for (const std::uint32_t numbers : {20U, 600U, 4'000U}) {
        std::mt19937 random(numbers);
        UpdatedSet updated;
        ForgetfulLcore lcore;
        for (std::uint32_t round = 0; round < 60; ++round) {
            const std::uint64_t changes = round % 20 == 0 ? 2 * numbers : 1 + random() % 40;
            for (std::uint64_t i = 0; i < changes; ++i) {
                const auto number = static_cast<std::uint32_t>(random() % numbers);
                if (random() % 3 == 0) {
                    updated.remove(number);
                } else {
                    updated.put(drawn_provider(random, number));
                }
            }
            // One router is out, or nearly all are, so that walks and draws reach their limits.
            const std::uint64_t one = random() % kUpdatedRouters;
            for (std::uint16_t router = 0; router < kUpdatedRouters; ++router) {
                lcore.routers.set_out(router, (router == one) == (round % 2 == 0));
            }
            updated.settle();
            with_layer += updated.set->layer() != nullptr ? 1 : 0;
            const auto fresh = updated.afresh();
            ASSERT_NO_FATAL_FAILURE(expect_same_lists(*updated.set, *fresh, lcore.routers));
            ASSERT_NO_FATAL_FAILURE(expect_same_choices(*updated.set, *fresh, lcore, random));
        }
    }
    EXPECT_GT(with_layer, 60U);
}

TEST(provider_updates, shares_follow_the_weights_across_base_and_layer) {
    UpdatedSet updated;
    const auto put = [&updated](std::uint32_t number, std::uint16_t weight) {
        Provider provider = support::provider_of(number);
        provider.weight = weight;
        updated.put(provider);
    };
    for (std::uint32_t number = 0; number < 1'000; ++number) {
        put(number, number < 100 ? 30 : 10);
    }
    updated.settle();
    for (std::uint32_t number = 0; number < 50; ++number) {
        updated.remove(number);
        put(1'000 + number, 200);
    }
    updated.settle();
    ASSERT_NE(updated.set->layer(), nullptr);
    constexpr std::uint32_t kDraws = 40'000;
    std::map<std::uint16_t, double> shares;
    ForgetfulLcore lcore;
    for (std::uint32_t i = 0; i < kDraws; ++i) {
        const Provider* const chosen =
            lcore.choose(*updated.set, {.key = mix(i), .strategy = Strategy::weighted});
        ASSERT_GE(chosen->agent_slot, 50U);
        shares[chosen->weight] += 1.0 / kDraws;
    }
    EXPECT_NEAR(shares[30], 1'500 / 20'500.0, 0.01);
    EXPECT_NEAR(shares[10], 9'000 / 20'500.0, 0.01);
    EXPECT_NEAR(shares[200], 10'000 / 20'500.0, 0.01);
}

TEST(provider_updates, a_base_that_has_lost_most_of_its_weight_is_merged) {
    UpdatedSet updated;
    for (std::uint32_t number = 0; number < 1'000; ++number) {
        Provider provider = support::provider_of(number);
        provider.weight = number < 20 ? 1'000 : 1;
        updated.put(provider);
    }
    updated.settle();
    for (std::uint32_t number = 0; number < 20; ++number) {
        updated.remove(number);
    }
    updated.settle();
    EXPECT_EQ(updated.set->layer(), nullptr);
}

TEST(provider_updates, single_changes_of_a_large_set_cost_little_and_do_not_wait_for_merges) {
    constexpr std::uint32_t kProviders = 40'000;
    UpdatedSet updated;
    for (std::uint32_t number = 0; number < kProviders; ++number) {
        updated.put(support::provider_of(number));
    }
    updated.accepts = false;
    EXPECT_EQ(updated.step().copied, 0U);
    EXPECT_EQ(updated.updates.waiting(), kProviders) << "the merge was refused";
    updated.accepts = true;
    updated.settle();
    std::uint32_t beside_merge = 0;
    for (std::uint32_t number = 0; number < 250; ++number) {
        updated.remove(number);
        updated.put(support::provider_of(kProviders + number));
        ASSERT_LT(updated.step().copied, 600U);
        ASSERT_EQ(updated.set->of_slot(number), nullptr);
        ASSERT_NE(updated.set->of_slot(kProviders + number), nullptr);
        if (updated.merge && ++beside_merge == 20) {
            updated.end_merge();
        }
    }
    EXPECT_EQ(beside_merge, 20U);
    EXPECT_LT(updated.set->layer()->rows(), 150U) << "the merge has taken the others";
    EXPECT_TRUE(std::ranges::equal(updated.set->providers(), updated.afresh()->providers()));
}

TEST(provider_updates, a_step_without_an_executor_does_not_wait_for_the_merge_that_runs) {
    UpdatedSet updated;
    for (std::uint32_t number = 0; number < 3'000; ++number) {
        updated.put(support::provider_of(number));
    }
    updated.step();
    ASSERT_TRUE(updated.merge);
    updated.remove(7);
    const auto made = updated.updates.step(nullptr, {});
    EXPECT_FALSE(updated.updates.has_work());
    EXPECT_TRUE(std::ranges::equal(made.set->providers(), updated.afresh()->providers()));
    updated.end_merge();
}

TEST(provider_updates, a_union_follows_the_changes_of_its_parts) {
    constexpr std::uint32_t kNumbers = 3'000;
    std::mt19937 random(7);
    std::array<UpdatedSet, 3> parts;
    UpdatedSet all;
    ProviderUnion feeder;
    std::map<AgentId, std::uint32_t> slots;
    const ProviderUnion::SlotOf slot_of = [&slots](const AgentId& id) { return slots.at(id); };
    for (std::uint32_t round = 0; round < 20; ++round) {
        std::vector<const ProviderSet*> sets;
        for (UpdatedSet& part : parts) {
            for (std::uint32_t i = 0; i < (round == 0 ? 1'500U : 30U); ++i) {
                Provider provider = support::provider_of(random() % kNumbers);
                provider.priority = static_cast<std::uint16_t>(random() % 3);
                slots[provider.agent] = provider.agent_slot;
                if (random() % 4 == 0) {
                    part.remove(provider.agent_slot);
                } else {
                    part.put(provider);
                }
            }
            if (round == 0) {  // so many changes take more than one step
                part.settle();
            }
            feeder.note(std::make_shared<const std::vector<ProviderChange>>(part.step().shown));
            sets.push_back(part.set.get());
        }
        if (round == 0) {
            all.set = feeder.start(sets);
        }
        while (feeder.backlog() > 0) {
            feeder.feed(sets, slot_of, all.updates);
            all.settle();
        }
        ASSERT_TRUE(
            std::ranges::equal(all.set->providers(), ProviderSet::make_union(sets)->providers()));
    }
}

}  // namespace
}  // namespace posthaste::routing
