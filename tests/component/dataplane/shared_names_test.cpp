// SPDX-License-Identifier: BSD-3-Clause
// Goal: the index by tenant changes no choice, copy or count. Method: random provider sets with
// and without a layer, compared with what follows from reading every provider.
#include <gtest/gtest.h>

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
        const std::uint32_t number = router.provider_sets().take_number();
        router.provider_sets().publish(
            number, later.empty() ? std::move(made) : routing::ProviderSet::update(*made, later));
        router.lead("shared", number);
        set = router.provider_sets().read(number);
        dataplane::ForwardingState state = small_world();
        state.access = access;
        router.publish(state);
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
    const routing::ProviderSet* set = nullptr;
};

TEST(shared_names, copies_and_refusals_are_those_of_all_subscribers_in_order) {
    for (unsigned seed = 0; seed < 12 && !HasFailure(); ++seed) {
        SharedName shared(seed);
        ASSERT_NE(shared.set->by_tenant(), nullptr);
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
            // The last subscriber gets the original frame, which may leave before the copies.
            if (got.size() > 1 && got != ports) {
                std::rotate(got.begin(), got.begin() + 1, got.end());
            }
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

TEST(shared_names, the_memory_estimate_includes_the_index) {
    SharedName shared(2);
    EXPECT_EQ(
        routing::estimate_providers(kSharers, 0, 2) - routing::estimate_providers(kSharers, 0),
        64 + 2 * (kSharers + 2 + 1));
    EXPECT_EQ(shared.router.provider_sets().planned_bytes() -
                  routing::estimate_providers(shared.set->local().size(),
                                              kSharers - shared.set->local().size()),
              routing::RowsByTenant::bytes_for(kSharers, 2));
}

}  // namespace
}  // namespace posthaste::test
