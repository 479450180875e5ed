// SPDX-License-Identifier: BSD-3-Clause
// An error of the Rib as the answer to an operator.
#pragma once

#include <string>
#include <string_view>

#include "controlplane/command/outcome.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

[[nodiscard]] inline OperationError error_of(const routing::RibError& error) {
    using routing::ErrorCode;
    std::string_view why = code::failed;
    if (error.code == ErrorCode::unknown_agent) {
        why = code::not_found;
    } else if (error.code == ErrorCode::unauthorised) {
        why = code::conflict;
    } else if (error.code == ErrorCode::overloaded) {
        why = code::full;
    } else if (error.code == ErrorCode::malformed) {
        why = code::usage;
    }
    return OperationError{std::string(why), error.detail, {}};
}

}  // namespace posthaste::controlplane
