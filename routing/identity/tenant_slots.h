// SPDX-License-Identifier: BSD-3-Clause
// TenantSlots: a short number for each tenant that this process has heard of. Control thread only.
//
// Routes and providers have the slot of their agent's tenant. A slot is never reused, so a reload
// that adds or removes a tenant changes no route.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <vector>

namespace posthaste::routing {

using TenantSlot = std::uint16_t;

class TenantSlots {
  public:
    static constexpr TenantSlot kNone = 0;
    static constexpr std::size_t kMax = 65'536;

    // `hash` is as in Credentials. Gives a new tenant its slot. kNone: the hash is 0, or all slots
    // are taken.
    [[nodiscard]] TenantSlot slot_of(std::uint64_t hash) {
        if (hash == 0 || (hashes_.size() == kMax && !slots_.contains(hash))) {
            return kNone;
        }
        const auto [found, is_new] =
            slots_.try_emplace(hash, static_cast<TenantSlot>(hashes_.size()));
        if (is_new) {
            hashes_.push_back(hash);
        }
        return found->second;
    }

    // 0 for kNone.
    [[nodiscard]] std::uint64_t hash_of(TenantSlot slot) const noexcept {
        return slot < hashes_.size() ? hashes_[slot] : 0;
    }

    // The slots below this number are given out.
    [[nodiscard]] std::size_t size() const noexcept { return hashes_.size(); }

  private:
    std::vector<std::uint64_t> hashes_{0};
    std::unordered_map<std::uint64_t, TenantSlot> slots_;
};

}  // namespace posthaste::routing
