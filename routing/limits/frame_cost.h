// SPDX-License-Identifier: BSD-3-Clause
// FrameCost: how many messages a frame counts as. Any thread.
//
// A pack counts as its records. Of the fragments of a message, the first to come counts as one, and
// opens an account from which the others are free. Whatever else calls itself a fragment counts as
// a message. The formats are in routing/agent-protocol.md.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/frame/client_flags.h"

namespace posthaste::routing {

// A valid frame of type message.
struct MeteredFrame {
    const WireHeader& header;  // its TLVs lie behind it
    // Shorter than the header says if the frame has several segments.
    std::span<const std::uint8_t> payload;

    [[nodiscard]] std::uint32_t bytes() const noexcept {
        return static_cast<std::uint32_t>(header.header_bytes()) + header.payload_length;
    }

    [[nodiscard]] bool is_report() const noexcept { return (header.flags & flag::report) != 0; }

    // Frames to all providers have only the flag part.
    [[nodiscard]] bool asks_for_report() const noexcept {
        return (header.flags & (flag::acknowledge | flag::part)) != 0 && !is_report();
    }
};

// The long messages that are paid for. If one is displaced, its next fragment pays again.
class FragmentAccounts {
  public:
    static constexpr std::size_t kCount = 65'536;

    // `secret` keeps senders from choosing ids that displace those of others.
    explicit FragmentAccounts(const std::array<std::uint64_t, 2>& secret) noexcept
        : secret_(secret) {}

  private:
    friend class FrameCost;

    std::array<std::uint64_t, 2> secret_;
    alignas(64) std::array<std::atomic<std::uint64_t>, kCount> words_{};
};

class FrameCost {
  public:
    FrameCost(const MeteredFrame& frame, FragmentAccounts& accounts) noexcept {
        if ((frame.header.flags & (flag::fragment | flag::packed)) != 0 && !frame.is_report()) {
            count_messages(frame, accounts);
        }
    }

    [[nodiscard]] std::uint32_t messages() const noexcept { return messages_; }

    // The frame has passed.
    void settle() noexcept {
        if (account_ != nullptr) {
            settle_account();
        }
    }

  private:
    void count_messages(const MeteredFrame& frame, FragmentAccounts& accounts) noexcept;
    void settle_account() noexcept;
    void find_account(const WireHeader& header, FragmentAccounts& accounts) noexcept;
    [[nodiscard]] bool is_free(std::uint64_t account) const noexcept;
    [[nodiscard]] std::uint64_t after(std::uint64_t account) const noexcept;

    std::uint32_t messages_ = 1;
    // Of a fragment:
    std::atomic<std::uint64_t>* account_ = nullptr;
    std::uint64_t owner_ = 0;  // the bits of an account that tell its message
    std::uint64_t marks_ = 0;  // those that this fragment sets
    std::uint16_t count_ = 0;
};

}  // namespace posthaste::routing
