// SPDX-License-Identifier: BSD-3-Clause
// Goal: joined scans change no result. Method: random batches whose records begin and end with
// parts of matches, compared with one scan for each record.
#include "routing/policy/joined_texts.h"

#include <gtest/gtest.h>

#include <array>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "routing/policy/message_search.h"
#include "routing/policy/policy_set.h"

namespace posthaste::routing {
namespace {

std::unique_ptr<const PolicySet> set_of_one_rule(const Expression& expression,
                                                 std::uint16_t depth = kPolicyDepthMax,
                                                 std::size_t bytes_max = 1U << 20) {
    Policy policy;
    policy.rules.push_back({expression, {}});
    policy.ports = {0};
    policy.depth = depth;
    auto set = PolicySet::compile({policy}, {.ports = 1, .database_bytes_max = bytes_max});
    return set.has_value() ? std::move(*set) : nullptr;
}

RuleScanner::Bytes bytes_in(const std::string& text) {
    return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
}

std::string drawn_record(std::mt19937& random) {
    static const std::vector<std::string> parts = {
        "key", "ke", "y", "=", " ", "\n", "_", "1", "-", "\xc3", "\xa4", "\xff", std::string(1, 0)};
    std::string text;
    for (auto left = random() % 6; left > 0; --left) {
        text += parts[random() % parts.size()];
    }
    return text;
}

// Returns how many batches were clean, and how many of those one joined scan had proved so.
std::pair<unsigned, unsigned> compare_with_single_scans(const PolicySet& set) {
    std::mt19937 random(1);
    RuleScanner& scanner = set.scanner(0);
    WireHeader header{};
    header.flags = flag::packed;
    std::pair<unsigned, unsigned> clean{};
    for (unsigned round = 0; round < 2'000 && !testing::Test::HasFailure(); ++round) {
        std::string batch;
        unsigned matching = 0;
        for (auto left = 1 + random() % 4; left > 0; --left) {
            const std::string record = drawn_record(random);
            const bool has_ids = random() % 3 == 0;
            batch += std::string{has_ids ? '\x80' : '\0', static_cast<char>(record.size())} +
                     std::string(has_ids ? PackReader::kOwnIdsBytes : 0, 'k') + record;
            scanner.begin();
            matching += scanner.search(1, bytes_in(record)) != 0 ? 1 : 0;
        }
        ScanResult result{};
        scan_payload(scanner, 1, header, bytes_in(batch), result);
        EXPECT_EQ(result.rule_count, matching) << testing::PrintToString(batch);
        JoinedTexts* const texts = scanner.join(1);
        clean.first += matching == 0 ? 1 : 0;
        clean.second += texts != nullptr && texts->add_records(bytes_in(batch)) &&
                                scanner.are_joined_texts_clean(1)
                            ? 1
                            : 0;
    }
    EXPECT_LT(clean.first, 1'998U) << "too few batches match";
    return clean;
}

TEST(joined_texts, give_the_matches_of_single_scans) {
    for (const char* const text : {"key",
                                   R"(\bkey\b)",
                                   R"(\Bkey\b)",
                                   R"(key\B)",
                                   R"(key[ -]\B)",
                                   R"(\B-key)",
                                   R"(key\s*=)",
                                   "key.*1",
                                   "key[^1]",
                                   R"(ke[$^]?y)",
                                   R"(\Q^\E?key\$?)",
                                   "(?x) key (?# ^ )",
                                   R"(key\W)"}) {
        for (const bool utf8 : {false, true}) {
            SCOPED_TRACE(text + std::string(utf8 ? ", UTF-8" : ""));
            const auto set = set_of_one_rule({text, {.utf8 = utf8}});
            ASSERT_NE(set, nullptr);
            const auto [clean, proved] = compare_with_single_scans(*set);
            EXPECT_GT(proved, clean / 2);
        }
    }
}

TEST(joined_texts, end_where_the_depth_does) {
    const auto set = set_of_one_rule({R"(key\b)", {}}, 4);
    ASSERT_NE(set, nullptr);
    EXPECT_GT(compare_with_single_scans(*set).second, 0U);
}

TEST(joined_texts, give_the_matches_of_single_scans_with_anchors_in_any_place) {
    for (const char* const text : {"^key",
                                   "key$",
                                   "^key$",
                                   "(?m)^key",
                                   "(?m)key$",
                                   "(^|-)key",
                                   "key(-|$)",
                                   "key=1|^key",
                                   "(?:key$|=1-)",
                                   "-?^key",
                                   "(?x)^key #",
                                   R"(^key\Q)",
                                   R"(^\s*key)",
                                   R"(key\s*$)",
                                   R"(^\nke)",
                                   R"(y\n$)",
                                   R"(^\bke\b)",
                                   "(?i)^KE.$"}) {
        for (const ExpressionFlags flags : {ExpressionFlags{}, {.dotall = true}, {.utf8 = true}}) {
            SCOPED_TRACE(testing::Message() << text << ", " << hyperscan_flags(flags));
            if (const auto set = set_of_one_rule({text, flags})) {
                const auto [clean, proved] = compare_with_single_scans(*set);
                EXPECT_GT(proved, clean / 2);
            } else {
                EXPECT_TRUE(refuse_expression({text, flags}).has_value());
            }
        }
    }
}

TEST(joined_texts, are_not_used_if_their_database_does_not_fit_and_the_policy_still_loads) {
    const Expression anchored{"^key", {}};
    const std::size_t both = set_of_one_rule(anchored)->database_bytes();
    const auto set = set_of_one_rule(anchored, kPolicyDepthMax, both - 1);
    ASSERT_NE(set, nullptr);
    EXPECT_LT(set->database_bytes(), both);
    EXPECT_EQ(compare_with_single_scans(*set).second, 0U);
}

TEST(joined_texts, are_not_used_for_anchors_that_ignore_line_ends_or_binary_rules) {
    for (const char* const text :
         {R"(\Akey)", R"(key\z)", R"(key\Z)", "(?-m)^key", "(?i-m:key$)", R"(\xff)"}) {
        SCOPED_TRACE(text);
        if (const auto set = set_of_one_rule({text, {}})) {
            EXPECT_EQ(compare_with_single_scans(*set).second, 0U);
        } else {
            EXPECT_TRUE(refuse_expression({text, {}}).has_value());
        }
    }
}

TEST(joined_texts, take_the_ack_of_a_library_although_it_has_the_flag_packed) {
    struct {
        WireHeader header{};
        std::array<std::uint8_t, 22> entry{};
    } ack;

    ack.header.version_length = kVersion << 4 | kHeaderBytesMin / 16;
    ack.header.flags = flag::extended | flag::report | flag::packed;
    ack.header.payload_length = sizeof ack.entry;
    const auto texts = std::make_unique<JoinedTexts>();
    texts->clear(SIZE_MAX);
    EXPECT_FALSE(join_payload(*texts, ack.header)) << "no ACK has the state 0, so it is a batch";
    ack.entry[16] = 1;
    EXPECT_TRUE(join_payload(*texts, ack.header));
    EXPECT_EQ(texts->text_bytes(), sizeof ack.entry);
}

TEST(joined_texts, take_the_longest_batch_when_nearly_full_and_no_part_of_a_malformed_one) {
    const auto texts = std::make_unique<JoinedTexts>();
    texts->clear(SIZE_MAX);
    const std::size_t most = JoinedTexts::kBytesPerScan;
    ASSERT_TRUE(texts->add(bytes_in(std::string(most - 3, 'a'))));
    ASSERT_FALSE(texts->is_full());
    EXPECT_FALSE(texts->add(bytes_in(std::string(most + 1, 'a'))));
    EXPECT_FALSE(texts->add_records(bytes_in({0, 1, 'a', 0, 2, 'a'})));
    EXPECT_EQ(texts->text_bytes(), most - 3);
    std::string batch;
    while (batch.size() < most) {
        batch += {0, 1, 'b'};
    }
    EXPECT_TRUE(texts->add_records(bytes_in(batch)));
    EXPECT_EQ(texts->bytes().size(), 2 * most + 1);
}

}  // namespace
}  // namespace posthaste::routing
