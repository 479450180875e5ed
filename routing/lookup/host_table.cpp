// SPDX-License-Identifier: BSD-3-Clause
#include "routing/lookup/host_table.h"

#include <algorithm>
#include <bit>

#include "routing/base/mix.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::routing {

namespace {

std::uint32_t host_records_for(std::uint32_t routes) noexcept {
    return std::max(std::bit_ceil(routes / 16), 64U);
}

}  // namespace

HostTable::HostTable(std::uint32_t routes)
    : mask_(host_records_for(routes) - 1), records_(mask_ + 1), users_(mask_ + 1) {}

std::size_t HostTable::planned_bytes(std::uint32_t routes) noexcept {
    return host_records_for(routes) * (sizeof(Record) + sizeof(std::uint32_t));
}

// The hash has no key. A sender that makes hosts collide only costs them a cache line.
std::uint32_t HostTable::number_of(const Endpoint& endpoint, std::uint8_t place) noexcept {
    if (place == kNoPlace) {
        return kNone;
    }
    const std::uint8_t* const ip = endpoint.ip.bytes.data();
    const std::uint64_t hash = mix(mix(outer::load<std::uint64_t>(ip) + endpoint.port) ^
                                   outer::load<std::uint64_t>(ip + 8));
    return static_cast<std::uint32_t>(hash >> 33) + place;
}

std::uint8_t HostTable::acquire(const Endpoint& endpoint) noexcept {
    Endpoint host = endpoint;
    host.udp_port = 0;
    const std::uint32_t before = number_of(host, 1) - 1;
    std::uint8_t vacant = kNoPlace;
    for (std::uint8_t place = 1; place <= kPlaces; ++place) {
        const std::uint32_t record = (before + place) & mask_;
        if (users_[record] == 0) {
            vacant = vacant == kNoPlace ? place : vacant;
        } else if (records_[record].host == host) {
            ++users_[record];
            return place;
        }
    }
    if (vacant != kNoPlace) {
        records_[(before + vacant) & mask_].host = host;
        users_[(before + vacant) & mask_] = 1;
    }
    return vacant;
}

void HostTable::release(const Endpoint& endpoint, std::uint8_t place) noexcept {
    if (place != kNoPlace) {
        --users_[number_of(endpoint, place) & mask_];
    }
}

}  // namespace posthaste::routing
