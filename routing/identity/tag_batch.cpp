// SPDX-License-Identifier: BSD-3-Clause
#include "routing/identity/tag_batch.h"

#include "routing/base/simd.h"
#include "routing/identity/sip_vectors.h"

namespace posthaste::routing {

namespace {

POSTHASTE_AVX2 std::uint64_t verify_avx2(const TagBatch::Item* items,
                                         std::uint64_t numbers) noexcept {
    return sip::verify<sip::Four>(items, numbers);
}

__attribute__((target("avx2,bmi,bmi2,avx512f,avx512vl"))) std::uint64_t verify_avx512(
    const TagBatch::Item* items, std::uint64_t numbers) noexcept {
    return sip::verify<sip::Eight>(items, numbers);
}

// A rotation takes one instruction instead of three, and 256 bits do not lower the clock.
__attribute__((target("avx2,bmi,bmi2,avx512f,avx512vl"))) std::uint64_t verify_avx512_narrow(
    const TagBatch::Item* items, std::uint64_t numbers) noexcept {
    return sip::verify<sip::Four>(items, numbers);
}

}  // namespace

TagBatch::Isa TagBatch::best_isa() noexcept {
    return __builtin_cpu_supports("avx512vl") ? Isa::avx512 : Isa::avx2;
}

// A few heartbeats do not fill a wide vector, which lowers the clock of some CPUs.
std::uint64_t TagBatch::verify(std::uint64_t numbers) const noexcept {
    const bool is_wide = isa_ == Isa::avx512 && std::popcount(numbers) > 4;
    const auto narrow = rotates_ ? verify_avx512_narrow : verify_avx2;
    return (is_wide ? verify_avx512 : narrow)(items_.data(), numbers);
}

}  // namespace posthaste::routing
