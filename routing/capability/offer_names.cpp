// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/offer_names.h"

#include "routing/base/check.h"

namespace posthaste::routing {

namespace {

constexpr std::size_t kNameBucketsAtStart = 64;
constexpr std::size_t kRecentNames = 32'768;

}  // namespace

OfferNames::OfferNames(const KeyHash::Key& key)
    : by_id_(kNameBucketsAtStart, KeyedIdHash{KeyHash(key)}), recent_(kRecentNames) {}

AgentId OfferNames::id_of(OfferKind kind, std::string_view text, bool is_subscription) const {
    std::uint32_t& number =
        recent_[(std::hash<std::string_view>{}(text) + (is_subscription ? 1 : 0)) % kRecentNames];
    if (number != 0 && !text.empty() && at(number).kind == kind && at(number).text == text &&
        at(number).is_subscription == is_subscription) {
        return at(number).id;
    }
    const AgentId id = offer_id(kind, text, is_subscription);
    number = find(id);
    return id;
}

std::expected<std::uint32_t, std::string> OfferNames::hold(OfferKind kind,
                                                           std::string_view text,
                                                           const TableUser& user,
                                                           bool is_subscription) {
    const AgentId id = id_of(kind, text, is_subscription);
    const auto [at, added] = by_id_.try_emplace(id, 0);
    if (!added) {
        Name& name = names_[at->second - 1];
        if (name.kind != kind || name.text != text) {
            return std::unexpected(std::string(text) + " and " + name.text + " have the same id " +
                                   id.to_text());
        }
        if (++name.holders == 1) {
            name.user = user;
            table_of(kind).add(user);
        }
        return at->second;
    }
    if (free_.empty()) {
        names_.emplace_back();
        free_.push_back(static_cast<std::uint32_t>(names_.size()));
    }
    at->second = free_.back();
    free_.pop_back();
    table_of(kind).add(user);
    names_[at->second - 1] = {.id = id,
                              .kind = kind,
                              .is_subscription = is_subscription,
                              .user = user,
                              .text = std::string(text),
                              .holders = 1};
    return at->second;
}

void OfferNames::release(std::uint32_t number) {
    Name& name = names_[number - 1];
    CHECK(name.holders > 0);
    if (--name.holders == 0) {
        table_of(name.kind).remove(name.user);
    }
}

std::uint32_t OfferNames::find(OfferKind kind, std::string_view text, bool is_subscription) const {
    const std::uint32_t number = find(id_of(kind, text, is_subscription));
    return number != 0 && at(number).kind == kind && at(number).text == text ? number : 0;
}

std::uint32_t OfferNames::find(const AgentId& id) const {
    const auto held = by_id_.find(id);
    return held == by_id_.end() ? 0 : held->second;
}

bool OfferNames::free(std::uint32_t number) {
    Name& name = names_[number - 1];
    if (name.holders > 0) {
        return false;
    }
    by_id_.erase(name.id);
    name = Name{};
    free_.push_back(number);
    return true;
}

}  // namespace posthaste::routing
