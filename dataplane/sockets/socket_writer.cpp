// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/sockets/socket_writer.h"

#include <netinet/udp.h>
#include <rte_cycles.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "dataplane/burst/tsc.h"
#include "dataplane/sockets/socket_macs.h"
#include "routing/frame/client_flags.h"
#include "routing/frame/frame.h"
#include "routing/frame/outer_layout.h"
#include "routing/frame/shared_datagram.h"

namespace posthaste::dataplane {

using routing::Family;
using routing::Type;
using routing::WireHeader;
namespace outer = routing::outer;

namespace {

// Using a spare socket (see SpareSockets), or finding a route without GSO support, turns on
// per-host checks for both cases. The checks stay on for this long after the last such event.
constexpr std::uint64_t kCareMs = 10'000;

// Source of padding bytes. No datagram is longer than this.
constinit std::array<std::uint8_t, SocketWriter::kPayloadBytesMax> zeros{};

// Returns the Posthaste header; null if the payload is too short for one.
WireHeader* header_of(const iovec& payload) noexcept {
    return payload.iov_len >= sizeof(WireHeader) ? static_cast<WireHeader*>(payload.iov_base)
                                                 : nullptr;
}

// Whether the frame belongs to the tunnel program posthaste-link. Such a frame always gets a
// datagram of its own: posthaste-link detects a small path MTU when its short frames arrive and its
// long ones do not.
bool is_of_link(const WireHeader& header) noexcept {
    constexpr std::uint8_t kProxy = 0x0e;
    return (header.performative == kProxy || header.performative == routing::kInform) &&
           header.flags == (routing::flag::extended | routing::flag::want_error |
                            (header.flags & routing::flag::relayed));
}

// Results of size_kind_of(): a reliable frame above 1,500 bytes, and an unreliable frame of
// standard size. They must not be in one GSO batch: padding would make the small frame a jumbo
// datagram, and nobody would retransmit it if the path MTU shrank.
constexpr unsigned kReliableJumbo = 1;
constexpr unsigned kUnreliableStandard = 2;

unsigned size_kind_of(const WireHeader* header, std::uint32_t bytes) noexcept {
    const bool is_reliable =
        header != nullptr &&
        (header->flags & (routing::flag::acknowledge | routing::flag::report)) != 0;
    if (bytes > TrainLayout::kEthernetMtu) {
        return is_reliable ? kReliableJumbo : 0;
    }
    return is_reliable ? 0 : kUnreliableStandard;
}

// Whether the frame may share a datagram with other frames. Probes and path tests may not, since
// they test a path's MTU. Nor may a frame on a detour (via an intermediate router), since its
// header does not give its length.
bool may_share(const WireHeader* header) noexcept {
    return header != nullptr && static_cast<Type>(header->type) == Type::message &&
           (header->flags & routing::flag::probe) == 0 && !is_of_link(*header);
}

template <typename T>
void add_control(msghdr& message, int level, int type, const T& value) noexcept {
    std::uint8_t* const at =
        static_cast<std::uint8_t*>(message.msg_control) + message.msg_controllen;
    outer::store(
        at, cmsghdr{.cmsg_len = CMSG_LEN(sizeof value), .cmsg_level = level, .cmsg_type = type});
    outer::store(at + CMSG_LEN(0), value);
    message.msg_controllen += CMSG_SPACE(sizeof value);
}

// Calls sendmmsg(). Returns the number of messages sent, or -1 if the kernel has refused the first
// one. A failed call is retried, because an ICMP error for an earlier datagram makes one later call
// fail (sock_error() in Linux).
int send_messages(int fd, std::span<mmsghdr> messages) noexcept {
    constexpr unsigned kTries = 2;
    // ECONNREFUSED always reports an earlier datagram, so it is retried more often.
    constexpr unsigned kTriesAfterRefusal = 16;
    for (unsigned tries = 1;; ++tries) {
        const int sent = sendmmsg(fd, messages.data(), static_cast<unsigned>(messages.size()), 0);
        if (sent >= 0 || errno == EAGAIN ||
            tries >= (errno == ECONNREFUSED ? kTriesAfterRefusal : kTries)) {
            return sent;
        }
    }
}

}  // namespace

SocketWriter::SocketWriter(std::span<UdpSocket* const> sockets,
                           const LocalAddresses& locals,
                           SharingPeers& sharing)
    : sockets_(sockets),
      locals_(locals),
      sharing_(sharing),
      uses_gso_(std::ranges::all_of(sockets_, &UdpSocket::has_gso)) {
    for (const UdpSocket* const socket : sockets_) {
        spares_of(*socket).open(*socket);
    }
}

void SocketWriter::begin_care() noexcept {
    care_until_ms_ = now_ms_ + kCareMs;
}

SpareSockets& SocketWriter::spares_of(const UdpSocket& socket) noexcept {
    return spares_[socket.address().family == Family::ipv4 ? 0 : 1];
}

SocketWriter::HostWithoutGso& SocketWriter::gso_place_of(const routing::IpAddress& ip) noexcept {
    return without_gso_[routing::IpAddressHash{}(ip) % without_gso_.size()];
}

inline bool SocketWriter::takes_trains(const Way& way) noexcept {
    if (takes_care()) [[unlikely]] {
        if (const auto& host = gso_place_of(way.peer);
            host.ip == way.peer && now_ms_ < host.until_ms) {
            return false;
        }
    }
    return uses_gso_ && way.peer_mac != kSocketPeerWithoutGsoMac;
}

inline bool SocketWriter::needs_spare(const Way& way) noexcept {
    return takes_care() && spares_of(*way.socket).keeps(way.peer, now_ms_);
}

unsigned SocketWriter::send(std::span<rte_mbuf*> frames) noexcept {
    // An mbuf chain is sent in a call of its own: its payload is copied into the `joined_` buffer,
    // which has room for only one payload.
    frames = frames.first(std::min<std::size_t>(frames.size(), kFramesMax));
    const auto chain =
        std::ranges::find_if(frames, [](const rte_mbuf* frame) { return frame->nb_segs > 1; });
    if (chain != frames.end()) [[unlikely]] {
        frames = frames.first(std::max<std::size_t>(chain - frames.begin(), 1));
    }
    now_ms_ = read_tsc() / (rte_get_tsc_hz() / 1'000);
    form_trains(frames);
    refused_ = 0;
    const unsigned trains = send_trains();
    const auto done =
        static_cast<unsigned>(trains == train_count_ ? frames.size() : trains_[trains].first);
    std::copy_n(ordered_.begin(), frames.size(), frames.begin());
    for (const rte_mbuf* const frame : frames.first(done)) {
        counters_.bytes.add(frame->pkt_len);
    }
    counters_.frames.add(done - refused_);
    return done;
}

// Reads the frame's destination from its headers, and selects the socket that has the frame's
// source address. The router wrote these headers, so they have no VLAN tag, IP option or extension
// header.
SocketWriter::Way SocketWriter::way_of(const rte_mbuf& frame) const noexcept {
    const auto* const bytes = rte_pktmbuf_mtod(&frame, const std::uint8_t*);
    const std::uint8_t* const ip = bytes + outer::kEthernetBytes;
    const std::uint16_t ethertype = outer::load_be16(bytes + outer::kEthertype);
    const bool four = ethertype == outer::kEthertypeIpv4;
    Way way;
    if ((!four && ethertype != outer::kEthertypeIpv6) || ip[four ? 9 : 6] != outer::kProtocolUdp) {
        return way;
    }
    if (four) {
        way.peer.family = Family::ipv4;
        std::memcpy(way.peer.bytes.data(), ip + outer::kIpv4Destination, 4);
    } else {
        way.peer.family = Family::ipv6;
        std::memcpy(way.peer.bytes.data(), ip + outer::kIpv6Destination, 16);
    }
    const std::uint8_t* const udp = ip + (four ? outer::kIpv4Bytes : outer::kIpv6Bytes);
    std::memcpy(way.peer_mac.bytes.data(), bytes, way.peer_mac.bytes.size());
    way.peer_port = outer::load_be16(udp + outer::kUdpDestination);
    way.traffic_class = outer::traffic_class_of(ip, way.peer.family);
    for (UdpSocket* const socket : sockets_) {
        if (outer::has_source(ip, way.peer.family, socket->address())) {
            way.socket = socket;
        }
    }
    return way;
}

LinkSpeed& SocketWriter::speed_to(const routing::IpAddress& ip) noexcept {
    HostSpeed& host = speeds_[routing::IpAddressHash{}(ip) % speeds_.size()];
    if (host.ip != ip) {
        host = {ip, {}};
    }
    return host.speed;
}

// Negotiates shared datagrams (several frames per datagram): adds this port's offer to an outgoing
// path test, and records a peer's offer when the ack or path reply to it goes out. This is done
// here because only socket ports can receive shared datagrams.
void SocketWriter::agree_on_sharing(const Way& way, WireHeader& header) noexcept {
    const auto type = static_cast<Type>(header.type);
    if (type == Type::path_test) {
        header.flags = static_cast<std::uint16_t>(header.flags | routing::flag::offers_sharing);
    } else if (type == Type::ack || type == Type::path_reply) {
        const bool is_offered = (header.priority & routing::kAnswersOffer) != 0;
        const bool is_nearby =
            type == Type::ack &&
            (way.peer.is_loopback() || (header.priority & routing::kConfirmsPadding) != 0);
        sharing_.set({way.peer, way.peer_port}, is_offered, now_ms_, is_nearby);
        header.priority |= is_offered ? routing::kBeginsSharedDatagram : 0;
    }
}

// Adds the frame to its peer's newest GSO batch (train), or starts a new batch, so that the frame
// overtakes no earlier frame to that peer.
void SocketWriter::join_train(const Way& way, Payload& payload) noexcept {
    using Sharing = TrainLayout::Sharing;
    const auto bytes = static_cast<std::uint32_t>(payload.bytes.iov_len);
    WireHeader* const header = header_of(payload.bytes);
    const bool is_shareable = may_share(header);
    if (!is_shareable && header != nullptr) {
        agree_on_sharing(way, *header);
    }
    const std::uint32_t peer = outer::load<std::uint32_t>(way.peer.bytes.data()) ^
                               outer::load<std::uint32_t>(&way.peer.bytes[12]) ^ way.peer_port;
    std::uint16_t& last = last_train_[(peer * 0x9e37'79b1U >> 16) % last_train_.size()];
    if (last < train_count_ && trains_[last].way == way) {
        TrainLayout& layout = trains_[last].layout;
        const unsigned size_kinds = trains_[last].size_kinds | size_kind_of(header, bytes);
        const bool is_alike = layout.shares() == (is_shareable && trains_[last].peer_shares) &&
                              size_kinds != (kReliableJumbo | kUnreliableStandard);
        const auto place = is_alike ? layout.add(bytes) : TrainLayout::Place::none;
        if (place != TrainLayout::Place::none) {
            trains_[last].size_kinds = size_kinds;
            payload.train = last;
            payload.place = static_cast<std::uint16_t>(layout.frames() - 1);
            payload.begins_datagram = place == TrainLayout::Place::next_datagram;
            return;
        }
    }
    last = static_cast<std::uint16_t>(train_count_++);
    Train& train = trains_[last];
    train.way = way;
    train.size_kinds = size_kind_of(header, bytes);
    const SharingPeers::Key key(way.peer, way.peer_port);
    train.peer_shares = sharing_.has(key, now_ms_);
    Sharing sharing = Sharing::none;
    if (is_shareable && train.peer_shares) {
        const bool pads = speed_to(way.peer).allows_padding(now_ms_, sharing_.is_nearby(key));
        sharing = pads ? Sharing::any_padding : Sharing::little_padding;
    }
    train.layout = TrainLayout(bytes, sharing, bytes > 0 && takes_trains(way));
    payload = {payload.bytes, last, 0, true};
}

// Fills `room` with iovecs for the frames and padding of a GSO batch, and returns the iovecs used.
// Sets kBeginsSharedDatagram in the first frame of each shared datagram.
std::span<iovec> SocketWriter::lay_out(const TrainLayout& layout,
                                       std::span<const Payload* const> payloads,
                                       std::span<iovec> room) noexcept {
    const bool is_shared = layout.shares() && payloads.size() > 1;
    std::size_t parts = 0;
    std::size_t left = 0;  // bytes left in the current datagram
    for (const Payload* const payload : payloads) {
        if (payload->begins_datagram) {
            if (left != 0) {
                room[parts++] = {zeros.data(), left};
            }
            if (is_shared) {
                header_of(payload->bytes)->priority |= routing::kBeginsSharedDatagram;
            }
            left = layout.segment_bytes();
        }
        room[parts++] = payload->bytes;
        left -= payload->bytes.iov_len;
    }
    return room.first(parts);
}

void SocketWriter::form_trains(std::span<rte_mbuf* const> frames) noexcept {
    std::array<Payload, kFramesMax> payloads;
    train_count_ = 0;
    for (std::size_t i = 0; i < frames.size(); ++i) {
        Way way = way_of(*frames[i]);
        payloads[i].bytes = {};
        if (way.socket != nullptr) [[likely]] {
            // Take the length from the UDP header, since a short frame may be padded.
            const auto at =
                static_cast<std::uint32_t>(routing::outer_bytes(way.peer.family, false));
            const auto* const udp =
                rte_pktmbuf_mtod_offset(frames[i], const std::uint8_t*, at - outer::kUdpBytes);
            const std::uint32_t bytes =
                outer::load_be16(udp + outer::kUdpLength) - outer::kUdpBytes;
            const void* const payload =
                bytes > joined_.size() ? nullptr
                                       : rte_pktmbuf_read(frames[i], at, bytes, joined_.data());
            payloads[i].bytes = {const_cast<void*>(payload), payload == nullptr ? 0 : bytes};
            way.socket = payload == nullptr ? nullptr : way.socket;
        }
        join_train(way, payloads[i]);
    }
    const std::span trains = std::span(trains_).first(train_count_);
    std::uint32_t next = 0;
    for (Train& train : trains) {
        train.first = static_cast<std::uint16_t>(std::exchange(next, next + train.layout.frames()));
    }
    std::array<const Payload*, kFramesMax> by_train;
    for (std::size_t i = 0; i < frames.size(); ++i) {
        const unsigned at = trains[payloads[i].train].first + payloads[i].place;
        by_train[at] = &payloads[i];
        ordered_[at] = frames[i];
    }
    std::span<iovec> room = parts_;
    for (std::size_t i = 0; i < trains.size(); ++i) {
        Train& train = trains[i];
        const TrainLayout& layout = train.layout;
        train.parts = lay_out(layout, {&by_train[train.first], layout.frames()}, room);
        room = room.subspan(train.parts.size());
        address(train, train.parts, messages_[i].msg_hdr);
        if (layout.shares()) {
            speed_to(train.way.peer).count(layout.bytes(), now_ms_, [&train] {
                return train.way.socket->unsent_bytes();
            });
        }
    }
}

void SocketWriter::address(Train& train,
                           std::span<iovec> parts,
                           msghdr& message,
                           bool by_spare) const noexcept {
    const Way& way = train.way;
    const bool four = way.peer.family == Family::ipv4;
    const bool on_all = way.socket != nullptr && way.socket->address().is_any();
    std::optional<LocalAddress> local = on_all ? locals_.address_of(way.peer_mac) : std::nullopt;
    if (by_spare && !on_all && way.socket != nullptr) {
        local = LocalAddress{way.socket->address()};
    }
    train.to = SocketName::of(way.peer, way.peer_port, local ? local->interface : 0);
    message = {.msg_name = &train.to,
               .msg_namelen = train.to.size(),
               .msg_iov = parts.data(),
               .msg_iovlen = parts.size(),
               .msg_control = train.control.data(),
               .msg_controllen = 0,
               .msg_flags = 0};
    if (parts.size() > 1 && train.layout.datagrams() > 1) {
        const auto segment = static_cast<std::uint16_t>(train.layout.segment_bytes());
        add_control(message, SOL_UDP, UDP_SEGMENT, segment);
    }
    if (way.traffic_class != 0) {
        add_control(
            message, four ? SOL_IP : SOL_IPV6, four ? IP_TOS : IPV6_TCLASS, int{way.traffic_class});
    }
    if (local && four) {
        in_pktinfo info{};
        std::memcpy(&info.ipi_spec_dst, local->ip.bytes.data(), sizeof info.ipi_spec_dst);
        add_control(message, SOL_IP, IP_PKTINFO, info);
    } else if (local) {
        in6_pktinfo info{};
        std::memcpy(&info.ipi6_addr, local->ip.bytes.data(), sizeof info.ipi6_addr);
        info.ipi6_ifindex = local->interface;
        add_control(message, SOL_IPV6, IPV6_PKTINFO, info);
    }
}

unsigned SocketWriter::send_trains() noexcept {
    unsigned done = 0;
    unsigned end = 0;  // index after the last GSO batch (train) of the next sendmmsg()
    while (done < train_count_) {
        Train& train = trains_[done];
        const std::uint32_t frames = train.layout.frames();
        if (train.way.socket == nullptr) [[unlikely]] {
            refused_ += frames;
            counters_.errors.add(frames);
            ++done;
            continue;
        }
        int error = 0;
        if (needs_spare(train.way)) [[unlikely]] {
            error = send_by_spare(train, train.parts);
        } else {
            end = std::max(end, done + 1);
            while (end < train_count_ && trains_[end].way.socket == train.way.socket &&
                   !needs_spare(trains_[end].way)) {
                ++end;
            }
            const int sent = send_messages(train.way.socket->fd(),
                                           std::span(messages_).subspan(done, end - done));
            if (sent > 0) {
                done += static_cast<unsigned>(sent);
                continue;
            }
            error = recover(train, train.parts, errno);
        }
        if (error == EAGAIN) {
            break;
        }
        // udp_send_skb() refuses a GSO batch whose segments exceed the route's MTU. It gives EIO if
        // the route does not support GSO: with IPsec, or before Linux 6.11 without checksum
        // offload.
        if (frames > 1 && (error == EINVAL || error == EMSGSIZE || error == EIO)) {
            if (error == EIO) {
                begin_care();
                gso_place_of(train.way.peer) = {train.way.peer, care_until_ms_};
            }
            send_singly(train);
        } else if (error != 0) {
            count_refused(train.way, error, frames);
        }
        ++done;
    }
    return done;
}

int SocketWriter::send_by_spare(Train& train, std::span<iovec> parts) noexcept {
    begin_care();
    mmsghdr message{};
    address(train, parts, message.msg_hdr, true);
    const int error = spares_of(*train.way.socket).send(message, now_ms_);
    // After EMSGSIZE on the spare socket, repeat the send on the port's main socket, so that the
    // SocketReader learns the MTU from the main socket's error queue. The kernel reports EMSGSIZE
    // even while the send buffer is full.
    const bool is_too_long = error == EMSGSIZE && parts.size() == 1;
    return is_too_long && send_messages(train.way.socket->fd(), {&message, 1}) > 0 ? 0 : error;
}

// Retries on a spare socket after a send on the port's main socket failed with `error`, if traffic
// to other hosts may be the cause: it can fill the send buffer or trigger ICMP errors.
int SocketWriter::recover(Train& train, std::span<iovec> parts, int error) noexcept {
    const bool may_be_of_others = error == EAGAIN || error == EHOSTUNREACH ||
                                  error == ENETUNREACH || error == ECONNREFUSED || error == EACCES;
    return may_be_of_others && !spares_of(*train.way.socket).empty() ? send_by_spare(train, parts)
                                                                     : error;
}

void SocketWriter::send_singly(Train& train) noexcept {
    for (iovec& part : train.parts) {
        if (part.iov_base == zeros.data()) {
            continue;
        }
        mmsghdr one{};
        address(train, {&part, 1}, one.msg_hdr);
        int error = 0;
        if (needs_spare(train.way)) {
            error = send_by_spare(train, {&part, 1});
        } else if (send_messages(train.way.socket->fd(), {&one, 1}) < 0) {
            error = recover(train, {&part, 1}, errno);
        }
        if (error != 0) {
            count_refused(train.way, error, 1);
        }
    }
}

void SocketWriter::count_refused(const Way& way, int error, unsigned frames) noexcept {
    refused_ += frames;
    counters_.errors.add(frames);
    // ENOBUFS: too much is queued in this host's spare socket, or the queue of the interface that
    // leads to the host is full.
    if (error == ENOBUFS) {
        counters_.stuck_host[0].set(outer::load<std::uint64_t>(way.peer.bytes.data()));
        counters_.stuck_host[1].set(outer::load<std::uint64_t>(&way.peer.bytes[8]));
        counters_.stuck_family.set(static_cast<std::uint64_t>(way.peer.family));
        counters_.stuck_at_ms.set(now_ms_);
        counters_.stuck.add(frames);
    }
    if (error == EMSGSIZE) {
        std::uint64_t peer = std::uint64_t{way.peer_port} << 48;
        std::memcpy(&peer, way.peer_mac.bytes.data(), way.peer_mac.bytes.size());
        way.socket->last_refused.store(peer, std::memory_order_relaxed);
    }
}

}  // namespace posthaste::dataplane
