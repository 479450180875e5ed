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
    return std::max<std::size_t>(std::size_t{1} << 21, std::size_t{4} * agents_max);
}

std::size_t WaysBack::bytes_for(std::size_t entries) noexcept {
    return std::bit_ceil(std::clamp(entries, kEntriesMin, kEntriesMax)) * kEntryBytes;
}

std::unique_ptr<WaysBack> WaysBack::create(std::size_t entries, std::uint64_t secret) {
    const std::size_t bytes = bytes_for(entries);
    void* const memory =
        mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        return nullptr;
    }
    advise_hugepages(memory, bytes);
    return std::unique_ptr<WaysBack>(
        new WaysBack(static_cast<std::uint64_t*>(memory), bytes / kEntryBytes, secret));
}

WaysBack::~WaysBack() {
    munmap(words_, capacity() * kEntryBytes);
}

// Looks for an unexpired entry for `way` in the seven entries of its cache line that is_open() has
// not checked. XOR with `i` gives each key its own probe order.
bool WaysBack::is_open_beside(Way way, std::uint32_t now_ms) const noexcept {
    for (std::size_t i = 1; i < kLineEntries; ++i) {
        const std::uint64_t word = load((way & mask_) ^ i);
        if (is_of(word, way) && ticks_left(word, now_ms) > 0) {
            return true;
        }
    }
    return false;
}

// Inserts or refreshes an entry. If every compare-and-swap loses to another lcore, the permission
// is not granted until the sender's next frame.
void WaysBack::put(Way way,
                   std::uint64_t wanted,
                   std::uint32_t now_ms,
                   const AgentId& sender,
                   unsigned worker) noexcept {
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
            const std::uint8_t own = namer_.mark_of(sender);
            const std::uint32_t by = std::uint32_t{static_cast<Opener>(wanted)} << kMarkBits | own;
            const auto free = std::ranges::find_if(line, [now_ms](std::uint64_t word) {
                return word == 0 || ticks_left(word, now_ms) <= 0;
            });
            replaces = free == line.end();
            at = replaces ? victim(line, home, by, now_ms)
                          : static_cast<std::size_t>(free - line.begin());
            mark(home ^ at).store(own, std::memory_order_relaxed);
        }
        std::uint64_t seen = line[at];
        if (seen == wanted) {
            return;
        }
        if (std::atomic_ref<std::uint64_t>(words_[home ^ at])
                .compare_exchange_strong(seen, wanted, std::memory_order_relaxed)) {
            if (replaces || seen == 0) {
                Inserts& inserts = inserts_[worker];
                (replaces ? inserts.replaced : inserts.filled)
                    .fetch_add(1, std::memory_order_relaxed);
                if (replaces && ticks_left(seen, now_ms) >= int{kLastsTicks} - 1) {
                    inserts.evicted_young.fetch_add(1, std::memory_order_relaxed);
                }
            }
            return;
        }
    }
}

// Returns the position in `line` (a full set) of the entry to evict. It belongs to the port, then
// the tenant, then the sender that holds the most entries in the set. `by` is the new entry's
// Opener and 8-bit sender hash. The new entry counts as held too, and its holder loses a tie.
std::size_t WaysBack::victim(const std::array<std::uint64_t, kLineEntries>& line,
                             std::size_t home,
                             std::uint32_t by,
                             std::uint32_t now_ms) const noexcept {
    std::array<std::uint32_t, kLineEntries> owners{};
    for (std::size_t at = 0; at < kLineEntries; ++at) {
        owners[at] = std::uint32_t{static_cast<Opener>(line[at])} << kMarkBits |
                     mark(home ^ at).load(std::memory_order_relaxed);
    }
    if (std::ranges::all_of(owners, [by](std::uint32_t owner) { return owner == by; })) {
        const auto left = [now_ms](std::uint64_t word) { return ticks_left(word, now_ms); };
        return static_cast<std::size_t>(std::ranges::min_element(line, {}, left) - line.begin());
    }
    const auto share = [&owners, by](std::uint32_t of, unsigned shift) {
        int count = by >> shift == of >> shift ? 3 : 0;
        for (const std::uint32_t owner : owners) {
            count += owner >> shift == of >> shift ? 2 : 0;
        }
        return count;
    };
    const auto rank = [&](std::size_t at) {
        return std::tuple(share(owners[at], kMarkBits + kPlaceShift),
                          share(owners[at], kMarkBits),
                          share(owners[at], 0),
                          -ticks_left(line[at], now_ms));
    };
    std::size_t worst = 0;
    auto worst_rank = rank(0);
    for (std::size_t at = 1; at < kLineEntries; ++at) {
        if (const auto next = rank(at); next > worst_rank) {
            worst = at;
            worst_rank = next;
        }
    }
    return worst;
}

std::uint64_t WaysBack::used() const noexcept {
    const std::uint64_t cleared = cleared_.load(std::memory_order_relaxed);
    const std::uint64_t filled = inserts_.sum([](const Inserts& own) { return own.filled.load(); });
    return std::max(filled, cleared) - cleared;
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
