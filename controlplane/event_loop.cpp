// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/event_loop.h"

#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstring>
#include <utility>

#include <cstdlib>
#include "controlplane/command_table.h"
#include "controlplane/core/conservation.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

// A worker that polls a network card does not wake this thread, so its rings are checked this
// often.
constexpr int kTickMs = 1;
constexpr int kTickForTimersMs = 10;  // if workers wake this thread and no work is pending
constexpr std::uint64_t kLogFlushMs = 1'000;
constexpr std::uint64_t kPauseMs = 1'000;  // a cycle that takes longer was interrupted

sigset_t handled_signals() {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGHUP);
    return set;
}

bool watch(int epoll_fd, int fd) {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.fd = fd;
    return epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0;
}

// Watches an eventfd that is never read. Edge-triggered, so each new event wakes the thread
// once.
bool watch_event(int epoll_fd, int fd) {
    epoll_event event{};
    event.events = EPOLLIN | EPOLLET;
    return epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0;
}

}  // namespace

SignalSource::SignalSource() {
    const sigset_t set = handled_signals();
    pthread_sigmask(SIG_BLOCK, &set, nullptr);
    fd_ = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
}

SignalSource::~SignalSource() {
    if (fd_ >= 0) {
        close(fd_);
    }
}

std::optional<int> SignalSource::next() const noexcept {
    signalfd_siginfo got{};
    if (read(fd_, &got, sizeof got) != static_cast<ssize_t>(sizeof got)) {
        return std::nullopt;
    }
    return static_cast<int>(got.ssi_signo);
}

EventLoop::EventLoop(Router& router, const SignalSource& signals, const Options& options)
    : router_(router),
      signals_(signals),
      control_loop_(router),
      operations_(router, control_loop_, options.log_level),
      tables_(router),
      exit_when_idle_ms_(options.exit_when_idle_ms) {}

EventLoop::~EventLoop() {
    if (epoll_fd_ >= 0) {
        ::close(epoll_fd_);
    }
}

tl::expected<std::unique_ptr<EventLoop>, std::string> EventLoop::open(Router& router,
                                                                      const SignalSource& signals,
                                                                      const Options& options,
                                                                      const std::string& socket) {
    std::unique_ptr<EventLoop> loop(new EventLoop(router, signals, options));
    loop->epoll_fd_ = epoll_create1(EPOLL_CLOEXEC);
    if (loop->epoll_fd_ < 0 || !watch(loop->epoll_fd_, signals.fd()) ||
        !watch_event(loop->epoll_fd_, router.wake_control.fd()) ||
        (router.store != nullptr && !watch_event(loop->epoll_fd_, router.store->event_fd())) ||
        (router.cluster != nullptr && !watch(loop->epoll_fd_, router.cluster->epoll_fd()))) {
        return tl::unexpected(std::string("event loop: ") + std::strerror(errno));
    }
    auto opened = loop->open_socket(socket, false);
    if (opened && !router.config.admin.monitor_socket.empty()) {
        opened = loop->open_socket(router.config.admin.monitor_socket, true);
    }
    if (!opened) {
        return tl::unexpected(opened.error());
    }
    loop->http_.emplace(router, loop->operations_);
    return loop;
}

tl::expected<void, std::string> EventLoop::open_socket(const std::string& path, bool read_only) {
    auto opened =
        AdminSocket::open({.path = path,
                           .connections_max = router_.config.admin.connections_max,
                           .mode = read_only ? 0666U : 0660U},
                          [this, read_only](const auto& words, const auto& named, Caller caller) {
                              caller.read_only = read_only;
                              return execute(operations_, words, named, caller);
                          });
    if (!opened) {
        return tl::unexpected(opened.error());
    }
    if (!watch(epoll_fd_, (*opened)->epoll_fd())) {
        return tl::unexpected(std::string("event loop: ") + std::strerror(errno));
    }
    sockets_.push_back(std::move(*opened));
    return {};
}

