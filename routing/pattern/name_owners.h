// SPDX-License-Identifier: BSD-3-Clause
// NameOwners: the tenants' exclusive capabilities, for messages that go to a provider's id.
// Immutable, so any thread may read it.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "routing/frame/client_flags.h"
#include "routing/identity/tenant_slots.h"
#include "routing/pattern/exclusive_names.h"

namespace posthaste::routing {

class NameOwners {
  public:
    // Each owner has its slot already.
    NameOwners(ExclusiveNames names, const TenantSlots& slots) : names_(std::move(names)) {
        for (std::size_t slot = 0; slot < slots.size(); ++slot) {
            numbers_.push_back(slots.hash_of(static_cast<TenantSlot>(slot)));
        }
    }

    // Whether the message names a capability that belongs to another tenant than its receiver's.
    [[nodiscard]] bool is_foreign(const WireHeader& header, TenantSlot receiver) const noexcept {
        const std::uint64_t tenant = receiver < numbers_.size() ? numbers_[receiver] : 0;
        const auto is_of_another = [&](std::span<const std::uint8_t> value) {
            const std::string_view name(reinterpret_cast<const char*>(value.data()), value.size());
            return names_.against(OfferKind::name, name, tenant) != nullptr;
        };
        return has_tlv(header, Tlv::capability_name, is_of_another);
    }

  private:
    ExclusiveNames names_;                // only a question about a pattern would change it
    std::vector<std::uint64_t> numbers_;  // of the tenants, by slot
};

}  // namespace posthaste::routing
