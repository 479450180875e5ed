// SPDX-License-Identifier: BSD-3-Clause
// The calls into the router that differ between this tree and earlier releases.
// rival_builds.py defines POSTHASTE_REFERENCE_RELEASE when it compiles for release 0.2.0.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>

#include "controlplane/config/tenant_rules.h"
#include "controlplane/rate_limits/rate_sections.h"
#include "controlplane/workers/worker_options.h"
#include "dataplane/worker.h"
#include "routing/access/ways_back.h"
#include "tools/benchmark/forward/scenario.h"

#ifndef POSTHASTE_REFERENCE_RELEASE
#include "dataplane/burst/fabric_sources.h"
#include "dataplane/stages/cache_samples.h"
#include "routing/lookup/cache_admission.h"
#include "routing/pattern/name_owners.h"
#endif

namespace posthaste::tools {

// The receive ring of a NIC. Up to release 1.1.0, NICs had no default of their own.
template <typename DataplaneConfig>
[[nodiscard]] unsigned nic_ring_frames(const DataplaneConfig& config) noexcept {
    if constexpr (requires { config.nic_rx_descriptors(); }) {
        if (config.rx_descriptors == DataplaneConfig{}.rx_descriptors) {
            return config.nic_rx_descriptors();
        }
    }
    return config.rx_descriptors;
}

// As for an Intel NIC. Up to release 1.2.0, workers never asked.
template <typename DeviceQueues>
void allow_descriptor_status(DeviceQueues& queues, bool is_allowed) noexcept {
    if constexpr (requires { queues.has_descriptor_status; }) {
        queues.has_descriptor_status = is_allowed;
    }
}

// Up to release 1.3.0, there was no key for it.
template <typename AgentsConfig>
[[nodiscard]] std::size_t reply_permission_entries(const AgentsConfig& agents) noexcept {
    if constexpr (requires { agents.reply_permissions_max; }) {
        return reply_permissions_of(agents);
    }
    return routing::WaysBack::entries_for(agents.agents_max);
}

// Priority caps came with release 1.2.0, and workers check exclusive names since 1.1.0.
template <typename Config, typename ForwardingState>
void add_caps_and_owners(const Config& config,
                         routing::TenantSlots& slots,
                         ForwardingState& state) {
    if constexpr (requires { state.priority_caps; }) {
        state.priority_caps = priority_caps_of(config, slots);
    }
    if constexpr (requires { state.name_owners; }) {
        using NameOwners = typename decltype(state.name_owners)::element_type;
        if (auto names = exclusive_names_of(config.tenants, true); !names.empty()) {
            state.name_owners = std::make_shared<NameOwners>(std::move(names), slots);
        }
    }
}

// Does nothing in a release without priority caps.
template <typename TenantConfig>
void cap_at_low_priority(TenantConfig& tenant) noexcept {
    if constexpr (requires { tenant.priority_max; }) {
        tenant.priority_max = decltype(tenant.priority_max)::low;
    }
}

// What a worker reads.
struct WorkerTables {
    routing::Published<dataplane::ForwardingState>& forwarding;
    routing::Fib& fib;
    const routing::ProviderSets& sets;
    routing::QsbrDomain& qsbr;
};

#ifndef POSTHASTE_REFERENCE_RELEASE

[[nodiscard]] inline std::unique_ptr<dataplane::Worker> make_worker(
    const Scenario& scenario, dataplane::WorkerOptions options, const WorkerTables& tables) {
    options.vector_lanes = scenario.vector_lanes;
    return std::make_unique<dataplane::Worker>(
        options, tables.forwarding, tables.fib, tables.sets, tables.qsbr);
}

// Fabric ports then take frames only from this address, as in a cluster.
inline void admit_only(const routing::IpAddress& router, dataplane::ForwardingState& state) {
    const auto sources =
        std::make_shared<dataplane::FabricSources>(routing::RouterMask::kRoutersMax, 1);
    sources->add(sources->key_of(router));
    state.fabric_sources = sources;
}

// Fills a partial route table from a worker's samples, as the control thread does.
class SampledAdmission {
  public:
    explicit SampledAdmission(routing::Fib& fib) : admission_(fib) {}

    void turn(dataplane::Worker& worker,
              const controlplane::LookupConfig& config,
              std::uint64_t now_ms) {
        admission_.set_lifetimes(
            {.local_ms = config.local_ttl_ms, .remote_ms = config.remote_ttl_ms});
        std::array<dataplane::RouteUse, 256> uses;
        while (const unsigned count = worker.sample_ring().pop(uses)) {
            dataplane::pass_cache_samples(std::span(uses).first(count), admission_, now_ms);
        }
        admission_.turn(now_ms);
    }

  private:
    routing::CacheAdmission admission_;
};

#else

// Null if there is no memory for its route cache.
[[nodiscard]] inline std::unique_ptr<dataplane::Worker> make_worker(
    const Scenario& scenario, const dataplane::WorkerOptions& options, const WorkerTables& tables) {
    const controlplane::MemoryPlan plan = controlplane::plan_memory(scenario.config);
    auto resolver = routing::Resolver::create(
        tables.fib, controlplane::resolver_options(scenario.config, plan));
    if (resolver == nullptr) {
        return nullptr;
    }
    return std::make_unique<dataplane::Worker>(
        options, tables.forwarding, tables.fib, tables.sets, tables.qsbr, std::move(resolver));
}

// Its fabric ports take all frames.
inline void admit_only(const routing::IpAddress&, dataplane::ForwardingState&) {}

// The workers of that release fill their own caches.
struct SampledAdmission {
    explicit SampledAdmission(routing::Fib&) {}

    void turn(dataplane::Worker&, const controlplane::LookupConfig&, std::uint64_t) {}
};

#endif

}  // namespace posthaste::tools
