// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/socket_server.h"

#include <algorithm>
#include <cerrno>

#include "tools/link/base/log.h"
#include "tools/link/expose/listening.h"

namespace posthaste::link {

namespace {

constexpr Duration kCheck = 250ms;
constexpr Duration kProbe = 1s;       // between two connections to a server on another host
constexpr Duration kLookup = 2s;      // between two lookups of a server that is down
constexpr Duration kConnectMax = 4s;  // for a SYN and two repetitions

// A TCP connection that is being made.
class Dial final : public Server::Attempt {
  public:
    using Done = std::function<void(Descriptor, int error)>;

    Dial(const SocketAddress& address, Done done)
        : socket_(::socket(address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)),
          done_(std::move(done)),
          writable_([this] {
              socklen_t size = sizeof error_;
              ::getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &error_, &size);
              finish();
          }),
          timeout_([this] { finish(); }) {
        if (socket_.is_open() &&
            (::connect(socket_.get(), &address.any, address.size()) == 0 || errno == EINPROGRESS)) {
            writable_.start(socket_.get(), EV_WRITE);
            timeout_.in(kConnectMax);
        } else {
            error_ = errno;
            timeout_.in(0s);
        }
    }

  private:
    void finish() {
        writable_.stop();
        timeout_.stop();
        const Done tell = done_;
        tell(std::move(socket_), error_);
    }

    Descriptor socket_;
    Done done_;
    int error_ = ETIMEDOUT;
    DescriptorWatch writable_;
    Timer timeout_;
};

// The server may have accepted, answered and reset before we have looked.
bool has_connected(int error) {
    return error == 0 || error == ECONNRESET || error == EPIPE;
}

// This host lacks something; the server may be well.
bool is_shortage(int error) {
    return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM ||
           error == EADDRNOTAVAIL;
}

}  // namespace

SocketServer::SocketServer(HostAndPort name) : name_(std::move(name)), check_([this] { check(); }) {
    check_.in(0s);
}

std::unique_ptr<Server::Attempt> SocketServer::open(const Id& /*caller*/, Opened opened) {
    return std::make_unique<Dial>(
        addresses_.front(), [this, opened = std::move(opened)](Descriptor socket, int error) {
            if (has_connected(error)) {
                connected_at_ = Clock::now();
                opened(socket_endpoint(std::move(socket), error));
            } else if (is_shortage(error)) {
                complain("cannot connect to " + name_.to_text() + ": " + error_text(error) +
                         "; lower --max-streams, or raise the limits of this host");
                opened(tl::unexpected(Code::full));
            } else {
                failed(error);
                opened(tl::unexpected(Code::server_down));
            }
        });
}

void SocketServer::failed(int error) {
    const SocketAddress& address = addresses_.front();
    needs_connection_ = is_own_address(address) && has_listener(address);
    set_fault(name_.to_text() + " accepts no connections: " + error_text(error) +
              "; start the server, or correct the address");
}

// A name server may take seconds, so another thread waits for it.
void SocketServer::look_up(Time now) {
    if (!lookup_.valid() && !is_up() && now - looked_up_at_ >= kLookup) {
        lookup_ = std::async(std::launch::async, &HostAndPort::resolve, name_);
        looked_up_at_ = now;
    }
    if (!lookup_.valid() || lookup_.wait_for(0s) != std::future_status::ready) {
        return;
    }
    Addresses found = lookup_.get();
    if (found && !is_up()) {
        addresses_ = std::move(*found);
    } else if (addresses_.empty()) {
        set_fault("cannot find the host " + name_.host + ": " + found.error() +
                  "; correct the address");
    }
}

void SocketServer::check() {
    const Time now = Clock::now();
    if (!probe_) {
        look_up(now);
    }
    check_.in(fault() ? kCheck : 5ms);
    if (probe_ || addresses_.empty()) {
        return;
    }
    const auto listening = std::ranges::find_if(addresses_, [](const SocketAddress& address) {
        return is_own_address(address) && has_listener(address);
    });
    if (listening != addresses_.end() && !needs_connection_) {
        std::swap(addresses_.front(), *listening);
        set_fault("");
    } else if (now - connected_at_ >= kProbe || !fault()) {
        // Also on this host: a rule of the firewall may lead to the server.
        probe(0);
    }
}

void SocketServer::probe(std::size_t index) {
    connected_at_ = Clock::now();
    probe_ = std::make_unique<Dial>(addresses_[index], [this, index](Descriptor, int error) {
        probe_.reset();
        if (has_connected(error)) {
            std::swap(addresses_.front(), addresses_[index]);
            needs_connection_ = false;
            set_fault("");
        } else if (index + 1 < addresses_.size()) {
            probe(index + 1);
        } else if (!is_shortage(error) || !is_up()) {
            failed(error);
        }
    });
}

}  // namespace posthaste::link
