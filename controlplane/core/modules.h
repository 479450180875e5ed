// SPDX-License-Identifier: BSD-3-Clause
// Modules: owns the modules of a router, in their order. Control thread only.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "controlplane/core/cycle_watch.h"
#include "controlplane/core/module.h"

namespace posthaste::controlplane {

class Modules {
  public:
    explicit Modules(CycleWatch& cycles) : cycles_(cycles) {}

    Modules(const Modules&) = delete;
    Modules& operator=(const Modules&) = delete;
    // Destroys the last one first, because it may use the earlier ones.
    ~Modules();

    // Its time counts under `name`.
    template <typename Kind>
    Kind& add(std::unique_ptr<Kind> module, std::string_view name) {
        Kind& added = *module;
        all_.push_back(std::move(module));
        interfaces_.push_back(&Kind::kInterface);
        cycle_parts_.push_back(cycles_.add_part(name));
        return added;
    }

    // Null: this router runs without it.
    template <typename Kind>
    [[nodiscard]] Kind* find() const {
        for (const auto& module : all_) {
            if (auto* const found = dynamic_cast<Kind*>(module.get())) {
                return found;
            }
        }
        return nullptr;
    }

    [[nodiscard]] Module* find(const ModuleInterface& interface) const;

    // Polls each module. True: one of them has more to do at once.
    bool poll(Phase phase, std::uint64_t now_ms) const;

    [[nodiscard]] const std::vector<std::unique_ptr<Module>>& all() const noexcept { return all_; }

  private:
    CycleWatch& cycles_;
    std::vector<std::unique_ptr<Module>> all_;
    std::vector<const ModuleInterface*> interfaces_;  // indexed like all_
    std::vector<CycleWatch::Part> cycle_parts_;       // the same
};

}  // namespace posthaste::controlplane
