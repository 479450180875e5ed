// SPDX-License-Identifier: BSD-3-Clause
// Packs: several small messages in the payload of one frame (routing/agent-protocol.md).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/frame/client_flags.h"
#include "routing/frame/message.h"

namespace posthaste::routing {

// Whether the frame is a pack of messages to a capability, on its way to one provider's id or to
// all providers.
[[nodiscard]] inline bool is_provider_pack(const WireHeader& header) noexcept {
    constexpr std::uint8_t kProviderPack = 0x80;
    constexpr auto kToAll = static_cast<std::uint8_t>(Addressing::capability_all);
    return (header.addressing_strategy | kToAll) == (kProviderPack | kToAll) &&
           (header.flags & flag::packed) != 0;
}

// Whether the frame repeats a message to all providers for one of them.
[[nodiscard]] inline bool is_repetition_for_provider(const WireHeader& header) noexcept {
    constexpr std::uint8_t kToProvider = 0x80;
    return header.addressing_strategy == kToProvider && (header.flags & flag::part) != 0;
}

// PackReader: iterates over the records of a pack without copying. After the loop, ok() is false if
// a record was cut short.
class PackReader {
  public:
    static constexpr std::size_t kLengthBytes = 2;
    static constexpr std::size_t kOwnIdsBytes = 17;   // performative, conversation id, message id
    static constexpr std::uint8_t kHasOwnIds = 0x80;  // in the first byte

    explicit PackReader(std::span<const std::uint8_t> payload) noexcept : rest_(payload) {}

    [[nodiscard]] bool next() noexcept {
        if (rest_.size() < kLengthBytes) {
            return false;
        }
        head_ = kLengthBytes + ((rest_[0] & kHasOwnIds) != 0 ? kOwnIdsBytes : 0);
        const std::size_t bytes = head_ + (std::size_t{rest_[0] & 0x7fU} << 8 | rest_[1]);
        if (bytes > rest_.size()) {
            return false;
        }
        record_ = rest_.first(bytes);
        rest_ = rest_.subspan(bytes);
        ++count_;
        return true;
    }

    [[nodiscard]] bool ok() const noexcept { return rest_.empty(); }

    // The number of records before this one.
    [[nodiscard]] unsigned place() const noexcept { return count_ - 1; }

    // The whole record.
    [[nodiscard]] std::span<const std::uint8_t> bytes() const noexcept { return record_; }

    // Empty: the record has the ids of the frame, with its place added to the message id.
    [[nodiscard]] std::span<const std::uint8_t> own_ids() const noexcept {
        return record_.subspan(kLengthBytes, head_ - kLengthBytes);
    }

    [[nodiscard]] std::span<const std::uint8_t> data() const noexcept {
        return record_.subspan(head_);
    }

    // A filler is an answer of zeros that nobody waits for.
    [[nodiscard]] bool is_filler() const noexcept {
        return head_ > kLengthBytes && record_[kLengthBytes] == kInform &&
               std::ranges::all_of(record_.subspan(kLengthBytes + 1),
                                   [](std::uint8_t byte) { return byte == 0; });
    }

  private:
    std::span<const std::uint8_t> rest_;
    std::span<const std::uint8_t> record_;
    std::size_t head_ = 0;
    unsigned count_ = 0;
};

}  // namespace posthaste::routing
