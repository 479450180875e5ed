// SPDX-License-Identifier: BSD-3-Clause
// An agent of the crowd and a ph_core get the same answers at the same times. They must send the
// same datagrams at the same times, but for what follows from their keys.
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "routing/frame/outer_layout.h"
#include "routing/frame/register_flags.h"
#include "tools/benchmark/crowd/agents.h"
#include "tools/client/c/posthaste.h"

namespace {
std::uint8_t entropy_byte = 1;
}

// Every random number of the client consists of this byte.
extern "C" std::uint64_t siphash_word(const std::uint64_t* /*key*/, std::uint64_t /*word*/) {
    return entropy_byte * (UINT64_MAX / 255);
}

namespace posthaste::tools::crowd {
namespace {

using routing::ByteView;
using routing::ErrorCode;
using routing::Tlv;
using routing::Type;
using routing::WireHeader;
using Datagram = std::vector<std::uint8_t>;

constexpr std::string_view kSecret = "0123456789abcdef0123456789abcdef";
constexpr std::uint64_t kBegin = 100'000 * kMs;

WireHeader header_of(const Datagram& datagram) {
    return routing::outer::load<WireHeader>(datagram.data());
}

std::string hex_of(const std::vector<Datagram>& datagrams) {
    std::string text;
    for (const Datagram& datagram : datagrams) {
        for (const std::uint8_t byte : datagram) {
            text += "0123456789abcdef"[byte >> 4];
            text += "0123456789abcdef"[byte & 15];
        }
        text += '\n';
    }
    return text;
}

struct Answer {
    Type type = Type::ack;
    ErrorCode code = ErrorCode::none;
    std::map<Tlv, std::uint32_t> numbers = {};
    bool farewell = false;
    std::uint64_t delay = kMs;
};

const Answer kRegisterAgain{.type = Type::error, .code = ErrorCode::unauthorised};

Answer come_back_in(std::uint32_t ms) {
    return {.type = Type::error, .code = ErrorCode::overloaded, .numbers = {{Tlv::retry_ms, ms}}};
}

// Checks the proofs and tags of one agent, and blanks its age and what follows from its keys.
class Verifier {
  public:
    explicit Verifier(const routing::KeyExchange& router) : router_(router) {}

    // Returns the datagram without those bytes.
    Datagram checked(Datagram datagram) {
        const WireHeader header = header_of(datagram);
        if (Type{header.type} == Type::heartbeat) {
            check_tag(datagram);
            return datagram;
        }
        const Datagram whole = datagram;
        const ByteView payload = ByteView(whole).subspan(sizeof header);
        if (find_tlv(payload, Tlv::cookie)) {
            check_proofs(whole, payload);
        }
        for (const Tlv type :
             {Tlv::public_key, Tlv::key_share, Tlv::token, Tlv::signature, Tlv::age_ms}) {
            if (const auto value = find_tlv(payload, type)) {
                std::fill_n(datagram.begin() + (value->data() - whole.data()), value->size(), 0);
            }
        }
        return datagram;
    }

  private:
    void check_tag(Datagram& datagram) {
        const auto tag = routing::outer::load<std::uint64_t>(&datagram[routing::kAuthTagAt]);
        routing::outer::store(&datagram[routing::kAuthTagAt], std::uint64_t{0});
        EXPECT_TRUE(std::ranges::any_of(offered_keys_, [&](const TagKey& key) {
            hash_.begin(key);
            hash_.add(datagram);
            return hash_.end() == tag;
        }));
    }

    void check_proofs(const Datagram& datagram, ByteView payload) {
        const WireHeader header = header_of(datagram);
        const auto token = find_tlv(payload, Tlv::token);
        const ByteView signature = find_tlv(payload, Tlv::signature).value();
        std::string covered = "posthaste request";
        covered += static_cast<char>(header.type);
        covered.append(&datagram[32], token.value_or(signature).data() - routing::kTlvHeadBytes);
        EXPECT_TRUE(routing::signature_holds(
            find_tlv(payload, Tlv::public_key).value(), signature, routing::view_of_text(covered)));
        if (Type{header.type} == Type::deregister) {
            return;
        }
        routing::Hmac secret(routing::view_of_text(kSecret));
        EXPECT_TRUE(routing::begins_with_tag(
            secret.of({routing::view_of_text("posthaste secret id")}), token.value().first(8)));
        EXPECT_TRUE(routing::begins_with_tag(secret.of({routing::view_of_text(covered)}),
                                             token.value().last(16)));
        const auto share = find_tlv(payload, Tlv::key_share);
        offered_keys_.insert(routing::outer::load<TagKey>(
            share ? router_.session_secret(*share, header.source).value().data()
                  : find_tlv(payload, Tlv::cookie).value().last(16).data()));
    }

