// SPDX-License-Identifier: BSD-3-Clause
// message-load: the senders and receivers of `tools/bench messages`, with any client library.
#include <sys/epoll.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <latch>
#include <mutex>
#include <stdexcept>
#include <string_view>
#include <thread>

#include "tools/benchmark/messages/client.h"
#include "tools/benchmark/messages/clock.h"
#include "tools/benchmark/messages/contents.h"
#include "tools/benchmark/messages/party.h"

namespace message_load {
namespace {

constexpr const char* kUsage =
    R"(Usage: message-load LIBRARY (ask|answer|send|receive|idle) [KEY=VALUE]...

LIBRARY is posthaste, nats (libnats) or nats-single (a minimal single-threaded NATS client).
In message-load-valkey and message-load-zeromq it is their name.
Each client has a thread, and an agent or a connection. The result is a line of JSON.
`answer` and `receive` first print the name for the senders. They end after a line on standard
input, which says how many messages each receiver should get, and with a rate also the sender's
began_ns. `idle` is like `answer`, but its clients share an event loop, and get no message.

  host=, port=        of the server (127.0.0.1, the library's default); for TLS the host
                      is wss://HOST:PORT or tls://HOST, and SSL_CERT_FILE names the authority
  to=                 agent, capability or all (capability)
  name=               the receivers' name (bench/load)
  names=              Posthaste and NATS: a stream goes to so many names in turn (1)
  clients=, bytes=    (1, 100); `send`, and `ask` with rate= or in_flight=, have one client
  receivers=          how many there are, for the senders of Valkey and ZeroMQ (1)
  least_bytes=        lengths are spread evenly from this, at least 8, to bytes=
  count=, send_ms=    each client sends so many messages, or else for so long (400)
  warm_ms=            it sends so much longer, and the messages of that time are not timed
  rate=               messages a second; their times count from when they were planned
  in_flight=          requests that are on their way at once (1)
  work_ms=            Posthaste and NATS, with rate=: median service time of a request. Arrivals
                      are then a Poisson process, which clients= callers share, and times exclude
                      the service time. NATS needs the JetStream work queue of servers.py
  stop_at=            `receive`, or `ask` with rate=, stops by SIGSTOP at this message number
  patience_ms=        a client waits so long for the next missing message (2000)
  acknowledged=1      Posthaste: `send` passes PH_ACKNOWLEDGE instead of the default, PH_ONCE
  synchronous=1       libnats: synchronous subscriptions
  buffered_requests=1 libnats: `ask` without SendAsap
  buffered_replies=1  libnats: `answer` without SendAsap
  io_buffer=          libnats: bytes of its read and write buffers

Exit status: 0 done, 1 no connection, 2 usage.
)";
constexpr int kUsageError = 2;

// What the process has used.
struct Usage {
    std::int64_t processor_us = 0;
    std::int64_t sleeps = 0;

    static Usage now() {
        rusage used{};
        getrusage(RUSAGE_SELF, &used);
        return {(used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1'000'000 + used.ru_utime.tv_usec +
                    used.ru_stime.tv_usec,
                used.ru_nvcsw};
    }
};

class Load {
  public:
    Load(const Settings& settings, Open open)
        : settings_(settings), contents_(settings.least_bytes, settings.bytes) {
        for (std::size_t i = 0; i < settings.clients; ++i) {
            parties_.push_back(std::make_unique<Party>(settings, i, contents_, news_, open));
        }
    }

    void send() {
        const auto clients = static_cast<std::ptrdiff_t>(parties_.size());
        std::latch ready(clients);
        std::latch go(1);
        for (std::size_t i = 0; i < parties_.size(); ++i) {
            threads_.emplace_back([&, i] {
                ready.count_down();
                go.wait();
                parties_[i]->send(began_ns_);
            });
        }
        ready.wait();
        begin();
        go.count_down();
        join();
        report(began_ns_);
        if (!settings_.requests) {
            std::getchar();  // messages to all may still need their sender
        }
    }

    void receive() {
        for (std::size_t i = 0; i < parties_.size() && !settings_.idle; ++i) {
            threads_.emplace_back([this, i] { parties_[i]->client().serve(); });
        }
        begin();
        std::printf("%s\n", parties_.front()->client().address().c_str());
        std::fflush(stdout);
        if (settings_.idle) {
            work_until_input();
        }
        long long each = 0;
        long long sender_began_ns = 0;
        if (std::scanf("%lld", &each) == 1 && !settings_.requests &&
            (settings_.rate == 0 || std::scanf("%lld", &sender_began_ns) == 1)) {
            const std::size_t copies = settings_.to == To::all ? parties_.size() : 1;
            await(each * static_cast<std::int64_t>(copies));
        }
        report(sender_began_ns);
    }

