// SPDX-License-Identifier: BSD-3-Clause
// AccessNote: what the access rules have said of a frame. A plain value.
#pragma once

#include <cstdint>

namespace posthaste::dataplane {

enum class AccessOutcome : std::uint8_t {
    none,  // not judged
    allowed,
    way_back,
    counted,  // by a rule that is not enforced
    refused,
    redirected,  // by a policy, after the rules have allowed it
};

struct AccessNote {
    std::uint16_t from = 0;  // routing::TenantIndex
    std::uint16_t to = 0;
    AccessOutcome outcome = AccessOutcome::none;
};

}  // namespace posthaste::dataplane
