// SPDX-License-Identifier: BSD-3-Clause
// Takes the place of the C library's getrandom() in test programs. The product's hash keys are then
// the same in every run, also if a test runs alone. POSTHASTE_SEED=NUMBER gives other keys.
#include <gtest/gtest.h>
#include <sys/random.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <cstring>

namespace {

constinit std::atomic<std::uint64_t> random_state{1};

// SplitMix64. Relaxed order hides no data race from ThreadSanitizer.
std::uint64_t next_random_word() {
    std::uint64_t word = random_state.fetch_add(0x9e3779b97f4a7c15, std::memory_order_relaxed);
    word = (word ^ (word >> 30)) * 0xbf58476d1ce4e5b9;
    word = (word ^ (word >> 27)) * 0x94d049bb133111eb;
    return word ^ (word >> 31);
}

class SeedEachTest : public testing::EmptyTestEventListener {
    void OnTestStart(const testing::TestInfo& /*test*/) override {
        const char* const given = std::getenv("POSTHASTE_SEED");
        random_state = given != nullptr ? std::strtoull(given, nullptr, 10) : 1;
    }
};

[[maybe_unused]] const bool kSeedsEachTest = [] {
    testing::UnitTest::GetInstance()->listeners().Append(new SeedEachTest);
    return true;
}();

}  // namespace

extern "C" ssize_t getrandom(void* buffer, std::size_t length, unsigned /*flags*/) {
    for (std::size_t at = 0; at < length; at += sizeof(std::uint64_t)) {
        const std::uint64_t word = next_random_word();
        std::memcpy(static_cast<char*>(buffer) + at, &word, std::min(sizeof word, length - at));
    }
    return static_cast<ssize_t>(length);
}
