// SPDX-License-Identifier: BSD-3-Clause
// OfferList: the offers of an agent, sorted by number. Several holders share one list. Control
// thread only.
//
// A list holds the names of its offers in OfferNames until its last holder is gone. OfferLists must
// outlive it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "routing/capability/offer.h"
#include "routing/capability/offer_names.h"

namespace posthaste::routing {

class OfferLists;

class OfferList {
  public:
    OfferList() = default;  // no offers

    OfferList(const OfferList& other) noexcept;

    OfferList(OfferList&& other) noexcept : list_(std::exchange(other.list_, nullptr)) {}

    OfferList& operator=(OfferList other) noexcept {
        std::swap(list_, other.list_);
        return *this;
    }

    ~OfferList();

    [[nodiscard]] const HeldOffer* begin() const noexcept;
    [[nodiscard]] const HeldOffer* end() const noexcept;

    [[nodiscard]] std::size_t size() const noexcept {
        return static_cast<std::size_t>(end() - begin());
    }

    [[nodiscard]] bool empty() const noexcept { return list_ == nullptr; }

    friend bool operator==(const OfferList& one, const OfferList& other) noexcept;

    // Bytes that a list of so many offers requests from the heap.
    [[nodiscard]] static std::size_t bytes(std::size_t offers) noexcept;

  private:
    friend class OfferLists;
    struct Head;  // the offers follow it

    explicit OfferList(Head* list) noexcept : list_(list) {}

    Head* list_ = nullptr;
};

class OfferLists {
  public:
    explicit OfferLists(OfferNames& names) : names_(names) {}

    OfferLists(const OfferLists&) = delete;
    OfferLists& operator=(const OfferLists&) = delete;

    // Takes over the names that the caller holds for these offers. With a `key` other than 0,
    // find() may return the list while anybody holds it. The key must stand for these offers alone.
    [[nodiscard]] OfferList make(std::span<const HeldOffer> offers, std::uint64_t key = 0);
    // Empty: no such list was made lately. Lists that many agents share are found nearly always.
    [[nodiscard]] OfferList find(std::uint64_t key) const;

  private:
    friend class OfferList;

    struct Recent {
        std::uint64_t key = 0;
        OfferList::Head* list = nullptr;
    };

    static constexpr std::size_t kRecent = 32'768;

    void end(OfferList::Head* list);

    OfferNames& names_;
    std::vector<Recent> recent_;  // by the low bits of the key; empty until a list has a key
};

}  // namespace posthaste::routing