    const routing::KeyExchange& router_;
    routing::TagHash hash_;
    std::set<TagKey> offered_keys_;
};

// Both agents, and a router that answers as the test says.
class Twins final : public Network {
  public:
    // nullopt: the router is silent.
    using Script = std::function<std::optional<Answer>(Type request)>;

    struct Sent {
        std::uint64_t at;
        Type type;
    };

    Twins(std::uint8_t entropy, Lists lists, bool tags)
        : roster_({.agents = 1, .seed = entropy, .lists = lists, .secret = std::string(kSecret)}),
          agents_(
              roster_, datagrams_, *this, [entropy] { return entropy * (kNever / 255); }, kBegin),
          tags_(tags) {
        entropy_byte = entropy;
        const int file = ::mkstemp(secret_file_.data());
        EXPECT_EQ(::write(file, kSecret.data(), kSecret.size()), std::ssize(kSecret));
        ::close(file);
        std::vector<const char*> names;
        for (unsigned place = 0; place < roster_.capabilities(); ++place) {
            names.push_back(roster_.capability(0, place).name.c_str());
        }
        names.push_back(nullptr);
        const std::string name = Roster::name(0);
        ph_options options{};
        std::ranges::copy(roster_.id(0, 0).bytes, options.id.bytes);
        options.name = name.c_str();
        options.capabilities = names.data();
        ph_identity identity{};
        identity.secret_file = secret_file_.c_str();
        core_.reset(ph_core_new_as(&options, &identity, 1, now_));
        agents_.start(0, now_);
    }

    ~Twins() override { ::unlink(secret_file_.c_str()); }

    Room room() override { return room_; }

    void send(std::uint32_t /*agent*/, std::size_t bytes) override {
        of_crowd_.emplace_back(room_.data(), room_.data() + bytes);
    }

