// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/socket_server.h"

#include <algorithm>
#include <cerrno>

#include "tools/link/base/log.h"
#include "tools/link/expose/dial.h"
#include "tools/link/expose/listening.h"

namespace posthaste::link {

namespace {

constexpr Duration kCheck = 250ms;
constexpr Duration kProbe = 1s;     // between two connections to a server that is down
constexpr Duration kLookup = 2s;    // between two lookups of it
constexpr Duration kProbeMax = 4s;  // for a SYN and two repetitions
// On another host, a full backlog is as silent as a dead host. Open connections speak for the
// first.
constexpr Duration kSilentMax = 20s;
constexpr Duration kSilentInUseMax = 130s;  // as long as Linux tries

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

SocketServer::SocketServer(Settings settings)
    : settings_(std::move(settings)), check_([this] { check(); }) {
    if (settings_.path) {
        addresses_ = {*settings_.path};
    }
    check_.in(0s);
}

std::string SocketServer::to_text() const {
    return settings_.name ? settings_.name->to_text() : settings_.path->to_text();
}

std::unique_ptr<Server::Attempt> SocketServer::open(const Id& /*caller*/, Opened opened) {
    const Duration patience = listens_                  ? settings_.busy_max
                              : in_use_.use_count() > 1 ? kSilentInUseMax
                                                        : kSilentMax;
    return std::make_unique<Dial>(
        addresses_.front(),
        patience,
        [this, patience, opened = std::move(opened)](Descriptor socket, int error) {
            if (has_connected(error)) {
                connected_at_ = Clock::now();
                opened(socket_endpoint(std::move(socket), error, in_use_));
            } else if (error == ETIMEDOUT &&
                       (listens_ || Clock::now() - connected_at_ < patience / 2)) {
                complain("refused a stream: " + to_text() + " has not accepted it in " +
                         seconds_text(patience) + "; see why the server is busy");
                opened(tl::unexpected(Code::server_busy));
            } else if (is_shortage(error)) {
                complain("cannot connect to " + to_text() + ": " + error_text(error) +
                         "; lower --max-streams, or raise the limits of this host");
                opened(tl::unexpected(Code::full));
            } else {
                failed(error);
                opened(tl::unexpected(Code::server_down));
            }
        });
}

void SocketServer::failed(int error) {
    needs_connection_ = has_listener(addresses_.front());
    set_fault(to_text() + " accepts no connections: " + error_text(error) + "; " + cure(error));
}

std::string SocketServer::cure(int error) const {
    if (settings_.name && settings_.name->host == "127.0.0.1") {
        const auto other = HostAndPort{"::1", settings_.name->port}.resolve();
        if (other && has_listener(other->front())) {
            return "a server listens on ::1, so write localhost:" +
                   std::to_string(settings_.name->port);
        }
    }
    return error == EACCES ? "give this user access to it"
                           : "start the server, or correct the address";
}

// A name server may take seconds, so another thread waits for it.
void SocketServer::look_up(Time now) {
    if (!lookup_.valid() && !is_up() && now - looked_up_at_ >= kLookup) {
        lookup_ = std::async(std::launch::async, &HostAndPort::resolve, *settings_.name);
        looked_up_at_ = now;
    }
    if (!lookup_.valid() || lookup_.wait_for(0s) != std::future_status::ready) {
        return;
    }
    Addresses found = lookup_.get();
    if (found && !is_up()) {
        addresses_ = std::move(*found);
    } else if (addresses_.empty()) {
        set_fault("cannot find the host " + settings_.name->host + ": " + found.error() +
                  "; correct the address");
    }
}

void SocketServer::check() {
    const Time now = Clock::now();
    if (!probe_ && settings_.name) {
        look_up(now);
    }
    check_.in(fault() ? kCheck : 5ms);
    if (probe_ || addresses_.empty()) {
        return;
    }
    const auto listening = std::ranges::find_if(addresses_, has_listener);
    const bool has_closed = std::exchange(listens_, listening != addresses_.end()) && !listens_;
    if (listens_ && !needs_connection_) {
        std::swap(addresses_.front(), *listening);
        set_fault("");
    }
    const Duration pause = is_up() ? settings_.probe_interval : kProbe;
    // Without a listener, a rule of the firewall may still lead to the server.
    if (!fault() || has_closed ||
        (pause != 0s && now - std::max(connected_at_, probed_at_) >= pause)) {
        probe(0);
    }
}

void SocketServer::probe(std::size_t index) {
    probed_at_ = Clock::now();
    probe_ =
        std::make_unique<Dial>(addresses_[index], kProbeMax, [this, index](Descriptor, int error) {
            probe_.reset();
            if (has_connected(error) || (error == ETIMEDOUT && has_listener(addresses_[index]))) {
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
