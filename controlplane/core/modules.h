// SPDX-License-Identifier: BSD-3-Clause
// Modules: owns the modules of a router, in their order. Control thread only.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <type_traits>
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
        static_assert(
            Kind::kPhases.empty() == std::is_same_v<decltype(&Kind::poll), decltype(&Module::poll)>,
            "list the phases of poll() in kPhases");
        Kind& added = *module;
        all_.push_back(std::move(module));
        interfaces_.push_back(&Kind::kInterface);
        const CycleWatch::Part part = cycles_.add_part(name);
        for (const Phase phase : Kind::kPhases) {
            polled_[static_cast<std::size_t>(phase)].push_back({&added, part});
        }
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

    // Polls the modules of the phase. True: one of them has more to do at once.
    bool poll(Phase phase, std::uint64_t now_ms) const;

    [[nodiscard]] const std::vector<std::unique_ptr<Module>>& all() const noexcept { return all_; }

  private:
    struct Polled {
        Module* module;
        CycleWatch::Part part;
    };

    CycleWatch& cycles_;
    std::vector<std::unique_ptr<Module>> all_;
    std::vector<const ModuleInterface*> interfaces_;  // indexed like all_
    std::array<std::vector<Polled>, kPhaseCount> polled_;
};

}  // namespace posthaste::controlplane
