// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/event_loop.h"

#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "controlplane/cluster/cluster_module.h"
#include "controlplane/config/socket_defaults.h"
#include "controlplane/files/write.h"
#include "controlplane/handover/handover_module.h"
#include "controlplane/identity/secret_files.h"
#include "controlplane/listen/next_steps.h"
#include "controlplane/ports/replay_report.h"
#include "controlplane/process/eal.h"
#include "controlplane/process/log.h"
#include "controlplane/reload/reload_module.h"
#include "controlplane/start_check.h"

namespace posthaste::controlplane {

namespace {

// A worker that polls a network card does not wake this thread, so its rings are checked this
// often.
constexpr int kTickMs = 1;
constexpr int kTickForTimersMs = 10;  // if workers wake this thread and no work is pending
constexpr int kTickForDozingMs = 100;
constexpr std::uint64_t kDozesAfterMs = 200;  // what an event has begun has ended by then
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

bool watch(const Descriptor& epoll, const Waker& waker) {
    epoll_event event{};
    event.events = waker.is_read ? EPOLLIN : EPOLLIN | EPOLLET;
    return epoll_ctl(epoll.get(), EPOLL_CTL_ADD, waker.fd, &event) == 0;
}

}  // namespace

SignalSource::SignalSource() {
    const sigset_t set = handled_signals();
    pthread_sigmask(SIG_BLOCK, &set, nullptr);
    fd_ = Descriptor(signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC));
}

std::optional<int> SignalSource::next() const noexcept {
    signalfd_siginfo got{};
    if (read(fd(), &got, sizeof got) != static_cast<ssize_t>(sizeof got)) {
        return std::nullopt;
    }
    return static_cast<int>(got.ssi_signo);
}

EventLoop::EventLoop(Router& router, const SignalSource& signals, const Options& options)
    : router_(router),
      signals_(signals),
      rib_(router.modules().find<Tables>()->rib()),
      workers_(*router.modules().find<Workers>()),
      admin_(*router.modules().find<AdminModule>()),
      handover_(*router.modules().find<HandoverModule>()),
      cluster_(router.modules().find<ClusterModule>()),
      epoll_(epoll_create1(EPOLL_CLOEXEC)),
      exit_when_idle_ms_(options.exit_when_idle_ms) {}

std::expected<std::unique_ptr<EventLoop>, std::string> EventLoop::open(Router& router,
                                                                       const SignalSource& signals,
                                                                       const Options& options,
                                                                       const std::string& socket) {
    std::unique_ptr<EventLoop> loop(new EventLoop(router, signals, options));
    std::vector<Waker> wakers = router.wakers();
    wakers.push_back({.fd = signals.fd()});
    const auto is_watched = [&loop](const Waker& waker) { return watch(loop->epoll_, waker); };
    if (!loop->epoll_.is_open() || !std::ranges::all_of(wakers, is_watched)) {
        return std::unexpected(std::string("event loop: ") + std::strerror(errno));
    }
    loop->handover_.listen();
    auto opened = loop->open_socket(socket, false);
    if (opened && !router.config().admin.monitor_socket.empty()) {
        opened = loop->open_socket(router.config().admin.monitor_socket, true);
    }
    if (!opened) {
        return std::unexpected(opened.error());
    }
    loop->http_.emplace(router.config().http,
                        loop->admin_,
                        *router.modules().find<MonitoringModule>(),
                        loop->workers_.wake_control());
    return loop;
}

std::expected<void, std::string> EventLoop::open_socket(const std::string& path, bool read_only) {
    auto opened =
        AdminSocket::open({.path = path,
                           .connections_max = router_.config().admin.connections_max,
                           .mode = read_only ? 0666U : 0660U},
                          [this, read_only](const auto& words, const auto& named, Caller caller) {
                              caller.read_only = read_only;
                              return admin_.execute(words, named, caller);
                          });
    if (!opened) {
        return std::unexpected(opened.error());
    }
    if (!watch(epoll_, {.fd = (*opened)->epoll_fd()})) {
        return std::unexpected(std::string("event loop: ") + std::strerror(errno));
    }
    sockets_.push_back(std::move(*opened));
    return {};
}

