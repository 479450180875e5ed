// SPDX-License-Identifier: BSD-3-Clause
// AdminModule: passes each command to the module that has it, and has the commands about the
// process itself. Control thread only.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "controlplane/admin/change_log.h"
#include "controlplane/command/event_log.h"
#include "controlplane/core/catalog.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/module.h"
#include "controlplane/core/modules.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class AdminModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        const Catalog& catalog;
        const Modules& modules;
        EventLog& events;
        const routing::Rib& rib;
    };

    static const ModuleInterface kInterface;

    explicit AdminModule(const Parts& parts) : parts_(parts) {}

    void begin_drain(std::uint64_t /*now_ms*/) override { draining_ = true; }

    // Runs the command that `words` name, after its arguments were checked. The log has the
    // commands that change something, with their caller.
    [[nodiscard]] Reply execute(std::span<const std::string> words,
                                const NamedValues& named,
                                const Caller& caller);

    // A new process waits for the ports.
    [[nodiscard]] bool hands_over() const noexcept { return hands_over_; }

    [[nodiscard]] Reply follow_events(const Arguments& arguments);

    [[nodiscard]] Outcome help(const std::vector<std::string>& words) const {
        return help_of(parts_.catalog.commands(), words);
    }

    [[nodiscard]] Outcome tree() { return describe_commands(parts_.catalog.commands(), names()); }

    // [{time, level, message}], oldest first
    [[nodiscard]] Outcome show_log(unsigned count);

    // {name: of this router, version, dpdk, wire_version, pid, state: "running"|"draining",
    // uptime_ms, routing_table_version}
    [[nodiscard]] Outcome show_version();

    // {pid}: the process that ends, so that a new one can take over.
    [[nodiscard]] Outcome hand_over();

  private:
    // The ports and routers of the configuration, or the running policies, in their order.
    [[nodiscard]] Names names() const;

    Parts parts_;
    ChangeRate change_rate_;
    bool draining_ = false;
    bool hands_over_ = false;
};

}  // namespace posthaste::controlplane
