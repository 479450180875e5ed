// SPDX-License-Identifier: BSD-3-Clause
// The points of Ed25519 (RFC 8032), as far as public keys need them. The time depends on the
// scalars, so this is for throwaway keys only.
#pragma once

#include <cstdint>
#include <vector>

#include "routing/identity/crypto.h"

namespace posthaste::tools::crowd {

// The encoded points first * B, (first + 1) * B and so on, where B is the base point. Each costs
// one addition. libcrypto needs a hundred times as long for a key.
[[nodiscard]] std::vector<routing::Bytes32> multiples_of_base(std::uint64_t first,
                                                              std::size_t count);

}  // namespace posthaste::tools::crowd
