// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/overload/shed_class.h"

#include <rte_mbuf.h>
#include <smmintrin.h>

#include <algorithm>
#include <bit>

#include "dataplane/trains/queue_room.h"
#include "routing/frame/client_flags.h"
#include "routing/frame/frame.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

namespace {

// Expected value and mask of the 16 bytes that start at a frame's first Ethertype. There is one
// pattern for each case of UDP: IPv4 or IPv6, with or without a VLAN tag.
struct alignas(64) UdpPattern {
    std::array<std::uint8_t, 16> bytes{};
    std::array<std::uint8_t, 16> mask{};
    std::array<std::uint8_t, 16> ip_words{};  // mask of the IPv4 header length (IHL)
    std::uint8_t ip_at = 0;
    std::uint8_t ip_words_mask = 0;  // mask of the IHL within the IP header's first byte
    std::uint8_t payload_at = 0;     // UDP payload offset; for IPv4, add the IP header's length
};

// Returns the index of the only UdpPattern that a frame can match. The arguments are the first byte
// of the Ethertype, and the byte at that position behind a possible VLAN tag. There is no branch,
// so a mix of IPv4, IPv6 and VLAN frames causes no mispredictions.
constexpr unsigned udp_pattern_index(std::uint8_t first_type, std::uint8_t second_type) noexcept {
    return (first_type & 3U) + (second_type & 2U) * 2;
}

constexpr std::array<UdpPattern, 8> kUdpPatterns = [] {
    namespace outer = routing::outer;
    std::array<UdpPattern, 8> patterns{};
    for (unsigned index = 0; index < patterns.size(); ++index) {
        UdpPattern& pattern = patterns[index];
        const auto expect = [&pattern](std::size_t at, unsigned byte) {
            pattern.bytes[at - outer::kEthertype] = static_cast<std::uint8_t>(byte);
            pattern.mask[at - outer::kEthertype] = 0xff;
        };
        const bool tagged = (index & 1) != 0;
        const bool ipv4 = (index & (tagged ? 4 : 2)) == 0;
        const unsigned type = ipv4 ? outer::kEthertypeIpv4 : outer::kEthertypeIpv6;
        if (tagged) {
            expect(outer::kEthertype, outer::kEthertypeTag >> 8);
            expect(outer::kEthertype + 1, outer::kEthertypeTag);
        }
        pattern.ip_at = outer::kEthernetBytes + (tagged ? outer::kTagBytes : 0);
        expect(pattern.ip_at - 2, type >> 8);
        expect(pattern.ip_at - 1, type);
        expect(pattern.ip_at + (ipv4 ? 9 : 6), outer::kProtocolUdp);
        pattern.ip_words_mask = ipv4 ? 0x0f : 0;
        pattern.ip_words[pattern.ip_at - outer::kEthertype] = pattern.ip_words_mask;
        pattern.payload_at = pattern.ip_at + (ipv4 ? 0 : outer::kIpv6Bytes) + outer::kUdpBytes;
    }
    return patterns;
}();

// The wire format names the priorities 1 low, 5 normal, 8 high and 10 critical.
constexpr ShedClass class_of_level(unsigned level) noexcept {
    return static_cast<ShedClass>((level >= 2 ? 1 : 0) + (level >= 6 ? 1 : 0) +
                                  (level >= 9 ? 1 : 0));
}

constexpr std::array<std::uint8_t, 256> kClassBitByPriority = [] {
    std::array<std::uint8_t, 256> bits{};
    for (unsigned byte = 0; byte < bits.size(); ++byte) {
        bits[byte] = static_cast<std::uint8_t>(bit_of(class_of_level(byte >> 4)));
    }
    return bits;
}();

// The offset of a frame's UDP payload, and the outer header bits that determine it.
class UdpLayout {
  public:
    // Derives the only layout that can fit the frame; fits() tells whether it does.
    explicit UdpLayout(const std::uint8_t* frame) noexcept {
        const std::uint8_t* const types = frame + routing::outer::kEthertype;
        const UdpPattern& pattern =
            kUdpPatterns[udp_pattern_index(types[0], types[routing::outer::kTagBytes])];
        const __m128i ip_words = vector_at(pattern.ip_words.data());
        bytes_ = vector_at(pattern.bytes.data()) | (vector_at(types) & ip_words);
        mask_ = vector_at(pattern.mask.data()) | ip_words;
        payload_at_ = pattern.payload_at + (frame[pattern.ip_at] & pattern.ip_words_mask) * 4U;
    }

    [[nodiscard]] bool fits(const std::uint8_t* frame) const noexcept {
        return _mm_testz_si128(vector_at(frame + routing::outer::kEthertype) ^ bytes_, mask_) != 0;
    }

    [[nodiscard]] std::size_t payload_at() const noexcept { return payload_at_; }

    // Length of the shortest frame with this layout that holds a message.
    [[nodiscard]] std::size_t bytes_min() const noexcept {
        return payload_at_ + routing::kHeaderBytesMin;
    }

