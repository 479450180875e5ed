// SPDX-License-Identifier: BSD-3-Clause
// posthaste-gate: lets agents reach a router by WebSocket and TLS. It needs no DPDK.
#include "tools/gate/gate.h"
#include "tools/link/base/log.h"
#include "tools/link/base/process.h"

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

tl::expected<void, std::string> run(Options options) {
    if (const char* const missing = websocket_load()) {
        return tl::unexpected<std::string>(missing);
    }
    std::optional<Certificates> certificates;
    if (!options.cert_file.empty()) {
        auto read = Certificates::read(options);
        if (!read) {
            return tl::unexpected(read.error());
        }
        certificates = std::move(*read);
    }
    if (options.only_checks) {
        return {};
    }
    fit_descriptors(options);
    return Gate(options, std::move(certificates)).run();
}

}  // namespace
}  // namespace posthaste::gate

int main(int count, char** words) {
    posthaste::link::program_name = "posthaste-gate";
    const auto options = posthaste::gate::parse_options(count, words);
    if (!options) {
        return options.error();
    }
    const auto done = posthaste::gate::run(*options);
    if (!done) {
        posthaste::link::say(done.error());
    }
    return done ? 0 : 1;
}
