// SPDX-License-Identifier: BSD-3-Clause
// NameCheck: verifies that the capability name in a frame belongs to the capability id.
//
// The id is the SHA-1 of the name, which takes about 100 ns to compute. So names that were
// correct are cached. The cache compares whole names, not hashes, so that no other name passes.
// Owned by one lcore; allocates in the constructor only.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>

#include "routing/base/agent_id.h"
#include "routing/capability/capability_name.h"

namespace posthaste::dataplane {

class NameCheck {
  public:
    // A power of two. The default number of names that the control thread remembers for patterns.
    static constexpr std::size_t kLines = 4'096;  // 512 KiB
    // Associativity: four names with ids in the same set fit.
    static constexpr std::size_t kWays = 4;
    static constexpr std::size_t kSets = kLines / kWays;

    // The seed decides which names share a set. With a secret seed, senders cannot choose names
    // that displace others.
    explicit NameCheck(std::uint64_t seed = 0);

    // Memory of one NameCheck.
    [[nodiscard]] static constexpr std::size_t memory_bytes() noexcept {
        return kLines * sizeof(Line) + kSets * sizeof(Tags);
    }

    // True if `name`, the value of a TLV, belongs to `id`.
    [[nodiscard]] bool holds(const routing::AgentId& id,
                             std::span<const std::uint8_t> name) noexcept;

    // Prefetches what holds() reads.
    void prefetch(const routing::AgentId& id) const noexcept;

    // How many names were not cached and had to be hashed.
    [[nodiscard]] std::uint64_t hashed() const noexcept { return hashed_; }

  private:
    struct alignas(128) Line {
        routing::AgentId id;
        std::uint8_t bytes = 0;  // 0: unused
        std::array<std::uint8_t, routing::kCapabilityNameMax> name;
    };

    static_assert(sizeof(Line) == 128);

    // Tags of the lines of one set: hash bits that do not choose the set. Usually only the matching
    // line is read.
    struct alignas(16) Tags {
        std::array<std::uint16_t, kWays> of{};
        std::uint16_t next = 0;  // the line to replace next, modulo kWays
    };

    struct Place {
        std::size_t set = 0;
        std::uint16_t tag = 0;
    };

    [[nodiscard]] bool knows(const routing::AgentId& id,
                             std::span<const std::uint8_t> name) const noexcept;
    [[nodiscard]] Place place_of(const routing::AgentId& id) const noexcept;

    std::unique_ptr<Line[]> lines_;  // the kWays lines of a set are contiguous
    std::unique_ptr<Tags[]> tags_;   // by set
    routing::Sha1 sha1_;
    std::uint64_t seed_;
    std::uint64_t hashed_ = 0;
};

}  // namespace posthaste::dataplane