  private:
    static __m128i vector_at(const std::uint8_t* bytes) noexcept {
        return _mm_loadu_si128(reinterpret_cast<const __m128i*>(bytes));
    }

    __m128i bytes_;
    __m128i mask_;
    std::size_t payload_at_;
};

// Returns the frame's UDP payload; null if it has none that is long enough for a message.
[[gnu::always_inline]] inline const std::uint8_t* udp_payload_in(const std::uint8_t* frame,
                                                                 std::size_t bytes) noexcept {
    if (bytes < routing::kHeaderBytesMin) [[unlikely]] {
        return nullptr;
    }
    const UdpLayout layout(frame);
    return layout.fits(frame) && bytes >= layout.bytes_min() ? frame + layout.payload_at()
                                                             : nullptr;
}

[[gnu::always_inline]] inline bool begins_like_message(const std::uint8_t* payload) noexcept {
    const std::uint32_t magic_and_type =
        routing::outer::load<std::uint32_t>(payload) & 0xff00'ffffU;
    const auto is = [magic_and_type](routing::Type type) {
        return magic_and_type ==
               (std::byteswap(routing::kMagic) | static_cast<std::uint32_t>(type) << 24);
    };
    if (is(routing::Type::message)) [[likely]] {
        return true;
    }
    return is(routing::Type::detour_message);
}

// Returns the frame's ShedMark, and stores the message's header flags in the mbuf for
// asks_for_error().
[[gnu::always_inline]] inline ShedMark mark_payload(const std::uint8_t* payload,
                                                    rte_mbuf& frame) noexcept {
    constexpr unsigned kMarkedFlags = routing::flag::acknowledge | routing::flag::report;
    static_assert(kMarkedFlags < 256 && kMarkedFlags % (2 * bit_of(ShedClass::spared)) == 0);
    if (!begins_like_message(payload)) [[unlikely]] {
        return {};
    }
    const auto& header = *reinterpret_cast<const routing::WireHeader*>(payload);
    const unsigned flags = header.flags & 0xffU;
    const unsigned mark = kClassBitByPriority[header.priority] | (flags & kMarkedFlags);
    frame.hash.usr = flags;
    return static_cast<ShedMark>(mark);
}

// Returns a mask of the frames whose ShedClass in `marks` is higher than `of`.
LaneMask lanes_above(const ShedMark* marks, ShedClass of) noexcept {
    LaneMask higher;
    for (unsigned bit = 2 * bit_of(of); bit <= bit_of(ShedClass::kept); bit *= 2) {
        higher |= lanes_marked(marks, bit);
    }
    return higher;
}

constexpr unsigned kClassBits = bit_of(ShedClass::spared) - 1;

// Lowers the ShedClass in `marks` for messages above their sender's priority cap. The frames
// themselves must not change, because their authentication tags are not verified yet.
void cap_marks(LaneMask all,
               ShedMark* marks,
               const std::array<const routing::WireHeader*, kBurstMax>& headers,
               const SenderCaps& senders) noexcept {
    const LaneMask lanes = all & lanes_above(marks, class_of_level(senders.caps.lowest()));
    if (!lanes.any()) {
        return;
    }
    const SenderCaps::Exceeded exceeded = senders.exceeded_by(lanes, headers);
    for (const unsigned lane : exceeded.lanes) {
        const unsigned flags = static_cast<unsigned>(marks[lane]) & ~kClassBits;
        marks[lane] = static_cast<ShedMark>(flags | bit_of(class_of_level(exceeded.cap[lane])));
    }
}

}  // namespace

const routing::WireHeader* apparent_message(const rte_mbuf& frame) noexcept {
    const std::uint8_t* const payload =
        udp_payload_in(rte_pktmbuf_mtod(&frame, const std::uint8_t*), frame.data_len);
    return payload != nullptr && begins_like_message(payload)
               ? reinterpret_cast<const routing::WireHeader*>(payload)
               : nullptr;
}

ShedClass shed_class_of(const rte_mbuf& frame) noexcept {
    const routing::WireHeader* const header = apparent_message(frame);
    return header == nullptr ? ShedClass::kept : class_of_level(header->priority_level());
}

