// SPDX-License-Identifier: BSD-3-Clause
// Generator: writes the headers of frames, at a cost that does not depend on the number of agents.
//
// Kinds, agents and UDP checksums are drawn at the start and stored on a tape, 16 bytes a frame.
// The tape is read in order and repeated. Payloads of zeros are not written: the buffers must have
// zeros behind the headers, as if a card had put the payload there. If a kind has text, all
// payloads are written. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "routing/base/agent_id.h"
#include "tools/benchmark/forward/population.h"
#include "tools/benchmark/forward/traffic.h"

struct rte_mbuf;

namespace posthaste::tools {

struct GeneratorOptions {
    Population population;
    Traffic traffic;
    Link link;
    std::uint32_t frames = 0;  // on the tape, at least a burst; 0: tape_frames_for(agents)
    std::uint64_t seed = 0;
    // By the numbers of sender and receiver. Other pairs are drawn again. Empty: all may.
    std::function<bool(std::uint32_t, std::uint32_t)> may_send{};
};

// A length of the tape that covers nearly all agents, within limits.
[[nodiscard]] std::uint32_t tape_frames_for(std::uint32_t agents) noexcept;

class Generator {
  public:
    // Without text, no generator writes beyond this offset.
    static constexpr std::size_t kWrittenBytesMax = sizeof(FrameHead::bytes);
    static constexpr std::size_t kFrameBytesMax = 1'664;

    explicit Generator(const GeneratorOptions& options);

    // Writes the next `count` frames into mbufs. Rewinds first if fewer are left.
    void fill(rte_mbuf** frames, std::uint16_t count) noexcept;
    // The next frame, with its payload.
    [[nodiscard]] std::vector<std::uint8_t> next_frame();

    // Begins the next lap. New conversations get other ids in each lap, unless a tag covers them.
    // Message ids rise within a lap, and begin again with the next one.
    void rewind() noexcept;

    [[nodiscard]] std::size_t frames_left() const noexcept { return tape_.size() - next_; }

    [[nodiscard]] unsigned mean_frame_bytes() const noexcept { return mean_frame_bytes_; }

  private:
    struct Item {
        std::uint32_t to;           // seed of the agent; of a request: its conversation
        std::uint32_t from;         // seed of the agent
        std::uint32_t destination;  // index in destinations_
        std::uint16_t checksum;     // as it lies in the frame
        std::uint16_t form;
    };

    struct Form {
        FrameHead head;
        __m128i agent_mask;      // all ones if the destination is an agent
        std::uint64_t lap_mask;  // all ones if the conversation id has the lap
        // Where tag and digits go. If the frame has none, a place that is overwritten afterwards.
        std::uint16_t tag_at;
        std::uint16_t digits_at;
        std::span<const char> payload;
    };

    void add_forms(const GeneratorOptions& options);
    void draw(const GeneratorOptions& options);
    void seal(const Link& link);
    // `place(i, bytes)` returns the buffer for the i-th frame, which has so many bytes.
    template <std::size_t kOuterBytes, bool kHasTlvs, bool kHasText, typename Place>
    void write_as(unsigned count, Place place) noexcept;
    // Only messages of one kind, over IPv4, without VLAN and TLVs. They are compared with testpmd,
    // which writes nothing, so this has the fewest stores. Conversation and message id stay 0.
    template <typename Place>
    void write_plain(unsigned count, Place place) noexcept;
    template <typename Place>
    void write(unsigned count, Place place) noexcept;

    std::vector<Form> forms_;  // by kind
    // Nil for frames to agents, the router's id, then the ids of the capabilities.
    std::vector<routing::AgentId> destinations_;
    std::vector<std::uint64_t> digits_;  // the end of the name, by destination
    std::vector<Item> tape_;
    std::vector<std::uint64_t> tags_;  // by place on the tape; empty if no frame has one
    std::size_t next_ = 0;
    std::uint16_t lap_ = 0;
    unsigned message_at_;
    bool nic_checksums_;
    unsigned mean_frame_bytes_ = 0;
    bool has_tlvs_ = false;
    bool has_text_;
    bool is_plain_ = false;
};

}  // namespace posthaste::tools
