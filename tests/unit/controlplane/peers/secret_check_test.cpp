// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/secret_check.h"

#include <gtest/gtest.h>

#include "controlplane/identity/tenants.h"

namespace posthaste::controlplane {

namespace {

std::vector<TenantConfig> tenant_with_secrets(std::vector<std::string> secrets,
                                              const char* name = "shop") {
    std::vector<TenantConfig> tenants(1);
    tenants[0].name = name;
    tenants[0].secrets = std::move(secrets);
    return tenants;
}

std::vector<std::string> numbered_secrets(std::size_t count) {
    std::vector<std::string> secrets;
    while (secrets.size() < count) {
        secrets.push_back(std::to_string(secrets.size()));
    }
    return secrets;
}

// It starts at the time 0. Its peers have other secrets, and are named by their numbers.
struct StartingRouter {
    static constexpr std::uint64_t kNowMs = 100;

    explicit StartingRouter(std::size_t peers, std::vector<std::string> secrets = {"old"}) {
        history.add(tenant_with_secrets(std::move(secrets)), 0);
        check.set_own(1);
        check.start(true, 0);
        check.set_peers(numbered_secrets(peers), kNowMs);
        for (const std::string& peer : numbered_secrets(peers)) {
            check.take(peer, PeerReport{.tenants = {.secrets = 2}});
        }
    }

    // Each peer says the same of all secrets. Those beyond `said` are silent.
    void hear(const std::vector<SecretNote>& said) {
        for (auto asked = check.take_questions(); !asked.empty(); asked = check.take_questions()) {
            for (const auto& [peer, question] : asked) {
                if (std::stoul(peer) >= said.size()) {
                    continue;
                }
                SecretsAnswer answer{question.round, {}};
                for (const std::uint64_t id : question.ids) {
                    answer.notes.emplace_back(said[std::stoul(peer)]).id = id;
                }
                const std::string text = encode_peer_message(answer);
                EXPECT_LE(text.size(), kPeerMessageBytesMax);
                check.take(
                    peer, std::get<SecretsAnswer>(decode_peer_message(text).value()), kNowMs);
                check.take(peer, answer, kNowMs);  // a duplicate
            }
        }
        check.turn(kNowMs);
    }

    SecretHistory history;
    SecretCheck check{history};
};

constexpr SecretNote kRemovedEarlier{.state = SecretState::removed, .age_ms = 5'000};

}  // namespace

TEST(secret_check, refuses_what_a_peer_has_removed_unless_another_protects_it) {
    using enum SecretState;
    const SecretNote at_start{0, removed_before_start, 5'000};
    const SecretNote returning{0, unchecked, 1'000};
    const SecretNote refusing{0, refused, 5'000};
    const std::vector<std::pair<std::vector<SecretNote>, SecretState>> cases{
        {{kRemovedEarlier}, refused},
        {{{}}, unchecked},
        {{returning}, unchecked},
        {{kRemovedEarlier, {}}, refused},
        {{kRemovedEarlier, {0, accepted}}, accepted},
        {{kRemovedEarlier, {0, unchecked, 6'000}}, accepted},
        {{{0, removed, 0}}, refused},
        {{kRemovedEarlier, returning}, refused},
        {{refusing}, refused},
        {{at_start}, refused},
        {{at_start, returning}, accepted},
        {{at_start, refusing}, accepted},
        {{at_start, at_start, returning}, refused},
    };
    for (std::size_t i = 0; i < cases.size(); ++i) {
        StartingRouter router(cases[i].first.size());
        router.hear(cases[i].first);
        EXPECT_EQ(router.history.ids_of(cases[i].second).size(), 1U) << "case " << i;
        EXPECT_FALSE(router.check.is_waiting());
    }
}

TEST(secret_check, a_removal_changes_nothing_at_a_running_router) {
    StartingRouter router(2);
    router.history.note_running(0);
    router.hear({kRemovedEarlier, {0, SecretState::removed, StartingRouter::kNowMs - 1}});
    EXPECT_EQ(router.history.ids_of(SecretState::accepted).size(), 1U);
}

TEST(secret_check, covers_any_number_of_secrets_and_peers) {
    StartingRouter router(40, numbered_secrets(100));
    router.hear(std::vector(40, SecretNote{0, SecretState::removed, UINT64_MAX}));
    EXPECT_EQ(router.history.ids_of(SecretState::refused).size(), 100U);
}

TEST(secret_check, a_silent_peer_ends_the_wait_but_not_the_check) {
    for (const auto& [said, limit_ms] : {std::pair(SecretNote{}, SecretCheck::kSilentMs),
                                         std::pair(kRemovedEarlier, SecretCheck::kSuspectMs)}) {
        StartingRouter router(2);
        router.hear({said});
        router.check.turn(StartingRouter::kNowMs + limit_ms - 1);
        EXPECT_TRUE(router.check.is_waiting());
        router.check.turn(StartingRouter::kNowMs + limit_ms);
        EXPECT_FALSE(router.check.is_waiting());
        EXPECT_EQ(router.history.ids_of(SecretState::unchecked).size(), 1U);
        router.check.set_peers({"0"}, StartingRouter::kNowMs);
        router.hear({kRemovedEarlier});
        EXPECT_EQ(router.history.ids_of(SecretState::refused).size(), 1U);
    }
}

TEST(secret_history, outlasts_a_restart_with_a_bounded_number_of_removals) {
    constexpr std::uint64_t kWallMs = 1'000'000;
    SecretHistory before;
    before.add(tenant_with_secrets(numbered_secrets(2'000)), 0);
    before.add(tenant_with_secrets({"removed", "missing"}), 10);
    before.add(tenant_with_secrets({"missing"}), 20);
    EXPECT_EQ(before.ids_of(SecretState::removed).size(), SecretHistory::kRemovedMax);

    SecretHistory after;
    after.add(tenant_with_secrets({"new"}), 0);
    after.restore("invalid\n" + before.to_text(kWallMs), kWallMs + 500);
    const auto age_of = [&after](const char* secret) {
        const SecretNote note = after.note_on(secret_id(secret), 0);
        EXPECT_EQ(note.state, SecretState::removed_before_start);
        return note.age_ms;
    };
    EXPECT_EQ(age_of("removed"), 480U);
    EXPECT_EQ(age_of("missing"), 0U);
    EXPECT_EQ(after.note_on(secret_id("missing"), SecretHistory::kJustStartedMs).state,
              SecretState::removed);
}

TEST(secret_history, names_only_secrets_that_are_no_longer_valid) {
    SecretHistory history;
    const auto apply = [&history](const char* name, std::vector<std::string> secrets) {
        const std::vector<TenantConfig> tenants = tenant_with_secrets(std::move(secrets), name);
        history.add(tenants, 0);
        return digest_of(tenants).secrets;
    };
    const std::uint64_t first = apply("shop", {"old"});
    const std::uint64_t both = apply("shop", {"old", "new"});
    EXPECT_EQ(history.removed_since(first), "");
    const std::uint64_t last = apply("shop", {"new"});
    EXPECT_EQ(history.removed_since(first), "a secret of tenant shop");
    EXPECT_EQ(history.removed_since(both), history.removed_since(first));
    apply("renamed", {"new"});
    EXPECT_EQ(history.removed_since(last), "");
    EXPECT_EQ(history.removed_since(1), "");
}

}  // namespace posthaste::controlplane
