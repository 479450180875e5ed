// SPDX-License-Identifier: BSD-3-Clause
// BondsModule: the command, metrics and health checks about the members of bonds. Control thread
// only.
#pragma once

#include "controlplane/core/module.h"
#include "controlplane/ports/ports.h"

namespace posthaste::controlplane {

class BondsModule final : public Module {
  public:
    struct Parts {
        const Ports& ports;
    };

    static const ModuleInterface kInterface;

    explicit BondsModule(const Parts& parts) : parts_(parts) {}

    void report(Json& snapshot) override;

    // [{port, mode: "lacp"|"active-backup", member: its interface or PCI address, device, state:
    // "active"|"standby"|"negotiating"|"no_partner"|"no_link"|"failed", text: the state as a
    // sentence, up: active or standby, link, link_mbps: number|null, partner: the LACP system of
    // the switch, string|null, partner_key: number|null, partner_port: number|null, failures: times
    // that it went down, received, transmitted, missed, rx_errors, tx_errors}], a row for each
    // member. The counters are those of its device, since the start.
    [[nodiscard]] Outcome show_bonds();

  private:
    Parts parts_;
};

}  // namespace posthaste::controlplane
