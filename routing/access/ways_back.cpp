// SPDX-License-Identifier: BSD-3-Clause
#include "routing/access/ways_back.h"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <tuple>

#include "routing/base/advise_hugepages.h"

namespace posthaste::routing {

WaysBack::Namer::Namer(std::uint64_t secret) noexcept {
    for (std::uint64_t& key : keys_) {
        secret += kMixStep;
        key = mix(secret);
    }
}

std::size_t WaysBack::entries_for(std::uint32_t agents_max) noexcept {
    return std::max<std::size_t>(65'536, std::size_t{4} * agents_max);
}

std::unique_ptr<WaysBack> WaysBack::create(std::size_t entries, std::uint64_t secret) {
    const std::size_t count = std::bit_ceil(std::clamp(entries, kEntriesMin, kEntriesMax));
    const std::size_t bytes = count * sizeof(std::uint64_t);
    void* const memory =
        mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        return nullptr;
    }
    advise_hugepages(memory, bytes);
    return std::unique_ptr<WaysBack>(
        new WaysBack(static_cast<std::uint64_t*>(memory), count, secret));
}

WaysBack::~WaysBack() {
    munmap(words_, capacity() * sizeof *words_);
}

// The entries of a line are `at ^ i`, so each way has an order of its own in them.
bool WaysBack::is_open_beside(Way way, std::uint32_t now_ms) const noexcept {
    for (std::size_t i = 1; i < kLineEntries; ++i) {
        const std::uint64_t word = load((way & mask_) ^ i);
        if (is_of(word, way) && ticks_left(word, now_ms) > 0) {
            return true;
        }
    }
    return false;
}

// If other lcores win the line each time, the way stays closed until the sender's next frame.
void WaysBack::put(Way way, std::uint64_t wanted, std::uint32_t now_ms) noexcept {
    const std::size_t home = way & mask_;
    for (std::size_t tries = 0; tries < kLineEntries; ++tries) {
        std::array<std::uint64_t, kLineEntries> line{};
        std::size_t at = 0;
        for (; at < kLineEntries; ++at) {
            line[at] = load(home ^ at);
            if (is_of(line[at], way)) {
                break;
            }
        }
        bool replaces = false;
        if (at == kLineEntries) {
            const auto free = std::ranges::find_if(line, [now_ms](std::uint64_t word) {
                return word == 0 || ticks_left(word, now_ms) <= 0;
            });
            replaces = free == line.end();
            at = replaces ? victim(line, static_cast<Opener>(wanted), now_ms)
                          : static_cast<std::size_t>(free - line.begin());
        }
        std::uint64_t seen = line[at];
        if (seen == wanted) {
            return;
        }
        if (std::atomic_ref<std::uint64_t>(words_[home ^ at])
                .compare_exchange_strong(seen, wanted, std::memory_order_relaxed)) {
            if (replaces || seen == 0) {
                (replaces ? replaced_ : filled_).fetch_add(1, std::memory_order_relaxed);
            }
            return;
        }
    }
}

// The new entry counts for its opener, which also loses if shares are equal.
std::size_t WaysBack::victim(const std::array<std::uint64_t, kLineEntries>& line,
                             Opener by,
                             std::uint32_t now_ms) noexcept {
    if (std::ranges::all_of(line, [by](auto word) { return static_cast<Opener>(word) == by; })) {
        const auto left = [now_ms](std::uint64_t word) { return ticks_left(word, now_ms); };
        return static_cast<std::size_t>(std::ranges::min_element(line, {}, left) - line.begin());
    }
    const auto share = [&line, by](Opener of, unsigned shift) {
        int count = by >> shift == of >> shift ? 3 : 0;
        for (const std::uint64_t word : line) {
            count += static_cast<Opener>(word) >> shift == of >> shift ? 2 : 0;
        }
        return count;
    };
    const auto rank = [&share, now_ms](std::uint64_t word) {
        const auto of = static_cast<Opener>(word);
        return std::tuple(share(of, kPlaceShift), share(of, 0), -ticks_left(word, now_ms));
    };
    std::size_t worst = 0;
    auto worst_rank = rank(line[0]);
    for (std::size_t at = 1; at < kLineEntries; ++at) {
        if (const auto next = rank(line[at]); next > worst_rank) {
            worst = at;
            worst_rank = next;
        }
    }
    return worst;
}

std::uint64_t WaysBack::used() const noexcept {
    const std::uint64_t cleared = cleared_.load(std::memory_order_relaxed);
    return std::max(filled_.load(std::memory_order_relaxed), cleared) - cleared;
}

void WaysBack::sweep(std::size_t entries, std::uint32_t now_ms) noexcept {
    if (used() == 0) {
        return;
    }
    for (std::size_t left = std::min(entries, capacity()); left > 0; --left) {
        const std::size_t at = swept_++ & mask_;
        std::uint64_t word = load(at);
        if (word != 0 && ticks_left(word, now_ms) <= 0 &&
            std::atomic_ref<std::uint64_t>(words_[at])
                .compare_exchange_strong(word, 0, std::memory_order_relaxed)) {
            cleared_.fetch_add(1, std::memory_order_relaxed);
        }
    }
}

}  // namespace posthaste::routing