int EventLoop::run(const std::function<void()>& ready) {
    if (const auto started = router_.start(); !started.has_value()) {
        log_error(started.error());
        return 1;
    }
    http_->turn(router_.clock().now_ms());
    ready();
    service_.notify("READY=1\nSTATUS=forwarding");
    log_notice("ready: " + std::to_string(router_.config().ports.size()) + " ports, " +
               std::to_string(workers_.size()) + " workers, " +
               std::to_string(rib_.agents().size()) + " agents, " +
               std::to_string(rib_.routes().size()) + " routes");
    greet();
    received_at_ms_ = router_.clock().now_ms();
    std::uint64_t flushed_at_ms = received_at_ms_;
    std::uint64_t turned_at_ms = received_at_ms_;
    bool busy = false;
    for (;;) {
        wait(busy);
        CycleWatch& cycles = router_.cycles();
        cycles.begin_cycle();
        {
            const CycleWatch::Span span(cycles, signals_part_);
            serve_signals();
        }
        const std::uint64_t now_ms = router_.clock().now_ms();
        watch_pauses(now_ms - std::exchange(turned_at_ms, now_ms), now_ms);
        busy = router_.cycle(now_ms);
        service_.turn(workers_.liveness().has_value(), now_ms);
        serve_operators(now_ms);
        if (now_ms - flushed_at_ms >= kLogFlushMs) {
            log_flush();
            flushed_at_ms = now_ms;
        }
        cycles.end_cycle();
        if (finished(now_ms)) {
            return close();
        }
    }
}

void EventLoop::greet() {
    const Config& config = router_.config();
    if (has_file(config)) {
        if (const std::string file = default_secret_file(config); !file.empty()) {
            log_notice("tenant default: the secret is in " + file +
                       "; give each agent a copy, and pass it as --secret-file FILE, or as the "
                       "client library's secret file");
        }
        return;
    }
    log_flush_all();  // the log shares the terminal
    static_cast<void>(write_all(STDOUT_FILENO, next_steps(config, admin_path(config))));
}

void EventLoop::serve_operators(std::uint64_t now_ms) {
    for (const auto& socket : sockets_) {
        const CycleWatch::Span span(router_.cycles(), commands_part_);
        socket->poll(now_ms);
    }
    const CycleWatch::Span span(router_.cycles(), http_part_);
    http_->turn(now_ms);
}

// The machine was paused (a snapshot, a migration), or this process (SIGSTOP). Agents could not
// renew their leases meanwhile.
void EventLoop::watch_pauses(std::uint64_t passed_ms, std::uint64_t now_ms) {
    if (passed_ms > kPauseMs) {
        rib_.restart_leases(now_ms);
        log_warning("the router was paused for " + std::to_string(passed_ms) +
                    " ms; all leases are renewed");
    }
}

// Without other routers, only slow timers run in an idle router: leases, rates and health.
bool EventLoop::may_doze(std::uint64_t now_ms) {
    const Config& config = router_.config();
    if (!has_only_sockets(config) || cluster_ != nullptr || !config.routers.empty() || drain_ ||
        exit_when_idle_ms_) {
        return false;
    }
    const std::uint64_t messages = workers_.messages();
    if (std::exchange(messages_, messages) != messages ||
        std::ranges::any_of(sockets_, &AdminSocket::has_ongoing)) {
        active_at_ms_ = now_ms;
    }
    return now_ms - active_at_ms_ >= kDozesAfterMs;
}

