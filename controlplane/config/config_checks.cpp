// SPDX-License-Identifier: BSD-3-Clause
// Checks that concern several values of the single sections and the ports.
#include <algorithm>
#include <optional>
#include <unordered_set>

#include "controlplane/config/config_findings.h"
#include "controlplane/config/memory_plan.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/config/port_cards.h"
#include "controlplane/config/site_keys.h"
#include "routing/capability/capability_name.h"
#include "routing/lookup/cache_admission.h"
#include "routing/pattern/pattern.h"

namespace posthaste::controlplane {

namespace {

using routing::CacheLifetimes;
using routing::Family;
using routing::Prefix;

constexpr std::uint16_t kMtuIpv6Min = 1'280;

// False also after a length was forgotten, which check_socket_ports() reports.
bool has_prefixes(const PortConfig& port) {
    return !port.is_socket() && std::ranges::count(port.addresses, 0, &Prefix::length) == 0;
}

class Checker {
  public:
    Checker(const Config& config, Findings& findings) : config_(config), findings_(findings) {}

    void run() {
        check_cores();
        check_burst();
        check_agents_section();
        check_lookup();
        check_neighbours();
        if (findings_.line_of(SectionKind::port) == 0) {
            findings_.add(
                0, "", "no [port NAME] section; allowed: 1 to " + std::to_string(kPortsMax));
        }
        for (std::size_t i = 0; i < config_.ports.size(); ++i) {
            if (!broken(config_.ports[i])) {
                check_port(i);
            }
        }
    }

  private:
    template <typename Section>
    [[nodiscard]] bool broken(const Section& section) const {
        return findings_.is_broken(section.line.number);
    }

    void fail(const PortConfig& port,
              std::string_view key,
              std::string_view why,
              std::string_view allowed) {
        findings_.add(port.line.number, *find_key(SectionKind::port, key), why, allowed);
    }

    void check_cores() {
        const std::vector<unsigned>& cores = config_.eal.cores;
        if (cores.empty() || findings_.is_broken(SectionKind::eal) ||
            findings_.is_broken(SectionKind::dataplane)) {
            return;
        }
        const std::unordered_set<unsigned> distinct(cores.begin(), cores.end());
        if (distinct.size() != cores.size()) {
            findings_.add(SectionKind::eal,
                          "cores",
                          "a core is listed twice",
                          "each core once; share_cores = yes runs several threads on one core");
        }
        const std::size_t wanted = std::size_t{config_.dataplane.workers} + 1;
        if (!config_.eal.share_cores && distinct.size() != wanted) {
            findings_.add(SectionKind::eal,
                          "cores",
                          std::to_string(distinct.size()) + " cores for the control thread and " +
                              std::to_string(wanted - 1) + " workers",
                          std::to_string(wanted) + " cores, or share_cores = yes");
        }
    }

    // Drivers that use vector instructions receive descriptors in groups of 4 or 8, and nothing if
    // fewer are wanted (CI_VPMD_DESCS_PER_LOOP_WIDE in DPDK).
    void check_burst() {
        constexpr unsigned kGroup = 8;
        const bool has_card = std::ranges::any_of(
            config_.ports, [](const PortConfig& port) { return !cards_of(port).empty(); });
        if (has_card && config_.dataplane.burst % kGroup != 0 &&
            !findings_.is_broken(SectionKind::dataplane)) {
            findings_.add(SectionKind::dataplane,
                          "burst",
                          "PCI NICs receive frames in groups of 8",
                          "a multiple of 8, up to 64");
        }
    }

    void check_agents_section() {
        const AgentsConfig& agents = config_.agents;
        if (findings_.is_broken(SectionKind::agents)) {
            return;
        }
        const std::string range = std::to_string(agents.lease_min_ms) + " (lease_min_ms) to " +
                                  std::to_string(agents.lease_max_ms) + " (lease_max_ms)";
        if (agents.lease_min_ms > agents.lease_max_ms) {
            findings_.add(SectionKind::agents,
                          "lease_min_ms",
                          "above lease_max_ms",
                          "up to " + std::to_string(agents.lease_max_ms));
        } else if (agents.lease_default_ms < agents.lease_min_ms ||
                   agents.lease_default_ms > agents.lease_max_ms) {
            findings_.add(SectionKind::agents,
                          "lease_default_ms",
                          "not between lease_min_ms and lease_max_ms",
                          range);
        }
        if (agents.agents_per_port_max > agents.agents_max) {
            findings_.add(SectionKind::agents,
                          "agents_per_port_max",
                          "above agents_max",
                          "up to " + std::to_string(agents.agents_max));
        }
        const std::size_t fixed = config_.static_agents.size() + config_.routes.size();
        if (fixed > agents.agents_max) {
            findings_.add(
                SectionKind::agents,
                "agents_max",
                "fewer than the " + std::to_string(fixed) + " [agent] and [route] sections",
                "at least " + std::to_string(fixed));
        }
    }

    void check_lookup() {
        const LookupConfig& lookup = config_.lookup;
        if (findings_.is_broken(SectionKind::lookup)) {
            return;
        }
        check_ttl("local_ttl_ms", lookup.local_ttl_ms);
        check_ttl("remote_ttl_ms", lookup.remote_ttl_ms);
        if (!lookup.cache_kb && config_.eal.memory_mb == 0 &&
            !findings_.is_broken(SectionKind::eal)) {
            findings_.add(SectionKind::lookup,
                          "cache_kb",
                          "auto needs a fixed memory size in [eal] memory_mb",
                          "a number, or auto with memory_mb set");
        }
    }

