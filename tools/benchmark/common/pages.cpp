// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/common/pages.h"

#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>

namespace posthaste::tools {

void have_malloc_use_hugepages(char** argv) {
    const char* const now = std::getenv("GLIBC_TUNABLES");
    if (now != nullptr && std::strstr(now, "glibc.malloc.hugetlb") != nullptr) {
        return;
    }
    // glibc 2.35 and later. The ends of each mapping have small pages, so all comes from one heap,
    // which grows by 64 MiB at a time.
    constexpr const char* kMadvise =
        "glibc.malloc.hugetlb=1:glibc.malloc.mmap_max=0:glibc.malloc.top_pad=67108864";
    const std::string all = now == nullptr ? kMadvise : std::string(now) + ":" + kMadvise;
    setenv("GLIBC_TUNABLES", all.c_str(), 1);
    execv("/proc/self/exe", argv);
    std::fputs("posthaste-bench: malloc stays with 4 KiB pages\n", stderr);
}

}  // namespace posthaste::tools
