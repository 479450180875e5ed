// SPDX-License-Identifier: BSD-3-Clause
// ScanEngine: the build of Hyperscan's scanning code that workers use on this CPU.
//
// Hyperscan's "fat runtime" has a build for each instruction set, and selects the widest. On Xeons
// before Ice Lake, AVX-512 lowers the core's clock, which slows all of the worker's other code by
// more than the scan gains. Policies then use the AVX2 build, if the library exports it.
#pragma once

#include <hs/hs.h>

namespace posthaste::routing {

struct ScanEngine {
    decltype(&hs_scan) scan;
    decltype(&hs_scan_stream) scan_stream;
    const hs_platform_info_t* platform;  // for compiling its databases; null: this CPU
};

extern const ScanEngine kScanEngine;

}  // namespace posthaste::routing
