// SPDX-License-Identifier: BSD-3-Clause
// RivalMasters: notices that another router serves a shared address while this one does. Pure.
//
// It has two signs: the other router's reports name the address, or its VRRP advertisements keep
// arriving. Both occur for a moment at each change of the master, so a sign must last.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "routing/base/address.h"

namespace posthaste::controlplane {

// Names a VRRP group in reports: its IPv4 address, then its id in the lowest 8 bits.
[[nodiscard]] std::uint64_t group_number(const routing::IpAddress& address, std::uint8_t id);

class RivalMasters {
  public:
    static constexpr std::uint64_t kLastsMs = 900;
    static constexpr std::uint64_t kForgetMs = 3'500;

    // An address that this router serves.
    struct Served {
        std::uint64_t group = 0;
        std::string address;
        std::uint64_t advertisements = 0;  // received from other routers of the group
    };

    struct Rival {
        std::string address;
        std::string router;  // empty: it is known only by its advertisements

        friend bool operator==(const Rival&, const Rival&) = default;
    };

    // Call it about once a second, with all addresses that this router serves.
    void note_own(std::span<const Served> served, std::uint64_t now_ms);
    // The groups that another router serves, by its report.
    void note_report(const std::string& router,
                     std::span<const std::uint64_t> groups,
                     std::uint64_t now_ms);

    [[nodiscard]] std::vector<Rival> rivals() const;

  private:
    struct Sign {
        std::uint64_t first_ms = 0;
        std::uint64_t last_ms = 0;
    };

    struct Group {
        Served served;
        std::map<std::string, Sign> signs;  // by Rival::router

        void note(const std::string& router, std::uint64_t now_ms);
    };

    std::map<std::uint64_t, Group> groups_;
};

}  // namespace posthaste::controlplane
