// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/queue_owners.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "controlplane/config/joined.h"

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

void spread_queues(Config& config) {
    const unsigned workers = config.dataplane.workers;
    // The workers that a port can choose from; 0: it needs all of its own.
    const auto choices = [workers](const PortConfig* port) -> std::size_t {
        const std::size_t allowed = port->workers.empty() ? workers : port->workers.size();
        return port->queues < allowed ? allowed : 0;
    };
    std::vector<PortConfig*> ports;
    for (PortConfig& port : config.ports) {
        if (port.parent.empty()) {
            ports.push_back(&port);
        }
    }
    std::ranges::stable_sort(ports, {}, [&choices](const PortConfig* port) {
        return std::pair(choices(port), port->workers.size());
    });
    std::vector<unsigned> load(workers);
    for (PortConfig* const port : ports) {
        if (choices(port) > 0) {
            if (port->workers.empty()) {
                port->workers.resize(workers);
                std::iota(port->workers.begin(), port->workers.end(), 0U);
            }
            std::ranges::sort(port->workers, {}, [&load](unsigned worker) {
                return std::pair(load[worker], worker);
            });
            port->workers.resize(port->queues);
        }
        for (std::uint16_t queue = 0; queue < port->queues; ++queue) {
            ++load[owner_of(*port, queue, workers)];
        }
    }
}

std::string workers_without_queue(const Config& config) {
    const unsigned workers = config.dataplane.workers;
    std::vector<bool> has_queue(workers, false);
    for (const PortConfig& port : config.ports) {
        for (std::uint16_t queue = 0; port.parent.empty() && queue < port.queues; ++queue) {
            has_queue[owner_of(port, queue, workers)] = true;
        }
    }
    std::vector<std::string> numbers;
    for (unsigned worker = 0; worker < workers; ++worker) {
        if (!has_queue[worker]) {
            numbers.push_back(std::to_string(worker));
        }
    }
    if (numbers.empty()) {
        return {};
    }
    const bool one = numbers.size() == 1;
    return (one ? "worker " : "workers ") + joined(numbers) + (one ? " has" : " have") +
           " no receive queue and stays idle; raise queues of a port, or lower [dataplane] "
           "workers";
}

}  // namespace posthaste::controlplane
