// SPDX-License-Identifier: BSD-3-Clause
// FormerProviders: the latest offers that were removed. Their agents may hold a message whose ACK
// is missing, so a caller that searches for it must ask them too. Control thread only; pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

#include "routing/capability/offer.h"

namespace posthaste::controlplane {

class FormerProviders {
  public:
    static constexpr std::size_t kOffersMax = 16'384;

    struct Former {
        routing::AgentId agent{};
        std::uint64_t removed_ms = 0;
        std::uint64_t reachable_until_ms = 0;  // then its router went out of service
        std::uint64_t heard_until_ms = 0;      // then it became silent
        std::uint16_t router = routing::kNoRouter;
        std::uint16_t tenant = 0;
        routing::OfferKind kind = routing::OfferKind::name;
        std::string text{};

        [[nodiscard]] bool is_pattern() const noexcept { return kind != routing::OfferKind::name; }

        // A quick test: of a pattern, it compares only the literal prefix.
        [[nodiscard]] bool may_match(std::string_view name) const {
            return is_pattern() ? name.starts_with(literal_prefix(kind, text)) : name == text;
        }
    };

    void add(Former former) {
        log_.push_back(std::move(former));
        if (log_.size() > kOffersMax) {
            complete_from_ms_ = log_.front().removed_ms + 1;
            log_.pop_front();
            ++first_;
        }
    }

    [[nodiscard]] bool is_complete_since(std::uint64_t at_ms) const noexcept {
        return at_ms >= complete_from_ms_;
    }

    // Offers are numbered in the order of their removal.
    [[nodiscard]] std::uint64_t first_since(std::uint64_t at_ms) const {
        const auto found =
            std::partition_point(log_.begin(), log_.end(), [at_ms](const Former& former) {
                return former.removed_ms < at_ms;
            });
        return first_ + static_cast<std::uint64_t>(found - log_.begin());
    }

    [[nodiscard]] std::uint64_t next_number() const noexcept { return first_ + log_.size(); }

    [[nodiscard]] const Former& at(std::uint64_t number) const { return log_[number - first_]; }

  private:
    [[nodiscard]] static std::string_view literal_prefix(routing::OfferKind kind,
                                                         std::string_view text) {
        if (kind != routing::OfferKind::regex) {
            return text.substr(0, text.find_first_of("*?["));
        }
        if (text.find('|') != std::string_view::npos) {
            return text.substr(0, 0);
        }
        text.remove_prefix(text.starts_with('^') ? 1 : 0);
        const std::size_t literal = std::min(text.find_first_of("\\.[(*+?{$"), text.size());
        return text.substr(0, literal == 0 ? 0 : literal - 1);  // the last one may be optional
    }

    std::deque<Former> log_;
    std::uint64_t first_ = 0;
    std::uint64_t complete_from_ms_ = 0;
};

}  // namespace posthaste::controlplane
