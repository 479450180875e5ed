// SPDX-License-Identifier: BSD-3-Clause
// Goal: a message gets the verdict of one search of the whole, however it travels. Method: seeded
// random policies and messages, sent alone, packed or in fragments of any size and order, with
// fragments that come late or twice.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "routing/policy/examiner.h"
#include "tests/support/policy_router.h"

using namespace posthaste;
using namespace posthaste::test;

namespace {

class RandomTraffic {
  public:
    explicit RandomTraffic(unsigned seed) : random_(seed) {}

    std::size_t below(std::size_t end) { return random_() % end; }

    std::vector<routing::Policy> policies() {
        const bool is_egress = below(4) == 0;
        const bool utf8 = below(3) == 0;
        std::vector<routing::Policy> all;
        for (std::size_t left = 1 + below(3); left > 0; --left) {
            const auto action = static_cast<routing::PolicyAction>(below(is_egress ? 3 : 4));
            routing::Policy policy = policy_for(expression(), action);
            policy.rules[0].expression.flags = {.multiline = below(4) == 0, .utf8 = utf8};
            policy.priority = static_cast<std::uint16_t>(below(3));
            policy.direction = is_egress ? routing::PolicyDirection::out : policy.direction;
            policy.ports = {kEdge};
            if (below(4) == 0) {
                policy.message_depth = static_cast<std::uint32_t>(1 + below(60));
            }
            all.push_back(policy);
        }
        return all;
    }

    std::string text(std::size_t letters) {
        std::string made;
        for (; letters > 0; --letters) {
            made += below(30) == 0 ? pick({"\xff", "\x80", "\xe2\x82", "\xf0", "\xed\xa0\x80"})
                                   : pick({"a", "b", "c", "d", " ", "\n", "é", "€"});
        }
        return made;
    }

