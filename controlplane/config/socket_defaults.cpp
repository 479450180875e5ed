// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/socket_defaults.h"

#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <string>

#include "controlplane/config/config_findings.h"
#include "controlplane/files/user_folder.h"

namespace posthaste::controlplane {

namespace {

constexpr std::uint32_t kSocketIdleSleepUs = 50;
constexpr std::uint32_t kSocketAgentsMax = 10'000;
// Each one wakes the worker and costs it some system calls.
constexpr std::uint32_t kSocketHeartbeatsPerSecond = 1'000;

// The service and root keep the system's folder.
std::string usable_run_dir(const std::string& of_system) {
    const std::string parent = std::filesystem::path(of_system).parent_path();
    const bool is_usable = access(of_system.c_str(), W_OK | X_OK) == 0 ||
                           (errno == ENOENT && access(parent.c_str(), W_OK | X_OK) == 0);
    return is_usable ? of_system : choose_user_folder().value_or(of_system);
}

}  // namespace

void apply_socket_defaults(Config& config, const Findings& findings) {
    if (!has_only_sockets(config)) {
        return;
    }
    const auto is_unset = [&findings](SectionKind section, std::string_view key) {
        return !findings.has_key(findings.line_of(section), key);
    };
    if (is_unset(SectionKind::system, "run_dir")) {
        config.system.run_dir = usable_run_dir(config.system.run_dir);
    }
    if (is_unset(SectionKind::eal, "hugepages")) {
        config.eal.hugepages = false;
    }
    // Who lists a core for each thread wants them apart.
    if (is_unset(SectionKind::eal, "share_cores")) {
        config.eal.share_cores = config.eal.cores.size() != config.dataplane.workers + 1;
    }
    if (is_unset(SectionKind::dataplane, "idle_sleep_us")) {
        config.dataplane.idle_sleep_us = kSocketIdleSleepUs;
    }
    if (is_unset(SectionKind::agents, "agents_max")) {
        config.agents.agents_max = kSocketAgentsMax;
    }
    if (is_unset(SectionKind::agents, "heartbeats_per_second")) {
        config.agents.heartbeats_per_second = kSocketHeartbeatsPerSecond;
    }
}

}  // namespace posthaste::controlplane
