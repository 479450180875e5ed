// SPDX-License-Identifier: BSD-3-Clause
// PathProofs: shows that a path test comes from a member of this cluster and is meant for this
// router, and that a reply comes from the tested router. Immutable; only the constructor allocates.
// routing/wire-format.md has the formulas.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "routing/frame/path_test.h"
#include "routing/identity/tag_hash.h"

namespace posthaste::routing {

class PathProofs {
  public:
    // What a proof is about.
    struct Subject {
        Type type = Type::path_test;
        std::uint64_t router = 0;  // the id of the tested one
        std::uint64_t session = 0;
        std::uint64_t number = 0;
    };

    // `keyring`: raw keys, the primary first; may be empty.
    PathProofs(const std::string& cluster,
               const std::string& label,
               std::vector<std::string> keyring,
               std::uint64_t own_id);

    [[nodiscard]] std::uint64_t own_id() const noexcept { return own_id_; }

    [[nodiscard]] static bool has_proof(std::span<const std::uint8_t> payload) noexcept;

    // `key`: its place in the keyring.
    [[nodiscard]] PathProof make(const Subject& subject,
                                 TagHash& hash,
                                 std::size_t key = 0) const noexcept;
    // The key with which the payload's proof was made; nullopt: none of these.
    [[nodiscard]] std::optional<std::size_t> verify(std::span<const std::uint8_t> payload,
                                                    const Subject& subject,
                                                    TagHash& hash) const noexcept;

  private:
    std::vector<std::array<std::uint8_t, 16>> keys_;
    std::uint64_t own_id_;
};

}  // namespace posthaste::routing
