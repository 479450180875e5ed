// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/handover/handover_module.h"

#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "controlplane/handover/handover_socket.h"
#include "controlplane/process/handover.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

// With agents_max: the changes that may wait for the new process.
constexpr std::size_t kHandoverBacklogExtra = 65'536;

bool watch_edges(const Descriptor& epoll, const Descriptor& socket, std::uint32_t events) {
    epoll_event event{};
    event.events = events | EPOLLET;
    event.data.fd = socket.get();
    return ::epoll_ctl(epoll.get(), EPOLL_CTL_ADD, socket.get(), &event) == 0;
}

ssize_t send_at_once(const Descriptor& socket, std::string_view bytes) {
    return ::send(socket.get(), bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
}

std::string process_behind(const Descriptor& socket) {
    ucred peer{};
    socklen_t size = sizeof peer;
    ::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size);
    return "uid " + std::to_string(peer.uid) + ", pid " + std::to_string(peer.pid);
}

}  // namespace

HandoverModule::HandoverModule(const Parts& parts)
    : parts_(parts), epoll_(::epoll_create1(EPOLL_CLOEXEC)) {
    parts.store.on_change([this](const routing::AgentId& agent) {
        if (feed_) {
            feed_->note_changed(agent);
        }
    });
}

HandoverModule::~HandoverModule() {
    stop_listening();
}

void HandoverModule::listen() {
    listener_ = listen_for_handover(parts_.config);
    if (!listener_.is_open() || !watch_edges(epoll_, listener_, EPOLLIN)) {
        const std::string why = std::strerror(errno);
        log_warning("cannot listen on " + handover_path(parts_.config) + ": " + why +
                    "; with --replace, this router exits before the new one has its agents");
        stop_listening();
    }
}

void HandoverModule::stop_listening() {
    if (listener_.is_open()) {
        ::unlink(handover_path(parts_.config).c_str());
        listener_.reset();
    }
}

void HandoverModule::add_wakers(std::vector<Waker>& wakers) const {
    wakers.push_back({.fd = epoll_.get()});
}

void HandoverModule::stop() {
    stop_listening();
    if (!handed_over_) {
        feed_.reset();
        successor_.reset();
    }
}

bool HandoverModule::poll(Phase /*phase*/, std::uint64_t /*now_ms*/) {
    if (!listener_.is_open()) {
        return false;
    }
    std::array<epoll_event, 2> events;
    const bool any = ::epoll_wait(epoll_.get(), events.data(), events.size(), 0) > 0;
    if (feed_) {
        parts_.store.take_changes();
        if (!receive() || !send()) {
            give_up("the new process has exited");
        } else if (feed_->backlog() > parts_.config.agents.agents_max + kHandoverBacklogExtra) {
            give_up("the new process is not keeping up with agent changes");
        }
    }
    if (any) {
        accept();
    }
    return feed_ && unsent_.empty() && feed_->has_more();
}

void HandoverModule::accept() {
    for (;;) {
        Descriptor caller(
            ::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (!caller.is_open()) {
            return;
        }
        if (feed_) {
            SessionWriter refusal(parts_.rib);
            refusal.put(SessionItem::busy);
            static_cast<void>(send_at_once(caller, refusal.take()));
        } else if (watch_edges(epoll_, caller, EPOLLIN | EPOLLOUT)) {
            log_notice("a new process (" + process_behind(caller) + ") is preparing to take over");
            successor_ = std::move(caller);
            feed_.emplace(parts_.rib, parts_.store.mark());
        }
    }
}

bool HandoverModule::receive() {
    std::array<HandoverWord, 8> words{};
    const ssize_t count = ::recv(successor_.get(), words.data(), words.size(), MSG_DONTWAIT);
    for (ssize_t i = 0; i < count && !asked_; ++i) {
        const HandoverWord word = words[static_cast<std::size_t>(i)];
        if (word == HandoverWord::send_keys && exchange_secret_ != nullptr) {
            feed_->include_keys({parts_.config, parts_.fib, *exchange_secret_});
        } else if (word == HandoverWord::send_sessions) {
            parts_.store.note_changes();
            feed_->begin();
        } else if (word == HandoverWord::take_over) {
            asked_ = true;
            feed_->close(parts_.store.unwritten());
        }
    }
    return count > 0 || (count < 0 && (errno == EAGAIN || errno == EINTR));
}

bool HandoverModule::send() {
    if (unsent_.empty()) {
        unsent_ = feed_->next(parts_.store.ports());
    }
    const ssize_t count = unsent_.empty() ? 0 : send_at_once(successor_, unsent_);
    if (count < 0) {
        return errno == EAGAIN || errno == EINTR;
    }
    unsent_.erase(0, static_cast<std::size_t>(count));
    return true;
}

void HandoverModule::give_up(const std::string& why) {
    log_warning("the replacement has failed: " + why + "; this process keeps running");
    feed_.reset();
    successor_.reset();
    unsent_.clear();
    asked_ = false;
}

bool HandoverModule::try_to_hand_over() {
    if (!asked_) {
        return false;
    }
    parts_.store.take_changes();
    if (!send() || !unsent_.empty() || feed_->has_more()) {
        return false;
    }
    // The kernel takes so few bytes completely, or not at all.
    if (send_at_once(successor_, feed_->end()) < 0) {
        return false;
    }
    log_notice("a new process is taking over: stopping immediately");
    parts_.store.hand_over();
    handed_over_ = true;
    return true;
}

// If the new process gets only a part, it sees the end of the stream and discards the keys.
void HandoverModule::send_last_keys() {
    constexpr int kWaitMaxMs = 5'000;
    if (!handed_over_ || !feed_) {
        return;
    }
    const std::string bytes = feed_->last_keys();
    pollfd writable{.fd = successor_.get(), .events = POLLOUT, .revents = 0};
    for (std::string_view rest = bytes; !rest.empty();) {
        const bool has_room = ::poll(&writable, 1, kWaitMaxMs) > 0;
        const ssize_t count = has_room ? send_at_once(successor_, rest) : 0;
        if (count <= 0) {
            ::shutdown(successor_.get(), SHUT_WR);
            return;
        }
        rest.remove_prefix(static_cast<std::size_t>(count));
    }
}

HandoverModule::Successor HandoverModule::await_successor() const {
    if (!await_input(successor_.get())) {
        return Successor::unknown;
    }
    HandoverWord word{};
    return ::recv(successor_.get(), &word, sizeof word, 0) > 0 && word == HandoverWord::ready
               ? Successor::forwards
               : Successor::failed;
}

}  // namespace posthaste::controlplane
