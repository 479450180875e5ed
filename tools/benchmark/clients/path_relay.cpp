// SPDX-License-Identifier: BSD-3-Clause
// path-relay: carries IP packets between two tun devices, with delay, loss and a bottleneck. It
// needs no netem, which many kernels lack. tools/lab/emulated_path.py starts it.
#include <poll.h>
#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <deque>
#include <random>
#include <string_view>
#include <vector>

namespace {

constexpr int kUsageError = 2;
constexpr std::int64_t kSecond = 1'000'000'000;  // all times are in nanoseconds
constexpr std::int64_t kMillion = 1'000'000;
constexpr std::size_t kPacketBytesMax = 65'536;
// While packets follow each other closer than this, they are moved together. A wake-up for each one
// would take much of a core from the programs that are measured.
constexpr std::int64_t kTick = 250'000;
constexpr int kBurst = 64;  // packets of one direction, before the other has its turn

constexpr std::string_view kUsage =
    "Usage: path-relay TUN TUN DELAY_NS BITS_PER_SECOND QUEUE_BYTES LOSS_PER_MILLION SEED\n"
    "\n"
    "TUN is the non-blocking file descriptor of a tun device. The settings apply to each\n"
    "direction; 0 bits per second is no limit. For each byte of its input, the relay prints the\n"
    "counters of both directions as a line of JSON. It exits at end of input.\n";

struct Settings {
    std::int64_t delay;
    std::int64_t bits_per_second;
    std::int64_t queue_bytes;
    std::int64_t loss_per_million;
};

std::int64_t now() {
    return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

bool is_udp(const std::vector<std::uint8_t>& packet) {
    constexpr std::uint8_t kUdp = 17;
    const std::size_t protocol_at = packet[0] >> 4 == 4 ? 9 : 6;
    return packet.size() > protocol_at && packet[protocol_at] == kUdp;
}

// Random loss, then a tail-drop queue in front of the bottleneck, then the delay.
class Direction {
  public:
    Direction(int from, int to, const Settings& settings, std::uint64_t seed)
        : from_(from), to_(to), settings_(settings), random_(seed) {}

    void receive() {
        for (int i = 0; i < kBurst; ++i) {
            const ssize_t bytes = read(from_, buffer_.data(), buffer_.size());
            if (bytes <= 0) {
                return;
            }
            admit(bytes, now());
        }
    }

    void deliver() {
        const std::int64_t time = now();
        for (int i = 0; i < kBurst && next_due(time + 1) <= time; ++i) {
            const Packet& packet = under_way_.front();
            late_max_ = std::max(late_max_, time - packet.due);
            const ssize_t bytes = write(to_, packet.bytes.data(), packet.bytes.size());
            if (bytes > 0) {
                delivered_bytes_ += bytes;
                delivered_udp_bytes_ += is_udp(packet.bytes) ? bytes : 0;
            }
            under_way_.pop_front();
        }
    }

    [[nodiscard]] std::int64_t next_due(std::int64_t latest) const {
        return under_way_.empty() ? latest : std::min(latest, under_way_.front().due);
    }

    void print_counters() const {
        std::printf(
            R"({"packets": %ld, "bytes": %ld, "lost": %ld, "dropped": %ld, "delivered_bytes": %ld,)"
            R"( "delivered_udp_bytes": %ld, "late_ns_max": %ld})",
            packets_,
            bytes_,
            lost_,
            dropped_,
            delivered_bytes_,
            delivered_udp_bytes_,
            late_max_);
    }

  private:
    struct Packet {
        std::int64_t due;
        std::vector<std::uint8_t> bytes;
    };

    // How long the bottleneck takes for these bytes.
    [[nodiscard]] std::int64_t sending_time(std::int64_t bytes) const {
        return settings_.bits_per_second == 0 ? 0 : bytes * 8 * kSecond / settings_.bits_per_second;
    }

    void admit(std::int64_t bytes, std::int64_t time) {
        ++packets_;
        bytes_ += bytes;
        if (static_cast<std::int64_t>(random_() % kMillion) < settings_.loss_per_million) {
            ++lost_;
            return;
        }
        const std::int64_t start = std::max(time, busy_until_);
        if (start - time > sending_time(settings_.queue_bytes)) {
            ++dropped_;
            return;
        }
        busy_until_ = start + sending_time(bytes);
        under_way_.push_back(
            {busy_until_ + settings_.delay, {buffer_.begin(), buffer_.begin() + bytes}});
    }

    int from_;
    int to_;
    Settings settings_;
    std::mt19937_64 random_;
    std::vector<std::uint8_t> buffer_ = std::vector<std::uint8_t>(kPacketBytesMax);
    std::deque<Packet> under_way_;
    std::int64_t busy_until_ = 0;  // when the bottleneck has sent its queue

    std::int64_t packets_ = 0;
    std::int64_t bytes_ = 0;
    std::int64_t lost_ = 0;
    std::int64_t dropped_ = 0;
    std::int64_t delivered_bytes_ = 0;
    std::int64_t delivered_udp_bytes_ = 0;
    std::int64_t late_max_ = 0;
};

int relay(int first, int second, const Settings& settings, std::uint64_t seed) {
    Direction out(first, second, settings, 2 * seed);
    Direction back(second, first, settings, 2 * seed + 1);
    std::array<pollfd, 3> inputs{
        {{first, POLLIN, 0}, {second, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}}};
    for (;;) {
        const std::int64_t time = now();
        const std::int64_t wait =
            std::max(time, back.next_due(out.next_due(time + kSecond))) - time;
        if (0 < wait && wait < kTick) {
            const timespec tick{0, kTick};
            ppoll(nullptr, 0, &tick, nullptr);
            continue;
        }
        const timespec timeout{wait / kSecond, wait % kSecond};
        ppoll(inputs.data(), inputs.size(), &timeout, nullptr);
        if (((inputs[0].revents | inputs[1].revents) & ~POLLIN) != 0) {
            std::fputs("path-relay: a tun device is gone\n", stderr);
            return 1;
        }
        if (inputs[0].revents != 0) {
            out.receive();
        }
        if (inputs[1].revents != 0) {
            back.receive();
        }
        out.deliver();
        back.deliver();
        if (inputs[2].revents != 0) {
            if (char byte = 0; read(STDIN_FILENO, &byte, 1) != 1) {
                return 0;
            }
            std::fputs("[", stdout);
            out.print_counters();
            std::fputs(", ", stdout);
            back.print_counters();
            std::puts("]");
            std::fflush(stdout);
        }
    }
}

}  // namespace

int main(int count, char** words) {
    std::array<std::int64_t, 7> numbers{};
    bool valid = count == static_cast<int>(numbers.size()) + 1;
    for (std::size_t i = 0; valid && i < numbers.size(); ++i) {
        const char* const end = words[i + 1] + std::strlen(words[i + 1]);
        valid = std::from_chars(words[i + 1], end, numbers[i]).ptr == end && numbers[i] >= 0;
    }
    const auto [first, second, delay, rate, queue, loss, seed] = numbers;
    if (!valid || queue > kSecond) {  // a larger queue would overflow sending_time()
        std::fwrite(kUsage.data(), 1, kUsage.size(), stderr);
        return kUsageError;
    }
    // A relay that waits for a core sends bursts, which no link does. Without the privilege it runs
    // all the same, and late_ns_max shows the effect.
    const sched_param lowest{.sched_priority = 1};
    sched_setscheduler(0, SCHED_FIFO, &lowest);
    return relay(static_cast<int>(first),
                 static_cast<int>(second),
                 {delay, rate, queue, loss},
                 static_cast<std::uint64_t>(seed));
}
