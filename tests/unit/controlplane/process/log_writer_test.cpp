// SPDX-License-Identifier: BSD-3-Clause
// LogWriter with a pipe that nobody reads.
#include "controlplane/process/log_writer.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <string>

#include "tests/support/eventually.h"

namespace posthaste::controlplane {
namespace {

using namespace std::chrono_literals;

class Pipe {
  public:
    Pipe() { EXPECT_EQ(::pipe(ends_.data()), 0); }

    ~Pipe() {
        close_reader();
        ::close(ends_[1]);
    }

    Pipe(const Pipe&) = delete;
    Pipe& operator=(const Pipe&) = delete;

    [[nodiscard]] int writer() const { return ends_[1]; }

    void close_reader() {
        if (ends_[0] >= 0) {
            ::close(ends_[0]);
        }
        ends_[0] = -1;
    }

    // Reads so many bytes.
    [[nodiscard]] std::string read(std::size_t bytes) const {
        std::string text(bytes, ' ');
        std::size_t got = 0;
        while (got < bytes) {
            const ssize_t more = ::read(ends_[0], text.data() + got, bytes - got);
            if (more <= 0) {
                break;
            }
            got += static_cast<std::size_t>(more);
        }
        text.resize(got);
        return text;
    }

  private:
    std::array<int, 2> ends_{-1, -1};
};

TEST(log_writer, writes_lines_in_their_order) {
    const Pipe pipe;
    LogWriter writer(pipe.writer());
    writer.write("one\n");
    writer.write("two\nthree\n");
    EXPECT_TRUE(writer.flush(support::kHangLimit));
    EXPECT_EQ(pipe.read(14), "one\ntwo\nthree\n");
    EXPECT_EQ(writer.take_dropped(), 0U);
}

TEST(log_writer, never_waits_for_a_reader_and_counts_what_it_drops) {
    const Pipe pipe;
    LogWriter writer(pipe.writer());
    const std::string line(1'023, 'x');
    constexpr std::size_t kLines = 2'000;  // 2 MB; a pipe holds 64 KiB
    for (std::size_t i = 0; i < kLines; ++i) {
        writer.write(line + "\n");
    }
    EXPECT_FALSE(writer.flush(1ms));
    // The number is known once there is room to report it. Until then the reader must go on.
    std::size_t read = 0;
    std::uint64_t dropped = writer.take_dropped();
    while (dropped == 0 && read < kLines) {
        const std::string text = pipe.read(64 * 1'024);
        read += static_cast<std::size_t>(std::ranges::count(text, '\n'));
        dropped = writer.take_dropped();
    }
    EXPECT_GT(dropped, kLines - 700);
    EXPECT_EQ(pipe.read((kLines - dropped - read) * 1'024).size(),
              (kLines - dropped - read) * 1'024);
    EXPECT_TRUE(writer.flush(support::kHangLimit));
}

TEST(log_writer, outlives_its_reader) {
    Pipe pipe;
    LogWriter writer(pipe.writer());
    pipe.close_reader();
    writer.write("nobody reads this\n");
    EXPECT_TRUE(writer.flush(support::kHangLimit)) << "and no SIGPIPE ends the process";
}

}  // namespace
}  // namespace posthaste::controlplane