    void check_ttl(std::string_view key, std::uint32_t ttl_ms) {
        if (ttl_ms != 0 && ttl_ms < CacheLifetimes::kMinMs) {
            findings_.add(SectionKind::lookup,
                          key,
                          "shorter than the clock tick of the cache",
                          "0 (not cached), or " + std::to_string(CacheLifetimes::kMinMs) + " to " +
                              std::to_string(CacheLifetimes::kMaxMs));
        }
    }

    void check_neighbours() {
        const NeighboursConfig& neighbours = config_.neighbours;
        if (!findings_.is_broken(SectionKind::neighbours) &&
            neighbours.held_per_neighbour > neighbours.held_max) {
            findings_.add(SectionKind::neighbours,
                          "held_per_neighbour",
                          "above held_max",
                          "up to " + std::to_string(neighbours.held_max));
        }
    }

    void check_port(std::size_t index) {
        const PortConfig& port = config_.ports[index];
        if (port.mtu < kMtuIpv6Min && has_family(port, Family::ipv6)) {
            fail(port,
                 "mtu",
                 "too small for IPv6",
                 std::to_string(kMtuIpv6Min) + " to 9000 bytes, or only IPv4 addresses");
        }
        check_port_workers(port);
        if (has_prefixes(port)) {
            check_addresses(port, index);
            check_site_keys(config_, index, findings_);
        }
    }

    void check_port_workers(const PortConfig& port) {
        const unsigned workers = config_.dataplane.workers;
        if (findings_.is_broken(SectionKind::dataplane)) {
            return;
        }
        std::unordered_set<unsigned> seen;
        for (const unsigned worker : port.workers) {
            if (worker >= workers) {
                fail(port,
                     "workers",
                     "there is no worker " + std::to_string(worker),
                     "0 to " + std::to_string(workers - 1) +
                         ", because [dataplane] workers = " + std::to_string(workers));
                return;
            }
            if (!seen.insert(worker).second) {
                fail(port,
                     "workers",
                     "worker " + std::to_string(worker) + " is listed twice",
                     "each worker once");
                return;
            }
        }
    }

    // Prefixes of two ports must not overlap, or the port of a host would be ambiguous. Within
    // one port this is harmless. The link-local prefix is on every link, and a service address may
    // be on every edge port.
    void check_addresses(const PortConfig& port, std::size_t index) {
        for (std::size_t i = 0; i < port.addresses.size(); ++i) {
            const Prefix& own = port.addresses[i];
            if (is_network_or_broadcast(own, own.address)) {
                fail(port,
                     "addresses",
                     own.to_text() + " is the network or broadcast address",
                     "a host address in this network");
            }
            for (std::size_t j = 0; j < i; ++j) {
                if (port.addresses[j].address == own.address) {
                    fail(port,
                         "addresses",
                         own.address.to_text() + " is listed twice",
                         "each address once");
                }
            }
            for (std::size_t other = 0; other < index; ++other) {
                check_overlap(port, own, config_.ports[other]);
            }
        }
    }

    void check_overlap(const PortConfig& port, const Prefix& own, const PortConfig& other) {
        const auto serves = [&own](const PortConfig& at) {
            return std::ranges::count(service_addresses(at), own.address) > 0;
        };
        if (broken(other) || !has_prefixes(other) || (serves(port) && serves(other))) {
            return;
        }
        for (const Prefix& theirs : other.addresses) {
            const bool same_host = theirs.address == own.address;
            const bool overlap = own.contains(theirs.address) || theirs.contains(own.address);
            if (same_host || (overlap && !is_link_local(own.address))) {
                fail(port,
                     "addresses",
                     own.to_text() + " overlaps " + theirs.to_text() + " of [port " + other.name +
                         "]",
                     "a separate network for each port");
                return;
            }
        }
    }

    const Config& config_;
    Findings& findings_;
};

void check_metrics_names(const Config& config, Findings& findings) {
    for (const std::string& text : config.capabilities.metrics_names) {
        const bool is_valid =
            text.find_first_of("*?[") == std::string::npos
                ? routing::is_capability_name(text)
                : routing::read_pattern(routing::PatternKind::glob, text).has_value();
        if (!is_valid) {
            findings.add(SectionKind::capabilities,
                         "metrics_names",
                         "'" + text + "' is not a capability name or glob",
                         "lower-case names or globs, as in vision/ocr, tools/*");
            return;
        }
    }
}

// Checks the memory last, when the configuration is valid otherwise.
void check_memory(const Config& config, Findings& findings) {
    const MemoryPlan plan = plan_memory(config);
    const auto fits = check_plan(config, plan);
    if (!fits) {
        const bool mbufs = plan.frame_mbufs < plan.mbufs_min();
        findings.add(mbufs ? findings.line_of(SectionKind::dataplane, "mbufs")
                           : findings.line_of(SectionKind::eal, "memory_mb"),
                     "",
                     fits.error());
    }
}

}  // namespace

void check_together(const Config& config, Findings& findings) {
    check_port_devices(config, findings);
    check_socket_ports(config, findings);
    Checker(config, findings).run();
    check_references(config, findings);
    check_cluster(config, findings);
    check_metrics_names(config, findings);
    check_ignored_advice(config, findings);
    if (findings.empty()) {
        check_memory(config, findings);
    }
}

}  // namespace posthaste::controlplane
