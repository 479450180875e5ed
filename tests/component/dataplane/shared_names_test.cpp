// SPDX-License-Identifier: BSD-3-Clause
// Goal: on a name that tenants share, a worker serves each sender as if only the accepting
// providers existed. Method: random provider sets with and without a layer, compared with what
// follows from reading every provider.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>
#include <vector>

#include "routing/capability/provider_memory.h"
#include "tests/component/dataplane/some_tenants.h"
#include "tests/support/capability_router.h"

namespace posthaste::test {
namespace {

constexpr std::uint32_t kFirstSharer = 30;
constexpr std::uint32_t kSharers = 30;

class SharedName {
  public:
    explicit SharedName(unsigned seed) {
        std::mt19937 random(seed);
        std::vector<routing::ProviderChange> first;
        std::vector<routing::ProviderChange> later;
        for (std::uint32_t number = kFirstSharer; number < kFirstSharer + kSharers; ++number) {
            routing::FibEntry entry = edge_agent(number);
            // Mostly "closed" and "picky", which refuse most senders.
            entry.tenant = static_cast<routing::TenantSlot>(
                random() % 8 == 0 && seed % 4 == 0 ? random() % 3 : 3 + random() % 2);
            entry.state = random() % 6 == 0 ? routing::AgentState::draining : entry.state;
            CHECK(router.fib().set(entry, 0));
            routing::Provider provider = router.provider(number);
            provider.priority = static_cast<std::uint8_t>(random() % 3);
            const auto dice = seed % 2 == 0 ? 9 : random() % 8;
            (dice == 0 ? later : first).push_back({.provider = provider});
            if (dice == 1) {
                later.push_back({.remove = true, .provider = provider});
            }
        }
        auto made = routing::ProviderSet::make(nullptr, first);
        router.provider_sets().publish(
            set_number,
            later.empty() ? std::move(made) : routing::ProviderSet::update(*made, later));
        router.lead("shared", set_number);
        set = router.provider_sets().read(set_number);
        dataplane::ForwardingState state = small_world();
        state.access = access;
        router.publish(state);
    }

    // Adds or removes all of these providers.
    void change(const std::vector<routing::Provider>& providers, bool remove) {
        std::vector<routing::ProviderChange> changes;
        for (const routing::Provider& provider : providers) {
            changes.push_back({.remove = remove, .provider = provider});
        }
        router.provider_sets().publish(set_number, routing::ProviderSet::make(set, changes));
        set = router.provider_sets().read(set_number);
    }

    [[nodiscard]] std::vector<routing::Provider> providers_of(routing::TenantSlot tenant) const {
        std::vector<routing::Provider> found;
        std::ranges::copy_if(set->providers(),
                             std::back_inserter(found),
                             [tenant](const auto& one) { return one.tenant == tenant; });
        return found;
    }

    // Where 100 numbered conversations of a sender with this tenant go.
    std::vector<std::vector<unsigned>> places(routing::TenantSlot tenant,
                                              routing::Strategy strategy) {
        routing::FibEntry sender = edge_agent(kFirstSharer + kSharers + tenant);
        sender.tenant = tenant;
        CHECK(router.fib().set(sender, 0));
        std::vector<std::vector<unsigned>> found;
        for (unsigned conversation = 1; conversation <= 100; ++conversation) {
            FrameSpec spec = to_capability("shared", To::any, conversation);
            spec.addressing_strategy |=
                static_cast<std::uint8_t>(std::to_underlying(strategy) << 4);
            found.push_back(send(sender, spec));
        }
        return found;
    }

    // The UDP ports of the agents that get the message.
    std::vector<unsigned> send(const routing::FibEntry& sender, FrameSpec spec) {
        spec.source = sender.agent;
        spec.source_ip = sender.endpoint.ip;
        spec.source_mac = sender.endpoint.mac;
        router.arrive(kEdge, build(spec));
        router.turn();
        std::vector<unsigned> ports;
        for (const FrameBytes& frame : router.leave(kEdge)) {
            const std::size_t port_at = message_offset(frame) - 6;
            ports.push_back(frame[port_at] * 256U + frame[port_at + 1]);
        }
        return ports;
    }

    const routing::FibEntry& route(std::uint32_t number) {
        return *router.fib().find(agent(number));
    }

    unsigned port_of(const routing::Provider& provider) {
        return router.fib().find(provider.agent)->endpoint.udp_port;
    }

    bool accepts(const routing::Provider& provider, const routing::FibEntry& sender) const {
        return access->rules().judge(access->index_of(sender.tenant),
                                     access->index_of(provider.tenant)) !=
               routing::AccessVerdict::refused;
    }

