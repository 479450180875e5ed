// SPDX-License-Identifier: BSD-3-Clause
// BackupModule: has the command `backup`. Control thread only.
#pragma once

#include "controlplane/cluster/cluster.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/module.h"
#include "controlplane/store/store_module.h"

namespace posthaste::controlplane {

class BackupModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        StoreModule& store;
        Cluster* cluster;  // null: this router is in none
    };

    static const ModuleInterface kInterface;

    explicit BackupModule(const Parts& parts) : parts_(parts) {}

    // backup_stream.h has the answers. refused: there is neither a store nor a keyring, the store
    // fails, or another backup runs.
    [[nodiscard]] Reply begin_backup(const Arguments& arguments);

  private:
    Parts parts_;
};

}  // namespace posthaste::controlplane
