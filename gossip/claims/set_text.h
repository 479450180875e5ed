// SPDX-License-Identifier: BSD-3-Clause
// Checks and reads the text of a capability set (capability_sets.h) without allocating memory. A
// router that joins does both for every agent.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "routing/capability/offer.h"

namespace posthaste::gossip::claims {

// Whether the text is canonical. The empty one is.
[[nodiscard]] bool is_set_text(std::string_view text) noexcept;
// Whether set_text() of these offers is canonical.
[[nodiscard]] bool make_a_set(std::span<const routing::Offer> offers) noexcept;
// The length of set_text().
[[nodiscard]] std::size_t set_text_bytes(std::span<const routing::Offer> offers) noexcept;
// Replaces `offers`, and uses their memory again. The text must be canonical.
void read_offers(std::string_view text, std::vector<routing::Offer>& offers);

}  // namespace posthaste::gossip::claims