    // Threads of libnats may outlast their connections, so the parties are never deleted.
    [[noreturn]] void exit() {
        for (const auto& party : parties_) {
            party->client().end();
        }
        join();
        std::_Exit(0);
    }

  private:
    void begin() {
        before_ = Usage::now();
        began_ns_ = now_ns();
    }

    // Thousands of threads that wake for heartbeats would take the server's processor time.
    void work_until_input() {
        const int set = epoll_create1(EPOLL_CLOEXEC);
        const auto watch = [set](int descriptor, Client* client) {
            epoll_event readable{EPOLLIN, {client}};
            return epoll_ctl(set, EPOLL_CTL_ADD, descriptor, &readable) == 0;
        };
        for (const auto& party : parties_) {
            watch(party->client().descriptor(), &party->client());
        }
        for (bool goes_on = watch(STDIN_FILENO, nullptr); goes_on;) {
            const std::int64_t now = now_ns();
            std::int64_t due_ns = now + kSecondNs;
            for (const auto& party : parties_) {
                if (party->client().due_ns() <= now) {
                    party->client().work(now);
                }
                due_ns = std::min(due_ns, party->client().due_ns());
            }
            std::array<epoll_event, 64> events{};
            const auto wait_ms =
                static_cast<int>(std::max<std::int64_t>(due_ns - now, 0) / ns_of(1) + 1);
            const int count = std::max(epoll_wait(set, events.data(), events.size(), wait_ms), 0);
            for (const epoll_event& event :
                 std::span(events.data(), static_cast<std::size_t>(count))) {
                if (event.data.ptr == nullptr) {
                    goes_on = false;
                } else {
                    static_cast<Client*>(event.data.ptr)->work(now);
                }
            }
        }
        close(set);
    }

    void join() {
        for (std::thread& thread : threads_) {
            thread.join();
        }
        threads_.clear();
    }

    std::int64_t sum(Shared Party::*figure) const {
        std::int64_t all = 0;
        for (const auto& party : parties_) {
            all += ((*party).*figure).get();
        }
        return all;
    }

    // Receivers take no lock, so news can be missed and each wait is short. Patience is counted in
    // such waits, so that a stall of this process does not use it up.
    void await(std::int64_t messages) {
        constexpr std::size_t kWaitMs = 20;
        std::mutex mutex;
        std::unique_lock lock(mutex);
        const auto came = [this] { return sum(&Party::received) + sum(&Party::damaged); };
        std::size_t waited_ms = 0;
        while (came() < messages && waited_ms < settings_.patience_ms) {
            const std::int64_t before = came();
            news_.wait_for(lock, std::chrono::milliseconds(kWaitMs));
            waited_ms = came() == before ? waited_ms + kWaitMs : 0;
        }
    }

    void report(std::int64_t sender_began_ns) const {
        const Usage after = Usage::now();
        std::int64_t last_ns = 0;
        std::vector<std::int64_t> times;
        for (const auto& party : parties_) {
            last_ns = std::max(last_ns, party->last_ns.get());
            party->append_times(sender_began_ns, times);
        }
        std::sort(times.begin(), times.end());
        const auto percentile = [&times](std::size_t percent) {
            return times.empty() ? 0 : times[(times.size() * percent + 99) / 100 - 1];
        };
        const std::pair<const char*, std::int64_t> figures[] = {
            {"sent", sum(&Party::sent)},
            {"errors", sum(&Party::errors)},
            {"received", sum(&Party::received)},
            {"early", sum(&Party::early)},
            {"damaged", sum(&Party::damaged)},
            {"repeated", sum(&Party::repeated)},
            {"began_ns", began_ns_},
            {"last_ns", last_ns},
            {"median_ns", percentile(50)},
            {"p99_ns", percentile(99)},
            {"longest_ns", percentile(100)},
            {"processor_us", after.processor_us - before_.processor_us},
            {"sleeps", after.sleeps - before_.sleeps}};
        const char* separator = "{";
        for (const auto& [name, value] : figures) {
            std::printf("%s\"%s\": %lld", separator, name, static_cast<long long>(value));
            separator = ", ";
        }
        std::printf("}\n");
        std::fflush(stdout);
    }

