// SPDX-License-Identifier: BSD-3-Clause
// message-load: the senders and receivers of `tools/bench messages`, with either client library.
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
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
#include "tools/benchmark/messages/contents.h"

namespace message_load {
namespace {

using Number = Contents::Number;
using Open = std::unique_ptr<Client> (*)(const Settings&, Reader&);

constexpr const char* kUsage =
    R"(Usage: message-load (posthaste|nats) (ask|answer|send|receive) [KEY=VALUE]...

Each client has a thread, and an agent or a connection. The result is a line of JSON.
`answer` and `receive` first print the name for the senders. They end after a line on standard
input, which says how many messages each receiver should get.

  host=, port=       of the server (127.0.0.1, the library's default)
  to=                agent, capability or all (capability)
  name=              the receivers' name (bench/load)
  clients=, bytes=   (1, 100); `send` has one client
  count=, send_ms=   each client sends so many messages, or else for so long (400)
  patience_ms=       a receiver waits so long for the next missing message (2000)
  synchronous=1      libnats: a synchronous subscription
  buffered_replies=1 libnats: `answer` without SendAsap
  io_buffer=         libnats: bytes of its read and write buffers

Exit status: 0 done, 1 no connection, 2 usage.
)";
constexpr int kUsageError = 2;
constexpr Number kLast = Number{1} << 63;     // marks the last message of a stream
constexpr Number kNumbers = Number{1} << 32;  // of one sender
constexpr std::size_t kBetweenClocks = 16;    // messages; to read the clock for each would show

// Of CLOCK_MONOTONIC, so the times of two processes can be compared.
std::int64_t now_ns() {
    return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

std::int64_t ns_of(std::size_t milliseconds) {
    return static_cast<std::int64_t>(milliseconds) * 1'000'000;
}

// A figure that one thread writes, and another one reads.
class Shared {
  public:
    std::int64_t get() const { return value_.load(std::memory_order_relaxed); }

    void set(std::int64_t value) { value_.store(value, std::memory_order_relaxed); }

    void count() { set(get() + 1); }

  private:
    std::atomic<std::int64_t> value_ = 0;
};

// One client and what it has seen.
class alignas(64) Party final : public Reader {
  public:
    Party(const Settings& settings,
          const Contents& contents,
          std::condition_variable& news,
          Open open)
        : settings_(settings), contents_(contents), news_(news), client_(open(settings, *this)) {}

    Client& client() { return *client_; }

    void read(Bytes message) override {
        if (settings_.requests) {
            read_answer(message);
        } else {
            read_message(message);
        }
    }

    // `first`: clients have different numbers, so that an answer for another one is noticed.
    void ask(Number first, std::int64_t until_ns) {
        for (awaited_ = first;; ++awaited_) {
            contents_.write(awaited_, message_);
            asked_ns_ = now_ns();
            if (settings_.count != 0 ? awaited_ - first == settings_.count
                                     : awaited_ != first && asked_ns_ >= until_ns) {
                return;
            }
            sent.count();
            if (!client_->request(message_)) {
                errors.count();
                return;
            }
        }
    }

    void stream(std::int64_t until_ns) {
        bool last = false;
        for (Number number = 0; !last; ++number) {
            last = settings_.count != 0 ? number + 1 == settings_.count
                                        : number % kBetweenClocks == 0 && now_ns() >= until_ns;
            contents_.write(last ? number | kLast : number, message_);
            sent.count();
            if (!client_->send(message_)) {
                errors.count();
                break;
            }
        }
        if (!client_->flush()) {
            errors.count();
        }
    }

    Shared sent;
    Shared errors;    // calls of the library that failed
    Shared received;  // intact and for the first time
    Shared damaged;
    Shared repeated;
    Shared last_ns;                      // when the last message or answer came
    std::vector<std::int64_t> times_ns;  // of requests

  private:
    void read_answer(Bytes answer) {
        last_ns.set(now_ns());
        if (contents_.number_of(answer) != (contents_.numbered() ? awaited_ : 0)) {
            damaged.count();
            return;
        }
        times_ns.push_back(last_ns.get() - asked_ns_);
        received.count();
    }

    void read_message(Bytes message) {
        const std::optional<Number> marked = contents_.number_of(message);
        const Number number = marked.value_or(0) & ~kLast;
        if (!marked.has_value() || number >= kNumbers) {
            damaged.count();
            return;
        }
        if (number >= seen_.size()) {
            seen_.resize(2 * number + 1);
        }
        if (seen_[number] && contents_.numbered()) {
            repeated.count();
            return;
        }
        seen_[number] = true;
        ending_ = ending_ || (*marked & kLast) != 0;
        if (ending_ || number % kBetweenClocks == 0 || last_ns.get() == 0) {
            last_ns.set(now_ns());
        }
        received.count();
        if (ending_) {
            news_.notify_one();
        }
    }

    const Settings& settings_;
    const Contents& contents_;
    std::condition_variable& news_;
    std::vector<std::uint8_t> message_;
    Number awaited_ = 0;
    std::int64_t asked_ns_ = 0;
    std::vector<bool> seen_;
    bool ending_ = false;
    std::unique_ptr<Client> client_;  // last, since its threads call read()
};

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
    Load(const Settings& settings, Open open) : settings_(settings), contents_(settings.bytes) {
        for (std::size_t i = 0; i < settings.clients; ++i) {
            parties_.push_back(std::make_unique<Party>(settings, contents_, news_, open));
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
                const std::int64_t until_ns = began_ns_ + ns_of(settings_.send_ms);
                if (settings_.requests) {
                    parties_[i]->ask(i * kNumbers, until_ns);
                } else {
                    parties_[i]->stream(until_ns);
                }
            });
        }
        ready.wait();
        begin();
        go.count_down();
        join();
        report();
        if (!settings_.requests) {
            std::getchar();  // messages to all may still need their sender
        }
    }

