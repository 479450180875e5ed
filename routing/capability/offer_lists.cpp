// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/offer_lists.h"

#include <algorithm>
#include <memory>
#include <new>

namespace posthaste::routing {

struct OfferList::Head {
    OfferLists* lists;
    std::uint32_t holders;
    std::uint16_t count;
    std::uint16_t recent;  // where OfferLists may have it

    [[nodiscard]] HeldOffer* offers() noexcept { return reinterpret_cast<HeldOffer*>(this + 1); }
};

OfferList::OfferList(const OfferList& other) noexcept : list_(other.list_) {
    if (list_ != nullptr) {
        ++list_->holders;
    }
}

OfferList::~OfferList() {
    if (list_ != nullptr && --list_->holders == 0) {
        list_->lists->end(list_);
    }
}

const HeldOffer* OfferList::begin() const noexcept {
    return list_ == nullptr ? nullptr : list_->offers();
}

const HeldOffer* OfferList::end() const noexcept {
    return list_ == nullptr ? nullptr : list_->offers() + list_->count;
}

bool operator==(const OfferList& one, const OfferList& other) noexcept {
    return one.list_ == other.list_ ||
           std::equal(one.begin(), one.end(), other.begin(), other.end());
}

std::size_t OfferList::bytes(std::size_t offers) noexcept {
    return offers == 0 ? 0 : sizeof(Head) + offers * sizeof(HeldOffer);
}

OfferList OfferLists::make(std::span<const HeldOffer> offers, std::uint64_t key) {
    if (offers.empty()) {
        return {};
    }
    auto* const list = new (::operator new(OfferList::bytes(offers.size())))
        OfferList::Head{this,
                        1,
                        static_cast<std::uint16_t>(offers.size()),
                        static_cast<std::uint16_t>(key % kRecent)};
    std::uninitialized_copy(offers.begin(), offers.end(), list->offers());
    if (key != 0) {
        recent_.resize(kRecent);
        recent_[list->recent] = {key, list};
    }
    return OfferList(list);
}

OfferList OfferLists::find(std::uint64_t key) const {
    if (key == 0 || recent_.empty() || recent_[key % kRecent].key != key) {
        return {};
    }
    OfferList::Head* const list = recent_[key % kRecent].list;
    ++list->holders;
    return OfferList(list);
}

void OfferLists::end(OfferList::Head* list) {
    for (const HeldOffer& offer : std::span(list->offers(), list->count)) {
        names_.release(offer.number);
    }
    if (!recent_.empty() && recent_[list->recent].list == list) {
        recent_[list->recent] = {};
    }
    ::operator delete(list);
}

}  // namespace posthaste::routing
