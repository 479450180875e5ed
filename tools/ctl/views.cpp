// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/views.h"

#include <array>

namespace posthaste::tools {

namespace {

using Key = std::string_view;

constexpr std::array kPorts{
    Key{"name"},
    Key{"role"},
    Key{"link"},
    Key{"up"},
    Key{"addresses"},
    Key{"mac"},
    Key{"mtu"},
    Key{"received"},
    Key{"sent"},
    Key{"punted"},
    Key{"dropped"},
    Key{"transmitted"},
    Key{"tx_discarded"},
    Key{"missed"},
};
constexpr std::array kPortTotals{
    Key{"received"},
    Key{"sent"},
    Key{"punted"},
    Key{"dropped"},
    Key{"transmitted"},
    Key{"tx_discarded"},
    Key{"missed"},
};

constexpr std::array kSharedAddresses{
    Key{"port"},
    Key{"address"},
    Key{"id"},
    Key{"state"},
    Key{"priority"},
    Key{"served_by"},
    Key{"times_served"},
};

constexpr std::array kLcores{
    Key{"lcore"},
    Key{"cpu"},
    Key{"role"},
    Key{"busy_percent"},
    Key{"received"},
    Key{"sent"},
    Key{"punted"},
    Key{"dropped"},
    Key{"transmitted"},
    Key{"queues"},
};

constexpr std::array kDrops{
    Key{"port"},
    Key{"reason"},
    Key{"error"},
    Key{"frames"},
    Key{"lcores"},
};
constexpr std::array kDropTotals{Key{"frames"}};

constexpr std::array kLookup{
    Key{"step"},
    Key{"worker"},
    Key{"lcore"},
    Key{"cache"},
    Key{"cache_bytes"},
    Key{"lookups"},
    Key{"asked"},
    Key{"hits"},
    Key{"hit_percent"},
    Key{"unknown"},
    Key{"ids_per_batch"},
    Key{"p50_ns"},
    Key{"p99_ns"},
    Key{"p999_ns"},
    // columns of further tables
    Key{"outcome"},
    Key{"count"},
    Key{"ids"},
    Key{"calls"},
    Key{"share_percent"},
};
constexpr std::array kLookupTotals{
    Key{"cache_bytes"},
    Key{"lookups"},
    Key{"unknown"},
};

constexpr std::array kAgents{
    Key{"agent"},
    Key{"name"},
    Key{"state"},
    Key{"origin"},
    Key{"port"},
    Key{"address"},
    Key{"udp_port"},
    Key{"mac"},
    Key{"expires_in_ms"},
    Key{"capability_count"},
};

constexpr std::array kCapabilities{
    Key{"capability"},
    Key{"kind"},
    Key{"providers"},
    Key{"available"},
    Key{"available_here"},
    Key{"subscribers"},
    Key{"bytes"},
    Key{"matching"},
    Key{"queued"},
    Key{"running"},
    Key{"requests_per_second"},
    Key{"failed_percent"},
    Key{"duration_ms_mean"},
};

constexpr std::array kProviders{
    Key{"agent"},
    Key{"router"},
    Key{"state"},
    Key{"priority"},
    Key{"weight"},
    Key{"load_per_mille"},
    Key{"queue_depth"},
    Key{"queued"},
    Key{"running"},
    Key{"requests_per_second"},
    Key{"failed_percent"},
    Key{"duration_ms_mean"},
    Key{"name"},
};

constexpr std::array kBonds{
    Key{"port"},
    Key{"mode"},
    Key{"member"},
    Key{"state"},
    Key{"link_mbps"},
    Key{"partner"},
    Key{"failures"},
    Key{"received"},
    Key{"transmitted"},
    Key{"missed"},
};

constexpr std::array kPolicies{
    Key{"policy"},
    Key{"action"},
    Key{"target"},
    Key{"direction"},
    Key{"priority"},
    Key{"ports"},
    Key{"rules"},
    Key{"matched"},
    Key{"acted"},
    Key{"lost"},
};

constexpr std::array kMatches{
    Key{"direction"},
    Key{"policy"},
    Key{"action"},
    Key{"priority"},
    Key{"rule"},
    Key{"where"},
    Key{"scan_ns"},
};

constexpr std::array kPeers{
    Key{"name"},
    Key{"status"},
    Key{"address"},
    Key{"session"},
    Key{"drift"},
    Key{"compared_ms"},
    Key{"round_trip_us"},
    Key{"since_ms"},
    Key{"version"},
};

constexpr std::array kVersions{
    Key{"name"},
    Key{"router"},
    Key{"eligible"},
    Key{"generation"},
    Key{"version"},
    Key{"floor"},
    Key{"claims"},
    Key{"records"},
    Key{"behind"},
    Key{"ahead"},
    // columns of the table of peers
    Key{"compared_ms"},
    Key{"drift_sum"},
    Key{"drift_max"},
};

constexpr std::array kClaims{
    Key{"router"},
    Key{"holds"},
    Key{"why"},
    Key{"state"},
    Key{"epoch"},
    Key{"mobility"},
    Key{"attached_ms"},
    Key{"version"},
    Key{"capabilities"},
};

constexpr std::array kViews{
    View{"policy test", kMatches, {}},
    View{"show agents", kAgents, {}},
    View{"show bonds", kBonds, {}},
    View{"show capabilities", kCapabilities, {}, {}, "failed_percent"},
    View{"show capability", kProviders, {}, {}, "failed_percent"},
    View{"show claims", kClaims, {}},
    View{"show drops", kDrops, kDropTotals},
    View{"show lcores", kLcores, {}},
    View{"show lookup", kLookup, kLookupTotals},
    View{"show peers", kPeers, {}},
    View{"show policies", kPolicies, {}},
    View{"show ports", kPorts, kPortTotals, "xstats"},
    View{"show shared-addresses", kSharedAddresses, {}},
    View{"show versions", kVersions, {}},
};

}  // namespace

View view_of(std::span<const std::string> words) {
    std::string line;
    for (const std::string& word : words) {
        line += word + ' ';
    }
    for (const View& view : kViews) {
        if (line.starts_with(std::string(view.command) + ' ')) {
            return view;
        }
    }
    return {};
}

}  // namespace posthaste::tools
