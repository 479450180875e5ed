// SPDX-License-Identifier: BSD-3-Clause
// CyclesModule: reports the longest cycles of the control thread. Control thread only.
#pragma once

#include "controlplane/command/outcome.h"
#include "controlplane/core/cycle_watch.h"
#include "controlplane/core/module.h"

namespace posthaste::controlplane {

class CyclesModule final : public Module {
  public:
    struct Parts {
        CycleWatch& cycles;
    };

    static const ModuleInterface kInterface;

    explicit CyclesModule(const Parts& parts) : parts_(parts) {}

    void report(Json& snapshot) override;

    // {longest_us: processor time, module: it took most of that cycle, modules: [{module,
    // longest_us}], longest first}, since the start or the last `reset`.
    [[nodiscard]] Outcome show_cycles(bool reset);

  private:
    Parts parts_;
};

}  // namespace posthaste::controlplane
