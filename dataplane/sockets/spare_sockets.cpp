// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/sockets/spare_sockets.h"

#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <span>
#include <utility>

#include "routing/base/mix.h"

namespace posthaste::dataplane {

namespace {

constexpr std::size_t kHostsInSet = 8;

// Further datagrams to a host are dropped if it has at least kStuckBytes queued in its spare socket
// and none of those bytes have been transmitted for kStuckMs.
constexpr std::uint32_t kStuckBytes = 16 * 1'024;
constexpr std::uint64_t kStuckMs = 100;
// How long datagrams to a host avoid the port's main socket after one was dropped. Longer than the
// 3 s after which Linux gives up resolving a neighbour and frees the datagrams queued for it.
constexpr std::uint64_t kKeptAfterLossMs = 5'000;
// A host that has had data queued for longer than this is not just receiving a burst. It may not
// move to another spare socket when its current one is full.
constexpr std::uint64_t kLongestBurstMs = 100;
constexpr unsigned kMovesInBurstMax = 15;

}  // namespace

void SpareSockets::open(const UdpSocket& beside) {
    // Leave half of the file descriptors to the rest of the router, raising the limit if needed.
    rlimit files{};
    getrlimit(RLIMIT_NOFILE, &files);
    while (spares_.size() < kCount) {
        auto socket = beside.open_spare();
        if (socket == nullptr) {
            break;
        }
        if (const rlim_t wanted = 2 * static_cast<rlim_t>(socket->fd()); wanted > files.rlim_cur) {
            files.rlim_cur = wanted;
            if (wanted > files.rlim_max || setrlimit(RLIMIT_NOFILE, &files) != 0) {
                break;
            }
        }
        spares_ = std::span(places_).first(spares_.size() + 1);
        spares_.back().socket = std::move(socket);
    }
}

std::uint32_t SpareSockets::Spare::measure() noexcept {
    const std::uint32_t before = std::exchange(bytes, socket->unsent_bytes());
    const std::uint32_t stayed = std::min(before, bytes);
    drained += before - stayed;
    return bytes - stayed;
}

SpareSockets::Host& SpareSockets::place_of(const routing::IpAddress& ip) noexcept {
    const std::size_t first =
        routing::mix(routing::IpAddressHash{}(ip)) % (hosts_.size() / kHostsInSet) * kHostsInSet;
    const std::span set = std::span(hosts_).subspan(first, kHostsInSet);
    const auto found = std::ranges::find(set, ip, &Host::ip);
    return found != set.end() ? *found : *std::ranges::min_element(set, {}, [](const Host& host) {
        return std::max(host.kept_until_ms, host.bytes == 0 ? 0 : host.progress_at_ms);
    });
}

// Subtracts the bytes that the host's spare socket has transmitted from `host.bytes`. The kernel
// does not report which host they were for, so every host on the socket is credited with all of
// them. `host.bytes` thus does not include data that is queued for another host.
void SpareSockets::update(Host& host, std::uint64_t now_ms) noexcept {
    if (host.bytes > 0) {
        Spare& spare = spares_[host.spare];
        spare.measure();
        const std::uint64_t left = spare.drained - std::exchange(host.drained, spare.drained);
        if (left == 0) {
            return;
        }
        host.bytes -= static_cast<std::uint32_t>(std::min<std::uint64_t>(left, host.bytes));
    }
    host.progress_at_ms = now_ms;
}

bool SpareSockets::keeps(const routing::IpAddress& ip, std::uint64_t now_ms) noexcept {
    Host& host = place_of(ip);
    if (host.ip != ip) {
        return false;
    }
    if (now_ms < host.kept_until_ms) {
        return true;
    }
    update(host, now_ms);
    return host.bytes > 0;
}

void SpareSockets::move_to_emptiest(Host& host, std::uint64_t now_ms) noexcept {
    if (std::exchange(all_measured_at_ms_, now_ms) != now_ms) {
        for (Spare& spare : spares_) {
            if (spare.bytes > 0) {
                spare.measure();
            }
        }
    }
    const auto emptiest = std::ranges::min_element(spares_, {}, &Spare::bytes);
    if (emptiest->bytes > 0) {
        emptiest->measure();
    }
    host.spare = static_cast<std::uint8_t>(emptiest - spares_.begin());
    host.bytes = 0;
    host.to_several = false;
    host.drained = emptiest->drained;
}

// Whether traffic to the host may move from its full spare socket to another one. It may if traffic
// to other hosts filled the socket, or during a burst to several agents on this host.
bool SpareSockets::may_move(const Host& host, std::uint64_t now_ms) const noexcept {
    if (now_ms - host.empty_at_ms > kLongestBurstMs || host.moves >= kMovesInBurstMax) {
        return false;
    }
    return host.bytes < spares_[host.spare].bytes / 2 ||
           (host.to_several &&
            std::ranges::count(spares_, 0U, &Spare::bytes) > std::ssize(spares_) / 2);
}

int SpareSockets::send_for(Host& host, mmsghdr& message) noexcept {
    Spare& spare = spares_[host.spare];
    if (sendmmsg(spare.socket->fd(), &message, 1, 0) < 0) {
        return errno;
    }
    host.bytes += spare.measure();
    return 0;
}

int SpareSockets::send(mmsghdr& message, std::uint64_t now_ms) noexcept {
    const auto& to = *static_cast<const SocketName*>(message.msg_hdr.msg_name);
    Host& host = place_of(to.ip());
    if (host.ip != to.ip()) {
        host = {.ip = to.ip()};
    }
    update(host, now_ms);
    host.to_several |= std::exchange(host.last_port, to.port()) != to.port();
    if (host.bytes == 0) {
        host.empty_at_ms = now_ms;
        host.moves = 0;
        move_to_emptiest(host, now_ms);
    }
    const bool is_stuck = host.bytes >= kStuckBytes && now_ms - host.progress_at_ms > kStuckMs;
    int error = is_stuck ? ENOBUFS : send_for(host, message);
    if (error == EAGAIN && may_move(host, now_ms)) {
        ++host.moves;
        move_to_emptiest(host, now_ms);
        error = send_for(host, message);
    }
    if (error != EAGAIN && error != ENOBUFS) {
        return error;
    }
    host.kept_until_ms = now_ms + kKeptAfterLossMs;
    return ENOBUFS;
}

}  // namespace posthaste::dataplane
