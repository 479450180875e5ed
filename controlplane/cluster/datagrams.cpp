// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/datagrams.h"

#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/time.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "controlplane/cluster/kernel_address.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kBatch = 16;
constexpr unsigned kBatchesPerTurn = 8;
constexpr std::size_t kDatagramBytesMax = 65'536;

}  // namespace

struct Datagrams::Room {
    std::array<std::array<std::uint8_t, kDatagramBytesMax>, kBatch> bytes;
    std::array<sockaddr_storage, kBatch> from;
    std::array<iovec, kBatch> parts;
    std::array<mmsghdr, kBatch> headers;
};

Datagrams::Datagrams(Descriptor socket)
    : socket_(std::move(socket)), room_(std::make_unique<Room>()) {
    timeval unused{};
    ::ioctl(socket_.get(), SIOCGSTAMP, &unused);  // from now on the kernel notes arrival times
}

Datagrams::~Datagrams() = default;

bool Datagrams::watch(Watch& watch) {
    return watch.add(socket_, {Watched::datagrams, 0}, false);
}

bool Datagrams::receive(const TurnBudget& budget, const Take& take) {
    has_unread_ = true;
    for (unsigned batch = 0; batch < kBatchesPerTurn; ++batch) {
        for (std::size_t i = 0; i < kBatch; ++i) {
            room_->parts[i] = {room_->bytes[i].data(), kDatagramBytesMax};
            room_->headers[i] = {};
            room_->headers[i].msg_hdr.msg_name = &room_->from[i];
            room_->headers[i].msg_hdr.msg_namelen = sizeof room_->from[i];
            room_->headers[i].msg_hdr.msg_iov = &room_->parts[i];
            room_->headers[i].msg_hdr.msg_iovlen = 1;
        }
        const int got = ::recvmmsg(socket_.get(), room_->headers.data(), kBatch, 0, nullptr);
        for (std::size_t i = 0; i < static_cast<std::size_t>(std::max(got, 0)); ++i) {
            take(socket_address(room_->from[i]),
                 std::span(room_->bytes[i]).first(room_->headers[i].msg_len));
        }
        if (got < static_cast<int>(kBatch)) {
            has_unread_ = false;
            return false;  // this also clears the error of an earlier send
        }
        if (budget.spent()) {
            return true;
        }
    }
    return true;
}

// By the arrival of the last datagram that was read.
std::uint64_t Datagrams::unread_ms() const {
    timeval arrived{};
    timeval now{};
    if (!has_unread_ || ::ioctl(socket_.get(), SIOCGSTAMP, &arrived) != 0 ||
        ::gettimeofday(&now, nullptr) != 0) {
        return 0;
    }
    const std::int64_t waited_ms =
        (now.tv_sec - arrived.tv_sec) * 1'000 + (now.tv_usec - arrived.tv_usec) / 1'000;
    return static_cast<std::uint64_t>(std::max<std::int64_t>(waited_ms, 0)) + 1;
}

std::uint32_t Datagrams::lost() const {
    std::array<std::uint32_t, SK_MEMINFO_VARS> values{};
    socklen_t length = sizeof values;
    ::getsockopt(socket_.get(), SOL_SOCKET, SO_MEMINFO, values.data(), &length);
    return values[SK_MEMINFO_DROPS];
}

void Datagrams::send(gossip::membership::DatagramOut datagram) {
    if (out_.size() >= kWaitingMax) {
        ++dropped_;
        return;
    }
    out_.push_back(std::move(datagram));
}

void Datagrams::flush(Watch& watch) {
    bool blocked = false;
    for (unsigned batch = 0; batch < kBatchesPerTurn && !out_.empty() && !blocked; ++batch) {
        const std::size_t count = std::min(out_.size(), kBatch);
        std::array<KernelAddress, kBatch> to;
        for (std::size_t i = 0; i < count; ++i) {
            to[i] = kernel_address(out_[i].to);
            room_->parts[i] = {out_[i].bytes.data(), out_[i].bytes.size()};
            room_->headers[i] = {};
            room_->headers[i].msg_hdr.msg_name = &to[i].storage;
            room_->headers[i].msg_hdr.msg_namelen = to[i].length;
            room_->headers[i].msg_hdr.msg_iov = &room_->parts[i];
            room_->headers[i].msg_hdr.msg_iovlen = 1;
        }
        const int put = ::sendmmsg(
            socket_.get(), room_->headers.data(), static_cast<unsigned>(count), MSG_NOSIGNAL);
        if (put > 0) {
            out_.erase(out_.begin(), out_.begin() + put);
        } else if (errno == EAGAIN || errno == EWOULDBLOCK) {
            blocked = true;
        } else if (errno != EINTR) {
            ++refused_;  // sendmmsg() failed at the first datagram
            out_.pop_front();
        }
    }
    if (writing_ != blocked) {
        writing_ = blocked;
        watch.change(socket_, {Watched::datagrams, 0}, true, blocked);
    }
}

}  // namespace posthaste::controlplane
