// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/router_socket.h"

#include <netinet/udp.h>

#include <random>

#include "routing/frame/shared_datagram.h"
#include "tools/gate/frames.h"

extern "C" {
#include "tools/client/c/host/send_burst.h"
}

namespace posthaste::gate {

namespace {

constexpr std::uint32_t kOwnNetwork = 0x7f40'0000;  // 127.64.0.0/10
constexpr std::uint32_t kOwnHosts = 0x3f'ffff;
constexpr int kSocketBytes = 4 << 20;
constexpr std::size_t kAtOnce = 32;  // datagrams or trains of one system call

struct Control {
    alignas(cmsghdr) std::array<std::uint8_t, CMSG_SPACE(sizeof(int))> room;
};

}  // namespace

struct RouterSocket::TxBurst : ::tx_burst {};

RouterSocket::Addresses::Addresses() : next_(std::random_device()()) {}

int RouterSocket::open(const link::SocketAddress& router) {
    const int family = router.any.sa_family;
    controlplane::Descriptor opened(::socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    const bool has_own_address = router.is_loopback() && family == AF_INET;
    link::SocketAddress own;
    own.v4 = {.sin_family = AF_INET,
              .sin_addr = {htonl(kOwnNetwork + addresses_.next_++ % kOwnHosts)}};
    socklen_t size = router.size();
    if (!opened.is_open() || (has_own_address && ::bind(opened.get(), &own.any, size) != 0) ||
        ::connect(opened.get(), &router.any, size) != 0 ||
        ::getsockname(opened.get(), &own.any, &size) != 0) {
        return errno;
    }
    socket_ = std::move(opened);
    own_ = own;
    router_ = router;
    uses_gso_ = is_loopback_ = router.is_loopback();
    shares_datagrams_ = false;
    const auto set = [this](int level, int option, int value) {
        ::setsockopt(socket_.get(), level, option, &value, sizeof value);
    };
    set(SOL_SOCKET, SO_RCVBUF, kSocketBytes);
    set(SOL_SOCKET, SO_SNDBUF, kSocketBytes);
    set(SOL_UDP, UDP_GRO, 1);
    set(family == AF_INET ? SOL_IP : SOL_IPV6,
        family == AF_INET ? IP_MTU_DISCOVER : IPV6_MTU_DISCOVER,
        IP_PMTUDISC_DO);
    return 0;
}

void RouterSocket::send_individually(FrameBytes frames) {
    for (; !frames.empty(); frames = frames.subspan(length_of(frames))) {
        const bool is_sent = ::send(socket_.get(), frames.data(), length_of(frames), 0) >= 0;
        ++(is_sent ? counters_.to_router.sent : counters_.dropped_socket);
    }
}

// The first error may be about an earlier datagram.
void RouterSocket::flush(TxBurst& burst) {
    std::array<mmsghdr, TX_BURST> messages;
    std::array<Control, TX_BURST> controls;
    std::array<iovec, 2 * TX_BURST_DATAGRAMS> parts;
    for (std::size_t i = 0, first = 0; i < burst.count; first += burst.gso_batch[i++].datagrams) {
        msghdr& message = messages[i].msg_hdr = {.msg_iov = &parts[2 * first]};
        message.msg_iovlen = tx_burst_lay_out(
            &burst.gso_batch[i], &burst.datagram[first], burst.shares, message.msg_iov);
        if (burst.gso_batch[i].datagrams > 1) {
            const auto each = static_cast<std::uint16_t>(burst.gso_batch[i].each);
            message.msg_control = &(controls[i] = {});
            message.msg_controllen = CMSG_SPACE(sizeof each);
            *CMSG_FIRSTHDR(&message) = {CMSG_LEN(sizeof each), SOL_UDP, UDP_SEGMENT};
            std::memcpy(CMSG_DATA(CMSG_FIRSTHDR(&message)), &each, sizeof each);
        }
    }
    bool has_failed = false;
    for (unsigned at = 0; at < burst.count;) {
        const int sent = ::sendmmsg(socket_.get(), &messages[at], burst.count - at, 0);
        for (int i = 0; i < sent; ++i) {
            counters_.to_router.sent += burst.gso_batch[at++].frames;
        }
        if (sent < 0 && (std::exchange(has_failed, true) || errno != ECONNREFUSED)) {
            const gso_batch& refused = burst.gso_batch[at++];
            const bool lacks_gso = refused.datagrams > 1 && (errno == EIO || errno == EINVAL);
            gso_failed_ |= lacks_gso;
            if (lacks_gso || errno == EMSGSIZE) {  // the shorter frames may fit the path
                send_individually({refused.first, refused.bytes});
            } else {
                counters_.dropped_socket += refused.frames;
            }
        }
    }
    tx_burst_clear(&burst, shares_datagrams_);
}

void RouterSocket::send(Frame frames, const std::function<Verdict(Frame)>& filter) {
    TxBurst burst;
    tx_burst_clear(&burst, shares_datagrams_);
    while (!frames.empty()) {
        const Frame frame = frames.first(length_of(frames));
        frames = frames.subspan(frame.size());
        const Verdict verdict = filter(frame);
        if (verdict == Verdict::held) {
            continue;
        }
        ++counters_.to_router.received;
        counters_.to_router.bytes += frame.size();
        const bool has_gso = uses_gso_ && !gso_failed_;
        if (verdict == Verdict::drop) {
            ++counters_.dropped_source;
        } else if (tx_burst_join_gso(&burst, frame.data(), frame.size(), is_loopback_, has_gso) ==
                   NOT_IN_GSO_BATCH) {
            tx_burst_begin_gso(&burst, frame.data(), frame.size());
        }
        if (tx_burst_is_full(&burst)) {
            flush(burst);
        }
    }
    flush(burst);
}

// The router tests with an empty datagram whether the port is open.
void RouterSocket::cut(Frame datagram, const std::function<void(Frame)>& take) {
    const bool is_shared = routing::take_shared_mark(datagram);
    uses_gso_ |= is_shared;
    while (!datagram.empty()) {
        const routing::FramePlace place =
            is_shared ? routing::first_frame_in(datagram)
                      : routing::FramePlace{datagram.size(), datagram.size()};
        const Frame frame = datagram.first(place.bytes);
        datagram = datagram.subspan(place.next);
        ++counters_.to_client.received;
        counters_.to_client.bytes += frame.size();
        if (is_frame(frame)) {
            if (type_of(frame) == routing::Type::ack) {
                shares_datagrams_ = is_shared;
            }
            take(frame);
        } else {
            ++counters_.dropped_malformed;
        }
    }
}

void RouterSocket::receive(const std::function<void(Frame)>& take) {
    // The excess spreads the slots over the sets of the cache.
    static std::array<std::array<std::uint8_t, (64 << 10) + 192>, kAtOnce> slots;
    static unsigned wanted =
        kAtOnce;  // fewer while long trains come, so that they stay in the cache
    std::array<mmsghdr, kAtOnce> messages;
    std::array<iovec, kAtOnce> parts;
    std::array<Control, kAtOnce> controls;
    for (std::size_t i = 0; i < wanted; ++i) {
        parts[i] = {slots[i].data(), slots[i].size()};
        messages[i].msg_hdr = {.msg_iov = &parts[i],
                               .msg_iovlen = 1,
                               .msg_control = &controls[i],
                               .msg_controllen = sizeof(Control)};
    }
    const int count = ::recvmmsg(socket_.get(), messages.data(), wanted, 0, nullptr);
    for (std::size_t i = 0; std::cmp_less(i, count); ++i) {
        const Frame gso_batch(slots[i].data(), messages[i].msg_len);
        const cmsghdr* const control = CMSG_FIRSTHDR(&messages[i].msg_hdr);
        int each = 0;
        if (control != nullptr && control->cmsg_type == UDP_GRO) {
            std::memcpy(&each, CMSG_DATA(control), sizeof each);
        }
        const std::size_t step = each > 0 ? static_cast<std::size_t>(each) : gso_batch.size();
        for (std::size_t at = 0; at < gso_batch.size(); at += step) {
            cut(gso_batch.subspan(at, std::min(step, gso_batch.size() - at)), take);
        }
        wanted = gso_batch.size() > GSO_BATCH_BYTES / 4 ? 4 : kAtOnce;
    }
}

}  // namespace posthaste::gate
