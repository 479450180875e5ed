// SPDX-License-Identifier: BSD-3-Clause
// NameAutomaton: follows a pattern through a name, byte by byte. Unlike a Hyperscan database, it
// also tells whether a match can begin with the bytes so far.
//
// It is the position automaton of the pattern (Glushkov), made deterministic as far as it is used.
// So it has at most one state for each call of next().
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "routing/base/name_bytes.h"
#include "routing/pattern/pattern.h"

namespace posthaste::routing {

class NameAutomaton {
  public:
    using State = std::uint32_t;
    static constexpr State kDead = 0;  // no match begins with the bytes so far
    static constexpr State kStart = 1;

    explicit NameAutomaton(const ReadPattern& pattern);

    [[nodiscard]] State next(State from, char byte);

    // Whether the bytes so far are a match.
    [[nodiscard]] bool accepts(State state) const { return (states_[state].at & last_).any(); }

  private:
    using Positions = std::bitset<kPatternPositionsMax + 1>;  // 0: before the first byte

    struct Part {
        Positions first{};
        Positions last{};
        bool may_be_empty = true;
    };

    struct Known {
        Positions at;
        std::array<State, kNameAlphabet.size()> next{};  // plus 1; 0: not computed yet
    };

    [[nodiscard]] Part read_choice(std::string_view& rest);
    [[nodiscard]] Part read_repeated(std::string_view& rest);
    [[nodiscard]] Part read_single(std::string_view& rest);
    void link(const Positions& from, const Positions& to);
    void extend(Part& whole, const Part& part);
    [[nodiscard]] State state_at(const Positions& at);

    std::vector<Positions> follow_{1};                     // by position
    std::array<Positions, kNameAlphabet.size()> takes_{};  // by byte: the positions that match it
    Positions last_;
    std::vector<Known> states_;
    std::unordered_map<Positions, State> numbers_;
};

}  // namespace posthaste::routing
