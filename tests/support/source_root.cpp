// SPDX-License-Identifier: BSD-3-Clause
#include "tests/support/source_root.h"

namespace posthaste::support {

const char* source_root() noexcept {
    return POSTHASTE_SOURCE;
}

}  // namespace posthaste::support
