// SPDX-License-Identifier: BSD-3-Clause
// The way of a plain message:
// 1. look_ahead() hashes the ids of all frames and prefetches their lines of the route table. It
//    does not check anything first, since checks between the prefetches would delay them.
// 2. allowed_lanes() looks up the senders. Frames in a row usually have one sender.
// 3. plain_lanes() finds the plain messages.
// 4. forward() finds each next hop and writes the headers.
//
// The stages handle a frame that fails anywhere. It is unchanged.
#include "dataplane/stages/fast_path.h"

#include <rte_prefetch.h>

#include <bit>

#include "dataplane/stages/plain_burst.h"
#include "routing/base/simd.h"
#include "routing/frame/plain_frame.h"
#include "routing/frame/plain_header_check.h"
#include "routing/lookup/key_hash_aes.h"

namespace posthaste::dataplane {

using routing::Addressing;
using routing::AgentId;
using routing::kPlainDestination;
using routing::kPlainSender;
using routing::NextHop;
using routing::RouteLine;

namespace {

constexpr std::uint32_t kPriorityAt = routing::kPlainMessage + 6;

}  // namespace

void PlainBurst::look_ahead() noexcept {
    const routing::AesKeys keys(key_.key());
    const routing::RouteTable::Homes homes = table_.homes();
    const unsigned count = burst_.received.count();
    const std::uint32_t start = start_;
    const __m256i host_bytes =
        routing::plain::vector_of(start == 0 ? routing::plain::kHost : routing::plain::kTaggedHost);
    LaneMask runs;
    LaneMask to_itself;
    const RouteLine* sender_line = nullptr;
    __m128i last_sender = _mm_setzero_si128();
    __m256i last_host = _mm256_set1_epi8(-1);  // no host: a group address
    for (unsigned lane = 0; lane < count; ++lane) {
        std::uint8_t* const frame = bytes_of(burst_.frame[lane]) + start;
        frame_[lane] = frame;
        const RouteLine* const line =
            homes.of(routing::hash_aes(id_at(frame + kPlainDestination), keys));
        destination_[lane] = line;
        rte_prefetch0(line);
        const __m128i sender = routing::load_128(frame + kPlainSender);
        const __m128i other_sender = _mm_xor_si128(sender, last_sender);
        const __m256i host = _mm256_lddqu_si256(reinterpret_cast<const __m256i*>(frame));
        const __m256i other_host = _mm256_xor_si256(host, last_host);
        if (_mm_testz_si128(other_sender, other_sender) == 0 ||
            _mm256_testz_si256(other_host, host_bytes) == 0) {
            runs.set(lane);
            last_sender = sender;
            last_host = host;
            sender_line = homes.of(routing::hash_aes(id_at(frame + kPlainSender), keys));
            sender_[lane] = sender_line;
            rte_prefetch0(sender_line);
        }
        if (line == sender_line) [[unlikely]] {
            to_itself.set(lane);
        }
    }
    to_itself_ = to_itself;
    runs_ = runs;
}

// For an id that is not in this line. Most of these are in the line beside it.
bool PlainBurst::find_far(const AgentId& id, const RouteLine* line, NextHop& hop) const noexcept {
    RouteLine::Copy copy;
    if (routing::RouteTable::beside(line)->find_here(id, copy)) {
        hop = copy.hop();
        return true;
    }
    return table_.find_hop(id, key_.hash(id), hop);
}

// Whether the sender of a run may send from where its frames come from.
[[gnu::always_inline]] inline bool PlainBurst::may_send(unsigned lane) noexcept {
    const std::uint8_t* const frame = frame_[lane];
    if (!routing::plain::has_valid_sender(frame)) {
        return false;
    }
    if (port_.role != Role::edge || port_.source_check == SourceCheck::off) {
        return true;
    }
    NextHop hop;
    const AgentId& sender = id_at(frame + kPlainSender);
    if (!find(sender, sender_[lane], hop)) [[unlikely]] {
        return false;
    }
    ++ids_found_;
    return hop.is_local() && hop.port() == burst_.ingress &&
           (port_.source_check == SourceCheck::port ||
            routing::comes_from(frame - start_, routing::plain::kIp + start_, hop));
}

LaneMask PlainBurst::allowed_lanes() noexcept {
    LaneMask allowed = burst_.received;
    for (const unsigned lane : runs_) {
        if (!may_send(lane)) [[unlikely]] {
            const std::uint64_t later = runs_.bits() >> lane >> 1;  // the next run ends this one
            allowed = allowed -
                      LaneMask::range(lane, 1U + static_cast<unsigned>(std::countr_zero(later)));
        }
    }
    return allowed;
}

namespace {

// For frames whose UDP checksum the device has looked at.
[[gnu::noinline]] bool udp_checksum_accepted(const rte_mbuf& buffer,
                                             const std::uint8_t* frame,
                                             std::uint32_t payload,
                                             const routing::PlainRules& rules) noexcept {
    const routing::ChecksumHint hint = hint_of(buffer);
    return hint == routing::ChecksumHint::good ||
           (hint == routing::ChecksumHint::unknown &&
            routing::plain::udp_checksum_holds(frame, payload, rules));
}

// Whether the checksums of a message are right.
[[gnu::always_inline]] POSTHASTE_AVX2_AES inline bool sums_hold(
    const rte_mbuf& buffer,
    const std::uint8_t* frame,
    std::uint32_t payload,
    const routing::PlainRules& rules) noexcept {
    if ((buffer.ol_flags & RTE_MBUF_F_RX_L4_CKSUM_MASK) != 0 || !rules.verify_checksum())
        [[unlikely]] {
        return routing::plain::ip_checksum_holds(frame) &&
               udp_checksum_accepted(buffer, frame, payload, rules);
    }
    const bool summed = routing::outer::load<std::uint16_t>(frame + routing::plain::kUdp + 6) != 0;
    const std::uint64_t sum = summed ? routing::plain::udp_sum(frame, payload) : 0;
    return routing::plain::sums_up(sum) && routing::plain::ip_checksum_holds(frame);
}

}  // namespace

LaneMask PlainBurst::plain_lanes(Addressing addressing) const noexcept {
    const Burst& burst = burst_;
    const routing::PlainRules rules = port_.plain_rules;
    const routing::PlainHeaderCheck headers(rules, addressing);
    const unsigned count = burst.received.count();
    const std::uint32_t payload_max = payload_max_;
    const std::uint32_t header_bytes = kBytesMin + start_;
    LaneMask others;
    for (unsigned lane = 0; lane < count; ++lane) {
        const rte_mbuf& buffer = *burst.frame[lane];
        const std::uint8_t* const frame = frame_[lane];
        const std::uint32_t payload = buffer.data_len - header_bytes;
        if (buffer.nb_segs != 1 || payload > payload_max ||
            !headers.accept(frame, buffer.data_len) || !sums_hold(buffer, frame, payload, rules))
            [[unlikely]] {
            others.set(lane);
        }
    }
    if (start_ != 0) {
        for (const unsigned lane : burst.received - others) {
            if (routing::outer::load<std::uint32_t>(frame_[lane] - start_) != rules.mac_start()) {
                others.set(lane);
            }
        }
    }
    return burst.received - others - to_itself_;
}

bool PlainBurst::has_anycast(LaneMask lanes) const noexcept {
    constexpr auto kAny = static_cast<std::uint8_t>(Addressing::capability_any);
    return lanes.any() && (frame_[*lanes.begin()][kAddressingAt] & 0x03) == kAny;
}

LaneMask PlainBurst::at_least(std::uint8_t floor, LaneMask lanes) const noexcept {
    LaneMask low;
    for (const unsigned lane : lanes) {
        if (frame_[lane][kPriorityAt] >> 4 < floor) {
            low.set(lane);
        }
    }
    return lanes - low;
}

// Rewrites the lanes whose destination is a local agent, found in the lane's line of the route
// table. Of the others, other_hops_ has those that were found. The lines of the rest are replaced
// by the lines beside them.
LaneMask PlainBurst::forward_local(LaneMask lanes) noexcept {
    const Rewriter headers = rewriter();
    LaneMask others;
    for (const unsigned lane : lanes) {
        RouteLine::Copy route;
        const AgentId& id = id_at(frame_[lane] + kPlainDestination);
        if (!destination_[lane]->find_here(id, route)) [[unlikely]] {
            destination_[lane] = routing::RouteTable::beside(destination_[lane]);
            rte_prefetch0(destination_[lane]);
            others.set(lane);
        } else if (!headers.suffices(route.where())) [[unlikely]] {
            hop_[lane] = route.hop();
            other_hops_.set(lane);
            others.set(lane);
        } else {
            headers.write(lane, route.where(), route.addresses);
        }
    }
    return lanes - others;
}

// Rewrites the frame for any next hop. False: the stages decide what to do.
bool PlainBurst::forward_to(unsigned lane, const NextHop& hop) noexcept {
    std::uint32_t egress = hop.where();
    const void* addresses = &hop;
    if (!hop.is_local()) {
        if (port_.role != Role::edge || !leads_on(hop) ||
            hop.adjacency() >= forwarding_.adjacencies.size()) {
            return false;
        }
        const Adjacency& router = forwarding_.adjacencies[hop.adjacency()];
        if (!router.takes_plain) {
            return false;
        }
        egress = router.port;
        addresses = router.plain_hop.data();
    }
    rte_mbuf& buffer = *burst_.frame[lane];
    const std::uint32_t tag_bytes = forwarding_.ports[egress].plain_writer.tag_bytes();
    if ((open_ >> egress & 1) == 0 || rte_pktmbuf_headroom(&buffer) + start_ < tag_bytes) {
        return false;
    }
    rewriter().write(lane, egress, _mm_load_si128(static_cast<const __m128i*>(addresses)));
    if (tag_bytes != 0) {
        forwarding_.ports[egress].plain_writer.add_tag(frame_[lane]);
    }
    buffer.data_off = static_cast<std::uint16_t>(buffer.data_off + start_ - tag_bytes);
    buffer.data_len = static_cast<std::uint16_t>(buffer.data_len - start_ + tag_bytes);
    buffer.pkt_len = buffer.data_len;
    burst_.view[lane].message = static_cast<std::uint16_t>(routing::kPlainMessage + tag_bytes);
    remote_ += hop.is_local() ? 0 : 1;
    return true;
}

LaneMask PlainBurst::forward_to_hops(LaneMask lanes,
                                     const std::array<NextHop, kBurstMax>& hops) noexcept {
    const Rewriter headers = rewriter();
    LaneMask left;
    for (const unsigned lane : lanes) {
        const NextHop& hop = hops[lane];
        if (headers.suffices(hop.where())) [[likely]] {
            const __m128i addresses = _mm_load_si128(reinterpret_cast<const __m128i*>(&hop));
            headers.write(lane, hop.where(), addresses);
        } else if (!forward_to(lane, hop)) {
            left.set(lane);
        }
    }
    return lanes - left;
}

LaneMask PlainBurst::forward(LaneMask lanes) noexcept {
    LaneMask done = forward_local(lanes);
    if (done == lanes) [[likely]] {
        return done;
    }
    if (const LaneMask far = lanes - done - other_hops_; far.any()) {
        done |= forward_local(far);
        for (const unsigned lane : far - done - other_hops_) {
            const AgentId& id = id_at(frame_[lane] + kPlainDestination);
            if (table_.find_hop(id, key_.hash(id), hop_[lane])) {
                other_hops_.set(lane);
            }
        }
    }
    return done | forward_to_hops(other_hops_, hop_);
}

bool has_fast_path() noexcept {
    return routing::RouteTable::has_avx2() && routing::KeyHash::has(routing::KeyHash::Variant::aes);
}

LaneMask forward_plain(Burst& burst,
                       const CapabilityTables& tables,
                       BurstFlows& flows,
                       routing::Resolver& resolver,
                       std::uint8_t floor,
                       std::span<TxBacklog> tx) noexcept {
    const routing::FibIndex* const index = resolver.uncached_index();
    if (index == nullptr || tables.forwarding.policies != nullptr ||
        tables.forwarding.ports[burst.ingress].wants_tags()) {
        return {};
    }
    PlainBurst path(burst, tables, *index, tx);
    path.look_ahead();
    const LaneMask offered = burst.received - burst.traced;
    LaneMask allowed = path.allowed_lanes() & offered;
    if (floor != 0) [[unlikely]] {
        allowed = path.at_least(floor, allowed);
    }
    // Frames of one kind often come together: begins with that of the first frame.
    LaneMask taken;
    const bool begins_with_anycast = path.has_anycast(offered);
    if (!begins_with_anycast) {
        taken = path.forward(allowed & path.plain_lanes(Addressing::agent));
    }
    if (path.has_anycast(offered - taken)) {
        const LaneMask plain = path.plain_lanes(Addressing::capability_any);
        taken |= path.forward_anycast((allowed & plain) - taken, flows);
    }
    if (begins_with_anycast && taken != offered) {
        const LaneMask plain = path.plain_lanes(Addressing::agent);
        taken |= path.forward((allowed & plain) - taken);
    }
    if (!taken.any()) {
        return taken;
    }
    path.count(taken.count(), resolver);
    burst.finished = taken;
    burst.messages = taken;
    burst.live = burst.live - taken;
    if (burst.live.any()) {
        for (const unsigned lane : taken) {
            tx[burst.egress[lane]].reserve(1);
        }
    }
    return taken;
}

}  // namespace posthaste::dataplane
