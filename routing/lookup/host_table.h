// SPDX-License-Identifier: BSD-3-Clause
// HostTable: the endpoints that do not fit into a NextHop, such as those with an IPv6 address,
// without their UDP ports. All agents of a host share one record. So it is usually in the
// processor's cache, which the Fib entry of a single agent is not.
//
// A host lies in one of the kPlaces records from its hash on. If all are taken, readers use the Fib
// entry, which costs them one more cache line. The Fib owns the table. It releases a record after
// the grace period of the entry, so a record never changes while an lcore reads it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "routing/lookup/endpoint.h"

namespace posthaste::routing {

class HostTable {
  public:
    static constexpr std::uint8_t kNoPlace = 0;
    static constexpr std::uint8_t kPlaces = 8;
    static constexpr std::uint32_t kNone = 0;  // the number of kNoPlace

    // Has about one record for 16 routes.
    explicit HostTable(std::uint32_t routes);

    [[nodiscard]] static std::size_t planned_bytes(std::uint32_t routes) noexcept;

    // --- control thread ---
    // Adds a user to the endpoint's host. Returns its place, 1 to kPlaces, or kNoPlace.
    [[nodiscard]] std::uint8_t acquire(const Endpoint& endpoint) noexcept;
    // Takes a result of acquire() back.
    void release(const Endpoint& endpoint, std::uint8_t place) noexcept;

    // --- any thread ---
    [[nodiscard]] static std::uint32_t number_of(const Endpoint& endpoint,
                                                 std::uint8_t place) noexcept;

    [[nodiscard]] const Endpoint& at(std::uint32_t number) const noexcept {
        return records_[number & mask_].host;
    }

  private:
    struct alignas(32) Record {
        Endpoint host;
    };

    std::uint32_t mask_;
    std::vector<Record> records_;
    std::vector<std::uint32_t> users_;  // by record; 0: it is free
};

}  // namespace posthaste::routing
