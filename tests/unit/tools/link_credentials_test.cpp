// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <vector>

#include "routing/identity/credentials.h"
#include "tools/link/keys.h"
#include "tools/link/quic/credentials.h"
#include "tools/link/quic/introduction.h"

namespace posthaste::link {
namespace {

class LinkCredentials : public ::testing::Test {
  protected:
    static Id id(const ph_key& key) { return id_of(ph_key_id(key.public_key)); }

    static std::optional<Id> proven(std::vector<Certificate> chain, const ph_key& peer) {
        std::vector<gnutls_datum_t> data;
        for (Certificate& each : chain) {
            data.push_back({each.data(), static_cast<unsigned>(each.size())});
        }
        return proven_id(data, id(peer));
    }

    const ph_key peer_ = *read_key("");
    const ph_key owner_ = *read_key("");
    const ph_key other_ = *read_key("");
};

TEST_F(LinkCredentials, a_key_proves_its_own_id_only) {
    EXPECT_TRUE(routing::is_key_id(id(peer_)));
    EXPECT_EQ(proven({make_certificate(peer_, peer_)}, peer_), id(peer_));
    EXPECT_EQ(proven({make_certificate(other_, other_)}, peer_), std::nullopt);
    EXPECT_EQ(proven({make_certificate(other_, peer_)}, peer_), std::nullopt);
}

TEST_F(LinkCredentials, an_owner_lends_its_id) {
    EXPECT_EQ(proven({make_certificate(peer_, owner_), make_certificate(owner_, owner_)}, peer_),
              id(owner_));
}

TEST_F(LinkCredentials, the_chain_of_another_agent_proves_nothing) {
    EXPECT_EQ(proven({make_certificate(other_, owner_), make_certificate(owner_, owner_)}, peer_),
              std::nullopt);
}

TEST_F(LinkCredentials, an_owner_that_has_not_signed_lends_nothing) {
    const Certificate owner = make_certificate(owner_, owner_);
    EXPECT_EQ(proven({make_certificate(peer_, peer_), owner}, peer_), std::nullopt);
    EXPECT_EQ(proven({make_certificate(peer_, other_), owner}, peer_), std::nullopt);
    Certificate altered = make_certificate(peer_, owner_);
    altered[altered.size() - 40] ^= 1;  // in the signature
    EXPECT_EQ(proven({altered, owner}, peer_), std::nullopt);
}

TEST_F(LinkCredentials, the_owners_name_on_another_key_lends_nothing) {
    // The certificate names the owner as its issuer, but another key has signed it.
    Certificate forged = make_certificate(peer_, other_);
    const std::string signer = id(other_).to_text();
    const auto name = std::search(forged.begin(), forged.end(), signer.begin(), signer.end());
    ASSERT_NE(name, forged.end());
    std::ranges::copy(id(owner_).to_text(), name);
    EXPECT_EQ(proven({forged, make_certificate(owner_, owner_)}, peer_), std::nullopt);
}

TEST_F(LinkCredentials, other_chains_are_refused) {
    const Certificate own = make_certificate(peer_, owner_);
    const Certificate owner = make_certificate(owner_, owner_);
    EXPECT_EQ(proven({}, peer_), std::nullopt);
    EXPECT_EQ(proven({{1, 2, 3}}, peer_), std::nullopt);
    EXPECT_EQ(proven({own, {1, 2, 3}}, peer_), std::nullopt);
    EXPECT_EQ(proven({own, owner, owner}, peer_), std::nullopt);
}

TEST_F(LinkCredentials, reset_tokens_follow_from_key_and_conversation) {
    const auto token = [](const ph_key& key, std::uint64_t conversation = 1) {
        std::array<std::uint8_t, NGTCP2_STATELESS_RESET_TOKENLEN> bytes{};
        EXPECT_TRUE(Credentials::make(key, std::nullopt)
                        ->write_reset_token(conversation, {.datalen = 8}, bytes.data()));
        return bytes;
    };
    EXPECT_EQ(token(peer_), token(peer_));
    EXPECT_NE(token(peer_), token(other_));
    EXPECT_NE(token(peer_), token(peer_, 2));
}

TEST(LinkIntroduction, counts_only_from_the_service_or_with_its_certificate) {
    const ph_key process = read_key("").value();
    const ph_key service = read_key("").value();
    const Id stranger = id_of({{1}});
    Introduction own{Code::draining,
                     id_of(ph_key_id(process.public_key)),
                     id_of(ph_key_id(service.public_key)),
                     id_of({{2}}),
                     Credentials::make(process, service)->chain()};
    const std::string answer = own.to_answer();
    EXPECT_EQ(Introduction::from_answer(answer, own.process).value().to_answer(), answer);
    EXPECT_TRUE(Introduction::from_answer(answer, own.service));
    EXPECT_FALSE(Introduction::from_answer(answer, stranger));
    for (std::size_t bytes = 0; bytes < answer.size(); ++bytes) {
        EXPECT_FALSE(Introduction::from_answer(answer.substr(0, bytes), own.process)) << bytes;
    }
    own.service = stranger;
    EXPECT_FALSE(Introduction::from_answer(own.to_answer(), own.process));
}

TEST(LinkIntroduction, has_priority_and_server_after_two_certificates) {
    const ph_key process = read_key("").value();
    const ph_key service = read_key("").value();
    Introduction own{.process = id_of(ph_key_id(process.public_key)),
                     .service = id_of(ph_key_id(service.public_key))};
    for (const auto& [from, chain] :
         {std::pair(own.service, std::vector<Certificate>()),
          std::pair(own.process, Credentials::make(process, service)->chain())}) {
        own = {.process = own.process, .service = own.service, .chain = chain};
        own.priority = 1000;
        own.server = id_of({{3}});
        const std::string answer = own.to_answer();
        std::size_t priority_at = kAnswer2.size() + 1 + 3 * sizeof(ph_id) + 2 + 2;  // two lengths
        for (const Certificate& certificate : chain) {
            priority_at += certificate.size();
        }
        EXPECT_EQ(answer.substr(priority_at), "\x03\xe8\x03" + std::string(15, '\0'));
        EXPECT_FALSE(Introduction::from_answer(answer.substr(0, answer.size() - 1), from));
        const Introduction read = Introduction::from_answer(answer + "later", from).value();
        EXPECT_EQ(read.priority, 1000);
        EXPECT_EQ(read.server, own.server);
        EXPECT_EQ(read.chain, chain);
    }
}

}  // namespace
}  // namespace posthaste::link
