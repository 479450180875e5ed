// SPDX-License-Identifier: BSD-3-Clause
// Rig: routers without their control thread, in this process. Each scenario has its own workers and
// generators, built from its Config as the router builds them. The scenarios share net_null
// devices and one pool, and those of one layout share their tables. One scenario runs at a time.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <tl/expected.hpp>
#include <vector>

#include "dataplane/burst/forwarding_state.h"
#include "dataplane/ports/pool.h"
#include "dataplane/ports/port.h"
#include "dataplane/worker.h"
#include "routing/base/published.h"
#include "routing/base/qsbr_domain.h"
#include "tools/benchmark/clocked_ring.h"
#include "tools/benchmark/generator.h"
#include "tools/benchmark/scenario.h"
#include "tools/benchmark/tables.h"

namespace posthaste::tools {

struct RigOptions {
    Population population;
    std::vector<Scenario> scenarios;  // at least one

    // The most that a scenario has. Worker n runs on lcore n.
    [[nodiscard]] unsigned workers() const;
    // Memory that EAL needs for the rig.
    [[nodiscard]] std::uint64_t eal_bytes() const;
};

// The device of an ingress that receives from Rig::ring().
[[nodiscard]] std::string clocked_device();

// The share of the received frames that the fast path took.
[[nodiscard]] double fast_path_share(const dataplane::WorkerCounters& counters) noexcept;

class Rig {
  public:
    [[nodiscard]] static tl::expected<std::unique_ptr<Rig>, std::string> open(RigOptions options);
    Rig(const Rig&) = delete;
    Rig& operator=(const Rig&) = delete;

    struct Turned {
        std::uint64_t frames = 0;  // sent
        std::uint64_t cycles = 0;

        [[nodiscard]] double ns_per_frame() const;
    };

    // Chooses the scenario that the following calls run.
    void select(std::size_t scenario) noexcept;
    // Runs its workers for `cycles` of the TSC.
    Turned forward(std::uint64_t cycles) noexcept;

    // Runs them for a part of that time, since other scenarios have used the processor's caches.
    void warm_up(std::uint64_t cycles) noexcept { forward(cycles / 8); }

    // Runs the first worker until it has no frames left. Its ingress must run empty.
    void run_until_idle() noexcept;
    // Receives and sends, with nothing in between. The generator writes the headers on receive.
    [[nodiscard]] Turned pass(std::uint64_t cycles) noexcept;
    // Runs only the generator, on the same few mbufs.
    [[nodiscard]] Turned generate(std::uint64_t cycles) noexcept;
    // The instructions that the worker executes for each frame, less those of pass().
    [[nodiscard]] double own_instructions();

    // Checks that every received frame was sent, and that all mbufs are free. Frames from ring()
    // may be shed. Afterwards only the destructor may be called.
    [[nodiscard]] tl::expected<void, std::string> close();

    [[nodiscard]] const std::vector<Scenario>& scenarios() const noexcept {
        return options_.scenarios;
    }

    // Of the first worker.
    [[nodiscard]] const dataplane::WorkerCounters& counters(std::size_t scenario) const noexcept {
        return routers_[scenario].workers[0]->counters();
    }

    // Mean of the first scenario.
    [[nodiscard]] unsigned frame_bytes() const noexcept {
        return routers_[0].generators[0]->mean_frame_bytes();
    }

    // Of the selected scenario.
    [[nodiscard]] std::uint16_t egress_ethdev() const noexcept { return selected_->egress; }

    // Only if the ingress of a scenario has clocked_device().
    [[nodiscard]] ClockedRing& ring() noexcept { return *ring_; }

  private:
    struct Router {
        const Scenario* scenario = nullptr;
        Tables* tables = nullptr;
        std::uint16_t ingress = 0;  // ethdev numbers
        std::uint16_t egress = 0;
        std::unique_ptr<routing::Published<dataplane::ForwardingState>> forwarding;
        std::vector<std::unique_ptr<Generator>> generators;  // by worker
        std::vector<std::unique_ptr<dataplane::Worker>> workers;
    };

    explicit Rig(RigOptions options);
    tl::expected<void, std::string> open_devices(const Scenario& scenario);
    tl::expected<Tables*, std::string> tables_for(const Scenario& scenario);
    tl::expected<void, std::string> add_router(const Scenario& scenario);
    tl::expected<void, std::string> publish_state(Router& router);
    Turned run_worker(unsigned id, std::uint64_t cycles) noexcept;
    unsigned pass_burst() noexcept;

    RigOptions options_;
    routing::QsbrDomain qsbr_;
    dataplane::Mempool pool_;
    std::vector<Generator*> filling_;                                  // by receive queue
    std::map<std::string, std::unique_ptr<dataplane::Port>> devices_;  // by device string
    std::unique_ptr<ClockedRing> ring_;
    std::vector<std::unique_ptr<Tables>> tables_;
    std::vector<Router> routers_;  // by scenario
    Router* selected_ = nullptr;
};

}  // namespace posthaste::tools
