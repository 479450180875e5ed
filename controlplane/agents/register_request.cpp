// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/register_request.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "routing/base/big_endian.h"

namespace posthaste::controlplane {

using routing::AgentState;
using routing::Offer;
using routing::OfferKind;
using routing::Tlv;

namespace {

using Bytes = std::span<const std::uint8_t>;

constexpr std::size_t kSessionBytes = 5;
constexpr std::uint8_t kMultiHomed = 1;  // a flag of the session
constexpr std::uint8_t kTlvAnnouncedOffers = 71;
constexpr std::uint8_t kTlvSubscription = 76;  // marks the preceding offer

// 32-bit FNV-1a.
std::uint32_t announced_hash(std::string_view text) {
    std::uint32_t hash = 2'166'136'261;
    for (const char letter : text) {
        hash = (hash ^ static_cast<std::uint8_t>(letter)) * 16'777'619U;
    }
    return hash;
}

std::string_view text_of(Bytes value) noexcept {
    return {reinterpret_cast<const char*>(value.data()), value.size()};
}

// Finds duplicates of TLVs that may occur only once.
class Once {
  public:
    // False: a duplicate.
    [[nodiscard]] bool first(Tlv type) noexcept {
        const std::uint64_t bit = std::uint64_t{1} << static_cast<unsigned>(type);
        const bool fresh = (seen_ & bit) == 0;
        seen_ |= bit;
        return fresh;
    }

  private:
    std::uint64_t seen_ = 0;
};

std::string_view read_session(Bytes value, RegisterRequest& request) {
    if (value.size() != kSessionBytes) {
        return "a session has 5 bytes";
    }
    const std::uint8_t flags = value[4];
    if ((flags & ~kMultiHomed) != 0) {
        return "a session's flags are 0 or 1 multi-homed";
    }
    request.epoch = routing::read_u32(value);
    request.multi = flags != 0;
    return {};
}

// The value is a name; or priority, weight and a name; or for a pattern the kind, and then
// these.
std::string_view read_offer(Tlv type, Bytes value, std::vector<Offer>& offers) {
    if (offers.size() == kRegisterCapabilitiesMax) {
        return "at most 64 capabilities";
    }
    Offer offer;
    if (type == Tlv::pattern) {
        if (value.empty() || value[0] > 1) {
            return "a pattern's kind is 0 glob or 1 regex";
        }
        offer.kind = value[0] == 0 ? OfferKind::glob : OfferKind::regex;
        value = value.subspan(1);
    }
    if (type != Tlv::capability_name) {
        if (value.size() < 4) {
            return "a capability begins with a priority and a weight of 2 bytes each";
        }
        offer.priority = routing::read_u16(value, 0);
        offer.weight = routing::read_u16(value, 2);
        value = value.subspan(4);
    }
    offer.text = text_of(value);
    offers.push_back(std::move(offer));
    return {};
}

// Reads one TLV into the request. Returns the error; empty: none.
std::string_view read_tlv(Tlv type, Bytes value, Once& once, RegisterRequest& request) {
    switch (type) {
        case Tlv::capability_name:
        case Tlv::capability:
        case Tlv::pattern:
            return read_offer(type, value, request.offers);
        case Tlv::agent_name:
            if (!once.first(type)) {
                return "more than one agent name";
            }
            if (value.empty()) {
                return "an agent name has 1 to 255 bytes";
            }
            request.name = text_of(value);
            return {};
        case Tlv::lease_ms:
            if (!once.first(type)) {
                return "more than one lease";
            }
            if (value.size() != 4) {
                return "a lease has 4 bytes";
            }
            request.lease_ms = routing::read_u32(value);
            return {};
        case Tlv::session:
            return once.first(type) ? read_session(value, request) : "more than one session";
        case Tlv::agent_state:
            if (!once.first(type)) {
                return "more than one state";
            }
            if (value.size() != 1 || value[0] < static_cast<std::uint8_t>(AgentState::running) ||
                value[0] > static_cast<std::uint8_t>(AgentState::stopped)) {
                return "a state is 1 running, 2 draining or 3 stopped";
            }
            request.state = static_cast<AgentState>(value[0]);
            return {};
        case Tlv::adds:
            request.adds = true;
            return value.empty() ? "" : "the add TLV must have no value";
        case Tlv::load: {
            const auto load = routing::load_from_tlv(value);
            if (!load) {
                return "a load has 6 bytes, and is at most 1000";
            }
            request.load = *load;
            return {};
        }
        default:
            return {};  // unknown types are skipped
    }
}

}  // namespace

std::expected<RegisterRequest, std::string> parse_register(Bytes payload) {
    RegisterRequest request;
    Once once;
    routing::TlvReader tlvs(payload);
    while (tlvs.next()) {
        if (tlvs.type() == kTlvAnnouncedOffers && request.announced.empty()) {
            for (Bytes rest = tlvs.value(); rest.size() >= 4; rest = rest.subspan(4)) {
                request.announced.push_back(routing::read_u32(rest));
            }
        }
        if (tlvs.type() == kTlvSubscription) {
            if (request.offers.empty() || !request.offers.back().has_subscription_numbers()) {
                return std::unexpected("a subscription follows an offer of priority 0, weight 1");
            }
            request.offers.back().is_subscription = true;
        }
        const std::string_view wrong =
            read_tlv(static_cast<Tlv>(tlvs.type()), tlvs.value(), once, request);
        if (!wrong.empty()) {
            return std::unexpected(std::string(wrong));
        }
    }
    if (!tlvs.ok()) {
        return std::unexpected(std::string("a TLV runs past the payload"));
    }
    return request;
}

bool add_to_held(const routing::Rib& rib,
                 const routing::AgentId& agent,
                 const routing::Endpoint& from,
                 RegisterRequest& request) {
    const routing::AgentRecord* const record = rib.find_agent(agent);
    if (record == nullptr || !routing::same_host(record->registration.endpoint, from)) {
        return false;
    }
    std::vector<Offer> offers = rib.offers_of(record->offers);
    for (Offer& added : request.offers) {
        const auto held = std::ranges::find_if(offers, [&](const Offer& offer) {
            return offer.kind == added.kind && offer.text == added.text;
        });
        if (held == offers.end()) {
            offers.push_back(std::move(added));
        } else {
            *held = std::move(added);
        }
    }
    const routing::Registration& held = record->registration;
    request = {.name = held.name,
               .offers = std::move(offers),
               .lease_ms = held.lease_ms,
               .epoch = held.epoch,
               .multi = held.multi,
               .state = held.state,
               .load = request.load,
               .adds = true};
    return true;
}

void keep_announced(std::span<const Offer> previous, RegisterRequest& request) {
    for (const Offer& offer : previous) {
        const auto is_same = [&](const Offer& other) {
            return other.kind == offer.kind && other.text == offer.text;
        };
        if (std::ranges::count(request.announced, announced_hash(offer.text)) != 0 &&
            std::ranges::none_of(request.offers, is_same)) {
            request.offers.push_back(offer);
        }
    }
}

}  // namespace posthaste::controlplane
