// SPDX-License-Identifier: BSD-3-Clause
// VlanHandoff: the handoff rings of ports that are additional VLANs on a parent's device. They
// share the parent's transmit queues. If they shared its rings too, their frames would be counted
// for the wrong port.
#pragma once

#include <span>
#include <string>
#include <tl/expected.hpp>
#include <vector>

#include "dataplane/ports/port.h"

namespace posthaste::dataplane {

class VlanHandoff {
  public:
    VlanHandoff() = default;

    ~VlanHandoff() { clear(); }

    VlanHandoff(const VlanHandoff&) = delete;
    VlanHandoff& operator=(const VlanHandoff&) = delete;

    // Replaces each ring of `workers` by a new one. Workers that shared a ring share the new one.
    [[nodiscard]] tl::expected<void, std::string> renew(std::span<TxAssignment> workers);
    // Frees the rings and their frames. No lcore may use them.
    void clear() noexcept;

  private:
    std::vector<rte_ring*> rings_;
};

}  // namespace posthaste::dataplane
