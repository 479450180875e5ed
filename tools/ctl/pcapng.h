// SPDX-License-Identifier: BSD-3-Clause
// The answers of `capture` as blocks of a pcapng file (draft-ietf-opsawg-pcapng), little-endian.
#pragma once

#include <cstdint>
#include <string>

#include "tools/ctl/text.h"

namespace posthaste::tools {

// The section header and one interface for each port, from the first answer.
[[nodiscard]] std::string pcapng_header(const Json& start);
// An enhanced packet block. `lost`: frames that the capture has lost since the block before it.
[[nodiscard]] std::string pcapng_packet(const Json& frame, std::uint64_t lost);

}  // namespace posthaste::tools
