// SPDX-License-Identifier: BSD-3-Clause
// OfferNames: stores the text of each offer once, under a small number. Subscriptions to a text
// have another number than its providers. Control thread only.
//
// Counts how many of the Rib's records use a text. A text without users keeps its number until
// free(), so that code that handles the Rib's changes later can still read it.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/base/shared_table.h"
#include "routing/capability/offer.h"
#include "routing/lookup/key_hash.h"
#include "routing/lookup/keyed_id_hash.h"

namespace posthaste::routing {

class OfferNames {
  public:
    struct Name {
        AgentId id;  // offer_id()
        OfferKind kind = OfferKind::name;
        bool is_subscription = false;
        bool is_contested = false;  // some agents have it who may not offer it
        TableUser user{};           // the first; it has taken the place until the last user is gone
        std::string text;
        std::uint32_t holders = 0;
    };

    explicit OfferNames(const KeyHash::Key& key);
    OfferNames(const OfferNames&) = delete;
    OfferNames& operator=(const OfferNames&) = delete;

    // Adds a user of the text and returns its number. The error: another text has the same id.
    [[nodiscard]] std::expected<std::uint32_t, std::string> hold(OfferKind kind,
                                                                 std::string_view text,
                                                                 const TableUser& user = {},
                                                                 bool is_subscription = false);
    void release(std::uint32_t number);
    // 0: not offered, or another text has the same id.
    [[nodiscard]] std::uint32_t find(OfferKind kind,
                                     std::string_view text,
                                     bool is_subscription = false) const;
    [[nodiscard]] std::uint32_t find(const AgentId& id) const;

    [[nodiscard]] const Name& at(std::uint32_t number) const { return names_[number - 1]; }

    void set_contested(std::uint32_t number, bool is_contested) {
        names_[number - 1].is_contested = is_contested;
    }

    // Deletes the text if it has no users. True: deleted, and the number may be reused.
    bool free(std::uint32_t number);

    // Different names, and different patterns, that have users.
    [[nodiscard]] std::uint32_t names_held() const noexcept {
        return static_cast<std::uint32_t>(names_table_.taken());
    }

    [[nodiscard]] std::uint32_t patterns_held() const noexcept {
        return static_cast<std::uint32_t>(patterns_table_.taken());
    }

    // The table of names, or that of patterns.
    [[nodiscard]] SharedTable& table_of(OfferKind kind) noexcept {
        return kind == OfferKind::name ? names_table_ : patterns_table_;
    }

    [[nodiscard]] const SharedTable& table_of(OfferKind kind) const noexcept {
        return kind == OfferKind::name ? names_table_ : patterns_table_;
    }

    // Number of texts, with or without users.
    [[nodiscard]] std::uint32_t count() const noexcept {
        return static_cast<std::uint32_t>(by_id_.size());
    }

    // Numbers are in 1 .. limit().
    [[nodiscard]] std::uint32_t limit() const noexcept {
        return static_cast<std::uint32_t>(names_.size());
    }

  private:
    [[nodiscard]] AgentId id_of(OfferKind kind, std::string_view text, bool is_subscription) const;

    SharedTable names_table_;
    SharedTable patterns_table_;
    std::vector<Name> names_;  // by number less one
    std::vector<std::uint32_t> free_;
    std::unordered_map<AgentId, std::uint32_t, KeyedIdHash> by_id_;
    // Numbers of texts that were looked up lately, by a cheap hash. They save computing the id.
    mutable std::vector<std::uint32_t> recent_;
};

}  // namespace posthaste::routing
