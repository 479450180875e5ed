// SPDX-License-Identifier: BSD-3-Clause
// Who the agents of a crowd are. Keys, ids, names and capabilities follow from an agent's index.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "routing/base/agent_id.h"
#include "tools/benchmark/crowd/keys.h"

namespace posthaste::tools::crowd {

enum class Lists : std::uint8_t {
    different,  // four of 1 000 names; nearly all lists differ
    thousand,   // four of 1 000 names, in 1 000 different lists
    one_name,   // all agents provide the same name
    none,
};

// As command lines name them.
[[nodiscard]] const std::map<std::string, Lists>& lists_by_name();

struct RosterOptions {
    std::uint32_t agents = 1;  // at most
    std::uint16_t seed = 0;
    Lists lists = Lists::different;
    bool key_ids = false;
    std::string secret;  // of the tenant; empty: no token
};

struct Capability {
    std::string name;
    routing::AgentId id;
};

class Roster {
  public:
    explicit Roster(RosterOptions options);

    [[nodiscard]] const RosterOptions& options() const { return options_; }

    [[nodiscard]] SigningKeys& keys() { return keys_; }

    // An agent that takes the place of another one has the next `life`. A key id stays the same.
    [[nodiscard]] routing::AgentId id(std::uint32_t agent, std::uint32_t life) const;
    [[nodiscard]] static std::string name(std::uint32_t agent);

    // The length of each agent's list.
    [[nodiscard]] unsigned capabilities() const;
    [[nodiscard]] const Capability& capability(std::uint32_t agent, unsigned place) const;

  private:
    RosterOptions options_;
    SigningKeys keys_;
    std::vector<Capability> names_;
};

}  // namespace posthaste::tools::crowd
