// SPDX-License-Identifier: BSD-3-Clause
#include "routing/identity/session_keys.h"

#include <sys/mman.h>

#include "routing/base/advise_hugepages.h"

namespace posthaste::routing {

SessionKeys::~SessionKeys() {
    if (slots_ != nullptr) {
        munmap(slots_, bytes_);
    }
}

bool SessionKeys::allocate(std::uint32_t slots) noexcept {
    bytes_ = sizeof(Slot) * slots;
    void* const memory =
        mmap(nullptr, bytes_, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    slots_ = memory == MAP_FAILED ? nullptr : static_cast<Slot*>(memory);
    if (slots_ != nullptr) {
        advise_hugepages(slots_, bytes_);
    }
    return slots_ != nullptr;
}

void SessionKeys::set(std::uint32_t slot, const SessionKey& key) noexcept {
    Slot& held = slots_[slot];
    if (key.rules_version == SessionKey::kNone &&
        (slot >= written_ || held.rules_version == SessionKey::kNone)) {
        return;
    }
    if (slot >= written_) {
        written_ = slot + 1;
    }
    // A key of zeros is never written: a worker that has just read the old version would take it.
    const auto halves = std::bit_cast<Halves>(key.bytes);
    if (key.rules_version >= SessionKey::kFirstRules &&
        halves != Halves{held.key[0], held.key[1]}) {
        held.key[0].store(halves[0], std::memory_order_release);
        held.key[1].store(halves[1], std::memory_order_release);
        held.last_message.store(key.last_message, std::memory_order_release);
    }
    held.is_secret.store(key.is_secret, std::memory_order_release);
    held.udp_port.store(key.udp_port, std::memory_order_release);
    held.rules_version.store(key.rules_version, std::memory_order_release);
    advance(slot, key.last_message);
}

bool SessionKeys::advance(std::uint32_t slot, std::uint64_t message) noexcept {
    Slot& held = slots_[slot];
    if (held.rules_version == SessionKey::kNone) {
        return true;
    }
    std::uint64_t last = held.last_message;
    while (last < message && !held.last_message.compare_exchange_weak(last, message)) {
    }
    return last < message;
}

}  // namespace posthaste::routing
