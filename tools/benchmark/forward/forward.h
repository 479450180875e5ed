// SPDX-License-Identifier: BSD-3-Clause
// The forwarding benchmark: workers between net_null ports, in this process.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace posthaste::tools {

struct ForwardOptions {
    std::uint32_t agents = 1'000'000;
    std::optional<double> seconds;
    unsigned repeat = 7;
    std::string ini;  // empty: the defaults
    std::string traffic = "messages";
    std::vector<std::string> variants;  // their names, or "all"
    unsigned workers = 1;
    std::optional<unsigned> burst;
    std::optional<unsigned> payload;
    std::string ingress = "edge";
    std::string egress = "edge";
    unsigned ip = 4;
    std::string senders = "one";
    std::string testpmd = "dpdk-testpmd";  // "off": without
    std::string l3fwd = "off";
    std::string reference_worker;     // forward-worker of another build; empty: without
    unsigned vector_lanes = 0;        // 0: the most that the CPU has
    unsigned counted_frames = 1'000;  // for the instructions; 0: no count
    unsigned core = 0;
    std::string address = "agent";  // or any, all: to capabilities, beside agents
    std::string strategy = "sticky";
    std::uint32_t capabilities = 1'000;
    std::uint32_t providers = 0;  // of each; 0: 1 000 for any, 16 for all, 100 for requests
    std::string record;           // a folder: write the files for a replay instead of measuring
    // Six times the entries of the flow cache. It has then forgotten a request when that returns.
    std::uint32_t replay_frames = 786'432;
    bool identity = false;
    bool hugepages = false;
    bool overload = false;
    bool one_priority = false;
    bool json = false;
    std::string nic_model = "auto";      // or off, throughput, full; run_forward() resolves "auto"
    std::vector<unsigned> rx_rings{};    // empty: each build's default for NICs
    std::vector<unsigned> pauses_us{};   // empty: no pause
    unsigned trial_ms = 0;               // 0: one slice
    std::string checksums = "software";  // or nic
    std::vector<std::uint32_t> sizes{};  // further numbers of agents
    std::string access{};  // only in forward-worker: see access_of(). Empty: as `ini` gives it

    [[nodiscard]] bool has_requests() const { return traffic == "requests" || !variants.empty(); }
};

// Adds the command. Parsing writes to `options`, which must outlive it.
void add_forward(CLI::App& app, ForwardOptions& options);

// Returns the printed report. Starts EAL, so it can run once per process.
[[nodiscard]] std::expected<std::string, std::string> run_forward(const ForwardOptions& options);

}  // namespace posthaste::tools