int EventLoop::run() {
    // Apply the whole configuration before the first frame arrives: a capture file can end
    // within one cycle. This takes two cycles, because next hops are published before their
    // routes. Leases do not expire meanwhile, as no agent could renew them.
    const std::uint64_t started_at_ms = router_.now_ms();
    if (const auto loaded = control_loop_.load_agents(started_at_ms); !loaded.has_value()) {
        log_error(loaded.error());
        return 1;
    }
    static_cast<void>(control_loop_.do_work(started_at_ms));
    static_cast<void>(control_loop_.do_work(started_at_ms));
    router_.rib.restart_leases(router_.now_ms());
    router_.start_workers();
    http_->turn(router_.now_ms());
    service_.notify("READY=1\nSTATUS=forwarding");
    log_notice("ready: " + std::to_string(router_.ports.size()) + " ports, " +
               std::to_string(router_.workers.size()) + " workers, " +
               std::to_string(router_.rib.agents().size()) + " agents, " +
               std::to_string(router_.rib.routes().size()) + " routes");
    received_at_ms_ = router_.now_ms();
    std::uint64_t flushed_at_ms = received_at_ms_;
    std::uint64_t turned_at_ms = received_at_ms_;
    bool busy = false;
    for (;;) {
        wait(busy);
        serve_signals();
        const std::uint64_t now_ms = router_.now_ms();
        watch_pauses(now_ms - std::exchange(turned_at_ms, now_ms), now_ms);
        busy = control_loop_.do_work(now_ms);
        busy = (router_.cluster != nullptr && router_.cluster->turn(now_ms)) || busy;
        operations_.follow_cluster();
        tables_.turn(now_ms);
        watch_store();
        watch_memory();
        operations_.sample_counters(now_ms);
        service_.turn(operations_.liveness().has_value(), now_ms);
        for (const auto& socket : sockets_) {
            socket->poll(now_ms);
        }
        http_->turn(now_ms);
        if (now_ms - flushed_at_ms >= kLogFlushMs) {
            log_flush();
            watch_checksums();
            if (router_.cluster != nullptr) {
                router_.cluster->follow_wall_clock(router_.wall_ahead_ms());
            }
            flushed_at_ms = now_ms;
        }
        if (finished(now_ms)) {
            return close();
        }
    }
}

// The machine was paused (a snapshot, a migration), or this process (SIGSTOP). Agents could not
// renew their leases meanwhile.
void EventLoop::watch_pauses(std::uint64_t passed_ms, std::uint64_t now_ms) {
    if (passed_ms > kPauseMs) {
        router_.rib.restart_leases(now_ms);
        log_warning("the router stood still for " + std::to_string(passed_ms) +
                    " ms; all leases begin anew");
    }
}

void EventLoop::watch_checksums() {
    constexpr auto kBad = static_cast<std::size_t>(routing::Drop::bad_checksum);
    for (std::size_t i = 0; i < router_.ports.size(); ++i) {
        std::uint64_t received = 0;
        std::uint64_t bad = 0;
        for (const auto& worker : router_.workers) {
            const dataplane::PortCounters& port = worker->counters().port[i];
            received += port.received.read();
            bad += port.drops[kBad].read();
        }
        if (router_.ports[i].checksums.observe(received, bad)) {
            log_warning("port " + router_.config.ports[i].name +
                        ": most frames have a wrong UDP checksum and are dropped; the sender may "
                        "rely on checksum offload (on the sender: ethtool -K INTERFACE tx off)");
        }
    }
}

void EventLoop::watch_store() {
    if (router_.store == nullptr || router_.store->trouble() == router_.store_trouble) {
        return;
    }
    router_.store_trouble = router_.store->trouble();
    if (router_.store_trouble != 0) {
        log_error(router_.store->failure() +
                  "; registrations are refused until writing works again, forwarding continues");
    } else {
        log_notice("store " + router_.config.store.path + ": writing works again; " +
                   std::to_string(router_.saved->counts().loaded) +
                   " agents loaded since the start");
    }
}

void EventLoop::watch_memory() {
    if (router_.memory_guard.low() == router_.memory_alarm) {
        return;
    }
    router_.memory_alarm = !router_.memory_alarm;
    if (router_.memory_alarm) {
        log_error(router_.memory_guard.cause() +
                  "; new agents are refused until there is more, forwarding continues");
    } else {
        log_notice("there is enough memory again");
    }
}

