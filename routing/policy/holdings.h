// SPDX-License-Identifier: BSD-3-Clause
// Holdings: how much of one resource each tenant and each sender has. One thread uses it.
//
// The counters are fixed in number, so senders whose keyed hashes agree count as one.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace posthaste::routing {

struct Holder {
    static constexpr std::size_t kTenants = 512;
    static constexpr std::size_t kSenders = 4'096;

    std::uint16_t port = 0;
    std::uint16_t tenant = 0;  // below kTenants
    std::uint16_t sender = 0;  // below kSenders
};

class Holdings {
  public:
    void change(Holder holder, std::uint32_t before, std::uint32_t after) noexcept {
        tenants_[holder.tenant] += after - before;
        senders_[holder.sender] += after - before;
    }

    // Of the tenant, and of the sender.
    [[nodiscard]] std::pair<std::uint32_t, std::uint32_t> of(Holder holder) const noexcept {
        return {tenants_[holder.tenant], senders_[holder.sender]};
    }

    // Tenants are compared first, so that more ids give no larger share. The factor keeps equals
    // from pushing each other out.
    [[nodiscard]] bool must_yield(Holder holder, Holder asking, std::size_t wanted) const noexcept {
        return holder.tenant != asking.tenant
                   ? tenants_[holder.tenant] > 2 * (tenants_[asking.tenant] + wanted)
                   : senders_[holder.sender] > 2 * (senders_[asking.sender] + wanted);
    }

    void halve() noexcept {
        for (std::uint32_t& count : tenants_) {
            count /= 2;
        }
        for (std::uint32_t& count : senders_) {
            count /= 2;
        }
    }

  private:
    std::array<std::uint32_t, Holder::kTenants> tenants_{};
    std::array<std::uint32_t, Holder::kSenders> senders_{};
};

}  // namespace posthaste::routing
