// SPDX-License-Identifier: BSD-3-Clause
// client-agents: the providers and callers of `tools/bench clients`, with the C library.
// clients/agents.py is the same in Python, and describes the input and the output.
#include <posthaste.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <latch>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr std::chrono::microseconds kWorkTime{200};
constexpr int kUsageError = 2;
constexpr std::string_view kUsage =
    "Usage: client-agents (echo|empty|hold|work) ROUTER CAPABILITY\n"
    "       client-agents (ask|retry) ROUTER CAPABILITY AGENTS\n";

struct Round {
    std::size_t requests = 0;
    std::size_t at_once = 0;
    std::size_t bytes = 0;
    double seconds = 0;
    double timeout = 0;
    ph_context context{};
};

// What one thread of a round has seen.
struct Tally {
    std::vector<double> times;  // of the answered requests
    std::size_t failed = 0;
    ph_error error = PH_OK;
};

void say(const char* line) {
    std::puts(line);
    std::fflush(stdout);
}

ph_agent* open_agent(const char* router, const ph_options* options) {
    ph_agent* const agent = ph_open(router, options);
    if (agent == nullptr) {
        std::perror("client-agents: ph_open");
        std::_Exit(1);
    }
    return agent;
}

void send_parts(ph_agent* agent, const ph_message* request, std::string_view count_and_bytes) {
    std::size_t count = 0;
    std::size_t bytes = 0;
    std::istringstream(std::string(count_and_bytes)) >> count >> bytes;
    const std::string part(bytes, 'x');
    while (count > 0 && ph_reply_part(agent, request, part.data(), bytes, nullptr) == PH_OK) {
        --count;
    }
}

void work(ph_agent* agent, const ph_message* message) {
    std::this_thread::sleep_for(kWorkTime);
    const std::string_view data(reinterpret_cast<const char*>(message->data), message->bytes);
    if (data.starts_with('s')) {
        send_parts(agent, message, data.substr(1));
        ph_reply(agent, message, "", 0);
    } else if (ph_wants_reply(message)) {
        ph_reply(agent, message, data.data(), data.size());
    }
}

int serve(std::string_view mode, const char* router, const char* capability) {
    const std::array<const char*, 2> capabilities{capability, nullptr};
    const ph_options options{.capabilities = capabilities.data()};
    ph_agent* const agent = open_agent(router, &options);
    say("ready");
    std::vector<ph_message*> held;
    while (ph_message* const request = ph_receive(agent, -1)) {
        if (mode == "hold") {
            held.push_back(request);
            say("holding");
            continue;
        }
        if (mode == "work") {
            work(agent, request);
        } else {
            ph_reply(agent, request, request->data, mode == "echo" ? request->bytes : 0);
        }
        ph_free(request);
    }
    return 1;
}

Tally ask_in_turn(ph_agent* agent, const ph_address& to, const std::string& data, Round round) {
    Tally tally;
    const int timeout_ms = static_cast<int>(round.timeout * 1e3);
    const auto end = Clock::now() + Seconds(round.seconds);
    for (std::size_t i = 0; i < round.requests / round.at_once; ++i) {
        const auto start = Clock::now();
        if (start >= end) {
            break;
        }
        ph_message* answer = nullptr;
        const ph_error error =
            ph_request_in(agent, to, data.data(), data.size(), &round.context, timeout_ms, &answer);
        if (error == PH_OK) {
            tally.times.push_back(Seconds(Clock::now() - start).count());
            ph_free(answer);
        } else {
            ++tally.failed;
            tally.error = error;
        }
    }
    return tally;
}

void report(const std::vector<Tally>& tallies, Seconds took) {
    Tally all;
    for (const Tally& tally : tallies) {
        all.times.insert(all.times.end(), tally.times.begin(), tally.times.end());
        all.failed += tally.failed;
        all.error = std::max(all.error, tally.error);
    }
    std::ranges::sort(all.times);
    std::printf(
        R"({"answered": %zu, "failed": %zu, "error": "%s", "seconds": %.9f, "median": %.9f})",
        all.times.size(),
        all.failed,
        all.failed > 0 ? ph_error_text(all.error) : "",
        took.count(),
        all.times.empty() ? 0.0 : all.times[all.times.size() / 2]);
    say("");
}

void play(const std::vector<ph_agent*>& agents, const ph_address& to, const Round& round) {
    const std::string data(round.bytes, 'x');
    std::vector<Tally> tallies(round.at_once);
    std::latch begin(1);
    std::vector<std::jthread> threads;
    threads.reserve(round.at_once);
    for (std::size_t i = 0; i < round.at_once; ++i) {
        threads.emplace_back([&, i] {
            begin.wait();
            tallies[i] = ask_in_turn(agents[i % agents.size()], to, data, round);
        });
    }
    const auto start = Clock::now();
    begin.count_down();
    threads.clear();
    report(tallies, Clock::now() - start);
}

int ask(const char* router, const char* capability, std::size_t count, bool retries) {
    std::vector<ph_agent*> agents(count);
    std::ranges::generate(agents, [&] { return open_agent(router, nullptr); });
    say("ready");
    Round round;
    if (retries) {  // PH_IF_GONE would have another value in the library of 1.5.0
        round.context.repeat = ph_repeat_up_to(ph_repeat{}, 2);
    }
    while (std::cin >> round.requests >> round.at_once >> round.bytes >> round.seconds >>
           round.timeout) {
        play(agents, ph_to(capability), round);
    }
    std::ranges::for_each(agents, ph_close);
    return 0;
}

}  // namespace

int main(int count, char** words) {
    const std::string_view mode = count > 1 ? words[1] : "";
    if (count == 4 && (mode == "echo" || mode == "empty" || mode == "hold" || mode == "work")) {
        return serve(mode, words[2], words[3]);
    }
    if (count == 5 && (mode == "ask" || mode == "retry")) {
        if (const std::size_t agents = std::strtoul(words[4], nullptr, 10); agents > 0) {
            return ask(words[2], words[3], agents, mode == "retry");
        }
    }
    std::fwrite(kUsage.data(), 1, kUsage.size(), stderr);
    return kUsageError;
}
