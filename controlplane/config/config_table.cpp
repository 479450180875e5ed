// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/config_table.h"

#include <algorithm>
#include <array>

#include "controlplane/config/config_values.h"

namespace posthaste::controlplane {

namespace {

constexpr std::array<SectionRow, kSectionKinds> kSections = {{
    {SectionKind::system, "system", "", "", "Router name and process settings."},
    {SectionKind::eal, "eal", "", "", "CPU cores and memory for DPDK (EAL)."},
    {SectionKind::dataplane,
     "dataplane",
     "",
     "",
     "Worker threads, which forward frames, and their buffers."},
    {SectionKind::agents,
     "agents",
     "",
     "",
     "Limits for agents, and the leases of registered agents."},
    {SectionKind::lookup, "lookup", "", "", "Route lookup and its caches."},
    {SectionKind::capabilities,
     "capabilities",
     "",
     "",
     "Service discovery and load balancing: capability limits, caches and provider selection."},
    {SectionKind::policies, "policies", "", "", "Global limits for content policies."},
    {SectionKind::neighbours,
     "neighbours",
     "",
     "",
     "Neighbour discovery (ARP, ND) and frames queued for address resolution."},
    {SectionKind::admin, "admin", "", "", "Admin socket for posthastectl."},
    {SectionKind::http,
     "http",
     "",
     "",
     "Read-only HTTP server for the status page, metrics and health checks."},
    {SectionKind::cluster,
     "cluster",
     "",
     "",
     "Clustering. Routers discover each other by gossip and exchange routes to their agents."},
    {SectionKind::store, "store", "", "", "Persistent state that survives a restart."},
    {SectionKind::port,
     "port",
     "NAME",
     "edge0",
     "A network port, one section per port. Ports are numbered in section order."},
    {SectionKind::router,
     "router",
     "NAME",
     "west",
     "Another Posthaste router, reached through a fabric port."},
    {SectionKind::route,
     "route",
     "UUID",
     "6f1d2c3b-0a4e-4d55-9e0f-111111111111",
     "A static route to an agent at another router."},
    {SectionKind::agent,
     "agent",
     "UUID",
     "6f1d2c3b-0a4e-4d55-9e0f-222222222222",
     "A static agent: attached to this router, without registration."},
    {SectionKind::policy,
     "policy",
     "NAME",
     "secrets",
     "A content policy: an action for messages whose payload matches a regular expression. Among "
     "matching policies with an action other than count, the highest priority wins."},
    {SectionKind::tenant,
     "tenant",
     "NAME",
     "default",
     "A group of agents that authenticate with a shared secret, with their permissions and "
     "quotas."},
}};

std::string allowed_items(const KeyRow& key) {
    if (key.rule == TextRule::offer) {
        return "NAME[@PRIORITY][*WEIGHT], separated by commas; at most " + std::to_string(key.max) +
               ", no duplicates";
    }
    if (key.rule == TextRule::device) {
        return "PCI addresses or vdevs with their arguments, separated by commas; at "
               "most " +
               std::to_string(key.max);
    }
    if (key.rule == TextRule::ip_route) {
        return "PREFIX via GATEWAY [GATEWAY ...], separated by commas; at most " +
               std::to_string(key.max);
    }
    if (key.rule == TextRule::ip_address) {
        return "unicast addresses, separated by commas; at most " + std::to_string(key.max);
    }
    if (key.rule == TextRule::seed) {
        return "addresses or host names, each with or without :PORT, separated by commas; at "
               "most " +
               std::to_string(key.max) + ", no duplicates";
    }
    return "texts of 1 to " + std::to_string(key.item_max) +
           " bytes, separated by commas; at most " + std::to_string(key.max) + ", no duplicates";
}

}  // namespace

std::span<const SectionRow> config_sections() {
    return kSections;
}

std::span<const KeyRow> config_keys(SectionKind section) {
    // The rows are sorted by section.
    const std::span<const KeyRow> all = config_keys();
    const auto first = std::ranges::lower_bound(all, section, std::less{}, &KeyRow::section);
    const auto last = std::ranges::upper_bound(all, section, std::less{}, &KeyRow::section);
    return {first, last};
}

const KeyRow* find_key(SectionKind section, std::string_view name) {
    const std::span<const KeyRow> keys = config_keys(section);
    const auto found = std::ranges::find(keys, name, &KeyRow::name);
    return found == keys.end() ? nullptr : &*found;
}

const SectionRow* find_section(std::string_view word) {
    const auto found = std::ranges::find(kSections, word, &SectionRow::word);
    return found == kSections.end() ? nullptr : &*found;
}

const SectionRow& section_row(SectionKind kind) {
    return kSections[static_cast<std::size_t>(kind)];
}

std::string allowed_text(const KeyRow& key) {
    switch (key.type) {
        case KeyType::number:
            return "a whole number, " + std::to_string(key.min) + " to " + std::to_string(key.max) +
                   (key.unit.empty() ? "" : " ") + std::string(key.unit) +
                   (key.has_auto ? ", or auto" : "");
        case KeyType::number_or_auto:
            return "auto, or a whole number, " + std::to_string(key.min) + " to " +
                   std::to_string(key.max) + " " + std::string(key.unit);
        case KeyType::boolean:
            return "yes or no";
        case KeyType::word:
            return std::string(key.words);
        case KeyType::numbers:
            return "numbers up to " + std::to_string(key.item_max) +
                   " and ranges, as in 0, 2-5; at most " + std::to_string(key.max);
        case KeyType::mac:
            return "a unicast MAC address, as in 02:00:00:00:00:01";
        case KeyType::ip:
            if (key.max == 2) {
                return "a unicast IPv4 or IPv6 address, or one of each with a comma between";
            }
            if (key.rule == TextRule::own_address) {
                return "a unicast IPv4 or IPv6 address, a network as in 10.9.0.0/24, or auto";
            }
            return key.rule == TextRule::ipv4   ? "a unicast IPv4 address"
                   : key.rule == TextRule::ipv6 ? "a unicast IPv6 address"
                                                : "a unicast IPv4 or IPv6 address";
        case KeyType::prefixes:
            return std::string(key.rule == TextRule::network ? "ADDRESS or " : "") +
                   "ADDRESS/LENGTH, separated by commas; at most " + std::to_string(key.max);
        case KeyType::texts:
            return allowed_items(key);
        case KeyType::flags:
            return "any of " + std::string(key.words) + ", separated by commas";
        case KeyType::text:
            break;
    }
    const std::string bytes = std::to_string(key.min) + " to " + std::to_string(key.max) + " bytes";
    switch (key.rule) {
        case TextRule::name:
            return std::string(kLegalName);
        case TextRule::path:
            return "an absolute path, " + bytes;
        case TextRule::path_or_off:
            return "off, or an absolute path, " + bytes;
        case TextRule::device:
            return "socket, a PCI address as in 0000:03:00.0, or a vdev as in net_tap0,iface=tap0";
        case TextRule::capability:
            return "a capability name, as in vision/ocr; " + bytes;
        case TextRule::endpoint:
            return "ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT";
        case TextRule::listen:
            return "off, or a list of ADDRESS, ADDRESS:PORT, [IPv6]:PORT, localhost:PORT, PORT (on "
                   "127.0.0.1) or :PORT (on all addresses)";
        case TextRule::node:
            return std::to_string(key.min) + " to " + std::to_string(key.max) +
                   " characters of A-Z, a-z, 0-9, '.' and '-'";
        default:
            return "UTF-8 text, " + bytes;
    }
}

std::array<Source, kSingleSections> single_sections(const Config& config) {
    return {&config.system,
            &config.eal,
            &config.dataplane,
            &config.agents,
            &config.lookup,
            &config.capabilities,
            &config.policies,
            &config.neighbours,
            &config.admin,
            &config.http,
            &config.cluster,
            &config.store};
}

std::array<Target, kSingleSections> single_sections(Config& config) {
    return {&config.system,
            &config.eal,
            &config.dataplane,
            &config.agents,
            &config.lookup,
            &config.capabilities,
            &config.policies,
            &config.neighbours,
            &config.admin,
            &config.http,
            &config.cluster,
            &config.store};
}

}  // namespace posthaste::controlplane
