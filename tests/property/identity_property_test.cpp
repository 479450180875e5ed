// SPDX-License-Identifier: BSD-3-Clause
// A million requests against living agents, a third in each mode: forged, replayed, damaged, and of
// clones. The forger knows every recorded frame and the tenant's secret, and can send from and
// receive at every address. It lacks only the agents' private keys.
#include <gtest/gtest.h>
#include <openssl/evp.h>

#include <random>

#include "controlplane/agents/registrar.h"
#include "tests/support/fake_directory.h"
#include "tests/support/fake_patterns.h"
#include "tests/support/frame_builder.h"

namespace posthaste::controlplane {

namespace {

using routing::AgentId;
using routing::Tlv;
using routing::Type;
using test::FrameBytes;

constexpr std::string_view kSecret = "a-secret-of-thirty-two-characters";

struct AgentKey {
    explicit AgentKey(std::uint8_t number)
        : key(EVP_PKEY_new_raw_private_key(
                  EVP_PKEY_ED25519, nullptr, routing::Bytes32{number}.data(), 32),
              EVP_PKEY_free) {
        std::size_t size = stated.size();
        EVP_PKEY_get_raw_public_key(key.get(), stated.data(), &size);
    }

    // Without the private key: zeros.
    [[nodiscard]] FrameBytes sign(const FrameBytes& bytes) const {
        FrameBytes signature(64);
        if (std::size_t size = signature.size(); key != nullptr) {
            const std::shared_ptr<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
            EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, key.get());
            EVP_DigestSign(context.get(), signature.data(), &size, bytes.data(), bytes.size());
        }
        return signature;
    }

    std::shared_ptr<EVP_PKEY> key;
    routing::Bytes32 stated{};
};

void append(FrameBytes& to, routing::ByteView bytes) {
    to.insert(to.end(), bytes.begin(), bytes.end());
}

void append_tlv(FrameBytes& to, Tlv type, routing::ByteView value) {
    to.push_back(static_cast<std::uint8_t>(type));
    to.push_back(static_cast<std::uint8_t>(value.size()));
    append(to, value);
}

class identity_property : public testing::TestWithParam<IdentityMode> {
  protected:
    static Config config() {
        Config made;
        made.ports.emplace_back().identity = GetParam();
        made.tenants.emplace_back().secrets.emplace_back(kSecret);
        return made;
    }

    static test::FrameSpec request(Type type, const AgentId& agent, std::uint8_t host) {
        test::FrameSpec spec = test::control_spec(type);
        spec.source = agent;
        spec.source_ip = test::ipv4(host);
        return spec;
    }

    identity_property() {
        port_.rules = test::edge_rules();
        registrar_.authenticate_by(authenticator_);
    }

    // Returns the answer.
    FrameBytes send(FrameBytes frame) {
        const ControlOutcome outcome = registrar_.receive(0, port_, frame, now_);
        EXPECT_LE(outcome.answer_bytes, frame.size());
        accepted_ += outcome.agent.is_nil() ? 0 : 1;
        frame.resize(outcome.answer_bytes);
        return frame;
    }

    // The request with a fresh cookie, a right token, and the signature of the key.
    FrameBytes proven(test::FrameSpec spec, const AgentKey& key) {
        test::FrameSpec hello = spec;
        hello.type = Type::hello;
        hello.payload.resize(60);
        const FrameBytes cookie = send(test::build(hello));
        append_tlv(spec.payload, Tlv::public_key, key.stated);
        append_tlv(spec.payload, Tlv::cookie, std::span(cookie).last(kCookieBytes));
        FrameBytes covered;
        append(covered, routing::view_of_text("posthaste request"));
        covered.push_back(static_cast<std::uint8_t>(spec.type));
        const FrameBytes so_far = test::build(spec);
        append(covered, std::span(so_far).subspan(test::message_offset(so_far) + 32));
        FrameBytes token;
        append(
            token,
            routing::ByteView(secret_.of({routing::view_of_text("posthaste secret id")})).first(8));
        append(token, routing::ByteView(secret_.of({covered})).first(16));
        append_tlv(spec.payload, Tlv::token, token);
        append_tlv(spec.payload, Tlv::signature, key.sign(covered));
        return test::build(spec);
    }

