// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/core/catalog.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

Catalog::Catalog(std::vector<const ModuleInterface*> interfaces)
    : interfaces_(std::move(interfaces)) {
    std::vector<MetricGroup> groups;
    for (const ModuleInterface* const interface : interfaces_) {
        commands_.insert(commands_.end(), interface->commands.begin(), interface->commands.end());
        groups.insert(groups.end(), interface->metrics.begin(), interface->metrics.end());
        kinds_.insert(kinds_.end(), interface->findings.begin(), interface->findings.end());
        if (interface->health != nullptr) {
            checks_.push_back(interface->health);
        }
    }
    std::ranges::sort(commands_, {}, &Command::path);
    std::ranges::stable_sort(groups, {}, &MetricGroup::rank);
    for (const MetricGroup& group : groups) {
        metrics_.insert(metrics_.end(), group.metrics.begin(), group.metrics.end());
    }
}

const ModuleInterface& Catalog::interface_of(const Command& command) const {
    return **std::ranges::find_if(interfaces_, [&command](const ModuleInterface* interface) {
        return std::ranges::count(interface->commands, command.path, &Command::path) > 0;
    });
}

}  // namespace posthaste::controlplane
