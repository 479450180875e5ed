// SPDX-License-Identifier: BSD-3-Clause
// posthaste-gate: lets agents reach a router by WebSocket and TLS. It needs no DPDK.
#include <algorithm>
#include <fstream>

#include "tools/daemon/log.h"
#include "tools/daemon/process.h"
#include "tools/gate/gate.h"
#include "tools/gate/listen_check.h"

namespace posthaste::gate {
namespace {

// Each connection has two descriptors, and one that opens or closes has one.
void fit_descriptors(Options& options) {
    constexpr std::size_t kOthers = 100;
    const std::size_t wanted = 2 * options.connections_max + options.handshakes_max + kOthers;
    const std::size_t allowed = link::prepare_process(wanted);
    if (allowed < wanted) {
        const std::size_t room = std::max(allowed, 2 * kOthers) - kOthers;
        options.handshakes_max = std::min(options.handshakes_max, room / 4);
        options.connections_max =
            std::min(options.connections_max, (room - options.handshakes_max) / 2);
        link::say("the limit of open files allows only " +
                  link::counted(options.connections_max, "connection") + "; raise it to " +
                  std::to_string(wanted));
    }
}

// A connection to a remote router needs one UDP port.
void report_port_limit(const Options& options) {
    std::size_t first = 0;
    std::size_t last = 0;
    const auto is_local = [](const link::HostAndPort& router) {
        return router.host.starts_with("127.") || router.host == "localhost";
    };
    if (std::ranges::all_of(options.routers, is_local) ||
        !(std::ifstream("/proc/sys/net/ipv4/ip_local_port_range") >> first >> last)) {
        return;
    }
    if (const std::size_t ports = last - first + 1; ports < options.connections_max) {
        link::say("the UDP port range allows at most " + link::counted(ports, "connection") +
                  "; to raise the limit, widen net.ipv4.ip_local_port_range");
    }
}

int fail(const std::string& text, int status) {
    link::say(text);
    return status;
}

int run(Options options) {
    if (const char* const missing = websocket_load()) {
        return fail(missing, 1);
    }
    std::optional<Certificates> certificates;
    if (!options.cert_file.empty()) {
        auto read = Certificates::read(options);
        if (!read) {
            return fail(read.error(), kWrongUsage);
        }
        certificates = std::move(*read);
    }
    if (options.only_checks) {
        const auto usable = check_listeners(options);
        return usable ? 0 : fail(usable.error(), 1);
    }
    fit_descriptors(options);
    report_port_limit(options);
    const auto done = Gate(options, std::move(certificates)).run();
    return done ? 0 : fail(done.error(), 1);
}

}  // namespace
}  // namespace posthaste::gate

int main(int count, char** words) {
    posthaste::link::program_name = "posthaste-gate";
    const auto options = posthaste::gate::parse_options(count, words);
    return options ? posthaste::gate::run(*options) : options.error();
}
