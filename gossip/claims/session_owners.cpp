// SPDX-License-Identifier: BSD-3-Clause
// Session: the owners and tenants of claims, and questions about the holder of an id.
#include <algorithm>
#include <array>
#include <utility>

#include "gossip/claims/session.h"

namespace posthaste::gossip::claims {
namespace {

// In the order of their bitmaps, which follow the tenants of a message's claims.
constexpr std::array kClaimFlags{
    &ClaimBody::extended, &ClaimBody::reports_outages, &ClaimBody::subscribes};

std::size_t word_of_flag(std::size_t flag, std::size_t claim, std::size_t claims) {
    return claims + flag * ((claims + 63) / 64) + claim / 64;
}

// Calls `use` for the body of each record in a message, and for its word in the tenants message.
template <typename AnyMessage, typename Use>
void for_each_body(AnyMessage& message, const Use& use) {
    std::visit(
        [&use]<typename Kind>(Kind& part) {
            if constexpr (requires { part.entries.front().body; }) {
                for (auto& entry : part.entries) {
                    use(entry.body, entry.gone ? entry.end : entry.body.tenant);
                }
            } else if constexpr (std::is_same_v<const Kind, const Discovered>) {
                use(part.body, part.body.tenant);
            }
        },
        message);
}

}  // namespace

std::vector<std::uint8_t> Session::owners_frame(std::span<const Entry> entries) const {
    if (std::ranges::all_of(entries,
                            [](const Entry& entry) { return entry.body.owner.is_none(); })) {
        return {};
    }
    Owners owners;
    for (const Entry& entry : entries) {
        owners.keys.push_back(entry.body.owner);
    }
    return encode(owners, state_.cluster);
}

void Session::send_owners(std::span<const std::uint8_t> frame) {
    if (!frame.empty()) {
        send_frame(MessageKind::owners, frame);
    }
}

void Session::take(const Owners& owners, std::uint64_t /*now_ms*/) {
    owners_ = owners.keys;
}

void Session::add_owners(Message& message) {
    const std::vector<routing::Fingerprint> keys = std::exchange(owners_, {});
    std::span<Entry> entries;
    if (auto* const update = std::get_if<Push>(&message)) {
        entries = update->entries;
    } else if (auto* const chunk = std::get_if<RangeChunk>(&message)) {
        entries = chunk->entries;
    }
    if (entries.size() == keys.size()) {
        for (std::size_t i = 0; i < keys.size(); ++i) {
            entries[i].body.owner = keys[i];
        }
    }
}

std::vector<std::uint8_t> Session::tenants_frame(const Message& message) const {
    bool any = false;
    for_each_body(message, [&any](const ClaimBody& body, std::uint64_t word) {
        any = any || word != 0 || body.extended || body.subscribes;
    });
    if (!any) {
        return {};
    }
    ClaimTenants told;
    for_each_body(message, [&told](const ClaimBody& /*body*/, std::uint64_t word) {
        told.tenants.push_back(word);
    });
    const std::size_t count = told.tenants.size();
    std::size_t next = 0;
    for_each_body(message, [&](const ClaimBody& body, std::uint64_t /*word*/) {
        for (std::size_t flag = 0; flag < kClaimFlags.size(); ++flag) {
            if (body.*kClaimFlags[flag]) {
                const std::size_t at = word_of_flag(flag, next, count);
                told.tenants.resize(std::max(told.tenants.size(), at + 1));
                told.tenants[at] |= std::uint64_t{1} << next % 64;
            }
        }
        ++next;
    });
    return encode(told, state_.cluster);
}

void Session::send_tenants(std::span<const std::uint8_t> frame) {
    if (!frame.empty()) {
        send_frame(MessageKind::tenants, frame);
    }
}

void Session::take(const ClaimTenants& told, std::uint64_t /*now_ms*/) {
    tenants_ = told.tenants;
}

void Session::add_tenants(Message& message) {
    if (tenants_.empty() || std::holds_alternative<Owners>(message)) {
        return;
    }
    const std::vector<std::uint64_t> tenants = std::exchange(tenants_, {});
    std::size_t next = 0;
    std::size_t count = 0;
    for_each_body(message,
                  [&count](const ClaimBody& /*body*/, std::uint64_t /*word*/) { ++count; });
    const auto word = [&](std::size_t at) { return at < tenants.size() ? tenants[at] : 0; };
    for_each_body(message, [&](ClaimBody& body, std::uint64_t& value) {
        value = word(next);
        for (std::size_t flag = 0; flag < kClaimFlags.size(); ++flag) {
            body.*kClaimFlags[flag] =
                (word(word_of_flag(flag, next, count)) >> next % 64 & 1U) != 0;
        }
        ++next;
    });
}

void Session::take(const HolderQuestion& question, std::uint64_t /*now_ms*/) {
    state_.note_holder_message({peer_, question});
}

void Session::take(const HolderAnswer& answer, std::uint64_t /*now_ms*/) {
    state_.note_holder_message({peer_, answer});
}

}  // namespace posthaste::gossip::claims
