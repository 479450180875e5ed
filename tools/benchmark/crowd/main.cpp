// SPDX-License-Identifier: BSD-3-Clause
// posthaste-crowd: many agents on one memif port of a router. See README.md.
#include <poll.h>
#include <rte_alarm.h>
#include <rte_lcore.h>
#include <sched.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <optional>
#include <string>

#include "tools/benchmark/common/eal.h"
#include "tools/benchmark/crowd/crowd.h"

namespace posthaste::tools::crowd {
namespace {

constexpr std::uint64_t kEalBytes = 96 << 20;

[[noreturn]] void fail(const std::string& why) {
    std::fprintf(stderr, "posthaste-crowd: %s\n", why.c_str());
    std::_Exit(EXIT_FAILURE);
}

// Runs the crowd in alarms of EAL, because MemifLink needs the interrupt thread.
class Program {
  public:
    RosterOptions roster;
    std::string socket;
    unsigned ring_bits = 13;

    void start() {
        const std::scoped_lock lock(started_);
        if (sched_getaffinity(0, sizeof cpus_, &cpus_) != 0) {
            fail("cannot read the allowed CPUs");
        }
        if (const auto eal = start_eal(static_cast<unsigned>(sched_getcpu()), false, kEalBytes);
            !eal) {
            fail(eal.error());
        }
        call_after(1);
    }

  private:
    void call_after(std::uint64_t pause) {
        const auto call = [](void* program) { static_cast<Program*>(program)->turn(); };
        if (rte_eal_alarm_set(pause, call, this) != 0) {
            fail("cannot set an alarm");
        }
    }

    void turn() {
        const std::scoped_lock lock(started_);
        if (!crowd_) {
            open();
        }
        read_commands();
        call_after(crowd_->turn());
    }

    void open() {
        // EAL has pinned this thread. As an lcore it gets a cache of buffers.
        if (sched_setaffinity(0, sizeof cpus_, &cpus_) != 0 || rte_thread_register() != 0) {
            fail("cannot prepare EAL's interrupt thread");
        }
        auto link = MemifLink::open(socket, ring_bits);
        if (!link) {
            fail(link.error());
        }
        crowd_.emplace(roster, std::move(*link));
    }

    void read_commands() {
        pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
        if (::poll(&input, 1, 0) != 1) {
            return;
        }
        std::array<char, 256> bytes;
        const ssize_t count = ::read(STDIN_FILENO, bytes.data(), bytes.size());
        if (count <= 0) {
            std::_Exit(EXIT_SUCCESS);  // EAL cannot be stopped from its own thread
        }
        unread_.append(bytes.data(), static_cast<std::size_t>(count));
        for (std::size_t end = 0; (end = unread_.find('\n')) != std::string::npos;) {
            std::puts(crowd_->obey(unread_.substr(0, end)).c_str());
            std::fflush(stdout);
            unread_.erase(0, end + 1);
        }
    }

    std::mutex started_;
    cpu_set_t cpus_{};
    std::optional<Crowd> crowd_;
    std::string unread_;
};

int run(int argc, char** argv) {
    Program program;
    std::string lists = "different";
    unsigned seconds = 3'600;
    CLI::App app("Many agents on one memif port of a router. Reads commands until its input ends.");
    app.option_defaults()->always_capture_default();
    app.add_option("socket", program.socket, "socket path of the router's memif port")->required();
    app.add_option("--agents", program.roster.agents, "at most")->check(CLI::Range(1, 16'000'000));
    app.add_option("--lists", lists, "of capabilities")->check(CLI::IsMember(lists_by_name()));
    app.add_option("--secret", program.roster.secret, "secret of a throwaway tenant, for tokens");
    app.add_flag("--key-ids", program.roster.key_ids, "derive agent IDs from the keys");
    app.add_option("--seed", program.roster.seed, "random seed for IDs, keys and lists");
    app.add_option("--ring-bits", program.ring_bits, "a ring has 2^N frames")
        ->check(CLI::Range(6, 14));
    app.add_option("--seconds", seconds, "exit after this time")->check(CLI::PositiveNumber);
    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        return app.exit(error) == 0 ? 0 : 2;
    }
    program.roster.lists = lists_by_name().at(lists);
    program.start();
    ::alarm(seconds);
    for (;;) {
        ::pause();
    }
}

}  // namespace
}  // namespace posthaste::tools::crowd

int main(int argc, char** argv) {
    return posthaste::tools::crowd::run(argc, argv);
}
