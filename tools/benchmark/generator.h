// SPDX-License-Identifier: BSD-3-Clause
// Generator: writes complete frames, Ethernet to Posthaste header, at low cost.
//
// The destinations and their UDP checksums are computed at the start and stored in an array, which
// is then read in order and repeated. To write a frame, it copies a template and replaces two
// fields. So the cost does not depend on the number of agents. One thread.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "routing/base/address.h"
#include "routing/base/agent_id.h"
#include "routing/capability/offer.h"
#include "routing/capability/provider.h"
#include "routing/frame/message.h"
#include "routing/identity/credentials.h"

struct rte_mbuf;

namespace posthaste::tools {

// The id of agent `number`. Ids are evenly distributed.
[[nodiscard]] routing::AgentId agent_id(std::uint64_t number) noexcept;

struct GeneratorOptions {
    routing::Mac source_mac;
    routing::Mac destination_mac;
    routing::IpAddress source;
    routing::IpAddress destination;  // of the same family
    routing::AgentId sender;
    // Each frame comes from another agent: half of the agents send, and the other half receive.
    bool many_senders = false;
    std::uint32_t agents = 1;   // destinations are agents 0 .. agents - 1, at random
    std::uint32_t targets = 0;  // 0: targets_for(agents)
    unsigned payload = 0;       // bytes after the Posthaste header
    bool relayed = false;       // as if sent by another router
    // For frames to capabilities; then `agents` is the number of capabilities.
    routing::Addressing addressing = routing::Addressing::agent;
    routing::Strategy strategy = routing::Strategy::sticky;
    std::uint32_t conversations = 0;  // open, each with one capability; 0: every frame begins one
    // How providers offer the capabilities. If by a pattern, each frame carries the capability's
    // name.
    routing::OfferKind offered = routing::OfferKind::name;
    const routing::SessionKey* tag_key = nullptr;  // of frames to agents; null: no tags
};

// Name and id of capability `number`. Capabilities offered by name differ from those offered by a
// pattern. All names have the same length up to number 99 999 999.
[[nodiscard]] std::string capability_name(std::uint64_t number,
                                          routing::OfferKind offered = routing::OfferKind::name);
[[nodiscard]] routing::AgentId capability_id(std::uint64_t number,
                                             routing::OfferKind offered = routing::OfferKind::name);

// Whether agent `number` is one of many senders.
[[nodiscard]] constexpr bool is_sender(std::uint32_t number) noexcept {
    return number % 2 == 0;
}

// A number of destinations that covers nearly all agents, within limits.
[[nodiscard]] std::uint32_t targets_for(std::uint32_t agents) noexcept;

class Generator {
  public:
    static constexpr std::size_t kHeadBytes = 14 + 20 + 8 + 64;  // over IPv4
    static constexpr std::size_t kNameTlvBytes = 32;  // follows the header if frames carry names

    explicit Generator(const GeneratorOptions& options);

    // Writes the next `count` frames into mbufs.
    void fill(rte_mbuf** frames, std::uint16_t count) noexcept;
    // Writes the next frame, frame_bytes() long.
    void write(std::uint8_t* bytes) noexcept;

    [[nodiscard]] unsigned frame_bytes() const noexcept { return frame_bytes_; }

  private:
    struct Target {
        routing::AgentId agent;
        routing::AgentId sender;
        std::uint16_t checksum;  // as it lies in the frame
        std::uint32_t number;    // of the agent or capability
        std::uint32_t conversation;
    };

    void write_ip(const GeneratorOptions& options);
    void write_template(const GeneratorOptions& options);
    void write_names(const GeneratorOptions& options);
    void draw_targets(const GeneratorOptions& options);
    void add_tags(const routing::SessionKey& key);
    [[nodiscard]] std::uint16_t checksum_of(const Target& target,
                                            std::uint64_t tag = 0) const noexcept;

    std::array<std::uint8_t, 2'048> frame_{};  // to the nil agent, without UDP checksum
    std::uint64_t partial_sum_ = 0;            // over pseudo header and datagram of that
    std::vector<Target> targets_;
    std::vector<std::uint64_t> tags_;  // by target, if frames carry tags
    // By number, if frames carry names.
    using Name = std::array<std::uint8_t, kNameTlvBytes - 2>;
    std::vector<Name> names_;
    std::size_t next_ = 0;
    std::size_t shift_;  // how much longer the headers are than over IPv4
    unsigned head_bytes_;
    unsigned frame_bytes_;
    bool many_senders_;
    bool to_capabilities_;  // each frame has a conversation id
};

}  // namespace posthaste::tools
