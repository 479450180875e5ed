// SPDX-License-Identifier: BSD-3-Clause
// ChangedProviders: the last change of each agent in a list, for making a ProviderRun.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/base/mix.h"
#include "routing/capability/provider.h"

namespace posthaste::routing {

class ChangedProviders {
  public:
    // The changes must outlive the object.
    explicit ChangedProviders(std::span<const ProviderChange> changes);

    // A bit set answers for nearly all unchanged agents.
    [[nodiscard]] bool has(const AgentId& agent) const noexcept {
        const std::uint64_t hash = hash_of(agent);
        return (filter_[word_of(hash)] >> hash % 32 & 1) != 0 && last_[place_of(agent, hash)] != 0;
    }

    // The providers that the changes add, and the unchanged ones of `sorted`, in the order of a
    // set.
    [[nodiscard]] std::vector<const Provider*> added_to(std::span<const Provider> sorted) const;

  private:
    [[nodiscard]] std::uint64_t hash_of(const AgentId& agent) const noexcept {
        return mix(folded_product(id_half(agent, 0) ^ seed_, id_half(agent, 8) ^ other_seed_));
    }

    [[nodiscard]] std::size_t word_of(std::uint64_t hash) const noexcept {
        return hash >> 32 & (last_.size() - 1);
    }

    // The agent's place in last_, or the empty one that it would take.
    [[nodiscard]] std::size_t place_of(const AgentId& agent, std::uint64_t hash) const noexcept;

    std::span<const ProviderChange> changes_;
    std::uint64_t seed_;  // secret, since agents choose their ids
    std::uint64_t other_seed_;
    std::vector<std::uint32_t> last_;    // open addressing: index of a change + 1, 0: empty
    std::vector<std::uint32_t> filter_;  // a word for each place of last_
    std::vector<const Provider*> added_;
};

}  // namespace posthaste::routing
