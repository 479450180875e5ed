// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/core/modules.h"

#include <algorithm>
#include <cstddef>

#include "controlplane/core/module_interface.h"

namespace posthaste::controlplane {

const ModuleInterface Module::kInterface{};

Modules::~Modules() {
    while (!all_.empty()) {
        all_.pop_back();
    }
}

Module* Modules::find(const ModuleInterface& interface) const {
    const auto at = std::ranges::find(interfaces_, &interface);
    return at == interfaces_.end() ? nullptr
                                   : all_[static_cast<std::size_t>(at - interfaces_.begin())].get();
}

bool Modules::poll(Phase phase, std::uint64_t now_ms) const {
    bool more = false;
    for (const auto& [module, part] : polled_[static_cast<std::size_t>(phase)]) {
        const CycleWatch::Span span(cycles_, part);
        more = module->poll(phase, now_ms) || more;
    }
    return more;
}

}  // namespace posthaste::controlplane
