// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/provider_ring.h"

#include <algorithm>
#include <cstring>

namespace posthaste::routing {

// With the id as two little-endian words a and b, s = mix(mix(a) ^ b): the lower and the upper half
// of mix(s + i * kMixStep), for i = 1 .. 4.
std::array<std::uint32_t, ProviderRing::kPoints> ProviderRing::positions(
    const AgentId& agent) noexcept {
    std::uint64_t word[2];
    std::memcpy(word, agent.bytes.data(), sizeof word);
    std::uint64_t state = mix(mix(word[0]) ^ word[1]);
    std::array<std::uint32_t, kPoints> all{};
    for (std::size_t i = 0; i < kPoints; i += 2) {
        state += kMixStep;
        const std::uint64_t two = mix(state);
        all[i] = static_cast<std::uint32_t>(two);
        all[i + 1] = static_cast<std::uint32_t>(two >> 32);
    }
    return all;
}

ProviderRing::Writer::Writer(std::uint32_t* words, std::uint32_t bits) noexcept
    : starts_(words), points_(words + starts_for(bits)), bits_(bits) {
    std::fill(starts_, points_, 0);
}

ProviderRing ProviderRing::Writer::finish() const noexcept {
    const std::size_t buckets = std::size_t{1} << bits_;
    // put() has written the end of each bucket that has points.
    std::uint32_t start = 0;
    for (std::size_t i = 1; i <= buckets; ++i) {
        start = std::max(start, starts_[i]);
        starts_[i] = start;
    }
    for (std::size_t i = 1; i < kBucketsAhead; ++i) {
        starts_[buckets + i] = count_ + starts_[i];
    }
    for (std::uint32_t i = 0; i < kWindow; ++i) {
        points_[count_ + i] = points_[i];
    }
    ProviderRing ring;
    ring.starts_ = starts_;
    ring.bits_ = bits_;
    ring.count_ = count_;
    return ring;
}

// Compares a whole window, since a search in it would be mispredicted. A larger bucket takes a
// binary search, because ids can be chosen so that very many points lie in it.
ProviderRing::Walk::Walk(const ProviderRing& ring, std::uint32_t from) noexcept
    : ring_(ring), from_(from), left_(ring.count_) {
    if (left_ == 0) {
        return;
    }
    bucket_ = ring.bucket_of(from);
    at_ = ring.starts_[bucket_];
    const std::uint32_t size = ring.starts_[bucket_ + 1] - at_;
    const std::uint32_t* const words = ring.words() + at_;
    const std::uint32_t wanted = from << ring.bits_;
    if (size > kWindow) [[unlikely]] {
        at_ += static_cast<std::uint32_t>(std::lower_bound(words, words + size, wanted) - words);
    } else {
        std::uint32_t before = 0;
        for (std::uint32_t i = 0; i < kWindow; ++i) {
            before += (i < size ? 1U : 0U) & (words[i] < wanted ? 1U : 0U);
        }
        at_ += before;
    }
    settle();
}

// Doubles its step: the next bucket is the usual answer, but nearly all buckets are empty if nearly
// all providers are stopped.
std::uint32_t ProviderRing::bucket_of_point(std::uint32_t at, std::uint32_t after) const noexcept {
    const std::uint32_t buckets = 1U << bits_;
    std::uint32_t low = after + 1;
    std::uint32_t high = low + 1;
    for (std::uint32_t step = 2; starts_[high] <= at; step *= 2) {
        low = high;
        high = std::min(high + step, buckets);
    }
    return static_cast<std::uint32_t>(std::upper_bound(starts_ + low, starts_ + high, at) -
                                      starts_ - 1);
}

}  // namespace posthaste::routing
