// SPDX-License-Identifier: BSD-3-Clause
#include "routing/pattern/exclusive_names.h"

#include <gtest/gtest.h>

#include <array>
#include <random>
#include <regex>
#include <string>
#include <vector>

#include "routing/pattern/name_automaton.h"

namespace posthaste::routing {
namespace {

ExclusiveNames names_of_two_tenants() {
    return ExclusiveNames({{"mail/send", false, "b", 3},
                           {"bank/pay", false, "b", 3},
                           {"bank/", true, "b", 3},
                           {"shop", true, "s", 5}});
}

TEST(exclusive_names, a_name_belongs_to_the_item_that_covers_it) {
    const ExclusiveNames names = names_of_two_tenants();
    for (const char* const name : {"mail/send", "bank/pay", "bank/z/y:v1"}) {
        EXPECT_NE(names.against(OfferKind::name, name, 0), nullptr) << name;
        EXPECT_NE(names.against(OfferKind::name, name, 5), nullptr) << name;
        EXPECT_EQ(names.against(OfferKind::name, name, 3), nullptr) << name;
    }
    for (const char* const name : {"a", "bank", "mail/send:v2", "mail/sen", "sho", "z"}) {
        EXPECT_EQ(names.against(OfferKind::name, name, 0), nullptr) << name;
    }
}

TEST(exclusive_names, a_pattern_is_foreign_if_it_can_match_a_name_of_another_tenant) {
    const ExclusiveNames names = names_of_two_tenants();
    const auto rival = [&names](OfferKind kind, const char* text, std::uint64_t tenant) {
        const ExclusiveName* const item = names.against(kind, text, tenant);
        return item == nullptr ? std::string() : item->tenant;
    };
    EXPECT_EQ(rival(OfferKind::glob, "*/pay", 0), "b");
    EXPECT_EQ(rival(OfferKind::glob, "*/pay", 3), "s");
    EXPECT_EQ(rival(OfferKind::glob, "bank/**", 3), "");
    EXPECT_EQ(rival(OfferKind::glob, "mail/[r-t]*", 5), "b");
    EXPECT_EQ(rival(OfferKind::glob, "mail/send?*", 5), "");
    EXPECT_EQ(rival(OfferKind::glob, "b*", 0), "");
    EXPECT_EQ(rival(OfferKind::regex, "x|[^z]{4}/y", 5), "b");
    EXPECT_EQ(rival(OfferKind::regex, "x|[^z]{4}/y", 3), "s");
    EXPECT_EQ(rival(OfferKind::regex, "(ma|il)+/x", 0), "");
    EXPECT_EQ(rival(OfferKind::regex, "(", 0), "");
}

TEST(name_automaton, accepts_what_a_library_of_regular_expressions_accepts) {
    const std::array<std::string, 12> pieces = {"a",
                                                "b",
                                                "\\.",
                                                ".",
                                                "[^a]",
                                                "[-b]",
                                                "(a|b/)",
                                                "(a*|-)",
                                                "((ab?){2})",
                                                "(/b+)",
                                                "\\w",
                                                "/"};
    const std::array<std::string, 9> repeats = {"", "", "", "?", "*", "+", "{2}", "{0,2}", "{2,}"};
    std::mt19937 random(21);
    unsigned matches = 0;
    for (int round = 0; round < 300; ++round) {
        std::string text = "a";
        for (auto count = random() % 4; count > 0; --count) {
            text += pieces[random() % pieces.size()];
            text += repeats[random() % repeats.size()];
        }
        const auto read = read_pattern(PatternKind::regex, text);
        ASSERT_TRUE(read) << text;
        NameAutomaton automaton(*read);
        const std::regex reference(text);
        for (int i = 0; i < 40; ++i) {
            std::string name = "a";
            NameAutomaton::State state = automaton.next(NameAutomaton::kStart, 'a');
            for (auto count = random() % 6; count > 0; --count) {
                name += "aab/.-"[random() % 6];
                state = automaton.next(state, name.back());
            }
            ASSERT_EQ(automaton.accepts(state), std::regex_match(name, reference))
                << text << " on " << name;
            matches += automaton.accepts(state) ? 1 : 0;
        }
    }
    EXPECT_GT(matches, 1'000U);
}

}  // namespace
}  // namespace posthaste::routing
