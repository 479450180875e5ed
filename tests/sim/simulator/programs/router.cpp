// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/programs/router.h"

#include <rte_launch.h>
#include <sys/un.h>

#include <algorithm>
#include <map>

#include "controlplane/core/workers.h"
#include "controlplane/process/process_log.h"
#include "controlplane/process/version.h"
#include "dataplane/burst/tsc.h"
#include "tests/sim/simulator/kernel/process.h"

extern "C" int __real_main(int count, char** arguments);

namespace posthaste::sim {

namespace {

// What a real router has once in its process.
struct RouterGlobals {
    controlplane::ProcessLog* log = nullptr;
    std::vector<Thread*> lcores;

    void wake_lcores() const { std::ranges::for_each(lcores, &Thread::wake); }
};

RouterGlobals& router_globals() {
    static std::map<int, RouterGlobals> by_pid;
    return by_pid[Process::running().pid()];
}

// Worker::run() would poll for ever, since time stands still while a thread runs. This loop polls
// whenever there may be work: after a frame has come, and after another thread has run.
void poll_when_needed(const controlplane::LcoreEntry& entry) {
    Thread& lcore = *Thread::running;
    Thread& control = lcore.process().main_thread();
    const RouterGlobals& router = router_globals();
    lcore.polls = true;
    while (!*entry.stop) {
        while (entry.worker->run_once(dataplane::read_tsc()) > 0) {
            router.wake_lcores();
        }
        if (entry.worker->has_reports()) {
            control.is_interrupted = true;
            control.wake();
        }
        lcore.wait(now() + dataplane::IdleWait::kLongestMs * kMillisecond);
    }
}

}  // namespace

int run_router(std::vector<std::string> arguments, Time tick) {
    Thread::running->least_timeout = tick;
    Thread::running->before_wait = [&router = router_globals()] { router.wake_lcores(); };
    std::vector<char*> pointers(arguments.size() + 1);
    std::ranges::transform(
        arguments, pointers.begin(), [](std::string& each) { return each.data(); });
    return __real_main(static_cast<int>(arguments.size()), pointers.data());
}

int ask_router(const std::string& socket, const std::string& request, std::string& answer) {
    sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
    socket.copy(address.sun_path, sizeof address.sun_path - 1);
    const int fd = ::socket(AF_UNIX, SOCK_STREAM, 0);
    if (connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 ||
        send(fd, request.data(), request.size(), 0) < 0) {
        return errno;
    }
    for (std::array<char, 4'096> part; answer.find('\n') == std::string::npos;) {
        const ssize_t bytes = recv(fd, part.data(), part.size(), 0);
        if (bytes <= 0) {
            return ECONNRESET;
        }
        answer.append(part.data(), static_cast<std::size_t>(bytes));
    }
    return 0;
}

// The real body finds that it must stop, and only drains the worker.
extern "C" int __wrap_rte_eal_remote_launch(lcore_function_t* body,
                                            void* entry,
                                            unsigned /*lcore*/) {
    router_globals().lcores.push_back(&Process::running().start_thread([=] {
        poll_when_needed(*static_cast<controlplane::LcoreEntry*>(entry));
        body(entry);
    }));
    return 0;
}

extern "C" void __wrap_rte_eal_mp_wait_lcore() {
    for (Thread* const lcore : router_globals().lcores) {
        Thread::running->join(*lcore);
    }
    router_globals().lcores.clear();
}

}  // namespace posthaste::sim

std::uint64_t posthaste::dataplane::read_tsc() noexcept {
    return sim::now();
}

posthaste::controlplane::ProcessLog& posthaste::controlplane::process_log() {
    ProcessLog*& log = sim::router_globals().log;
    return *(log = log != nullptr ? log : new ProcessLog);
}

// Members tell each other their versions. Without the commit, a history outlasts unrelated changes.
std::string_view posthaste::controlplane::version() {
    return "simulated";
}
