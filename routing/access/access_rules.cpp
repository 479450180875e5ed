// SPDX-License-Identifier: BSD-3-Clause
#include "routing/access/access_rules.h"

#include <utility>

#include "routing/base/big_endian.h"
#include "routing/base/check.h"
#include "routing/identity/crypto.h"

namespace posthaste::routing {

std::uint64_t tenant_number(std::string_view name) {
    const Fingerprint hash = fingerprint_of(view_of_text(name));
    return std::uint64_t{read_u32(hash.bytes)} << 32 | read_u32(hash.bytes, 4) | 1;
}

AccessRules::AccessRules(std::span<const AccessRule> rules, const AccessRules& before)
    : rules_(rules.begin(), rules.end()), last_given_(before.last_given_) {
    CHECK(rules.size() <= kRulesMax);
    give_indexes(before);
    for (const AccessRule& rule : rules_) {
        if (!rule.accept_from.empty()) {
            compile(rule);
        }
    }
}

void AccessRules::put(Bits& bits, TenantIndex index, bool value) noexcept {
    const std::uint64_t bit = std::uint64_t{1} << (index % 64);
    bits[index / 64] = value ? bits[index / 64] | bit : bits[index / 64] & ~bit;
}

void AccessRules::give_indexes(const AccessRules& before) {
    std::vector<std::pair<std::size_t, std::uint64_t>> added;
    for (std::size_t rule = 0; rule < rules_.size(); ++rule) {
        const std::uint64_t number = tenant_number(rules_[rule].tenant);
        if (const TenantIndex index = before.index_of(number); index != kUnknownTenant) {
            enter(rule, number, index);
        } else {
            added.emplace_back(rule, number);
        }
    }
    for (const auto& [rule, number] : added) {
        do {
            last_given_ = static_cast<TenantIndex>((last_given_ + 1U) % kTenantIndexes);
        } while (last_given_ <= kUnknownTenant || numbers_[last_given_] != 0);
        enter(rule, number, last_given_);
    }
}

void AccessRules::enter(std::size_t rule, std::uint64_t number, TenantIndex index) {
    numbers_[index] = number;
    index_by_name_.emplace(rules_[rule].tenant, index);
    rule_at_[index] = static_cast<std::uint16_t>(rule);
    std::size_t slot = first_slot(number);
    while (slots_[slot] != kNoTenant) {
        slot = (slot + 1) % slots_.size();
    }
    slots_[slot] = index;
}

void AccessRules::compile(const AccessRule& rule) {
    const TenantIndex to = index_by_name_.at(rule.tenant);
    Bits& unwanted = unwanted_[to];
    unwanted.fill(~std::uint64_t{0});
    put(unwanted, to, false);
    for (const std::string& item : rule.accept_from) {
        if (item == kNoTenantWord) {
            put(unwanted, kNoTenant, false);
        } else if (item == kAllTenantsWord) {
            for (const auto& [name, from] : index_by_name_) {
                put(unwanted, from, false);
            }
        } else if (const auto from = find(item)) {
            put(unwanted, *from, false);
        }
    }
    put(guarded_, to, true);
    put(enforced_, to, rule.enforce);
    any_ = true;
}

std::optional<TenantIndex> AccessRules::find(std::string_view name) const {
    const auto found = index_by_name_.find(name);
    return found == index_by_name_.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace posthaste::routing
