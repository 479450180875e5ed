// SPDX-License-Identifier: BSD-3-Clause
// SuccessorSearch: finds the process that now exposes the server of a lost provider.
//
// That server has the caller's sessions. The routers do not know which provider it is, and its new
// link may still be starting, so the search asks each provider that they list for a short time.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/link/connect/search.h"

namespace posthaste::link {

// Whether `found` exposes the same server as `lost`.
[[nodiscard]] bool has_same_server(const Provider& lost, const Provider& found);

class SuccessorSearch {
  public:
    // Called once, with the successor if there is one. It may destroy the search.
    using Done = std::function<void(std::optional<Provider>)>;

    // The processes in `tried` do not count.
    SuccessorSearch(Agent& agent,
                    std::string name,
                    const IdList& trusted,
                    const Provider& lost,
                    std::set<Id> tried,
                    Done done);
    ~SuccessorSearch();

  private:
    // A higher one wins: the same key first, then the priority.
    using Rank = std::pair<bool, std::uint16_t>;

    void list();
    void ask(const Id& offerer, std::uint16_t priority);
    void consider(const Provider& found, std::uint16_t priority);
    [[nodiscard]] bool is_decided() const;
    void finish();

    Agent& agent_;
    std::string name_;
    const IdList& trusted_;
    Provider lost_;
    std::set<Id> tried_;
    Done done_;
    std::vector<Agent::Ticket> tickets_;
    bool has_listed_ = false;
    std::set<Id> asked_;
    std::multiset<std::uint16_t> awaited_;  // the priorities of those that have not answered
    std::optional<Provider> best_;
    Rank best_rank_;
    Timer poll_;
    Timer deadline_;
};

}  // namespace posthaste::link
