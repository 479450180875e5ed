// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/pack_edit.h"

#include <algorithm>
#include <array>
#include <cstring>

namespace posthaste::routing {

namespace {

constexpr std::size_t kDatagramOfAnyPath = 1'232;
constexpr std::size_t kFillerBytes = PackReader::kLengthBytes + PackReader::kOwnIdsBytes;
constexpr std::array<std::uint8_t, kFillerBytes> kFiller{PackReader::kHasOwnIds, 0, kInform};

// Copies the records that are not struck. `fill_below`: fillers take the places below this one.
// Returns the length; 0: it would exceed `room`.
std::size_t copy_records(std::span<const std::uint8_t> payload,
                         std::span<const std::uint16_t> struck,
                         unsigned fill_below,
                         std::span<std::uint8_t> room) noexcept {
    std::size_t used = 0;
    for (PackReader pack(payload); pack.next();) {
        std::span<const std::uint8_t> bytes = pack.bytes();
        if (!struck.empty() && struck.front() == pack.place()) {
            struck = struck.subspan(1);
            bytes = std::span(kFiller).first(pack.place() < fill_below ? kFillerBytes : 0);
        }
        if (used + bytes.size() > room.size()) {
            return 0;
        }
        std::ranges::copy(bytes, room.data() + used);
        used += bytes.size();
    }
    return used;
}

}  // namespace

std::size_t write_record_alone(const std::uint8_t* frame,
                               const FrameView& view,
                               const PackReader& record,
                               std::uint8_t* to) noexcept {
    const std::size_t payload_at = std::size_t{view.message} + view.header_bytes;
    std::memcpy(to, frame, payload_at);
    std::ranges::copy(record.data(), to + payload_at);
    auto& header = *reinterpret_cast<WireHeader*>(to + view.message);
    if (is_provider_pack(header)) {
        header.addressing_strategy = header.addressing();
    }
    header.flags = static_cast<std::uint16_t>(header.flags & ~flag::packed);
    if (const auto ids = record.own_ids(); ids.empty()) {
        header.message = header.message + record.place();
    } else {
        header.performative = ids[0];
        std::ranges::copy(ids.subspan(1, 8), header.conversation.bytes.begin());
        std::ranges::copy(ids.subspan(9, 8), header.message.bytes.begin());
    }
    set_payload_bytes(to, view, record.data().size());
    return payload_at + record.data().size();
}

// A record without ids of its own gets them from its place. So a filler keeps each place before it.
std::uint16_t write_pack_without(const std::uint8_t* frame,
                                 const FrameView& view,
                                 std::span<const std::uint16_t> struck,
                                 std::uint8_t* to) noexcept {
    const std::size_t payload_at = std::size_t{view.message} + view.header_bytes;
    const std::span payload(frame + payload_at, view.payload_bytes);
    unsigned last_by_place = 0;
    for (PackReader pack(payload); pack.next();) {
        if (pack.own_ids().empty() && !std::ranges::binary_search(struck, pack.place())) {
            last_by_place = pack.place();
        }
    }
    const std::span room(to + payload_at,
                         std::max(payload.size(), kDatagramOfAnyPath - view.header_bytes));
    std::size_t bytes = copy_records(payload, struck, last_by_place, room);
    if (bytes == 0) {
        // Only requests and answers depend on their message ids. Their frame grows, if it can.
        const std::uint8_t performative = header_of(frame, view).performative;
        const bool needs_ids =
            performative == kRequest || performative == kInform || performative == kFailure;
        const std::size_t longest = std::min<std::size_t>(payload.size() + kPackGrowthMax, 65'000);
        bytes =
            copy_records(payload, struck, needs_ids ? last_by_place : 0, {room.data(), longest});
    }
    std::memcpy(to, frame, payload_at);
    set_payload_bytes(to, view, bytes);
    return static_cast<std::uint16_t>(bytes);
}

}  // namespace posthaste::routing