void EventLoop::wait(bool busy) {
    const bool only_timers =
        !router_.is_work_pending() &&
        std::ranges::all_of(workers_, [](const auto& worker) { return worker->wakes_control(); });
    const int longest_ms = busy                                 ? 0
                           : !only_timers                       ? kTickMs
                           : may_doze(router_.clock().now_ms()) ? kTickForDozingMs
                                                                : kTickForTimersMs;
    const auto has_reports = [this] {
        return http_->has_request() || std::ranges::any_of(workers_, [](const auto& worker) {
                   return worker->has_reports();
               });
    };
    const bool woken = workers_.wake_control().sleep_unless(has_reports, [this, longest_ms] {
        std::array<epoll_event, 5> events;
        // The events are not evaluated: checking for signals and operators is cheap.
        const int room = static_cast<int>(events.size());
        return epoll_wait(epoll_.get(), events.data(), room, longest_ms) > 0;
    });
    if (woken || busy || !only_timers) {
        active_at_ms_ = router_.clock().now_ms();
    }
}

void EventLoop::serve_signals() {
    while (const auto signal = signals_.next()) {
        if (*signal == SIGHUP) {
            serve_hangup();
        } else if (drain_.has_value()) {
            log_notice("second signal: stopping immediately");
            stop_now_ = true;
        } else {
            begin_drain(*signal == SIGTERM ? "SIGTERM" : "SIGINT");
        }
    }
}

// A router without a file ends with its terminal, like other programs that one tries out.
void EventLoop::serve_hangup() {
    if (has_file(router_.config())) {
        router_.modules().find<ReloadModule>()->reload();
    } else if (!has_terminal_ || isatty(STDERR_FILENO) == 1) {
        log_notice("SIGHUP: this router has no file to reload; nothing was changed");
    } else if (!drain_) {
        begin_drain("the terminal is closed");
    }
}

void EventLoop::begin_drain(const std::string& why) {
    log_notice(why + ": draining for at most " + std::to_string(router_.config().system.drain_ms) +
               " ms");
    service_.notify("STOPPING=1\nSTATUS=draining");
    const std::uint64_t now_ms = router_.clock().now_ms();
    drain_.emplace(router_.config().system.drain_ms, seen_now(now_ms));
    router_.begin_drain(now_ms);
}

Drain::Seen EventLoop::seen_now(std::uint64_t now_ms) const {
    return {.now_ms = now_ms,
            .messages = workers_.messages(),
            .holds_frames = router_.in_flight() > 0,
            .agents = rib_.agents().size(),
            .in_cluster = cluster_ != nullptr};
}

bool EventLoop::idle_for(std::uint64_t idle_ms, std::uint64_t now_ms) {
    const std::uint64_t received = workers_.received();
    if (received != received_ || router_.in_flight() > 0) {
        received_ = received;
        received_at_ms_ = now_ms;
        return false;
    }
    return now_ms - received_at_ms_ >= idle_ms;
}

bool EventLoop::finished(std::uint64_t now_ms) {
    if (stop_now_ || (cluster_ != nullptr && cluster_->new_address()) || admin_.hands_over() ||
        handover_.try_to_hand_over()) {
        return true;
    }
    if (drain_.has_value()) {
        const Drain::Step step = drain_->next(seen_now(now_ms));
        if (step == Drain::Step::leave_cluster) {
            cluster_->leave(now_ms);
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
    router_.save();
    if (const Outcome live = workers_.liveness(); !live) {
        log_error(live.error().message + ": exiting without it");
        log_flush_all();
        std::_Exit(1);
    }
    close_memif_listeners();
    const Conservation law = router_.stop();
    log_notice(law.to_text());
    const bool is_written =
        report_replay(router_.config(), workers_, *router_.modules().find<PortCommands>());
    if (!law.holds()) {
        log_error("the frame counters do not add up: this is a bug in the router");
        return 1;
    }
    return exit_when_idle_ms_ && !is_written ? 1 : 0;
}

}  // namespace posthaste::controlplane
