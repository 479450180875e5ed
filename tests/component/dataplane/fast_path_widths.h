// SPDX-License-Identifier: BSD-3-Clause
// Runs a test of the fast path at each width. Every width also uses the narrower ones, for small
// bursts.
#pragma once

#include <gtest/gtest.h>

#include "dataplane/fast_path/fast_path.h"

namespace posthaste::test {

#ifdef POSTHASTE_EMULATED_AVX512
inline constexpr unsigned kVectorWidths[] = {16};
inline constexpr unsigned kLanesOfOne = 2;  // that one lane of the CPU serves
#else
inline constexpr unsigned kVectorWidths[] = {8, 16};
inline constexpr unsigned kLanesOfOne = 1;
#endif

class AtEachWidth : public testing::TestWithParam<unsigned> {
  protected:
    void SetUp() override {
        if (dataplane::widest_vector_lanes() * kLanesOfOne < GetParam()) {
            GTEST_SKIP() << "this CPU has no vectors for " << GetParam() << " frames";
        }
    }
};

}  // namespace posthaste::test
