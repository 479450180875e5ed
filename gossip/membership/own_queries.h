// SPDX-License-Identifier: BSD-3-Clause
// OwnQueries: our queries to all members, and the answers so far. At most 16 queries at a time,
// with one answer per member.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "gossip/membership/serf_message.h"
#include "gossip/membership/view.h"

namespace posthaste::gossip::membership {

struct KeyQuestion {
    KeyAction action = KeyAction::list;
    std::uint32_t number = 0;  // as returned by ask_keys()
    std::uint32_t errors = 0;
    std::vector<std::pair<std::string, std::string>> messages{};
    std::map<std::string, std::uint32_t> keys{};
    std::map<std::string, std::uint32_t> primary_keys{};
};

// Who owns our name: we, or a member at another address?
struct ConflictQuestion {
    std::uint32_t ours = 0;  // votes for us
};

struct OwnQuery {
    LamportTime time = 0;
    std::uint32_t id = 0;
    std::uint64_t due_ms = 0;
    std::uint32_t members = 0;  // live members when the query was sent
    std::set<std::string> answered{};
    std::variant<KeyQuestion, ConflictQuestion> question{};
};

class OwnQueries {
  public:
    static constexpr std::size_t kQueriesMax = 16;

    [[nodiscard]] bool full() const noexcept { return queries_.size() >= kQueriesMax; }

    [[nodiscard]] bool asks_conflict() const noexcept;

    // Must not be called if full().
    void add(OwnQuery query) { queries_.push_back(std::move(query)); }

    [[nodiscard]] const OwnQuery& newest() const { return queries_.back(); }

    // True: the member had not answered yet. `query` is then the query that it answers.
    [[nodiscard]] bool take_answer(LamportTime time,
                                   std::uint32_t id,
                                   std::string_view from,
                                   OwnQuery*& query);
    // Removes and returns queries with all answers, and those that have timed out.
    [[nodiscard]] std::vector<OwnQuery> take_finished(std::uint64_t now_ms);
    [[nodiscard]] std::uint64_t next_due_ms() const noexcept;

  private:
    std::vector<OwnQuery> queries_;
};

// Adds one member's answer.
void count_keys(KeyQuestion& question, std::string_view from, const KeyResponse& response);
[[nodiscard]] KeyAnswers answers_of(const OwnQuery& query, const KeyQuestion& question);

}  // namespace posthaste::gossip::membership
