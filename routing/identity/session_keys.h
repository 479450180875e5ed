// SPDX-License-Identifier: BSD-3-Clause
// SessionKeys: the session key of each agent slot of the Fib. The control thread sets keys; workers
// read them and record heartbeats.
//
// A slot has 32 bytes, which take memory only after a key was written to their page. A worker that
// reads a key while it is replaced may get halves of both, and then refuses that frame.
#pragma once

#include <atomic>
#include <bit>
#include <cstdint>

#include "routing/base/prefetch.h"
#include "routing/identity/credentials.h"

namespace posthaste::routing {

class SessionKeys {
  public:
    SessionKeys() = default;
    ~SessionKeys();
    SessionKeys(const SessionKeys&) = delete;
    SessionKeys& operator=(const SessionKeys&) = delete;

    // False: there is no address space for them.
    [[nodiscard]] bool allocate(std::uint32_t slots) noexcept;

    // If the key stays the same, `last_message` does not go back.
    void set(std::uint32_t slot, const SessionKey& key) noexcept;

    [[nodiscard]] SessionKey get(std::uint32_t slot) const noexcept {
        const Slot& held = slots_[slot];
        SessionKey key{.rules_version = held.rules_version,
                       .is_secret = held.is_secret,
                       .udp_port = held.udp_port};
        key.bytes = std::bit_cast<decltype(key.bytes)>(Halves{held.key[0], held.key[1]});
        key.last_message = held.last_message;
        return key;
    }

    // Records the message id of a heartbeat. False: the agent has a key, and has used this id or a
    // higher one before.
    bool advance(std::uint32_t slot, std::uint64_t message) noexcept;

    void prefetch(std::uint32_t slot) const noexcept { prefetch_line(slots_ + slot); }

  private:
    using Halves = std::array<std::uint64_t, 2>;

    struct Slot {
        std::array<std::atomic<std::uint64_t>, 2> key;
        std::atomic<std::uint64_t> last_message;
        std::atomic<std::uint32_t> rules_version;
        std::atomic<bool> is_secret;
        std::atomic<std::uint16_t> udp_port;
    };

    Slot* slots_ = nullptr;
    std::size_t bytes_ = 0;
    std::uint32_t written_ = 0;  // slots from here on have never had a key
};

}  // namespace posthaste::routing