    // Some come twice, and some late, as after a loss.
    std::vector<FrameSpec> fragments(std::uint64_t id, const std::string& whole, int flags) {
        std::vector<std::string> parts;
        const std::size_t longest = 1 + below(whole.size() - 1);
        for (std::size_t at = 0; at < whole.size(); at += parts.back().size()) {
            parts.push_back(whole.substr(at, 1 + below(std::min<std::size_t>(longest, 1'300))));
        }
        std::vector<FrameSpec> specs;
        for (std::size_t index = 0; index < parts.size(); ++index) {
            specs.insert(specs.end(),
                         below(8) == 0 ? 2 : 1,
                         fragment_spec(id, index, parts.size(), parts[index], flags));
        }
        for (std::size_t moves = below(3) * below(specs.size()); moves > 0; --moves) {
            const std::size_t one = below(specs.size());
            std::swap(specs[one], specs[below(specs.size())]);
        }
        return specs;
    }

  private:
    std::string pick(std::initializer_list<const char*> texts) {
        return texts.begin()[below(texts.size())];
    }

    std::string expression() {
        std::string made = pick({"", "", "", "^", "\\b"}) + pick({"a", "b", "ab", "é"});
        for (std::size_t left = below(3); left > 0; --left) {
            made += pick({"c", "d", "[ab]", ".", "c+", ".{2,9}d", ".*€", "\\s"});
        }
        return made + pick({"", "", "", "$", "\\b", "\\z"});
    }

    std::mt19937 random_;
};

// Follows what each receiver must get, by one search of each whole message.
class ExpectedVerdicts {
  public:
    explicit ExpectedVerdicts(const routing::PolicySet& set)
        : matches(set.policies().size()), set_(set) {}

    // `data`: of a message with headers, whose payload is searched, too.
    void add(std::uint64_t id, const std::string& payload, const std::string& data = {}) {
        const routing::PolicyMask matched = matching(payload) | matching(data);
        for (std::size_t rank = 0; rank < matches.size(); ++rank) {
            matches[rank] += matched >> rank & 1;
        }
        unsigned rank = 0;
        const routing::Policy* const policy = set_.decisive(matched, rank);
        const auto action = policy == nullptr ? routing::PolicyAction::count : policy->action;
        ++by_action[static_cast<std::size_t>(action)];
        if (action == routing::PolicyAction::redirect) {
            scanner[id] = payload;
        } else if (action != routing::PolicyAction::drop) {
            receiver[id] = payload;
        }
        if (action == routing::PolicyAction::mirror) {
            mirror[id] = payload;
        }
    }

    std::map<std::uint64_t, std::string> receiver;
    std::map<std::uint64_t, std::string> scanner;
    std::map<std::uint64_t, std::string> mirror;
    std::vector<std::uint64_t> matches;  // by rank
    std::array<unsigned, 4> by_action{};

  private:
    [[nodiscard]] routing::PolicyMask matching(const std::string& text) const {
        const std::vector<std::uint8_t> bytes(text.begin(), text.end());
        std::vector<std::uint32_t> rules;
        CHECK(set_.matching_rules(set_.policies()[0].direction, bytes, rules));
        routing::PolicyMask matched = 0;
        for (const std::uint32_t rule : rules) {
            matched |= routing::PolicyMask{1} << set_.policy_of(rule);
        }
        return matched;
    }

    const routing::PolicySet& set_;
};

// The frames of one message, or of one pack.
std::vector<FrameSpec> random_frames(RandomTraffic& traffic,
                                     std::uint64_t id,
                                     ExpectedVerdicts& expected) {
    const std::size_t kind = traffic.below(8);
    if (kind == 0) {
        std::vector<std::string> texts(1 + traffic.below(12));
        for (std::size_t place = 0; place < texts.size(); ++place) {
            expected.add(id + place, texts[place] = traffic.text(traffic.below(20)));
        }
        FrameSpec spec = message_spec(id, packed(texts));
        spec.flags = routing::flag::extended | routing::flag::packed;
        return {spec};
    }
    const std::string data = traffic.text(2 + traffic.below(traffic.below(6) == 0 ? 400 : 30));
    std::string payload = data;
    const bool has_headers = traffic.below(4) == 0;
    if (has_headers) {
        payload += std::string("n\0v\0\0\4", 6);
    }
    expected.add(id, payload, has_headers ? data : "");
    const int flags = has_headers ? routing::flag::extended | routing::flag::headers : 0;
    if (kind > 1) {
        return traffic.fragments(id, payload, flags);
    }
    FrameSpec spec = message_spec(id, payload);
    spec.flags = static_cast<std::uint16_t>(flags);
    return {spec};
}

}  // namespace

TEST(policy_verdicts, are_those_of_one_search_of_the_whole_message) {
    PolicyRouter router;
    std::array<unsigned, 4> by_action{};
    for (unsigned seed = 0; seed < 120; ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        RandomTraffic traffic(seed);
        ASSERT_TRUE(router.use(traffic.policies()));
        ExpectedVerdicts expected(*router.set);
        // The frames of three messages at a time are mixed.
        for (std::uint64_t id = 100; id < 2'500;) {
            std::vector<std::vector<FrameSpec>> open(3);
            for (auto& frames : open) {
                frames = random_frames(traffic, id += 100, expected);
                std::ranges::reverse(frames);
            }
            while (!open.empty()) {
                auto& frames = open[traffic.below(open.size())];
                router.send(frames.back());
                frames.pop_back();
                std::erase_if(open, [](const auto& left) { return left.empty(); });
            }
        }
        while (router.set->examiner(0).has_work()) {
            router.pass(2);
        }
        ASSERT_EQ(router.receiver.messages, expected.receiver);
        ASSERT_EQ(router.scanner.messages, expected.scanner);
        ASSERT_EQ(router.mirror.messages, expected.mirror);
        for (std::size_t rank = 0; rank < expected.matches.size(); ++rank) {
            ASSERT_EQ(router.set->sums(rank).matched, expected.matches[rank]) << rank;
        }
        std::ranges::transform(by_action, expected.by_action, by_action.begin(), std::plus());
        router.pass(routing::kLongMessageMs);
        ASSERT_EQ(router.set->long_messages().bytes, 0U);
        ASSERT_EQ(router.set->long_messages().open, 0U);
    }
    EXPECT_GT(std::ranges::min(by_action), 100U);
    EXPECT_EQ(router.broken_law(), "");
    EXPECT_EQ(router.in_use(), 0U);
}
