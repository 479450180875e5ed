// SPDX-License-Identifier: BSD-3-Clause
// AgingIds: a bounded map from ids to values, ordered by time of insertion.
//
// Owned by one thread. Time is an argument and never goes back. When there are `ids_max` ids, a new
// one displaces the oldest. The hash is keyed, because the ids come from remote senders.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <unordered_map>
#include <utility>

#include "routing/lookup/keyed_id_hash.h"

namespace posthaste::routing {

template <typename Value>
class AgingIds {
  public:
    struct Item {
        AgentId id;
        std::uint64_t at_ms = 0;
        Value value{};
    };

    AgingIds(std::size_t ids_max, const KeyHash::Key& key)
        : ids_max_(ids_max), places_(0, KeyedIdHash{KeyHash(key)}) {}

    AgingIds(const AgingIds&) = delete;
    AgingIds& operator=(const AgingIds&) = delete;

    // Inserts or replaces the id, as the newest. False: another id was displaced, or ids_max is 0.
    bool put(const AgentId& id, Value value, std::uint64_t now_ms) {
        erase(id);
        if (ids_max_ == 0) {
            return false;
        }
        const bool full = places_.size() >= ids_max_;
        if (full) {
            erase(order_.front().id);
        }
        places_.emplace(id, order_.insert(order_.end(), {id, now_ms, std::move(value)}));
        return !full;
    }

    // Null: not there. Valid until the map changes.
    [[nodiscard]] const Value* find(const AgentId& id) const {
        return const_cast<AgingIds*>(this)->find(id);
    }

    [[nodiscard]] Value* find(const AgentId& id) {
        const auto place = places_.find(id);
        return place == places_.end() ? nullptr : &place->second->value;
    }

    [[nodiscard]] bool contains(const AgentId& id) const { return places_.contains(id); }

    // False: was not there.
    bool erase(const AgentId& id) {
        const auto place = places_.find(id);
        if (place == places_.end()) {
            return false;
        }
        order_.erase(place->second);
        places_.erase(place);
        return true;
    }

    // Removes ids that were inserted `age_ms` ago or earlier. Returns their number.
    std::size_t expire(std::uint64_t age_ms, std::uint64_t now_ms) {
        std::size_t gone = 0;
        while (!order_.empty() && order_.front().at_ms + age_ms <= now_ms) {
            erase(order_.front().id);
            ++gone;
        }
        return gone;
    }

    // Oldest first.
    [[nodiscard]] std::list<Item>& items() noexcept { return order_; }

    [[nodiscard]] std::size_t size() const noexcept { return places_.size(); }

    [[nodiscard]] bool empty() const noexcept { return places_.empty(); }

  private:
    using Places = std::unordered_map<AgentId, typename std::list<Item>::iterator, KeyedIdHash>;

    std::size_t ids_max_;
    std::list<Item> order_;
    Places places_;
};

}  // namespace posthaste::routing
