// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/sockets/socket_reader.h"

#include <linux/errqueue.h>
#include <netinet/udp.h>
#include <rte_cycles.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "dataplane/burst/tsc.h"
#include "dataplane/sockets/socket_macs.h"
#include "dataplane/trains/queue_room.h"
#include "routing/frame/outer_layout.h"
#include "routing/frame/shared_datagram.h"

namespace posthaste::dataplane {

using routing::Family;
using routing::IpAddress;

namespace {

// How often a socket's error queue is polled. A failed read also announces a queued error, but is
// not reliable: a send by another worker, or this worker's sleep on the socket, may clear the
// socket's pending error code first.
constexpr std::uint64_t kErrorReadsPerSecond = 4'000;

template <typename T>
T value_in(const cmsghdr* control) noexcept {
    return routing::outer::load<T>(CMSG_DATA(control));
}

IpAddress address_in(const void* bytes, Family family) noexcept {
    IpAddress ip{{}, family};
    std::memcpy(ip.bytes.data(), bytes, ip.size());
    return ip;
}

constexpr int control_kind(int level, int type) noexcept {
    return level << 16 | type;
}

}  // namespace

SocketReader::SocketReader(std::span<UdpSocket* const> sockets,
                           LocalAddresses& locals,
                           rte_mempool* pool,
                           const routing::Mac& own_mac,
                           bool needs_checksums)
    : sockets_(sockets),
      locals_(locals),
      pool_(pool),
      own_mac_(own_mac),
      checksum_flags_(RTE_MBUF_F_RX_IP_CKSUM_GOOD |
                      (needs_checksums ? 0 : RTE_MBUF_F_RX_L4_CKSUM_GOOD)),
      slots_(std::make_unique_for_overwrite<std::uint8_t[]>(kBatch * kSlotBytes)),
      filled_(kBatch),
      current_(kBatch),
      error_interval_tsc_(rte_get_tsc_hz() / kErrorReadsPerSecond) {
    for (unsigned i = 0; i < kBatch; ++i) {
        Envelope& envelope = envelopes_[i];
        envelope.part = {.iov_base = &slots_[i * kSlotBytes], .iov_len = kSlotBytes};
        msghdr& message = messages_[i].msg_hdr;
        message.msg_name = &envelope.from;
        message.msg_iov = &envelope.part;
        message.msg_iovlen = 1;
        message.msg_control = envelope.control.data();
    }
}

unsigned SocketReader::receive(std::span<rte_mbuf*> frames) noexcept {
    unsigned count = 0;
    if (const std::uint64_t now = read_tsc(); now >= errors_due_tsc_) {
        errors_due_tsc_ = now + error_interval_tsc_;
        for (UdpSocket* const socket : sockets_) {
            count += read_errors(*socket, frames.subspan(count));
        }
    }
    // A read that returned fewer messages than requested has emptied its socket.
    const bool may_have_more = current_ == filled_ || filled_ == asked_;
    count += cut(frames.subspan(count));
    if (count < frames.size() && may_have_more && read_batch()) {
        count += cut(frames.subspan(count));
    }
    return count;
}

// Reads from the next socket that has datagrams.
bool SocketReader::read_batch() noexcept {
    std::uint32_t longest = 1;
    for (mmsghdr& used : std::span(messages_).first(filled_)) {
        longest = std::max(longest, used.msg_len);
        used.msg_hdr.msg_namelen = sizeof(SocketName);
        used.msg_hdr.msg_controllen = sizeof(Envelope::control);
    }
    asked_ = std::min(kBatchBytes / longest, kBatch);
    filled_ = 0;
    current_ = 0;
    for (std::size_t left = sockets_.size(); left > 0 && filled_ == 0; --left) {
        turn_ = turn_ + 1 == sockets_.size() ? 0 : turn_ + 1;
        const int got = recvmmsg(sockets_[turn_]->fd(), messages_.data(), asked_, 0, nullptr);
        if (got < 0 && errno != EAGAIN) {
            errors_due_tsc_ = 0;
        }
        filled_ = static_cast<unsigned>(std::max(got, 0));
        const bool is_overloaded =
            sockets_[turn_]->note_batch(std::span(messages_).first(filled_), filled_ < asked_);
        flags_ = checksum_flags_ | (is_overloaded ? 0 : kQueueHasRoom);
    }
    return filled_ > 0;
}

// Returns the next frame of the current datagram or GSO batch, and advances past it.
inline std::span<const std::uint8_t> SocketReader::next_frame(
    std::uint32_t segment_bytes) noexcept {
    std::uint8_t* const at = &slots_[current_ * kSlotBytes + offset_];
    if (offset_ == datagram_end_) {
        datagram_end_ = std::min(offset_ + segment_bytes, messages_[current_].msg_len);
        is_shared_ = routing::take_shared_mark({at, datagram_end_ - offset_});
    }
    const std::span rest(at, datagram_end_ - offset_);
    const routing::FramePlace place =
        is_shared_ ? routing::first_frame_in(rest) : routing::FramePlace{rest.size(), rest.size()};
    offset_ += static_cast<std::uint32_t>(place.next);
    return rest.first(place.bytes);
}

unsigned SocketReader::cut(std::span<rte_mbuf*> frames) noexcept {
    unsigned count = 0;
    while (count < frames.size() && current_ < filled_) {
        const Details details = details_of(*sockets_[turn_], messages_[current_].msg_hdr);
        const std::uint32_t total = messages_[current_].msg_len;
        const std::uint32_t segment = details.segment_bytes != 0 ? details.segment_bytes : total;
        const auto headers =
            static_cast<std::uint32_t>(routing::outer_bytes(details.arrival.peer.family, false));
        // The synthetic Ethernet, IP and UDP headers, reused for consecutive frames of equal
        // length.
        std::array<std::uint8_t, 64> head{};
        std::uint32_t head_is_for = UINT32_MAX;
        do {
            const std::span next = next_frame(segment);
            const auto bytes = static_cast<std::uint32_t>(next.size());
            if (std::exchange(head_is_for, bytes) != bytes) {
                write_datagram_headers(head.data(), details.arrival, bytes);
            }
            if (rte_mbuf* const frame = rte_pktmbuf_alloc(pool_)) [[likely]] {
                // A frame that does not fit the mbuf is truncated. The router then answers its
                // sender with the error `too-large`.
                const std::uint32_t kept = std::min(bytes, rte_pktmbuf_tailroom(frame) - headers);
                auto* const start = rte_pktmbuf_mtod(frame, std::uint8_t*);
                routing::outer::store(start, head);
                std::memcpy(start + headers, next.data(), kept);
                frame->ol_flags |= flags_;
                frame->pkt_len = headers + kept;
                frame->data_len = static_cast<std::uint16_t>(headers + kept);
                frames[count++] = frame;
                counters_.bytes.add(headers + kept);
            } else {
                counters_.no_mbuf.add(1);
            }
        } while (offset_ < total && count < frames.size());
        if (offset_ == total) {
            offset_ = datagram_end_ = 0;
            ++current_;
        }
    }
    counters_.frames.add(count);
    return count;
}

SocketReader::Details SocketReader::details_of(const UdpSocket& socket, msghdr& message) noexcept {
    const auto& from = *static_cast<const SocketName*>(message.msg_name);
    Details details{{.peer_mac = kSocketPeerMac,
                     .own_mac = own_mac_,
                     .peer = from.ip(),
                     .own = socket.address(),
                     .peer_port = from.port(),
                     .own_port = socket.port()}};
    Arrival& arrival = details.arrival;
    // Encodes a unicast destination address in the peer's synthetic MAC address, for replies. A
    // broadcast or multicast destination goes into the IP header, so that the worker drops the
    // frame.
    const auto note_destination = [&](const LocalAddress& local, bool is_unicast) {
        if (is_unicast) {
            arrival.peer_mac = locals_.mac_for(local);
        } else {
            arrival.own = local.ip;
        }
    };
    for (cmsghdr* at = CMSG_FIRSTHDR(&message); at != nullptr; at = CMSG_NXTHDR(&message, at)) {
        switch (control_kind(at->cmsg_level, at->cmsg_type)) {
            case control_kind(SOL_UDP, UDP_GRO):
                details.segment_bytes = value_in<std::uint32_t>(at);
                break;
            case control_kind(SOL_IP, IP_TTL):
            case control_kind(SOL_IPV6, IPV6_HOPLIMIT):
                arrival.hop_limit = value_in<std::uint8_t>(at);  // the low byte of an int
                break;
            case control_kind(SOL_IP, IP_TOS):
            case control_kind(SOL_IPV6, IPV6_TCLASS):
                arrival.traffic_class = value_in<std::uint8_t>(at);
                break;
            case control_kind(SOL_IP, IP_PKTINFO): {
                const auto info = value_in<in_pktinfo>(at);
                const bool is_error = (message.msg_flags & MSG_ERRQUEUE) != 0;
                note_destination({address_in(&info.ipi_addr, Family::ipv4)},
                                 is_error || info.ipi_addr.s_addr == info.ipi_spec_dst.s_addr);
                break;
            }
            case control_kind(SOL_IPV6, IPV6_PKTINFO): {
                const auto info = value_in<in6_pktinfo>(at);
                note_destination(
                    {address_in(&info.ipi6_addr, Family::ipv6), from.six.sin6_scope_id},
                    !IN6_IS_ADDR_MULTICAST(&info.ipi6_addr));
                break;
            }
            case control_kind(SOL_IP, IP_RECVERR):
            case control_kind(SOL_IPV6, IPV6_RECVERR):
                details.error = at;
                break;
            default:
                break;
        }
    }
    return details;
}

unsigned SocketReader::read_errors(UdpSocket& socket, std::span<rte_mbuf*> frames) noexcept {
    unsigned count = 0;
    for (std::size_t left = frames.size(); left > 0; --left) {
        std::array<std::uint8_t, sizeof(routing::WireHeader)> quote;
        Envelope envelope{};
        envelope.part = {.iov_base = quote.data(), .iov_len = quote.size()};
        msghdr message{.msg_name = &envelope.from,
                       .msg_namelen = sizeof envelope.from,
                       .msg_iov = &envelope.part,
                       .msg_iovlen = 1,
                       .msg_control = envelope.control.data(),
                       .msg_controllen = envelope.control.size(),
                       .msg_flags = 0};
        const ssize_t bytes = recvmsg(socket.fd(), &message, MSG_ERRQUEUE);
        if (bytes < 0) {
            break;
        }
        const auto quoted = std::span(quote).first(static_cast<std::size_t>(bytes));
        if (rte_mbuf* const frame = frame_of_error(socket, message, quoted)) {
            counters_.frames.add(1);
            counters_.bytes.add(frame->pkt_len);
            frames[count++] = frame;
        }
    }
    return count;
}

// Converts a message from the socket's error queue into an ICMP frame; null for errors that the
// router does not use. See IP_RECVERR in ip(7) and IPV6_RECVERR in ipv6(7) for the format.
rte_mbuf* SocketReader::frame_of_error(UdpSocket& socket,
                                       msghdr& message,
                                       std::span<const std::uint8_t> quote) noexcept {
    Details details = details_of(socket, message);
    Arrival& arrival = details.arrival;
    if (details.error == nullptr || arrival.peer.is_none()) {
        return nullptr;
    }
    const auto error = value_in<sock_extended_err>(details.error);
    const bool is_too_big = error.ee_errno == EMSGSIZE && error.ee_info != 0;
    const bool has_no_host = error.ee_origin != SO_EE_ORIGIN_LOCAL &&
                             (error.ee_errno == EHOSTUNREACH || error.ee_errno == ENETUNREACH);
    if (!is_too_big && !has_no_host && error.ee_errno != ECONNREFUSED) {
        return nullptr;
    }
    Refusal refusal{.reporter = arrival.peer, .quote = quote, .has_no_host = has_no_host};
    refusal.mtu = static_cast<std::uint16_t>(is_too_big ? std::min(error.ee_info, 0xfff0U) : 0);
    if (error.ee_origin == SO_EE_ORIGIN_LOCAL) {
        const std::uint64_t refused = socket.last_refused.load(std::memory_order_relaxed);
        std::memcpy(arrival.peer_mac.bytes.data(), &refused, arrival.peer_mac.bytes.size());
        arrival.peer_port = static_cast<std::uint16_t>(refused >> 48);
    } else if (!is_too_big && !has_no_host) {
        SocketName offender{};
        std::memcpy(&offender,
                    CMSG_DATA(details.error) + sizeof error,
                    std::min(sizeof offender, details.error->cmsg_len - CMSG_LEN(sizeof error)));
        refusal.reporter = offender.ip();
    }
    rte_mbuf* const frame =
        refusal.reporter.family == arrival.peer.family ? rte_pktmbuf_alloc(pool_) : nullptr;
    if (frame != nullptr) {
        const std::size_t bytes =
            write_refusal_frame(rte_pktmbuf_mtod(frame, std::uint8_t*), arrival, refusal);
        rte_pktmbuf_append(frame, static_cast<std::uint16_t>(bytes));
    }
    return frame;
}

}  // namespace posthaste::dataplane
