// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/bonds/bonds_module.h"

#include <array>
#include <string>
#include <utility>

#include "controlplane/bonds/bond_health.h"
#include "controlplane/core/module_interface.h"
#include "controlplane/ports/bond_keeper.h"

namespace posthaste::controlplane {

namespace {

constexpr std::array kBondCommands{
    Command{"show bonds",
            Access::monitor,
            {},
            {},
            "Show the members of bonds, with their state, LACP partner and counters.",
            call<&BondsModule::show_bonds>()},
};

constexpr MetricSource kByBond{"/bonds", "port", "port"};

// clang-format off
constexpr Metric kBondMetrics[] = {
    {"bond_member_up", kGauge, kByBond, "up",
     "1 if the member carries frames, or is on standby.", "member"},
    {"bond_member_active", kGauge, kByBond, "active", "1 if the member carries frames.", "member"},
    {"bond_member_link", kGauge, kByBond, "link", "1 if the member has a link.", "member"},
    {"bond_member_failures", kCounter, kByBond, "failures",
     "Number of times the bond member went down.", "member"},
    {"bond_member_received_frames", kCounter, kByBond, "received",
     "Frames that the member's device received.", "member"},
    {"bond_member_transmitted_frames", kCounter, kByBond, "transmitted",
     "Frames that the member's device transmitted.", "member"},
};
// clang-format on

constexpr MetricGroup kBondMetricGroups[] = {{51, kBondMetrics}};

Json bond_member_row(const std::string& port, dataplane::Bond& bond, std::size_t index) {
    const dataplane::BondMember& member = bond[index];
    const dataplane::MemberState state = member.status.state;
    const auto& partner = member.status.partner;
    const auto mbps = bond.link_mbps(index);
    const dataplane::PortStats stats = bond.stats(index);
    return {{"port", port},
            {"mode", bond.is_lacp() ? "lacp" : "active-backup"},
            {"member", member.name},
            {"device", member.device},
            {"state", name_of(state)},
            {"text", member_text(member)},
            {"up", is_usable(state)},
            {"link", has_link(state)},
            {"link_mbps", mbps ? Json(*mbps) : Json(nullptr)},
            {"partner", partner ? Json(partner->system.to_text()) : Json(nullptr)},
            {"partner_key", partner ? Json(partner->key) : Json(nullptr)},
            {"partner_port", partner ? Json(partner->port) : Json(nullptr)},
            {"failures", member.failures},
            {"received", stats.rx_frames},
            {"transmitted", stats.tx_frames},
            {"missed", stats.rx_missed},
            {"rx_errors", stats.rx_errors},
            {"tx_errors", stats.tx_errors}};
}

}  // namespace

const ModuleInterface BondsModule::kInterface{.commands = kBondCommands,
                                              .metrics = kBondMetricGroups,
                                              .health = judge_bonds,
                                              .findings = kBondFindings};

Outcome BondsModule::show_bonds() {
    Json rows = Json::array();
    for (std::size_t port = 0; port < parts_.ports.size(); ++port) {
        const PortSlot& slot = parts_.ports[port];
        const bool has_bond = slot.bond != nullptr && slot.owner == port;
        for (std::size_t member = 0; has_bond && member < slot.bond->size(); ++member) {
            rows.push_back(bond_member_row(slot.applied.name, *slot.bond, member));
        }
    }
    return rows;
}

// A metric has two labels here, so each bond has an object of values by member.
void BondsModule::report(Json& snapshot) {
    Json members = *show_bonds();
    Json bonds = Json::array();
    for (const Json& member : members) {
        if (bonds.empty() || bonds.back().at("port") != member.at("port")) {
            bonds.push_back({{"port", member.at("port")}});
        }
        const auto name = member.at("member").get<std::string>();
        for (const char* key : {"up", "link", "failures", "received", "transmitted"}) {
            bonds.back()[key][name] = member.at(key);
        }
        bonds.back()["active"][name] = member.at("state") == "active";
    }
    snapshot["bonds"] = std::move(bonds);
    snapshot["bond_members"] = std::move(members);
}

}  // namespace posthaste::controlplane
