// SPDX-License-Identifier: BSD-3-Clause
// RemoteNames: a cache of the names of agents at other routers. Pure.
//
// Claims carry no names, so a router asks for those that an operator looks at.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/peers/peer_message.h"

namespace posthaste::controlplane {

class RemoteNames {
  public:
    static constexpr std::size_t kNamesMax = 1'024;
    static constexpr std::size_t kQuestionsMax = 64;  // that wait to be taken
    static constexpr std::uint64_t kRetryMs = 1'000;
    static constexpr std::uint64_t kRefreshMs = 10'000;
    static constexpr std::uint64_t kForgetMs = 600'000;

    using Question = std::pair<std::string, NameQuestion>;  // with the router's name

    // Empty: it has none, or the router has not answered yet. Asks the router if that is due.
    [[nodiscard]] std::string name_of(const routing::AgentId& agent,
                                      const std::string& router,
                                      std::uint64_t now_ms);

    [[nodiscard]] std::vector<Question> take_questions() { return std::exchange(questions_, {}); }

    // Ignores an answer that this router was not asked for.
    void take(const std::string& router, const NameAnswer& answer);
    // Forgets the names that nobody has looked at for long, and sooner if the cache is full.
    void forget_unused(std::uint64_t now_ms);

  private:
    struct Entry {
        std::string router;
        std::uint64_t asked_ms = 0;
        std::optional<std::string> name{};
    };

    std::map<routing::AgentId, Entry> entries_;
    std::vector<Question> questions_;
};

}  // namespace posthaste::controlplane
