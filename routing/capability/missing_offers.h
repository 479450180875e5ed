// SPDX-License-Identifier: BSD-3-Clause
// MissingOffers: what workers know about the offers that this router may lack. The control thread
// writes it, and workers read it only to explain an error.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <string_view>

#include "routing/base/mix.h"
#include "routing/capability/capability_name.h"
#include "routing/capability/offer.h"
#include "routing/frame/answer_flags.h"

namespace posthaste::routing {

class MissingOffers {
  public:
    // A pattern is represented by its text before the first wildcard. For a regular expression
    // that is empty.
    [[nodiscard]] static std::uint64_t key_of(const Offer& offer) {
        if (offer.kind == OfferKind::name) {
            return key_of(capability_id(offer.text));
        }
        std::uint64_t key = kOfPrefix;
        const bool is_glob = offer.kind == OfferKind::glob;
        for (const char next :
             offer.text.substr(0, is_glob ? offer.text.find_first_of("*?[") : 0)) {
            key = longer(key, next);
        }
        return key;
    }

    // Whether `has` holds for the key of an offer that may serve the capability with this id.
    [[nodiscard]] static bool any_key(const AgentId& id, std::string_view name, const auto& has) {
        std::uint64_t key = kOfPrefix;
        bool found = has(key_of(id)) || has(key);
        for (const char next : name) {
            key = longer(key, next);
            found = found || has(key);
        }
        return found;
    }

    // Counts a left-out key in (1) or out (-1).
    void count(std::uint64_t key, int change) noexcept {
        prefixes_ += (key & kOfPrefix) != 0 ? change : 0;
        for (unsigned probe = 0; probe < kProbes; ++probe) {
            counts_[place_of(key, probe)] += static_cast<std::uint8_t>(change);
        }
    }

    // `cause` applies to all names. The evidence for `nothing` expires at `until_ms`; 0: never.
    void set(Missing cause, std::uint32_t until_ms) noexcept {
        until_ms_ = until_ms;
        cause_ = cause;
    }

    // With 10,000 left-out offers, fewer than 0.1% of the other names also get `table_full`.
    [[nodiscard]] Missing of(const AgentId& id,
                             std::string_view name,
                             std::uint32_t now_ms) const noexcept {
        const auto is_counted = [this](std::uint64_t key) {
            return counts_[place_of(key, 0)] != 0 && counts_[place_of(key, 1)] != 0 &&
                   counts_[place_of(key, 2)] != 0;
        };
        if (any_key(id, prefixes_ != 0 ? name : "", is_counted)) {
            return Missing::table_full;
        }
        const std::uint32_t until_ms = until_ms_;
        const bool has_expired = until_ms != 0 && static_cast<std::int32_t>(now_ms - until_ms) > 0;
        return has_expired && cause_ == Missing::nothing ? Missing::lagging : cause_.load();
    }

  private:
    static constexpr unsigned kProbes = 3;
    static constexpr unsigned kPlaceBits = 20;
    static constexpr std::uint64_t kOfPrefix = 1ULL << 63U;

    static std::uint64_t key_of(const AgentId& id) noexcept {
        return mix(AgentIdHash{}(id)) & ~kOfPrefix;
    }

    static std::uint64_t longer(std::uint64_t key, char next) noexcept {
        return mix(key + static_cast<std::uint8_t>(next)) | kOfPrefix;
    }

    static std::size_t place_of(std::uint64_t key, unsigned probe) noexcept {
        return key >> (probe * kPlaceBits) & ((1U << kPlaceBits) - 1);
    }

    std::array<std::atomic<std::uint8_t>, 1U << kPlaceBits> counts_{};  // a counting Bloom filter
    std::atomic<int> prefixes_ = 0;
    std::atomic<Missing> cause_ = Missing::starting;
    std::atomic<std::uint32_t> until_ms_ = 0;
};

}  // namespace posthaste::routing
