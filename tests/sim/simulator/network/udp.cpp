// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/network/udp.h"

#include <linux/errqueue.h>
#include <netinet/ip_icmp.h>
#include <netinet/udp.h>

#include <algorithm>
#include <cstring>
#include <deque>

#include "tests/sim/simulator/network/host.h"

namespace posthaste::sim {

namespace {

constexpr std::uint32_t kBufferOverhead = 768;  // about what Linux charges beside the data
constexpr std::size_t kDatagramMax = 1'500 - kUdpOverhead;

template <typename Value>
void add_control(msghdr& message, int level, int type, const Value& value) {
    auto* const control = reinterpret_cast<cmsghdr*>(static_cast<char*>(message.msg_control) +
                                                     message.msg_controllen);
    control->cmsg_len = CMSG_LEN(sizeof value);
    control->cmsg_level = level;
    control->cmsg_type = type;
    std::memcpy(CMSG_DATA(control), &value, sizeof value);
    message.msg_controllen += CMSG_SPACE(sizeof value);
}

std::size_t segment_bytes_of(msghdr message, std::size_t whole) {
    for (cmsghdr* at = CMSG_FIRSTHDR(&message); at != nullptr; at = CMSG_NXTHDR(&message, at)) {
        if (at->cmsg_level == SOL_UDP && at->cmsg_type == UDP_SEGMENT) {
            std::uint16_t bytes = 0;
            std::memcpy(&bytes, CMSG_DATA(at), sizeof bytes);
            return bytes;
        }
    }
    return whole;
}

}  // namespace

class Udp::UdpSocket final : public Socket {
  public:
    explicit UdpSocket(Udp& udp) : udp_(udp) {}

    ~UdpSocket() override { unbind(); }

    int bind(const sockaddr& address) override {
        const Endpoint wanted = Endpoint::of(address);
        if (wanted.ip != 0 && !udp_.host_.has_address(wanted.ip)) {
            return -EADDRNOTAVAIL;
        }
        if (udp_.socket_for({{}, wanted}) != nullptr && option(SOL_SOCKET, SO_REUSEPORT) == 0) {
            return -EADDRINUSE;
        }
        bind_to(wanted);
        return 0;
    }

    // AF_UNSPEC also gives up the port that connect() has chosen (__udp_disconnect() of Linux).
    int connect(const sockaddr& address) override {
        unbind();
        if (address.sa_family == AF_UNSPEC) {
            return 0;
        }
        const Interface* const by = udp_.host_.route(Endpoint::of(address).ip);
        if (by == nullptr) {
            return -ENETUNREACH;
        }
        peer_ = Endpoint::of(address);
        bind_to({by->address, 0});
        return 0;
    }

    std::pair<Ip, std::uint16_t> own_name() const override { return {own_.ip, own_.port}; }

    std::uint32_t events() override {
        return EPOLLOUT | (datagrams_.empty() ? 0U : EPOLLIN) |
               (error == 0 && errors_.empty() ? 0U : EPOLLERR);
    }

    ssize_t send(const msghdr& message) override {
        if (error != 0) {
            return -std::exchange(error, 0);
        }
        const Endpoint to = message.msg_name == nullptr
                                ? peer_
                                : Endpoint::of(*static_cast<sockaddr*>(message.msg_name));
        if (udp_.host_.route(to.ip) == nullptr || !udp_.host_.has_address(own_.ip)) {
            return -ENETUNREACH;
        }
        sending_.clear();
        const ssize_t whole = gather(message, sending_);
        const std::size_t each = segment_bytes_of(message, sending_.size());
        if (each > kDatagramMax) {
            return -EMSGSIZE;
        }
        for (ByteView rest = sending_; !rest.empty();) {
            const ByteView data = rest.first(std::min(each, rest.size()));
            udp_.host_.send({.flow = {own_, to}, .data = data});
            rest = rest.subspan(data.size());
        }
        return whole;
    }

