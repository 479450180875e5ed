// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/network/tcp.h"

#include <netinet/tcp.h>

#include "tests/sim/simulator/network/host.h"

namespace posthaste::sim {

class Tcp::TcpSocket final : public Socket {
  public:
    explicit TcpSocket(Tcp& tcp) : tcp_(tcp) {}

    ~TcpSocket() override {
        std::erase_if(tcp_.bound_, [this](const auto& each) { return each.second == this; });
        if (connection_ != nullptr) {
            connection_->close();
        }
    }

    void attach(const Flow& leaving, std::shared_ptr<TcpConnection> connection) {
        flow_ = leaving;
        connection_ = std::move(connection);
        connection_->attach(*this);
    }

    int bind(const sockaddr& address) override {
        flow_.from = Endpoint::of(address);
        if (!tcp_.host_.has_address(flow_.from.ip)) {
            return -EADDRNOTAVAIL;
        }
        return flow_.from.port == 0 || tcp_.bound_.emplace(flow_.from, this).second ? 0
                                                                                    : -EADDRINUSE;
    }

    int connect(const sockaddr& address) override {
        flow_.to = Endpoint::of(address);
        if (flow_.from.ip == 0) {
            const Interface* const by = tcp_.host_.route(flow_.to.ip);
            if (by == nullptr) {
                return -ENETUNREACH;
            }
            flow_.from.ip = by->address;
        }
        flow_.from.port = Host::free_port([this](std::uint16_t port) {
            return tcp_.connections_.contains({{flow_.from.ip, port}, flow_.to});
        });
        attach(flow_, tcp_.add_connection(flow_));
        connection_->call();
        return -EINPROGRESS;
    }

    std::pair<Ip, std::uint16_t> own_name() const override {
        return {flow_.from.ip, flow_.from.port};
    }

    std::pair<Ip, std::uint16_t> peer_name() const override { return {flow_.to.ip, flow_.to.port}; }

    std::uint32_t events() override {
        return connection_ != nullptr ? connection_->events() : callers.empty() ? 0U : EPOLLIN;
    }

    ssize_t receive(msghdr& message, int flags) override {
        return connection_->read(message, flags);
    }

    ssize_t send(const msghdr& message) override { return connection_->write(message); }

  private:
    Tcp& tcp_;
    Flow flow_;
    std::shared_ptr<TcpConnection> connection_;
};

std::unique_ptr<Socket> Tcp::open() {
    return std::make_unique<TcpSocket>(*this);
}

std::shared_ptr<TcpConnection> Tcp::add_connection(const Flow& leaving) {
    std::erase_if(connections_, [](const auto& each) { return each.second->has_ended(); });
    return connections_[leaving] = std::make_shared<TcpConnection>(
               leaving, host_.tcp_window_bytes, std::bind_front(&Host::send, &host_));
}

void Tcp::receive(const Packet& segment) {
    const Flow leaving = segment.flow.reversed();
    const auto known = connections_.find(leaving);
    const auto listener = bound_.find(leaving.from);
    if (known != connections_.end() && !known->second->has_ended()) {
        known->second->receive(segment);
        if (known->second->awaits_socket()) {
            auto caller = std::make_unique<TcpSocket>(*this);
            caller->attach(leaving, known->second);
            if (listener != bound_.end()) {
                listener->second->callers.push_back(std::move(caller));
                listener->second->note_change();
            }
        }
    } else if (segment.flags == TH_SYN && listener != bound_.end()) {
        add_connection(leaving)->receive(segment);
    } else if ((segment.flags & TH_RST) == 0) {
        host_.send({.protocol = IPPROTO_TCP, .flow = leaving, .flags = TH_RST});
    }
}

}  // namespace posthaste::sim
