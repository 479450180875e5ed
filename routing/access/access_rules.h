// SPDX-License-Identifier: BSD-3-Clause
// AccessRules: the compiled rules for which tenant may send to which. Immutable, so any thread may
// read it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace posthaste::routing {

// Returns the hash of a tenant's name, which identifies it in Credentials, in the store and between
// routers. Never 0, which means no tenant.
[[nodiscard]] std::uint64_t tenant_number(std::string_view name);

// A small number that identifies a tenant within one process.
using TenantIndex = std::uint16_t;
inline constexpr TenantIndex kNoTenant = 0;
// A tenant that exists only in another router's configuration, or in an earlier configuration.
inline constexpr TenantIndex kUnknownTenant = 1;
inline constexpr std::size_t kTenantIndexes = 512;

// Keywords for `accept_from`, besides tenant names: all configured tenants, and agents without a
// tenant. No tenant can have such a name.
inline constexpr std::string_view kAllTenantsWord = "@tenants";
inline constexpr std::string_view kNoTenantWord = "@anonymous";

struct AccessRule {
    std::string tenant;
    std::vector<std::string> accept_from{};  // empty: accepts everyone
    bool enforce = true;
    std::string place{};  // for diagnostics: FILE:LINE of accept_from, or else of its section
};

enum class AccessVerdict : std::uint8_t {
    allowed,
    counted,  // the rule denies the frame but is not enforced: count and forward it
    refused,
};

class AccessRules {
  public:
    static constexpr std::size_t kRulesMax = kTenantIndexes - 2;

    // Everyone may send to everyone.
    AccessRules() = default;
    // `rules` has one rule for each tenant. `before` is the previous configuration, from which each
    // tenant keeps its TenantIndex. The index of a removed tenant is reused as late as possible;
    // until then that index is treated like kUnknownTenant.
    AccessRules(std::span<const AccessRule> rules, const AccessRules& before);

    // Whether any tenant restricts its senders with an `accept_from` list.
    [[nodiscard]] bool any() const noexcept { return any_; }

    // Whether tenant `to` restricts its senders with an `accept_from` list.
    [[nodiscard]] bool is_guarded(TenantIndex to) const noexcept { return has(guarded_, to); }

    // Whether tenant `to` accepts `from`, or has no `accept_from`. Ignores `enforce`.
    [[nodiscard]] bool accepts(TenantIndex from, TenantIndex to) const noexcept {
        return !has(unwanted_[to], from);
    }

    [[nodiscard]] AccessVerdict judge(TenantIndex from, TenantIndex to) const noexcept {
        if (accepts(from, to)) {
            return AccessVerdict::allowed;
        }
        return has(enforced_, to) ? AccessVerdict::refused : AccessVerdict::counted;
    }

    // Maps a tenant_number() to its index: kNoTenant for 0, kUnknownTenant if it has no rule here.
    // Lcores may call it.
    [[nodiscard]] TenantIndex index_of(std::uint64_t number) const noexcept {
        if (number == 0) {
            return kNoTenant;
        }
        std::size_t slot = first_slot(number);
        while (slots_[slot] != kNoTenant && numbers_[slots_[slot]] != number) {
            slot = (slot + 1) % slots_.size();
        }
        return slots_[slot] == kNoTenant ? kUnknownTenant : slots_[slot];
    }

    // Returns the tenant_number() of an index; 0 if no tenant has it.
    [[nodiscard]] std::uint64_t number_of(TenantIndex index) const noexcept {
        return numbers_[index];
    }

    // The rule that decides about messages to the tenant. Null: no tenant has the index.
    [[nodiscard]] const AccessRule* rule_of(TenantIndex index) const noexcept {
        return numbers_[index] == 0 ? nullptr : &rules_[rule_at_[index]];
    }

    [[nodiscard]] std::optional<TenantIndex> find(std::string_view name) const;

    [[nodiscard]] std::span<const AccessRule> rules() const noexcept { return rules_; }

  private:
    using Bits = std::array<std::uint64_t, kTenantIndexes / 64>;

    [[nodiscard]] static bool has(const Bits& bits, TenantIndex index) noexcept {
        return (bits[index / 64] >> (index % 64) & 1) != 0;
    }

    // Start position in the slots_ hash table. Skips the lowest bit, which is always set in a
    // tenant_number().
    [[nodiscard]] static std::size_t first_slot(std::uint64_t number) noexcept {
        return (number >> 1) % (2 * kTenantIndexes);
    }

    static void put(Bits& bits, TenantIndex index, bool value) noexcept;
    void give_indexes(const AccessRules& before);
    void enter(std::size_t rule, std::uint64_t number, TenantIndex index);
    void compile(const AccessRule& rule);

    // Bit `from` of unwanted_[to] is set if tenant `to` does not accept messages from `from`.
    alignas(64) std::array<Bits, kTenantIndexes> unwanted_{};
    Bits guarded_{};
    Bits enforced_{};
    std::array<std::uint64_t, kTenantIndexes> numbers_{};
    // Hash table from tenant_number() to TenantIndex, with linear probing.
    std::array<TenantIndex, 2 * kTenantIndexes> slots_{};
    std::array<std::uint16_t, kTenantIndexes> rule_at_{};
    std::vector<AccessRule> rules_;
    std::map<std::string, TenantIndex, std::less<>> index_by_name_;
    TenantIndex last_given_ = kUnknownTenant;
    bool any_ = false;
};

}  // namespace posthaste::routing