    CapabilityRouter router;
    std::shared_ptr<const routing::AccessTable> access = some_tenants();
    const std::uint32_t set_number = router.provider_sets().take_number();
    const routing::ProviderSet* set = nullptr;
};

TEST(shared_names, copies_and_refusals_are_those_of_all_subscribers) {
    for (unsigned seed = 0; seed < 12 && !HasFailure(); ++seed) {
        SharedName shared(seed);
        ASSERT_TRUE(shared.set->is_shared());
        std::array<routing::AccessCounts::Totals, kTenantKinds> expected{};
        for (std::uint32_t number = kFirstSharer; number < kFirstSharer + kSharers; ++number) {
            const routing::FibEntry& sender = shared.route(number);
            std::vector<unsigned> ports;
            for (const routing::Provider& provider : shared.set->local()) {
                if (!shared.accepts(provider, sender)) {
                    ++expected[provider.tenant].refused_to;
                    ++expected[sender.tenant].refused_from;
                } else if (provider.agent != sender.agent) {
                    ports.push_back(shared.port_of(provider));
                }
            }
            std::vector<unsigned> got = shared.send(sender, to_capability("shared", To::all));
            std::ranges::sort(got);
            std::ranges::sort(ports);
            EXPECT_EQ(got, ports) << "seed " << seed << ", sender " << number;
        }
        for (routing::TenantSlot slot = 0; slot < kTenantKinds; ++slot) {
            const auto counted = shared.access->counts().of(shared.access->index_of(slot));
            EXPECT_EQ(counted.refused_to, expected[slot].refused_to) << "seed " << seed;
            EXPECT_EQ(counted.refused_from, expected[slot].refused_from) << "seed " << seed;
        }
    }
}

TEST(shared_names, requests_reach_every_accepting_provider_in_the_fast_path) {
    for (unsigned seed = 0; seed < 4; ++seed) {
        SharedName shared(seed);
        const routing::FibEntry& sender = shared.route(kFirstSharer);
        std::set<unsigned> accepting;
        for (const routing::Provider& provider : shared.set->local()) {
            if (shared.accepts(provider, sender) && provider.agent != sender.agent) {
                accepting.insert(shared.port_of(provider));
            }
        }
        constexpr unsigned kRequests = 600;
        std::set<unsigned> reached;
        for (unsigned i = 1; i <= kRequests; ++i) {
            const std::vector<unsigned> got =
                shared.send(sender, to_capability("shared", To::any, i));
            ASSERT_EQ(got.size(), 1U);
            reached.insert(got[0]);
        }
        EXPECT_EQ(reached, accepting) << "seed " << seed;
        if (dataplane::has_fast_path()) {
            EXPECT_GT(shared.router.worker().counters().fast_path[kEdge].taken.read(),
                      kRequests * 9 / 10);
        }
    }
}

// "picky" refuses its own senders, and "closed" accepts only its own. Agents without a tenant thus
// see only "picky".
constexpr routing::TenantSlot kAnonymous = 0;
constexpr routing::TenantSlot kClosed = 3;
constexpr routing::TenantSlot kPicky = 4;

TEST(shared_names, conversations_stay_while_another_tenant_comes_and_goes_and_uses_their_numbers) {
    using enum routing::Strategy;
    for (const routing::Strategy strategy : {sticky, priority, weighted, least_loaded}) {
        SCOPED_TRACE(routing::kStrategyNames[std::to_underlying(strategy)]);
        SharedName shared(1);
        const auto others = shared.providers_of(kClosed);
        const auto late = std::vector{shared.providers_of(kPicky).front()};
        shared.change(others, true);
        shared.change(late, true);
        auto before = shared.places(kAnonymous, strategy);
        shared.change(late, false);  // a conversation that is forgotten would now draw another
        before = strategy == sticky ? shared.places(kAnonymous, strategy) : before;
        ASSERT_GT(std::set(before.begin(), before.end()).size(), 1U);
        for (const bool remove : {false, true, false}) {
            shared.change(others, remove);
            EXPECT_EQ(shared.places(kAnonymous, strategy), before);
            shared.places(kClosed, strategy);
            EXPECT_EQ(shared.places(kAnonymous, strategy), before);
        }
    }
}

TEST(shared_names, new_access_rules_move_conversations_at_once) {
    SharedName shared(1);
    const auto before = shared.places(kAnonymous, routing::Strategy::sticky);
    ASSERT_EQ(shared.places(kAnonymous, routing::Strategy::sticky), before);
    std::vector<routing::AccessRule> rules(std::from_range, shared.access->rules().rules());
    std::swap(rules[kClosed - 1].accept_from, rules[kPicky - 1].accept_from);
    dataplane::ForwardingState state = small_world();
    state.access = table_of(rules);
    shared.router.publish(state);
    std::set<unsigned> closed;
    for (const routing::Provider& provider : shared.providers_of(kClosed)) {
        closed.insert(shared.port_of(provider));
    }
    for (const std::vector<unsigned>& got : shared.places(kAnonymous, routing::Strategy::sticky)) {
        ASSERT_EQ(got.size(), 1U);
        EXPECT_TRUE(closed.contains(got[0]));
    }
}

TEST(shared_names, an_error_to_a_name_that_refuses_its_sender_is_routed_as_without_rules) {
    SharedName shared(1);
    shared.change(shared.providers_of(kPicky), true);
    routing::FibEntry sender = edge_agent(kFirstSharer + kSharers);
    sender.tenant = kAnonymous;
    ASSERT_TRUE(shared.router.fib().set(sender, 0));
    FrameSpec error = to_capability("shared", To::any, 1);
    error.type = routing::Type::error;
    const std::vector<unsigned> with_rules = shared.send(sender, error);
    shared.router.publish(small_world());
    EXPECT_EQ(with_rules, shared.send(sender, error));
    EXPECT_EQ(shared.router.broken_law(), "");
}

TEST(shared_names, the_memory_estimate_includes_the_parts) {
    SharedName shared(2);
    const auto taken = static_cast<double>(shared.router.provider_sets().memory_bytes());
    EXPECT_GT(taken, 1.5 * static_cast<double>(routing::estimate_providers(kSharers, 0)));
    EXPECT_NEAR(
        static_cast<double>(routing::estimate_providers(kSharers, 0, 2)), taken, 0.05 * taken);
}

}  // namespace
}  // namespace posthaste::test
