// SPDX-License-Identifier: BSD-3-Clause
// TenantShares: how many places of a table each tenant has taken, and how many it may still take.
// Pure.
//
// As in FairShares, the tenants have equal parts of a reserve. They share the room that a port has,
// so a port's share cannot keep a tenant from its part. Tenants are named by their slots.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

namespace posthaste::routing {

class TenantShares {
  public:
    // What is taken stays taken, here and in set_members().
    void set_limits(std::uint64_t places, unsigned reserve_percent) noexcept {
        places_ = places;
        reserve_percent_ = reserve_percent;
        divide();
    }

    // The tenants that have a part. Others, such as a deleted one, are only counted.
    void set_members(std::span<const std::uint16_t> members) {
        for (Account& account : accounts_) {
            account.is_member = false;
        }
        for (const std::uint16_t tenant : members) {
            account_of(tenant).is_member = true;
        }
        members_ = members.size();
        divide();
    }

    void add(std::uint16_t tenant, std::uint64_t count = 1) {
        Account& account = account_of(tenant);
        set_taken(account, account.taken + count);
    }

    // The tenant has taken at least that many.
    void remove(std::uint16_t tenant, std::uint64_t count = 1) noexcept {
        if (count > 0) {
            set_taken(accounts_[tenant], accounts_[tenant].taken - count);
        }
    }

    // How many of `room` free places the tenant may take.
    [[nodiscard]] std::uint64_t room_for(std::uint16_t tenant, std::uint64_t room) const noexcept {
        const std::uint64_t own = unused_part(tenant);
        return std::max(room - std::min(room, unused_ - own), std::min(room, own));
    }

    // The places that an agent with `count` of them must leave to the other agents of its tenant.
    [[nodiscard]] std::uint64_t left_by_agent(std::uint64_t count) const noexcept {
        return members_ == 0 ? 0 : count * reserve_percent_ / 100;
    }

    [[nodiscard]] bool has_used_its_part(std::uint16_t tenant) const noexcept {
        return part_ > 0 && unused_part(tenant) == 0;
    }

    [[nodiscard]] std::uint64_t unused_part(std::uint16_t tenant) const noexcept {
        return tenant < accounts_.size() ? unused_of(accounts_[tenant]) : 0;
    }

    [[nodiscard]] std::uint64_t unused_parts() const noexcept { return unused_; }

    [[nodiscard]] std::uint64_t taken_by(std::uint16_t tenant) const noexcept {
        return tenant < accounts_.size() ? accounts_[tenant].taken : 0;
    }

    [[nodiscard]] std::uint64_t places() const noexcept { return places_; }

  private:
    struct Account {
        std::uint64_t taken = 0;
        bool is_member = false;
    };

    [[nodiscard]] Account& account_of(std::uint16_t tenant) {
        if (tenant >= accounts_.size()) {
            accounts_.resize(tenant + 1U);
        }
        return accounts_[tenant];
    }

    [[nodiscard]] std::uint64_t unused_of(const Account& account) const noexcept {
        return account.is_member ? part_ - std::min(part_, account.taken) : 0;
    }

    void set_taken(Account& account, std::uint64_t count) noexcept {
        unused_ -= unused_of(account);
        account.taken = count;
        unused_ += unused_of(account);
    }

    // Each of many tenants still has one place, unless these would be over a third of the table.
    void divide() noexcept {
        const bool has_parts = members_ > 1 && reserve_percent_ > 0 && places_ >= 3 * members_;
        part_ =
            has_parts ? std::max<std::uint64_t>(places_ * reserve_percent_ / 100 / members_, 1) : 0;
        unused_ = 0;
        for (const Account& account : accounts_) {
            unused_ += unused_of(account);
        }
    }

    std::uint64_t places_ = 0;
    unsigned reserve_percent_ = 0;
    std::uint64_t members_ = 0;
    std::uint64_t part_ = 0;
    std::uint64_t unused_ = 0;  // of all parts
    std::vector<Account> accounts_;
};

}  // namespace posthaste::routing
