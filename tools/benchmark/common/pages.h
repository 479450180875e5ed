// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace posthaste::tools {

// Makes malloc use transparent hugepages, as jemalloc does in the router. glibc reads this setting
// at program start, so the program is restarted once with `argv`. Prints a message to stderr if
// that fails.
void have_malloc_use_hugepages(char** argv);

}  // namespace posthaste::tools
