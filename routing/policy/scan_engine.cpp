// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/scan_engine.h"

// Hyperscan's src/dispatcher.c calls these on a CPU with AVX2. They are not part of its API, so
// they are null with a library that hides them or has no fat runtime.
extern "C" {
[[gnu::weak]] decltype(hs_scan) avx2_hs_scan;
[[gnu::weak]] decltype(hs_scan_stream) avx2_hs_scan_stream;
}

namespace posthaste::routing {

namespace {

constexpr hs_platform_info_t kAvx2Platform{HS_TUNE_FAMILY_SKL, HS_CPU_FEATURES_AVX2, 0, 0};

ScanEngine choose_scan_engine() noexcept {
    __builtin_cpu_init();
    const bool lowers_clock = __builtin_cpu_supports("avx512bw") &&
                              !__builtin_cpu_supports("avx512vbmi");  // which Ice Lake has
    if (lowers_clock && avx2_hs_scan != nullptr && avx2_hs_scan_stream != nullptr) {
        return {avx2_hs_scan, avx2_hs_scan_stream, &kAvx2Platform};
    }
    return {hs_scan, hs_scan_stream, nullptr};
}

}  // namespace

const ScanEngine kScanEngine = choose_scan_engine();

}  // namespace posthaste::routing
