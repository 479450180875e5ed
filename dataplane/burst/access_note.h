// SPDX-License-Identifier: BSD-3-Clause
// AccessNote: the result of the access check for one frame. A plain value.
#pragma once

#include <cstdint>

namespace posthaste::dataplane {

enum class AccessOutcome : std::uint8_t {
    none,  // not checked
    allowed,
    way_back,
    counted,  // denied by a rule that is not enforced, so only counted
    refused,
    redirected,  // allowed by the rules, then redirected by a policy
};

struct AccessNote {
    std::uint16_t from = 0;  // routing::TenantIndex of the sender; `to` is the receiver's
    std::uint16_t to = 0;
    AccessOutcome outcome = AccessOutcome::none;
};

}  // namespace posthaste::dataplane
