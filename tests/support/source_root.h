// SPDX-License-Identifier: BSD-3-Clause
// Only one small file is compiled with the path, so ccache shares all others between clones.
#pragma once

namespace posthaste::support {

// The absolute path of the top folder of the sources.
[[nodiscard]] const char* source_root() noexcept;

}  // namespace posthaste::support
