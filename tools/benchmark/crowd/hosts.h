// SPDX-License-Identifier: BSD-3-Clause
// Hosts: the addresses of a crowd's agents, the outer headers of their datagrams, and ARP.
//
// The router is 10.1.0.1/16, with the MAC address 02:00:00:00:00:01. The hosts begin at 10.1.1.0.
#pragma once

#include <cstdint>
#include <optional>

#include "tools/benchmark/crowd/datagrams.h"
#include "tools/benchmark/crowd/memif_link.h"

namespace posthaste::tools::crowd {

struct Arrival {
    std::uint32_t agent = 0;
    const routing::WireHeader* header = nullptr;
    routing::ByteView payload;
};

class Hosts final : public Network {
  public:
    // A host has 20 agents, or more if there would be over 50 000 hosts.
    Hosts(MemifLink& link, std::uint32_t agents);

    [[nodiscard]] std::uint32_t count() const { return count_; }

    [[nodiscard]] Room room() override;
    void send(std::uint32_t agent, std::size_t bytes) override;

    // The datagram in the frame, if it is for an agent. It answers ARP.
    [[nodiscard]] std::optional<Arrival> take(FrameBytes frame);

  private:
    void answer_arp(FrameBytes request);

    MemifLink& link_;
    std::uint32_t agents_;
    std::uint32_t count_;
    FrameBytes frame_;  // around the last room
};

}  // namespace posthaste::tools::crowd