    ssize_t receive(msghdr& message, int flags) override {
        const bool wants_error = (flags & MSG_ERRQUEUE) != 0;
        if (error != 0 && !wants_error) {
            return -std::exchange(error, 0);
        }
        std::deque<Queued>& queue = wants_error ? errors_ : datagrams_;
        if (queue.empty()) {
            return -EAGAIN;
        }
        const Queued first = std::move(queue.front());
        queue.pop_front();
        unread_bytes -= first.charge();
        last_came_at = first.came_at;
        if (message.msg_name != nullptr) {
            const sockaddr_in name = first.peer.to_kernel();
            std::memcpy(message.msg_name, &name, message.msg_namelen = sizeof name);
        }
        message.msg_flags = flags & MSG_ERRQUEUE;
        message.msg_controllen = 0;
        if (option(SOL_IP, IP_RECVTTL) != 0) {
            add_control(message, SOL_IP, IP_TTL, first.hop_limit);
        }
        if (wants_error) {
            error = errors_.empty() ? 0 : static_cast<int>(errors_.front().report.error.ee_errno);
            add_control(message, SOL_IP, IP_RECVERR, first.report);
        } else if (message.msg_control != nullptr && option(SOL_SOCKET, SO_TIMESTAMP) != 0) {
            add_control(message,
                        SOL_SOCKET,
                        SCM_TIMESTAMP,
                        wall_time_of(first.came_at + udp_.host_.wall_error));
        }
        return scatter(first.data, message);
    }

    [[nodiscard]] bool takes(const Flow& flow) const {
        return (own_.ip == 0 || own_.ip == flow.to.ip) && (peer_.ip == 0 || peer_ == flow.from);
    }

    void take_datagram(const Packet& packet) {
        enqueue(datagrams_,
                {packet.flow.from, {packet.data.begin(), packet.data.end()}, packet.hop_limit});
    }

    void take_error(const Packet& packet) {
        const bool queues = option(SOL_IP, IP_RECVERR) != 0;
        if (queues || peer_.ip != 0) {
            error = packet.code == ICMP_FRAG_NEEDED ? EMSGSIZE : ECONNREFUSED;
            note_change();
        }
        if (queues) {
            Queued queued{
                packet.refused.to, {packet.data.begin(), packet.data.end()}, packet.hop_limit};
            queued.report.error.ee_errno = static_cast<std::uint32_t>(error);
            queued.report.error.ee_origin = SO_EE_ORIGIN_ICMP;
            queued.report.error.ee_info = packet.mtu;
            queued.report.offender = Endpoint{packet.flow.from.ip}.to_kernel();
            enqueue(errors_, std::move(queued));
        }
    }

  private:
    struct Report {
        sock_extended_err error;
        sockaddr_in offender;
    };

    struct Queued {
        Endpoint peer;
        Bytes data;
        int hop_limit;
        Time came_at = now();
        Report report{};

        [[nodiscard]] std::uint32_t charge() const {
            return static_cast<std::uint32_t>(data.size()) + kBufferOverhead;
        }
    };

    void enqueue(std::deque<Queued>& queue, Queued queued) {
        if (unread_bytes >= kBufferBytes) {
            ++drops;
            return;
        }
        unread_bytes += queued.charge();
        queue.push_back(std::move(queued));
        note_change();
    }

    void bind_to(const Endpoint& own) {
        const auto is_taken = [this](std::uint16_t port) { return udp_.by_port_.contains(port); };
        own_ = {own.ip, own.port != 0 ? own.port : Host::free_port(is_taken)};
        udp_.by_port_.emplace(own_.port, this);
    }

    void unbind() {
        for (auto [at, end] = udp_.by_port_.equal_range(own_.port); at != end;) {
            at = at->second == this ? udp_.by_port_.erase(at) : std::next(at);
        }
        own_ = peer_ = {};
    }

    Udp& udp_;
    Endpoint own_;
    Endpoint peer_;
    std::deque<Queued> datagrams_;
    std::deque<Queued> errors_;
    Bytes sending_;
};

std::unique_ptr<Socket> Udp::open() {
    return std::make_unique<UdpSocket>(*this);
}

// Sockets with SO_REUSEPORT divide the flows among them.
Udp::UdpSocket* Udp::socket_for(const Flow& arriving) const {
    UdpSocket* chosen = nullptr;
    unsigned count = 0;
    for (auto [at, end] = by_port_.equal_range(arriving.to.port); at != end; ++at) {
        if (at->second->takes(arriving) && (arriving.from.ip + arriving.from.port) % ++count == 0) {
            chosen = at->second;
        }
    }
    return chosen;
}

void Udp::receive(const Packet& packet) {
    if (packet.protocol == IPPROTO_ICMP) {
        if (UdpSocket* const sender = socket_for(packet.refused.reversed())) {
            sender->take_error(packet);
        }
    } else if (UdpSocket* const socket = socket_for(packet.flow)) {
        socket->take_datagram(packet);
    } else if (const auto receiver = outside.find(packet.flow.to.port); receiver != outside.end()) {
        receiver->second(packet);
    } else {
        host_.refuse(packet, ICMP_PORT_UNREACH);
    }
}

}  // namespace posthaste::sim