    // Returns what both have sent. A request without a cookie gets one, unless it gets no answer.
    std::vector<Sent> run(std::uint64_t ms, const Script& script) {
        sent_.clear();
        for (const std::uint64_t end = now_ + ms * kMs; !testing::Test::HasFailure();) {
            const std::uint64_t due = ph_core_due(core_.get(), now_);
            EXPECT_TRUE(agents_.run_timers(now_, 1'000));
            compare(script);
            const std::uint64_t arrival = answers_.empty() ? kNever : answers_.begin()->first;
            if (arrival <= now_) {
                deliver(answers_.extract(answers_.begin()).mapped());
            } else if (now_ == end) {
                break;
            } else {
                now_ = (std::min({due, agents_[0].next_at, arrival, end}) + kMs - 1) / kMs * kMs;
            }
        }
        return sent_;
    }

    std::vector<Sent> run(std::uint64_t ms, const std::optional<Answer>& answer) {
        return run(ms, [&answer](Type) { return answer; });
    }

    void end() {
        ph_core_end(core_.get(), now_);
        agents_.end(0, now_);
    }

    // As a router does that wants a heartbeat.
    void nudge() {
        WireHeader request = {};
        request.source = agents_[0].id;
        deliver(answer_to(request, kRegisterAgain));
    }

    [[nodiscard]] const Tally& tally() const { return agents_.tally(); }

  private:
    void compare(const Script& script) {
        std::vector<Datagram> of_library;
        const std::uint8_t* data = nullptr;
        while (const std::size_t bytes = ph_core_output(core_.get(), &data)) {
            of_library.push_back(library_verifier_.checked({data, data + bytes}));
            // The crowd's agents share their sockets.
            auto& header = *reinterpret_cast<WireHeader*>(of_library.back().data());
            header.flags = static_cast<std::uint16_t>(header.flags & ~routing::flag::new_socket);
        }
        for (Datagram& datagram : of_crowd_) {
            datagram = crowd_verifier_.checked(datagram);
        }
        EXPECT_EQ(hex_of(std::exchange(of_crowd_, {})), hex_of(of_library))
            << (now_ - kBegin) / kMs << " ms";
        for (const Datagram& request : of_library) {
            const Type type{header_of(request).type};
            sent_.push_back({now_, type});
            if (std::optional<Answer> answer = script(type)) {
                const ByteView payload = ByteView(request).subspan(sizeof(WireHeader));
                if (type != Type::heartbeat && !find_tlv(payload, Tlv::cookie)) {
                    answer = Answer{.type = Type::cookie, .delay = answer->delay};
                }
                answers_.emplace(now_ + answer->delay, answer_to(header_of(request), *answer));
            }
        }
    }

    Datagram answer_to(WireHeader header, const Answer& answer) {
        Datagram datagram(kDatagramBytesMax);
        routing::TlvWriter tlvs{Room(datagram).subspan(sizeof header)};
        for (const auto& [type, value] : answer.numbers) {
            tlvs.put_u32(type, value);
        }
        if (answer.farewell) {
            tlvs.put_u8(Tlv::agent_state, static_cast<std::uint8_t>(routing::AgentState::draining));
        }
        if (answer.type == Type::cookie) {
            tlvs.put(Tlv::cookie, Datagram(24, ++cookies_));
        }
        if (answer.type == Type::cookie && tags_) {
            tlvs.put(Tlv::key_share, exchange_.public_key());
        }
        header.magic = routing::kMagic;
        header.version_length = routing::kVersion << 4 | sizeof header / 16;
        header.performative =
            answer.type == Type::ack ? header.type : static_cast<std::uint8_t>(answer.code);
        header.type = static_cast<std::uint8_t>(answer.type);
        header.payload_length = static_cast<std::uint16_t>(tlvs.size());
        header.destination = std::exchange(header.source, routing::kRouterId);
        routing::outer::store(datagram.data(), header);
        datagram.resize(sizeof header + tlvs.size());
        return datagram;
    }

    void deliver(const Datagram& answer) {
        EXPECT_TRUE(ph_core_input(core_.get(), answer.data(), answer.size(), now_));
        agents_.receive(0, header_of(answer), ByteView(answer).subspan(sizeof(WireHeader)), now_);
    }

    Roster roster_;
    Datagrams datagrams_{roster_};
    Agents agents_;
    bool tags_;
    std::string secret_file_ = testing::TempDir() + "crowd-secret-XXXXXX";
    Owned<ph_core> core_{nullptr, ph_core_delete};
    routing::KeyExchange exchange_{routing::Bytes32{1, 2, 3}};
    Verifier library_verifier_{exchange_};
    Verifier crowd_verifier_{exchange_};
    std::array<std::uint8_t, kDatagramBytesMax> room_{};
    std::vector<Datagram> of_crowd_;
    std::vector<Sent> sent_;
    std::multimap<std::uint64_t, Datagram> answers_;
    std::uint64_t now_ = kBegin;
    std::uint8_t cookies_ = 0;
};

Answer ack_with(std::uint32_t interval_ms, std::uint32_t lease_ms = 30'000) {
    return {.numbers = {{Tlv::heartbeat_ms, interval_ms}, {Tlv::lease_ms, lease_ms}}};
}

std::uint64_t last_pause_ms(const std::vector<Twins::Sent>& sent) {
    return sent.size() < 2 ? 0 : (sent.back().at - sent[sent.size() - 2].at) / kMs;
}

TEST(crowd, registers_idles_and_leaves_like_the_library) {
    for (const Lists lists : {Lists::different, Lists::one_name, Lists::none}) {
        for (const bool tags : {false, true}) {
            Twins twins(77, lists, tags);
            EXPECT_EQ(last_pause_ms(twins.run(10'000, Answer{})), 1'000U);
            EXPECT_EQ(twins.tally().settled, 1U);
            twins.end();
            EXPECT_EQ(twins.run(5'000, Answer{}).size(), 2U);
            EXPECT_EQ(twins.tally().departures, 1U);
        }
    }
}

TEST(crowd, meets_silence_and_register_again_like_the_library) {
    Twins twins(200, Lists::different, false);
    twins.run(3'000, Answer{});
    const std::vector<Twins::Sent> in_silence = twins.run(20'000, std::nullopt);
    ASSERT_FALSE(in_silence.empty());
    EXPECT_EQ(in_silence.back().type, Type::register_agent);
    EXPECT_EQ(twins.tally().settled, 0U);
    twins.run(3'000, Answer{});
    EXPECT_EQ(twins.tally().registrations, 2U);
    twins.run(3'000, [](Type type) { return type == Type::heartbeat ? kRegisterAgain : Answer{}; });
    EXPECT_GT(twins.tally().registrations, 3U);
    EXPECT_EQ(twins.tally().disturbed, 1U);
}

TEST(crowd, takes_the_interval_of_a_crowded_router_like_the_library) {
    Twins twins(9, Lists::different, false);
    EXPECT_EQ(last_pause_ms(twins.run(30'000, ack_with(4'000))), 4'000U);
    EXPECT_EQ(last_pause_ms(twins.run(60'000, ack_with(15'000))), 10'000U)
        << "a third of the lease";
    EXPECT_GT(last_pause_ms(twins.run(90'000, std::nullopt)), 7'000U);
    EXPECT_EQ(last_pause_ms(twins.run(30'000, Answer{})), 1'000U);
}

TEST(crowd, comes_back_to_a_full_router_like_the_library) {
    Twins twins(0x42, Lists::different, false);
    const std::uint64_t pause = last_pause_ms(twins.run(20'000, come_back_in(5'000)));
    EXPECT_GT(pause, 5'000U);
    EXPECT_LT(pause, 5'300U);
    twins.run(6'000, Answer{});
    EXPECT_EQ(twins.tally().settled, 1U);
    twins.end();
    EXPECT_EQ(twins.run(5'000, come_back_in(1'500)).size(), 4U) << "a cookie, and the tries of 4 s";
}

std::optional<Answer> any_answer(std::mt19937& random) {
    const auto below = [&random](unsigned end) { return static_cast<unsigned>(random() % end); };
    const std::optional<Answer> choices[] = {
        std::nullopt,
        Answer{},
        ack_with(below(20'000), 1'000 + below(60'000)),
        ack_with(below(20'000), 1'000 + below(60'000)),
        Answer{.farewell = true},
        Answer{.type = Type::cookie},
        kRegisterAgain,
        come_back_in(below(100)),
        come_back_in(below(4'000)),
        Answer{.type = Type::error, .code = ErrorCode::rate_limited},
        Answer{.type = Type::error, .code = ErrorCode::draining},
    };
    std::optional<Answer> answer = choices[below(std::size(choices))];
    if (answer) {
        answer->delay = (1 + below(below(4) == 0 ? 700 : 5)) * kMs;
    }
    return answer;
}

TEST(crowd, follows_any_router_like_the_library) {
    for (std::uint8_t seed = 1; seed < 250 && !HasFailure(); seed += 10) {
        SCOPED_TRACE(unsigned{seed});
        std::mt19937 random(seed);
        const Twins::Script capricious = [&random](Type) { return any_answer(random); };
        Twins twins(seed, Lists::different, seed % 4 == 1);
        twins.run(100, Answer{});
        for (int round = 0; round < 8; ++round) {
            twins.run(random() % 12'000, capricious);
            twins.run(random() % 12'000, any_answer(random));
            twins.nudge();
        }
        twins.end();
        twins.run(10'000, capricious);
        EXPECT_EQ(twins.tally().departures, 1U);
    }
}

TEST(crowd, every_agent_has_a_key_that_signs) {
    constexpr std::uint32_t kAgents = 3'000;
    SigningKeys keys(65'535, kAgents);
    std::set<routing::Bytes32> seen;
    for (std::uint32_t agent = 0; agent < kAgents; agent += 13) {
        const ByteView message = routing::view_of_text(kSecret).first(agent % kSecret.size());
        std::array<std::uint8_t, 64> signature{};
        std::ranges::copy(keys.sign(agent, message),
                          std::ranges::copy(keys.nonce_point(), signature.begin()).out);
        EXPECT_TRUE(routing::signature_holds(keys.public_key(agent), signature, message)) << agent;
        EXPECT_TRUE(seen.insert(keys.public_key(agent)).second) << agent;
    }
}

TEST(crowd, has_as_many_different_lists_as_it_says) {
    const auto count = [](Lists lists) {
        const Roster roster({.lists = lists});
        std::set<std::set<std::string>> seen;
        for (std::uint32_t agent = 0; agent < 5'000; ++agent) {
            std::set<std::string> list;
            for (unsigned place = 0; place < roster.capabilities(); ++place) {
                EXPECT_TRUE(list.insert(roster.capability(agent, place).name).second);
            }
            seen.insert(list);
        }
        return seen.size();
    };
    EXPECT_GT(count(Lists::different), 4'990U);
    EXPECT_EQ(count(Lists::thousand), 1'000U);
    EXPECT_EQ(count(Lists::one_name), 1U);
}

}  // namespace
}  // namespace posthaste::tools::crowd