    void receive() {
        for (const auto& party : parties_) {
            threads_.emplace_back([&party] { party->client().serve(); });
        }
        begin();
        std::printf("%s\n", parties_.front()->client().address().c_str());
        std::fflush(stdout);
        long long each = 0;
        if (std::scanf("%lld", &each) == 1 && !settings_.requests) {
            const std::size_t copies = settings_.to == To::all ? parties_.size() : 1;
            await(each * static_cast<std::int64_t>(copies));
        }
        report();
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

    void report() const {
        const Usage after = Usage::now();
        std::int64_t last_ns = 0;
        std::vector<std::int64_t> times;
        for (const auto& party : parties_) {
            last_ns = std::max(last_ns, party->last_ns.get());
            times.insert(times.end(), party->times_ns.begin(), party->times_ns.end());
        }
        std::sort(times.begin(), times.end());
        const auto percentile = [&times](std::size_t percent) {
            return times.empty() ? 0 : times[(times.size() * percent + 99) / 100 - 1];
        };
        const std::pair<const char*, std::int64_t> figures[] = {
            {"sent", sum(&Party::sent)},
            {"errors", sum(&Party::errors)},
            {"received", sum(&Party::received)},
            {"damaged", sum(&Party::damaged)},
            {"repeated", sum(&Party::repeated)},
            {"began_ns", began_ns_},
            {"last_ns", last_ns},
            {"median_ns", percentile(50)},
            {"p99_ns", percentile(99)},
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
    std::condition_variable news_;  // the last message has come, or one that it has overtaken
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
    if (key == "synchronous" || key == "buffered_replies") {
        (key == "synchronous" ? settings.synchronous : settings.buffered_replies) = value == "1";
        return value == "0" || value == "1";
    }
    const std::pair<std::string_view, std::size_t*> numbers[] = {
        {"port", &settings.port},
        {"clients", &settings.clients},
        {"bytes", &settings.bytes},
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

int run(const std::vector<std::string_view>& words) {
    Settings settings;
    const std::string_view library = words.empty() ? "" : words[0];
    const std::string_view role = words.size() < 2 ? "" : words[1];
    settings.requests = role == "ask" || role == "answer";
    settings.receives = role == "answer" || role == "receive";
    bool good = (library == "posthaste" || library == "nats") &&
                (settings.requests || settings.receives || role == "send");
    for (std::size_t i = 2; i < words.size(); ++i) {
        good = good && set(settings, words[i]);
    }
    if (!good || settings.clients == 0 || settings.bytes == 0 ||
        (role == "send" && settings.clients != 1)) {
        const bool help = library == "--help" || library == "-h";
        std::fputs(kUsage, help ? stdout : stderr);
        return help ? 0 : kUsageError;
    }
    Load load(settings, library == "nats" ? open_nats : open_posthaste);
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
