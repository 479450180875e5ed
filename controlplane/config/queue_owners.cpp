// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/queue_owners.h"

#include <algorithm>

namespace posthaste::controlplane {

unsigned owner_of(const PortConfig& port, std::uint16_t queue, unsigned workers) {
    if (port.workers.empty()) {
        return queue % workers;
    }
    std::vector<unsigned> allowed = port.workers;
    std::ranges::sort(allowed);
    allowed.erase(std::unique(allowed.begin(), allowed.end()), allowed.end());
    return allowed[queue % allowed.size()];
}

std::string workers_without_queue(const Config& config) {
    const unsigned workers = config.dataplane.workers;
    std::vector<bool> has_queue(workers, false);
    for (const PortConfig& port : config.ports) {
        for (std::uint16_t queue = 0; port.parent.empty() && queue < port.queues; ++queue) {
            has_queue[owner_of(port, queue, workers)] = true;
        }
    }
    std::string numbers;
    for (unsigned worker = 0; worker < workers; ++worker) {
        if (!has_queue[worker]) {
            numbers += (numbers.empty() ? "" : ", ") + std::to_string(worker);
        }
    }
    if (numbers.empty()) {
        return {};
    }
    const bool one = numbers.find(',') == std::string::npos;
    return (one ? "worker " : "workers ") + numbers + (one ? " has" : " have") +
           " no receive queue and stays idle; raise queues of a port, or lower [dataplane] "
           "workers";
}

}  // namespace posthaste::controlplane
