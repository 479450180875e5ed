// SPDX-License-Identifier: BSD-3-Clause
// Rig: a router without its control thread, in this process: two net_null ports, the tables, and a
// worker and a frame generator for each kind of traffic. One thread does everything.
#pragma once

#include <array>
#include <cstdint>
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
#include "routing/lookup/fib.h"
#include "tools/benchmark/generator.h"

namespace posthaste::tools {

struct RigOptions {
    std::uint32_t agents = 1'000'000;
    unsigned burst = dataplane::kBurstMax;  // frames received at once
    unsigned payload = 0;
    bool edge = true;     // ingress is an edge port; otherwise a fabric port
    bool remote = false;  // the receivers are at another router, and egress is a fabric port
    bool ipv6 = false;
    bool many_senders = false;  // see GeneratorOptions
    bool identity = false;      // also Traffic::keyed and Traffic::tagged
    // If not `agent`, there are also frames to capabilities, each with this many providers.
    routing::Addressing addressing = routing::Addressing::agent;
    routing::Strategy strategy = routing::Strategy::sticky;
    std::uint32_t capabilities = 1'000;
    std::uint32_t providers = 1'000;

    // To any provider, there are also frames to names that only patterns match: as many names, with
    // as many providers.
    [[nodiscard]] bool matched_names() const noexcept {
        return addressing == routing::Addressing::capability_any;
    }

    // Entries in the table for capabilities.
    [[nodiscard]] std::uint32_t capability_entries() const noexcept {
        return matched_names() ? 2 * capabilities : capabilities;
    }
};

// Kinds of frames: to agents; to capabilities offered by name, with an open or a new conversation;
// to capabilities matched by a pattern. The last ones carry the name. Then frames to
// agents from a port that demands keys, and from one that demands tags.
enum class Traffic : std::uint8_t { agents, offered, offered_anew, matched, keyed, tagged };
inline constexpr std::array kTrafficNames = {
    "agents", "offered", "offered_anew", "matched", "keyed", "tagged"};

class Rig {
  public:
    static constexpr std::uint16_t kIngress = 0;
    static constexpr std::uint16_t kEgress = 1;

    // Memory that EAL needs for a rig.
    [[nodiscard]] static std::uint64_t eal_bytes(const RigOptions& options);
    [[nodiscard]] static tl::expected<std::unique_ptr<Rig>, std::string> open(
        const RigOptions& options);
    ~Rig();
    Rig(const Rig&) = delete;
    Rig& operator=(const Rig&) = delete;

    struct Turned {
        std::uint64_t frames = 0;  // sent
        std::uint64_t cycles = 0;
    };

    // Runs the whole worker for `cycles` of the TSC.
    [[nodiscard]] Turned forward(std::uint64_t cycles, Traffic traffic) noexcept;
    // Receives and sends, with nothing in between. The generator writes the headers on receive.
    [[nodiscard]] Turned pass(std::uint64_t cycles) noexcept;
    // Runs only the generator, on the same few mbufs.
    [[nodiscard]] Turned generate(std::uint64_t cycles) noexcept;

    // The instructions that the worker executes for each frame, less those of pass().
    [[nodiscard]] double own_instructions(Traffic traffic);

    // Checks that every received frame was sent, and that all mbufs are free. Afterwards only the
    // destructor may be called.
    [[nodiscard]] tl::expected<void, std::string> close();

    [[nodiscard]] const dataplane::WorkerCounters& counters(Traffic traffic) const noexcept {
        return subjects_[static_cast<std::size_t>(traffic)].worker->counters();
    }

    [[nodiscard]] unsigned frame_bytes() const noexcept { return filling_->frame_bytes(); }

  private:
    // Each kind of frames has its own worker, and so its own counters. Null if there are no such
    // frames.
    struct Subject {
        std::unique_ptr<Generator> generator;
        std::unique_ptr<dataplane::Worker> worker;
    };

    explicit Rig(const RigOptions& options);
    unsigned pass_burst() noexcept;
    tl::expected<void, std::string> open_ports();
    tl::expected<void, std::string> fill_table();
    tl::expected<void, std::string> fill_capabilities();
    tl::expected<void, std::string> start();
    [[nodiscard]] std::unique_ptr<const dataplane::ForwardingState> state_for(
        Traffic traffic) const;
    [[nodiscard]] routing::FibEntry route(std::uint32_t number) const noexcept;

    RigOptions options_;
    std::array<Subject, kTrafficNames.size()> subjects_;  // by Traffic
    Generator* filling_ = nullptr;                        // the generator in use
    routing::QsbrDomain qsbr_;
    dataplane::Mempool pool_;
    std::vector<std::unique_ptr<dataplane::Port>> ports_;
    std::unique_ptr<routing::Fib> fib_;
    std::unique_ptr<routing::ProviderSets> sets_;
    // By Traffic.
    std::array<std::unique_ptr<routing::Published<dataplane::ForwardingState>>,
               kTrafficNames.size()>
        forwarding_;
};

}  // namespace posthaste::tools