void EventLoop::wait(bool busy) {
    const auto& workers = router_.workers;
    const bool only_timers =
        !control_loop_.is_work_pending() &&
        std::ranges::all_of(workers, [](const auto& worker) { return worker->wakes_control(); });
    const int longest_ms = busy ? 0 : only_timers ? kTickForTimersMs : kTickMs;
    const auto has_reports = [this, &workers] {
        return http_->has_request() || std::ranges::any_of(workers, [](const auto& worker) {
                   return worker->has_reports();
               });
    };
    router_.wake_control.sleep_unless(has_reports, [this, longest_ms] {
        std::array<epoll_event, 5> events;
        // The events are not evaluated: checking for signals and operators is cheap.
        const int room = static_cast<int>(events.size());
        return epoll_wait(epoll_fd_, events.data(), room, longest_ms) > 0;
    });
}

void EventLoop::serve_signals() {
    while (const auto signal = signals_.next()) {
        if (*signal == SIGHUP) {
            operations_.reload();
        } else if (drain_.has_value()) {
            log_notice("second signal: stopping at once");
            stop_now_ = true;
        } else {
            begin_drain(*signal == SIGTERM ? "SIGTERM" : "SIGINT");
        }
    }
}

void EventLoop::begin_drain(const std::string& why) {
    log_notice(why + ": draining for at most " + std::to_string(router_.config.system.drain_ms) +
               " ms");
    router_.draining = true;
    service_.notify("STOPPING=1\nSTATUS=draining");
    router_.forwarding_stale = true;
    router_.registrar->set_draining(true);
    router_.ownership->set_draining();
    router_.shared_addresses.leave();
    const std::uint64_t now_ms = router_.now_ms();
    drain_.emplace(router_.config.system.drain_ms, seen_now(now_ms));
    if (router_.cluster != nullptr) {
        router_.cluster->membership().announce_leave(now_ms);
    }
}

Drain::Seen EventLoop::seen_now(std::uint64_t now_ms) const {
    return {.now_ms = now_ms,
            .messages = router_.messages(),
            .holds_frames = router_.in_flight() > 0,
            .agents = router_.rib.agents().size(),
            .in_cluster = router_.cluster != nullptr};
}

bool EventLoop::idle_for(std::uint64_t idle_ms, std::uint64_t now_ms) {
    const std::uint64_t received = router_.received();
    if (received != received_ || router_.in_flight() > 0) {
        received_ = received;
        received_at_ms_ = now_ms;
        return false;
    }
    return now_ms - received_at_ms_ >= idle_ms;
}

bool EventLoop::finished(std::uint64_t now_ms) {
    if (stop_now_ || router_.hands_over) {
        return true;
    }
    if (drain_.has_value()) {
        const Drain::Step step = drain_->next(seen_now(now_ms));
        if (step == Drain::Step::leave_cluster) {
            router_.cluster->membership().leave(now_ms);
            static_cast<void>(router_.cluster->turn(now_ms));  // sends it
        }
        return step == Drain::Step::end;
    }
    if (exit_when_idle_ms_.has_value() && idle_for(*exit_when_idle_ms_, now_ms)) {
        log_notice("idle for " + std::to_string(*exit_when_idle_ms_) + " ms: exiting");
        return true;
    }
    return false;
}

int EventLoop::close() {
    sockets_.clear();
    http_.reset();
    router_.keep_sessions();
    if (const Outcome live = operations_.liveness(); !live) {
        log_error(live.error().message + ": ending without it");
        log_flush_all();
        std::_Exit(1);
    }
    router_.stop_workers();
    control_loop_.drop_everything();
    router_.close_ports();  // their rings hold mbufs
    router_.keep_warm_list();
    const Conservation law = check_conservation(router_);
    log_notice(law.to_text());
    if (router_.store != nullptr && !router_.store->close()) {
        log_warning("store " + router_.config.store.path +
                    ": the disk does not answer, and the kernel keeps this process until it does; "
                    "everything else is released, so the router can be started again now");
    }
    if (!law.holds()) {
        log_error("the frame counters do not add up: this is a bug in the router");
        return 1;
    }
    return 0;
}

}  // namespace posthaste::controlplane
