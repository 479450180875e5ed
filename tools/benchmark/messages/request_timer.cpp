// SPDX-License-Identifier: BSD-3-Clause
// request-timer: the two ends of request and reply, on sockets that another program connected.
//
// A message is constant but for an 8-byte number, whatever the protocol. So the clients of two
// message servers run the same code and differ only in the bytes they send.
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;
using Number = std::uint64_t;

constexpr int kUsageError = 2;
constexpr int kAnswerWaitMs = 1'000;            // then a request counts as lost
constexpr std::string_view kPing = "PING\r\n";  // how nats-server asks whether a client is there
constexpr std::string_view kPong = "PONG\r\n";

constexpr std::string_view kUsage =
    "Usage: request-timer answer FD REQUEST REPLY\n"
    "       request-timer ask TURNS REQUESTS PAUSE_MS (FD REQUEST REPLY)...\n"
    "\n"
    "Times requests over connected sockets, which it inherits as file descriptors.\n"
    "\n"
    "  answer   sends a REPLY for each REQUEST until the socket closes\n"
    "  ask      sends REQUESTS requests on each socket, one after the other, PAUSE_MS after the\n"
    "           last reply; TURNS times, the sockets in turn. Prints a line for each request:\n"
    "           the index of its socket and the nanoseconds until its reply, -1 if none came.\n"
    "\n"
    "REQUEST and REPLY are messages in hexadecimal digits; ################ stands for the number\n"
    "that a reply takes from its request.\n"
    "Exit status: 0 done, 1 a socket failed, 2 usage.\n";

[[noreturn]] void refuse(std::string_view reason, std::string_view text) {
    std::fprintf(stderr,
                 "request-timer: %.*s: %.*s\n",
                 static_cast<int>(reason.size()),
                 reason.data(),
                 static_cast<int>(text.size()),
                 text.data());
    std::exit(kUsageError);
}

template <typename Integer>
Integer parse(std::string_view text, int base = 10) {
    Integer value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, base);
    if (error != std::errc() || end != text.data() + text.size() || value < 0) {
        refuse("not a number", text);
    }
    return value;
}

// The bytes of a message, and where its number is.
struct Message {
    std::string bytes;
    std::size_t number_at = 0;

    explicit Message(std::string_view text) {
        constexpr std::string_view kNumber = "################";
        const std::size_t found = text.find(kNumber);
        if (found == std::string_view::npos || found % 2 != 0 || text.size() % 2 != 0) {
            refuse("not a message with a number", text);
        }
        number_at = found / 2;
        std::string digits(text);
        digits.replace(found, kNumber.size(), kNumber.size(), '0');
        for (std::size_t i = 0; i < digits.size(); i += 2) {
            const std::string_view pair = std::string_view(digits).substr(i, 2);
            bytes.push_back(static_cast<char>(parse<int>(pair, 16)));
        }
    }
};

// One end of a socket: sends messages of one form and receives those of another.
class End {
  public:
    End(std::string_view socket, std::string_view sent, std::string_view received)
        : socket_(parse<int>(socket)), sent_(sent), received_(received) {
        int type = 0;
        socklen_t bytes = sizeof type;
        if (getsockopt(socket_, SOL_SOCKET, SO_TYPE, &type, &bytes) != 0) {
            refuse("not a socket", socket);
        }
        datagrams_ = type == SOCK_DGRAM;
    }

    bool send(Number number) {
        std::memcpy(sent_.bytes.data() + sent_.number_at, &number, sizeof number);
        return send(sent_.bytes);
    }

    // The number of the next message; none if the socket failed, closed or reached its timeout.
    std::optional<Number> receive() {
        while (true) {
            if (const std::optional<Number> number = take()) {
                return number;
            }
            const ssize_t count =
                recv(socket_, buffer_.data() + filled_, buffer_.size() - filled_, 0);
            if (count <= 0) {
                return std::nullopt;
            }
            filled_ += static_cast<std::size_t>(count);
        }
    }

    void set_timeout(int milliseconds) const {
        const timeval time{.tv_sec = milliseconds / 1000, .tv_usec = milliseconds % 1000 * 1000};
        setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &time, sizeof time);
    }

  private:
    bool send(std::string_view bytes) const {
        return ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL) ==
               static_cast<ssize_t>(bytes.size());
    }

    std::optional<Number> take() {
        if (!datagrams_ && std::string_view(buffer_.data(), filled_).starts_with(kPing)) {
            discard(kPing.size());
            send(kPong);
        }
        const std::size_t size = received_.bytes.size();
        if (datagrams_ && filled_ != size) {
            filled_ = 0;  // a message of another kind
        }
        if (filled_ < size) {
            return std::nullopt;
        }
        Number number = 0;
        std::memcpy(&number, buffer_.data() + received_.number_at, sizeof number);
        discard(size);
        return number;
    }

    void discard(std::size_t bytes) {
        std::copy(buffer_.data() + bytes, buffer_.data() + filled_, buffer_.data());
        filled_ -= bytes;
    }

    int socket_;
    bool datagrams_ = false;
    Message sent_;
    Message received_;
    std::array<char, 65'536> buffer_{};
    std::size_t filled_ = 0;
};

int answer(End& end) {
    while (const std::optional<Number> number = end.receive()) {
        if (!end.send(*number)) {
            return 1;
        }
    }
    return 0;
}

std::int64_t time_request(End& end, Number number) {
    const Clock::time_point began = Clock::now();
    if (!end.send(number)) {
        return -1;
    }
    std::optional<Number> reply = end.receive();
    while (reply.has_value() && *reply != number) {
        reply = end.receive();  // of a request that counted as lost
    }
    return reply.has_value() ? std::chrono::nanoseconds(Clock::now() - began).count() : -1;
}

struct Plan {
    unsigned turns = 0;
    unsigned requests = 0;
    int pause_ms = 0;
};

void ask(const Plan& plan, std::span<End> ends) {
    std::vector<std::vector<std::int64_t>> times(ends.size());
    Number number = 0;
    for (unsigned turn = 0; turn < plan.turns; ++turn) {
        for (std::size_t i = 0; i < ends.size(); ++i) {
            for (unsigned request = 0; request < plan.requests; ++request) {
                if (plan.pause_ms > 0) {
                    poll(nullptr, 0, plan.pause_ms);
                }
                times[i].push_back(time_request(ends[i], ++number));
            }
        }
    }
    for (std::size_t i = 0; i < ends.size(); ++i) {
        for (const std::int64_t time : times[i]) {
            std::printf("%zu %lld\n", i, static_cast<long long>(time));
        }
    }
}

}  // namespace

int main(int argc, char** argv) {
    const std::vector<std::string_view> words(argv + 1, argv + argc);
    if (words.size() == 4 && words[0] == "answer") {
        End end(words[1], words[3], words[2]);
        return answer(end);
    }
    if (words.size() >= 7 && words.size() % 3 == 1 && words[0] == "ask") {
        const Plan plan{.turns = parse<unsigned>(words[1]),
                        .requests = parse<unsigned>(words[2]),
                        .pause_ms = parse<int>(words[3])};
        std::vector<End> ends;
        for (std::size_t i = 4; i < words.size(); i += 3) {
            ends.emplace_back(words[i], words[i + 1], words[i + 2]).set_timeout(kAnswerWaitMs);
        }
        ask(plan, ends);
        return 0;
    }
    const bool help = words.size() == 1 && (words[0] == "--help" || words[0] == "-h");
    std::fputs(kUsage.data(), help ? stdout : stderr);
    return help ? 0 : kUsageError;
}