    const Settings& settings_;
    Contents contents_;
    std::condition_variable news_;
    std::vector<std::unique_ptr<Party>> parties_;
    std::vector<std::thread> threads_;
    Usage before_;
    std::int64_t began_ns_ = 0;
};

// False: the word is no KEY=VALUE of the usage.
bool set(Settings& settings, std::string_view word) {
    const std::size_t equals = word.find('=');
    if (equals == std::string_view::npos) {
        return false;
    }
    const std::string_view key = word.substr(0, equals);
    const std::string_view value = word.substr(equals + 1);
    if (key == "host" || key == "name") {
        (key == "host" ? settings.host : settings.name) = value;
        return true;
    }
    if (key == "to") {
        settings.to = value == "agent" ? To::agent : value == "all" ? To::all : To::capability;
        return settings.to != To::capability || value == "capability";
    }
    const std::pair<std::string_view, bool*> switches[] = {
        {"acknowledged", &settings.acknowledged},
        {"synchronous", &settings.synchronous},
        {"buffered_requests", &settings.buffered_requests},
        {"buffered_replies", &settings.buffered_replies}};
    for (const auto& [name, on] : switches) {
        if (key == name) {
            *on = value == "1";
            return *on || value == "0";
        }
    }
    const std::pair<std::string_view, std::size_t*> numbers[] = {
        {"port", &settings.port},
        {"names", &settings.names},
        {"clients", &settings.clients},
        {"receivers", &settings.receivers},
        {"bytes", &settings.bytes},
        {"least_bytes", &settings.least_bytes},
        {"warm_ms", &settings.warm_ms},
        {"rate", &settings.rate},
        {"in_flight", &settings.in_flight},
        {"work_ms", &settings.work_ms},
        {"stop_at", &settings.stop_at},
        {"count", &settings.count},
        {"send_ms", &settings.send_ms},
        {"patience_ms", &settings.patience_ms},
        {"io_buffer", &settings.io_buffer}};
    for (const auto& [name, number] : numbers) {
        if (key == name) {
            const auto [end, error] = std::from_chars(value.begin(), value.end(), *number);
            return error == std::errc() && end == value.end();
        }
    }
    return false;
}

bool is_possible(const Settings& settings) {
    const bool needs_numbers =
        settings.least_bytes != settings.bytes || settings.rate != 0 || settings.in_flight > 1;
    const bool is_single = !settings.receives && (!settings.requests || settings.has_event_loop());
    const bool may_have_names = !settings.requests && settings.to != To::agent;
    return (settings.names == 1 || (settings.names > 1 && may_have_names)) &&
           settings.clients != 0 && settings.receivers != 0 && settings.in_flight != 0 &&
           settings.least_bytes >= (needs_numbers ? sizeof(Contents::Number) : 1) &&
           settings.least_bytes <= settings.bytes &&
           (!is_single || settings.clients == 1 || (settings.work_ms != 0 && settings.rate != 0));
}

int run(const std::vector<std::string_view>& words) {
    Settings settings;
    const std::string_view library = words.empty() ? "" : words[0];
    const std::string_view role = words.size() < 2 ? "" : words[1];
    settings.idle = role == "idle";
    settings.requests = role == "ask" || role == "answer" || settings.idle;
    settings.receives = role == "answer" || role == "receive" || settings.idle;
    bool good =
        libraries().contains(library) && (settings.requests || settings.receives || role == "send");
    for (std::size_t i = 2; i < words.size(); ++i) {
        good = good && set(settings, words[i]);
    }
    if (settings.least_bytes == 0) {
        settings.least_bytes = settings.bytes;
    }
    if (!good || !is_possible(settings)) {
        const bool help = library == "--help" || library == "-h";
        std::fputs(kUsage, help ? stdout : stderr);
        return help ? 0 : kUsageError;
    }
    Load load(settings, libraries().at(library));
    if (settings.receives) {
        load.receive();
    } else {
        load.send();
    }
    load.exit();
}

}  // namespace
}  // namespace message_load

int main(int count, char** words) {
    try {
        return message_load::run({words + 1, words + count});
    } catch (const std::runtime_error& error) {
        std::fprintf(stderr, "message-load: %s\n", error.what());
        std::_Exit(1);
    }
}
