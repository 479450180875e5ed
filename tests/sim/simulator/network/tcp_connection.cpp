// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/network/tcp_connection.h"

#include <netinet/tcp.h>

#include <algorithm>

namespace posthaste::sim {

namespace {

constexpr std::size_t kSegmentBytes = 1'460;
constexpr std::size_t kWindowsInSendBuffer = 4;
constexpr Time kLeastTimeout = 200 * kMillisecond;

}  // namespace

Time TcpConnection::option_or(int name, Time unit, Time otherwise) const {
    const int value = socket_ == nullptr ? 0 : socket_->option(IPPROTO_TCP, name);
    return value == 0 ? otherwise : static_cast<Time>(value) * unit;
}

void TcpConnection::send(std::uint8_t flags, std::uint32_t sequence, ByteView data) {
    send_({.protocol = IPPROTO_TCP,
           .flow = flow_,
           .data = data,
           .flags = static_cast<std::uint8_t>(received_ > 0 ? flags | TH_ACK : flags),
           .sequence = sequence,
           .acknowledged = received_});
}

void TcpConnection::transmit() {
    if (sent_ == 0) {
        send(TH_SYN, sent_++);
    }
    const std::size_t sendable =
        acknowledged_ == 0 ? 0 : std::min(unacknowledged_.size(), window_bytes_);
    for (std::size_t at; (at = sent_ - acknowledged_) < sendable;) {
        const ByteView data =
            ByteView(unacknowledged_).subspan(at, std::min(kSegmentBytes, sendable - at));
        send(0, sent_, data);
        sent_ += static_cast<std::uint32_t>(data.size());
    }
    if (is_closed_ && sent_ - acknowledged_ == unacknowledged_.size()) {
        send(TH_FIN, sent_++);
    }
    if (sent_ > acknowledged_) {
        timer_.set_at_latest(now() + timeout_);
    } else {
        progress_at_ = now();
        timer_.set(now() + option_or(TCP_KEEPIDLE, kSecond, 7'200 * kSecond));
    }
}

void TcpConnection::time_out() {
    const Time gives_up_at = progress_at_ + option_or(TCP_USER_TIMEOUT, kMillisecond, 60 * kSecond);
    if (now() >= gives_up_at) {
        end(ETIMEDOUT);
    } else if (sent_ > acknowledged_) {
        timeout_ *= 2;
        if (socket_ != nullptr) {
            ++socket_->timeouts;
        }
        sent_ = acknowledged_;
        transmit();
        timer_.set_at_latest(gives_up_at);
    } else {
        send(0, sent_ - 1);  // a keepalive probe
        timer_.set(now() + option_or(TCP_KEEPINTVL, kSecond, 75 * kSecond));
    }
}

void TcpConnection::take_acknowledgement(std::uint32_t up_to) {
    const std::uint32_t bytes = up_to - std::max(acknowledged_, 1U);
    if (bytes > unacknowledged_.size()) {
        end(0);  // the peer has the FIN
        return;
    }
    unacknowledged_.erase(unacknowledged_.begin(), unacknowledged_.begin() + bytes);
    acknowledged_ = up_to;
    timeout_ = kLeastTimeout;
    if (socket_ != nullptr) {
        socket_->timeouts = 0;
    }
    progress_at_ = now();
    timer_.set(kNever);
}

void TcpConnection::receive(const Packet& segment) {
    if ((segment.flags & TH_RST) != 0) {
        end(acknowledged_ == 0 ? ECONNREFUSED : ECONNRESET);
        return;
    }
    const std::uint32_t events_before = events();
    const std::size_t length = segment.data.size() + ((segment.flags & (TH_SYN | TH_FIN)) != 0);
    const bool wants_answer = length > 0 || segment.sequence + 1 == received_;
    if (segment.sequence <= received_ && received_ < segment.sequence + length) {
        unread_.insert(unread_.end(),
                       segment.data.begin() + (received_ - segment.sequence),
                       segment.data.end());
        received_ = segment.sequence + static_cast<std::uint32_t>(length);
        peer_has_closed_ = (segment.flags & TH_FIN) != 0;
    }
    if (segment.flags == TH_SYN && acknowledged_ == 0) {
        sent_ = 0;
    } else if (wants_answer) {
        send(0, sent_);
    }
    if (segment.acknowledged > acknowledged_ && segment.acknowledged <= sent_) {
        take_acknowledgement(segment.acknowledged);
    }
    if (!has_ended_) {
        transmit();
    }
    if (socket_ != nullptr && events() != events_before) {
        socket_->note_change();
    }
}

void TcpConnection::end(int error) {
    has_ended_ = true;
    timer_.set(kNever);
    if (socket_ != nullptr) {
        socket_->error = error;
        socket_->note_change();
    }
}

void TcpConnection::close() {
    socket_ = nullptr;
    is_closed_ = true;
    if (has_ended_ || acknowledged_ == 0) {
        end(0);
    } else if (unread_.empty()) {
        transmit();
    } else {
        send(TH_RST, sent_);
        end(0);
    }
}

std::uint32_t TcpConnection::events() const {
    if (has_ended_) {
        return EPOLLIN | EPOLLOUT | EPOLLHUP;
    }
    return (unread_.empty() && !peer_has_closed_ ? 0U : EPOLLIN) |
           (acknowledged_ > 0 && unacknowledged_.size() < kWindowsInSendBuffer * window_bytes_
                ? EPOLLOUT
                : 0U);
}

ssize_t TcpConnection::read(msghdr& message, int flags) {
    if (unread_.empty()) {
        return peer_has_closed_ ? 0 : has_ended_ ? -std::exchange(socket_->error, 0) : -EAGAIN;
    }
    const ssize_t bytes =
        (flags & MSG_TRUNC) != 0
            ? static_cast<ssize_t>(std::min(unread_.size(), message.msg_iov->iov_len))
            : scatter(unread_, message);
    if ((flags & MSG_PEEK) == 0) {
        unread_.erase(unread_.begin(), unread_.begin() + bytes);
    }
    return bytes;
}

ssize_t TcpConnection::write(const msghdr& message) {
    if (has_ended_ || (events() & EPOLLOUT) == 0) {
        return has_ended_ ? -EPIPE : -EAGAIN;
    }
    progress_at_ = unacknowledged_.empty() ? now() : progress_at_;
    const ssize_t bytes = gather(message, unacknowledged_);
    transmit();
    return bytes;
}

}  // namespace posthaste::sim