    // Each agent registers, deregisters, and registers again at host 9.
    void record_agents() {
        for (std::uint8_t number = 1; number <= 100; ++number) {
            turn();
            const AgentKey& key = keys_.emplace_back(number);
            ids_.push_back(GetParam() == IdentityMode::key
                               ? routing::key_id(routing::fingerprint_of(key.stated))
                               : test::agent(number));
            for (const Type type : {Type::register_agent, Type::deregister, Type::register_agent}) {
                send(recorded_.emplace_back(proven(request(type, ids_.back(), 9), key)));
            }
        }
    }

    FrameBytes forgery() {
        const std::size_t victim = random_() % ids_.size();
        const auto host = static_cast<std::uint8_t>(9 + random_() % 8);
        test::FrameSpec spec = request(
            random_() % 4 == 0 ? Type::deregister : Type::register_agent, ids_[victim], host);
        FrameBytes frame = recorded_[3 * victim + random_() % 3];
        const std::size_t payload = test::message_offset(frame) + routing::kHeaderBytesMin;
        AgentKey key = keys_[(victim + 1) % keys_.size()];
        if (random_() % 100 == 0) {  // seldom, since signatures take long
            key.stated = random_() % 2 == 0 ? keys_[victim].stated : key.stated;
            return proven(spec, key);
        }
        switch (random_() % 5) {
            case 0:
                return frame;
            case 1:
                frame[payload + random_() % (frame.size() - payload)] =
                    static_cast<std::uint8_t>(random_());
                test::seal(frame);
                return frame;
            case 2:
                append(spec.payload, std::span(frame).subspan(payload));
                return test::build(spec);
            case 3:
                return test::build(spec);
            default:
                key.key.reset();
                return proven(spec, key);
        }
    }

    // The agents answer probes with a heartbeat.
    void turn() {
        const OwnershipOutput output = ownership_.turn(now_ += 5);
        for (const OwnershipOutput::Probe& probe : output.probes) {
            heard_[probe.agent] = static_cast<std::uint32_t>(now_ + 1);
        }
        for (const OwnershipOutput::Request& decided : output.decided) {
            send(decided.frame);
        }
    }

    const Config config_ = config();
    routing::Rib rib_{{.routes_max = 1'000}};
    std::map<AgentId, std::uint32_t> heard_;
    Ownership ownership_{
        rib_,
        config_,
        {[this](const AgentId& id) { return heard_[id]; }, [](std::uint16_t) { return 0; }}};
    Authenticator authenticator_{rib_, config_, ownership_};
    support::FakeDirectory directory_;
    support::FakePatterns patterns_;
    Registrar registrar_{rib_,
                         directory_,
                         patterns_,
                         {.registrations = {.places = 1'000'000}, .error_rate = {1'000'000}}};
    dataplane::PortView port_;
    routing::Hmac secret_{routing::view_of_text(kSecret)};
    std::vector<AgentKey> keys_;
    std::vector<AgentId> ids_;
    std::vector<FrameBytes> recorded_;
    std::mt19937_64 random_{1};
    std::uint64_t now_ = 1'000;
    unsigned accepted_ = 0;
};

TEST_P(identity_property, nobody_without_the_key_takes_or_ends_an_id) {
    record_agents();
    ASSERT_EQ(std::exchange(accepted_, 0), recorded_.size());
    const std::uint64_t version = rib_.version();
    for (unsigned i = 0; i < 334'000; ++i) {
        if (i % 100 == 0) {
            turn();
        }
        send(forgery());
        ASSERT_EQ(accepted_, 0U) << "request " << i;
        ASSERT_LE(ownership_.contests(), Ownership::kContestsPerPort);
    }
    EXPECT_EQ(rib_.version(), version);
    EXPECT_GT(authenticator_.counters().signatures, 1'000U);
    EXPECT_EQ(ownership_.conflicts() > 0, GetParam() != IdentityMode::key);
    send(proven(request(Type::register_agent, ids_[0], 77), keys_[0]));
    EXPECT_EQ(rib_.find_agent(ids_[0])->registration.endpoint.ip, test::ipv4(77))
        << "the owner can still move";
}

TEST_P(identity_property, a_request_that_was_held_back_is_too_old) {
    record_agents();
    const FrameBytes late = proven(request(Type::deregister, ids_[0], 9), keys_[0]);
    now_ += Cookies::kValidMs + 1;
    send(late);
    EXPECT_NE(rib_.find_agent(ids_[0]), nullptr);
}

INSTANTIATE_TEST_SUITE_P(modes,
                         identity_property,
                         testing::Values(IdentityMode::open,
                                         IdentityMode::token,
                                         IdentityMode::key));

}  // namespace

}  // namespace posthaste::controlplane
