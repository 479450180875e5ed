// SPDX-License-Identifier: BSD-3-Clause
// Offer: a capability, or a pattern of capability names, that an agent provides, with priority and
// weight; or a subscription to one, which gets only publications.
#pragma once

#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/capability/provider.h"

namespace posthaste::routing {

// The values of the pattern TLV, less one.
enum class OfferKind : std::uint8_t { name = 0, glob = 1, regex = 2 };

[[nodiscard]] std::string_view name_of(OfferKind kind) noexcept;

struct Offer {
    OfferKind kind = OfferKind::name;
    std::uint16_t priority = kProviderPriorityDefault;
    std::uint16_t weight = kProviderWeightDefault;
    std::string text;
    bool is_subscription = false;  // then has_subscription_numbers() holds

    // Claims and stored sessions have a subscription as the least preferred offer, which any
    // release can read. One flag of the agent says that such offers are subscriptions.
    [[nodiscard]] bool has_subscription_numbers() const noexcept {
        return priority == 0 && weight == 1;
    }

    friend bool operator==(const Offer&, const Offer&) = default;
};

// The flag that is kept beside an agent's offers, and how it is applied to them again.
[[nodiscard]] bool has_subscription(std::span<const Offer> offers) noexcept;
void mark_subscriptions(std::span<Offer> offers, bool subscribes) noexcept;

// An offer in the Rib's records, in 8 bytes. `number` is that of the text in OfferNames.
struct HeldOffer {
    std::uint32_t number = 0;
    std::uint16_t priority = kProviderPriorityDefault;
    std::uint16_t weight = kProviderWeightDefault;

    friend bool operator==(const HeldOffer&, const HeldOffer&) = default;
};

// A change for the CapabilityIndex. Apply in order: the provider was added, changed or removed.
struct OfferChange {
    std::uint32_t number = 0;  // of OfferNames
    bool remove = false;       // only the provider's agent and agent slot are valid
    Provider provider{};
};

// Parses a capability as users write it: NAME, then optionally @PRIORITY, then optionally *WEIGHT
// ("vision/ocr@800*20"). The error says what is wrong.
[[nodiscard]] std::expected<Offer, std::string> offer_from_text(std::string_view text);
// Skips invalid texts.
[[nodiscard]] std::vector<Offer> offers_from_texts(std::span<const std::string> texts);
// The same notation, without default values. A pattern has its kind and a blank in front, and a
// subscription a plus sign.
[[nodiscard]] std::string to_text(const Offer& offer);

// For names: capability_id(), or its topic_id(). For patterns: an id that no name has.
[[nodiscard]] AgentId offer_id(OfferKind kind, std::string_view text, bool is_subscription = false);

}  // namespace posthaste::routing
