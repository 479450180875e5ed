// SPDX-License-Identifier: BSD-3-Clause
// Gives the addresses of an edge port their numbers; see routing/frame/port_sources.h. Pure.
#pragma once

#include <cstdint>

#include "controlplane/config/config.h"
#include "routing/frame/port_sources.h"

namespace posthaste::controlplane {

// Addresses keep the numbers that they have in `before`. New ones get the lowest free numbers:
// first a shared address, then service addresses, then the others. So most agents use number 0,
// which is the cheapest to forward to.
[[nodiscard]] routing::PortSources number_sources(const PortConfig& port,
                                                  const routing::PortSources& before = {});

// Endpoint::source of an agent that has not registered.
[[nodiscard]] std::uint8_t source_for_static_agent(const PortConfig& port, routing::Family family);

}  // namespace posthaste::controlplane