void ShedClassifier::classify(std::span<rte_mbuf* const> frames,
                              ShedMark* marks,
                              const SenderCaps& senders,
                              std::uint32_t now_ms) noexcept {
    std::array<const std::uint8_t*, kBurstMax> bytes;
    std::uint64_t ol_flags = 0;
    unsigned shortest = UINT16_MAX;
#pragma GCC unroll 4
    for (std::size_t lane = 0; lane < frames.size(); ++lane) {
        const rte_mbuf* const frame = frames[lane];
        bytes[lane] = rte_pktmbuf_mtod(frame, const std::uint8_t*);
        __builtin_prefetch(bytes[lane]);
        ol_flags |= frame->ol_flags;
        shortest = std::min<unsigned>(shortest, frame->data_len);
    }
    // Most frames have their UDP payload at the same offset as the first frame. Assuming so avoids
    // loads that depend on each frame's headers.
    Headers headers;
    std::size_t alike = 0;
    if (!frames.empty() && shortest >= routing::kHeaderBytesMin) [[likely]] {
        const UdpLayout layout(bytes[0]);
        const std::size_t end = shortest >= layout.bytes_min() ? frames.size() : 0;
        for (; alike < end && layout.fits(bytes[alike]); ++alike) {
            const std::uint8_t* const payload = bytes[alike] + layout.payload_at();
            marks[alike] = mark_payload(payload, *frames[alike]);
            headers[alike] = reinterpret_cast<const routing::WireHeader*>(payload);
        }
    }
    // Two short loops let the CPU overlap more frames than one long loop.
    for (std::size_t lane = alike; lane < frames.size(); ++lane) {
        bytes[lane] = udp_payload_in(bytes[lane], frames[lane]->data_len);
    }
    for (std::size_t lane = alike; lane < frames.size(); ++lane) {
        marks[lane] =
            bytes[lane] != nullptr ? mark_payload(bytes[lane], *frames[lane]) : ShedMark{};
        headers[lane] = reinterpret_cast<const routing::WireHeader*>(bytes[lane]);
    }
    const LaneMask all = LaneMask::first(static_cast<unsigned>(frames.size()));
    if (senders.caps.any()) [[unlikely]] {
        cap_marks(all, marks, headers, senders);
    }
    remember(all, marks, now_ms);
    LaneMask spared = of_spared_agents(all, marks, headers);
    for (const unsigned lane : (ol_flags & kQueueHasRoom) != 0 ? all : LaneMask()) {
        if ((frames[lane]->ol_flags & kQueueHasRoom) != 0) {
            spared.set(lane);
        }
    }
    for (const unsigned lane : spared) {
        marks[lane] = static_cast<ShedMark>(bit_of(ShedClass::spared));
    }
}

void ShedClassifier::remember(LaneMask all, const ShedMark* marks, std::uint32_t now_ms) noexcept {
    for (unsigned of = 0; of < seen_ms_.size(); ++of) {
        const unsigned bit = bit_of(static_cast<ShedClass>(of));
        if ((all & lanes_marked(marks, bit)).any()) {
            seen_ms_[of] = now_ms;
            recent_ |= bit;
        } else if (now_ms - seen_ms_[of] > kRememberedMs) {
            recent_ &= ~bit;
        }
    }
}

void ShedClassifier::restart() noexcept {
    senders_ = receivers_ = {};
    of_sender_ = ShedClass::kept;
    outranked_ = 0;
}

// Returns the frames among `lanes` that come from the dominant source agent (the leader), found by
// the Boyer-Moore majority vote. The vote's counter (`lead`) is capped, so that another agent can
// become leader before its frames fill half the receive ring, as when a long reply follows a long
// request.
//
// Among many agents the leader changes constantly. So the leader's frames are returned only while
// the counter exceeds an eighth of the ring's capacity, and the scan stops once the counter has
// fallen to 0 twice.
LaneMask ShedClassifier::of_leader(Vote& vote,
                                   LaneMask lanes,
                                   const Headers& headers) const noexcept {
    LaneMask led;
    unsigned lost = 0;
    for (const unsigned lane : lanes) {
        const routing::AgentId& source = headers[lane]->source;
        if (vote.lead == 0) {
            vote = {source, 1};
        } else if (source == vote.leader) {
            vote.lead = std::min(vote.lead + 1, ring_frames_ / 4);
            led |= vote.lead > ring_frames_ / 8 ? LaneMask::of(lane) : LaneMask();
        } else if (--vote.lead == 0 && ++lost == 2) {
            break;
        }
    }
    return led;
}

LaneMask ShedClassifier::of_spared_agents(LaneMask all,
                                          const ShedMark* marks,
                                          const Headers& headers) noexcept {
    const LaneMask reports = all & lanes_marked(marks, routing::flag::report);
    const LaneMask others = all - reports;
    const LaneMask window =
        of_leader(senders_, others & lanes_marked(marks, routing::flag::acknowledge), headers);
    if (window.any()) {
        const auto last = static_cast<unsigned>(marks[std::bit_width(window.bits()) - 1]);
        of_sender_ = static_cast<ShedClass>(std::countr_zero(last));
    }
    const LaneMask higher = lanes_above(marks, of_sender_);
    outranked_ -= std::min(outranked_, all.count());
    for (const unsigned lane : (higher & others) - window) {
        if (headers[lane]->source != senders_.leader) {
            outranked_ = ring_frames_;
            break;
        }
    }
    return of_leader(receivers_, reports, headers) | (outranked_ == 0 ? window : LaneMask());
}

}  // namespace posthaste::dataplane
