// SPDX-License-Identifier: BSD-3-Clause
// SharedTable: counts the places of a table that agents here share with those at other routers, and
// decides who may take more. Pure.
//
// Agents of other routers may use all places. Agents here can still take a quarter of that number,
// and each router and tenant its part, so a table in a cluster may hold a third more than its
// places. The edge ports share the table fairly with each other and with the other routers
// together. The tenants share the room of each port.
#pragma once

#include <algorithm>
#include <cstdint>

#include "routing/base/fair_shares.h"
#include "routing/base/tenant_shares.h"

namespace posthaste::routing {

// For whom a place is taken: agents behind a port, or agents at another router.
struct TableUser {
    enum class Kind : std::uint8_t { none, port, router };

    Kind kind = Kind::none;  // none: static routes
    bool limited = true;     // false: shares do not limit it; the ini file or an operator set it
    std::uint16_t index = 0;
    std::uint16_t tenant = 0;  // its slot

    [[nodiscard]] static TableUser port(std::uint16_t index,
                                        bool limited = true,
                                        std::uint16_t tenant = 0) noexcept {
        return {Kind::port, limited, index, tenant};
    }

    [[nodiscard]] static TableUser router(std::uint16_t index, std::uint16_t tenant = 0) noexcept {
        return {Kind::router, true, index, tenant};
    }
};

// Local agents and static routes always have a quarter of the names, patterns and providers, so
// that claims cannot prevent registrations at this router.
inline constexpr unsigned kOfferPartOfOwn = 4;

// The entries that a table with this many places can hold in a cluster.
[[nodiscard]] constexpr std::uint64_t with_offer_reserve(std::uint64_t places) noexcept {
    return places + (places + 2) / 3;
}

// Who shares the tables of a router.
struct Sharing {
    unsigned ports = 1;          // edge ports
    bool with_cluster = false;   // agents of other routers have a part, too
    unsigned other_routers = 0;  // in the cluster
    unsigned reserve_percent = 0;

    // The edge ports, and the other routers as one.
    [[nodiscard]] ShareLimits here(std::uint64_t places) const noexcept {
        return {places, ports + (with_cluster ? 1U : 0U), reserve_percent};
    }

    // What the other routers share without using the quarter of the agents here.
    [[nodiscard]] ShareLimits elsewhere(std::uint64_t places) const noexcept {
        return {places - places / kOfferPartOfOwn, other_routers, reserve_percent};
    }

    friend bool operator==(const Sharing&, const Sharing&) = default;
};

class SharedTable {
  public:
    enum class Room : std::uint8_t { enough, table_full, share_used, tenant_share_used };

    void set_limits(std::uint64_t places, const Sharing& sharing) noexcept {
        here_.set_limits(sharing.here(places));
        elsewhere_.set_limits(sharing.elsewhere(places));
        other_routers_ = sharing.other_routers;
        tenants_.set_limits(places, sharing.reserve_percent);
    }

    // `of_agent`: the places that the agent wants to have in all.
    [[nodiscard]] Room room_for(const TableUser& user,
                                std::uint64_t count,
                                std::uint64_t of_agent) const noexcept {
        if (user.kind == TableUser::Kind::router) {
            return has_room_for_router(user, count) ? Room::enough : Room::table_full;
        }
        if (taken_here() + count > places()) {
            return Room::table_full;
        }
        if (user.kind == TableUser::Kind::none || !user.limited) {
            return Room::enough;
        }
        const std::uint64_t room = room_for_port(user.index);
        if (count > room) {
            return Room::share_used;
        }
        return count + tenants_.left_by_agent(of_agent) <= tenants_.room_for(user.tenant, room)
                   ? Room::enough
                   : Room::tenant_share_used;
    }

    [[nodiscard]] TenantShares& tenants() noexcept { return tenants_; }

    [[nodiscard]] const TenantShares& tenants() const noexcept { return tenants_; }

    void add(const TableUser& user, std::uint64_t count = 1) {
        taken_ += count;
        if (user.kind != TableUser::Kind::none) {
            here_.add(place_of(user), count);
            tenants_.add(user.tenant, count);
        }
        if (user.kind == TableUser::Kind::router) {
            elsewhere_.add(user.index, count);
        }
    }

    void remove(const TableUser& user, std::uint64_t count = 1) noexcept {
        taken_ -= count;
        if (user.kind != TableUser::Kind::none) {
            here_.remove(place_of(user), count);
            tenants_.remove(user.tenant, count);
        }
        if (user.kind == TableUser::Kind::router) {
            elsewhere_.remove(user.index, count);
        }
    }

    [[nodiscard]] std::uint64_t taken() const noexcept { return taken_; }

    [[nodiscard]] std::uint64_t places() const noexcept { return here_.places(); }

    [[nodiscard]] std::uint64_t taken_by_port(std::uint16_t port) const noexcept {
        return here_.taken_by(place_of(TableUser::port(port)));
    }

    // The places that agents behind this port may still take.
    [[nodiscard]] std::uint64_t room_for_port(std::uint16_t port) const noexcept {
        return here_.room_for(place_of(TableUser::port(port)), taken_here());
    }

  private:
    // The taken places as agents here see them. Other routers count for three quarters at most, and
    // never take the unused part of a port or a tenant.
    [[nodiscard]] std::uint64_t taken_here() const noexcept {
        const std::uint64_t remote = here_.taken_by(place_of(TableUser::router(0)));
        const std::uint64_t promised = taken_ + here_.unused_parts() + tenants_.unused_parts();
        const std::uint64_t excess = std::max(remote - std::min(remote, elsewhere_.places()),
                                              promised - std::min(promised, places()));
        return taken_ - std::min({excess, remote, with_offer_reserve(places()) - places()});
    }

    // In a full table, a router and a tenant can still take their parts.
    [[nodiscard]] bool has_room_for_router(const TableUser& user,
                                           std::uint64_t count) const noexcept {
        if (taken_ + count <= places()) {
            return true;
        }
        const std::uint64_t part =
            std::max(elsewhere_.part(), here_.part() / std::max(other_routers_, 1U));
        return taken_ + count <= with_offer_reserve(places()) &&
               (count <= tenants_.unused_part(user.tenant) ||
                elsewhere_.taken_by(user.index) + count <= part);
    }

    // The other routers are one user beside the ports.
    [[nodiscard]] static std::size_t place_of(const TableUser& user) noexcept {
        return user.kind == TableUser::Kind::router ? 0 : user.index + std::size_t{1};
    }

    FairShares here_;
    FairShares elsewhere_;
    TenantShares tenants_;
    unsigned other_routers_ = 0;
    std::uint64_t taken_ = 0;
};

}  // namespace posthaste::routing
