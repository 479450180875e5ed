// SPDX-License-Identifier: BSD-3-Clause
// ProviderSets: publishes ProviderSets to lcores (RCU), each under a number.
//
// A Fib entry of kind `capability` has such a number. Capabilities that match the same patterns
// share one. One writer (control thread), lock-free readers (lcores).
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "routing/base/prefetch.h"
#include "routing/base/qsbr_domain.h"
#include "routing/capability/listeners.h"
#include "routing/capability/provider_set.h"

namespace posthaste::routing {

class ProviderSets {
  public:
    static constexpr std::uint32_t kCapacityMax = (1U << 27) - 1;

    // Numbers are 1 .. capacity, at most kCapacityMax. Allocates all memory except that of the
    // sets. `qsbr` must outlive the object, and all readers must be offline when it is destroyed.
    ProviderSets(QsbrDomain& qsbr, std::uint32_t capacity);
    ~ProviderSets();
    ProviderSets(const ProviderSets&) = delete;
    ProviderSets& operator=(const ProviderSets&) = delete;

    // --- control thread ---
    // Reserves a free number, which has no set yet. 0: none is free.
    [[nodiscard]] std::uint32_t take_number();
    // Releases a number that no Fib entry refers to any more. It can be reused after a grace
    // period.
    void give_back(std::uint32_t number);
    // Replaces the set. Null: no providers.
    void publish(std::uint32_t number, std::unique_ptr<const ProviderSet> next);

    // `notify` gets the number before readers can see its new set or version. Null: nobody.
    void before_publishing(std::function<void(std::uint32_t)> notify) noexcept {
        before_publishing_ = std::move(notify);
    }

    // Sets the rest of listeners(). `by_pattern`: the number of a set, or 0. Replace it before it
    // is given back.
    void set_listeners(std::uint32_t number,
                       std::uint32_t by_pattern,
                       bool lacks_patterns) noexcept {
        slots_[number].listeners.store(by_pattern | (lacks_patterns ? kLacksPatterns : 0),
                                       std::memory_order_release);
    }

    // Marks the set as that of a pattern, or of a union of patterns.
    void set_of_patterns(std::uint32_t number, bool lacks_patterns) noexcept {
        set_listeners(number, kOfPatterns, lacks_patterns);
    }

    // Frees sets and numbers whose grace period is over.
    void reclaim();

    [[nodiscard]] std::uint32_t capacity() const noexcept { return capacity_; }

    [[nodiscard]] std::uint32_t taken() const noexcept { return taken_; }

    // Sets that wait for their grace period.
    [[nodiscard]] std::size_t retired_count() const noexcept { return retired_.size(); }

    [[nodiscard]] std::uint64_t memory_bytes() const noexcept { return bytes_; }

    // memory_bytes() with the allocator's rounding. Its size classes are at most a quarter apart.
    [[nodiscard]] std::uint64_t allocated_bytes() const noexcept { return allocated_; }

    // Sum of estimate_providers() over all sets.
    [[nodiscard]] std::uint64_t planned_bytes() const noexcept { return planned_; }

    // --- any lcore; valid until its next quiescent state ---
    // Null: no providers. Also null for 0 and for numbers above the capacity.
    [[nodiscard]] const ProviderSet* read(std::uint32_t number) const noexcept {
        return number > capacity_ ? nullptr : slots_[number].set.load(std::memory_order_acquire);
    }

    // For a publication, by the sets of the name's id and of its topic_id(); 0: there is none.
    // Patterns that serve the id are ignored, since the topic's patterns include them.
    [[nodiscard]] Listeners listeners(std::uint32_t of_id, std::uint32_t of_topic) const noexcept {
        Listeners found{.providers = read_exact(of_id), .subscribers = read_exact(of_topic)};
        const std::uint32_t number = found.providers != nullptr ? of_id : of_topic;
        if (number > capacity_) {
            return found;
        }
        const auto read_patterns = [&] {
            const std::uint32_t more = slots_[number].listeners.load(std::memory_order_acquire);
            found.by_pattern = read((more & kOfPatterns) != 0 ? number : more & kCapacityMax);
            found.lacks_patterns = (more & kLacksPatterns) != 0;
            return more == 0 || found.by_pattern != nullptr;
        };
        if (!read_patterns()) [[unlikely]] {  // the set may just have been replaced
            read_patterns();
        }
        return found;
    }

    // Like read(), but null for a set of patterns.
    [[nodiscard]] const ProviderSet* read_exact(std::uint32_t number) const noexcept {
        const ProviderSet* const set = read(number);
        return set != nullptr &&
                       (slots_[number].listeners.load(std::memory_order_acquire) & kOfPatterns) == 0
                   ? set
                   : nullptr;
    }

    // Whether a limit has left out patterns that match the names of this set.
    [[nodiscard]] bool lacks_patterns(std::uint32_t number) const noexcept {
        return (slots_[number].listeners.load(std::memory_order_acquire) & kLacksPatterns) != 0;
    }

    // Changes whenever a set is published under this number, modulo 2^32. To cache a choice: read
    // the version first, then the set. The choice is valid while the version is unchanged.
    [[nodiscard]] std::uint32_t set_version(std::uint32_t number) const noexcept {
        return number > capacity_ ? 0 : slots_[number].set_version.load(std::memory_order_acquire);
    }

    void prefetch(std::uint32_t number) const noexcept { prefetch_line(&slots_[number]); }

  private:
    static constexpr std::uint32_t kLacksPatterns = 1U << 31;
    static constexpr std::uint32_t kOfPatterns = 1U << 30;

    struct alignas(16) Slot {
        std::atomic<const ProviderSet*> set{nullptr};
        std::atomic<std::uint32_t> set_version{0};
        std::atomic<std::uint32_t> listeners{0};  // see set_listeners()
    };

    struct Retired {
        std::uint64_t token = 0;
        std::unique_ptr<const ProviderSet> set;
        std::uint32_t number = 0;  // not 0: a number to be released
    };

    QsbrDomain& qsbr_;
    std::uint32_t capacity_;
    std::uint32_t taken_ = 0;
    std::uint64_t bytes_ = 0;
    std::uint64_t allocated_ = 0;
    std::uint64_t planned_ = 0;
    std::uint32_t last_version_ = 0;
    std::unique_ptr<Slot[]> slots_;
    std::vector<std::uint32_t> free_;
    std::deque<Retired> retired_;
    std::function<void(std::uint32_t)> before_publishing_;
};

}  // namespace posthaste::routing
