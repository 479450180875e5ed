// SPDX-License-Identifier: BSD-3-Clause
// Writes frames that a router sends on its own, and not in answer to one.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "routing/frame/frame.h"

namespace posthaste::routing {

// Sets magic, lengths, hop limit and source of the header.
[[nodiscard]] std::vector<std::uint8_t> write_own_frame(const Hop& hop,
                                                        WireHeader header,
                                                        std::span<const std::uint8_t> payload);

// A UDP datagram without data. A host answers it with "port unreachable" if no socket takes it.
[[nodiscard]] std::vector<std::uint8_t> write_empty_datagram(const Hop& hop);

inline constexpr std::size_t kTlvBytesMax = kTlvHeadBytes + 255;

// TLV 5: the code, then the text if all of it fits.
[[nodiscard]] std::vector<std::uint8_t> error_tlv(ErrorCode code,
                                                  std::string_view text,
                                                  std::size_t room = kTlvBytesMax);

// An error for an agent. A text that is too long is cut.
[[nodiscard]] std::vector<std::uint8_t> write_notice(const Hop& hop,
                                                     const AgentId& agent,
                                                     ErrorCode code,
                                                     std::string_view text);

}  // namespace posthaste::routing
