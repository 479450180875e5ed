// SPDX-License-Identifier: BSD-3-Clause
// The offers of the Rib's agents, and of claims.
#include <algorithm>
#include <utility>

#include "routing/rib/rib.h"
#include "routing/rib/rib_checks.h"

namespace posthaste::routing {

namespace {

constexpr auto kByNumber = [](const HeldOffer& a, const HeldOffer& b) {
    return a.number < b.number;
};

std::optional<RibError> check_offer_room(const Rib& rib,
                                         Shared of,
                                         const SharedTable& table,
                                         const TableUser& user,
                                         std::uint64_t count,
                                         std::uint64_t of_agent) {
    switch (table.room_for(user, count, of_agent)) {
        case SharedTable::Room::enough:
            return std::nullopt;
        case SharedTable::Room::share_used:
            return share_used_error(
                {.what = of, .taken = table.taken_by_port(user.index), .places = table.places()});
        case SharedTable::Room::tenant_share_used:
            return tenant_share_error(rib, of, user.tenant);
        case SharedTable::Room::table_full:
            break;
    }
    return RibError{.code = ErrorCode::overloaded,
                    .detail = "the " + std::string(name_of(of)) + " is full (" +
                              std::to_string(table.places()) + ")",
                    .table = of};
}

}  // namespace

bool by_kind_and_text(const Offer& a, const Offer& b) noexcept {
    return std::pair(a.kind, std::string_view(a.text)) <
           std::pair(b.kind, std::string_view(b.text));
}

std::expected<OfferList, RibError> Rib::hold_offers(const TableUser& user,
                                                    std::span<const Offer> offers,
                                                    std::size_t in_exchange,
                                                    std::uint64_t key) {
    if (auto full = check_providers(user, offers.size(), in_exchange)) {
        return std::unexpected(std::move(*full));
    }
    std::vector<HeldOffer> held;
    held.reserve(offers.size());
    const auto names =
        static_cast<std::size_t>(std::ranges::count(offers, OfferKind::name, &Offer::kind));
    for (const Offer& offer : offers) {
        auto number =
            hold_offer(user, offer, offer.kind == OfferKind::name ? names : offers.size() - names);
        if (!number) {
            for (const HeldOffer& taken : held) {
                names_.release(taken.number);
            }
            return std::unexpected(std::move(number.error()));
        }
        held.push_back({*number, offer.priority, offer.weight});
    }
    std::sort(held.begin(), held.end(), kByNumber);
    return lists_.make(held, key);
}

std::optional<RibError> Rib::check_providers(const TableUser& user,
                                             std::size_t count,
                                             std::size_t in_exchange) const {
    return count <= in_exchange
               ? std::nullopt
               : check_offer_room(
                     *this, Shared::providers, providers_, user, count - in_exchange, count);
}

std::expected<OfferList, RibError> Rib::claimed_offers(std::uint64_t key,
                                                       std::span<const Offer> offers,
                                                       std::size_t in_exchange,
                                                       std::uint16_t router,
                                                       std::uint64_t tenant) {
    if (auto wrong = check_offers(offers, limits_.capabilities_max)) {
        return std::unexpected(std::move(*wrong));
    }
    const TableUser user = TableUser::router(router, tenant_slots_.slot_of(tenant));
    OfferList known = lists_.find(key);
    if (known.empty()) {
        return hold_offers(user, offers, in_exchange, key);
    }
    if (auto full = check_providers(user, known.size(), in_exchange)) {
        return std::unexpected(std::move(*full));
    }
    return known;
}

void Rib::put_offers(OfferList& held,
                     const TableUser& before,
                     OfferList&& next,
                     const TableUser& now) {
    providers_.remove(before, held.size());
    held = std::move(next);
    providers_.add(now, held.size());
}

std::expected<std::uint32_t, RibError> Rib::hold_offer(const TableUser& user,
                                                       const Offer& offer,
                                                       std::size_t of_its_kind) {
    const std::uint32_t known = names_.find(offer.kind, offer.text, offer.is_subscription);
    if (known == 0 || names_.at(known).holders == 0) {
        const Shared of = offer.kind == OfferKind::name ? Shared::names : Shared::patterns;
        if (auto full =
                check_offer_room(*this, of, names_.table_of(offer.kind), user, 1, of_its_kind)) {
            return std::unexpected(std::move(*full));
        }
    }
    auto number = names_.hold(offer.kind, offer.text, user, offer.is_subscription);
    if (!number) {
        return std::unexpected(rib_error(ErrorCode::malformed, std::move(number.error())));
    }
    return *number;
}

bool Rib::is_list_of(const OfferList& held, std::span<const Offer> offers) const {
    return held.size() == offers.size() &&
           std::all_of(held.begin(), held.end(), [&](const HeldOffer& one) {
               const OfferNames::Name& name = names_.at(one.number);
               return std::ranges::any_of(offers, [&](const Offer& other) {
                   return other.kind == name.kind && other.priority == one.priority &&
                          other.weight == one.weight && other.text == name.text &&
                          other.is_subscription == name.is_subscription;
               });
           });
}

std::vector<Offer> Rib::offers_of(std::span<const HeldOffer> held) const {
    std::vector<Offer> offers;
    offers.reserve(held.size());
    for (const HeldOffer& offer : held) {
        const OfferNames::Name& name = names_.at(offer.number);
        offers.push_back(
            {name.kind, offer.priority, offer.weight, name.text, name.is_subscription});
    }
    std::sort(offers.begin(), offers.end(), by_kind_and_text);
    return offers;
}

}  // namespace posthaste::routing
