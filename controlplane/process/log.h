// SPDX-License-Identifier: BSD-3-Clause
// The log: lines to stderr, or to the journal if stderr is connected to it. Control-plane
// threads only; lcores count instead.
//
// A thread writes the lines (log_writer.h), so that no other thread waits for their reader.
// Repeated lines are summed up in one, and the rate is limited. So an error in a loop can
// neither fill the disk nor hide other lines. LogLines is the pure part, with the time as an
// argument. The free functions below write to the one log of the process. Any control-plane
// thread may call them.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include <deque>
#include "controlplane/config/config.h"

namespace posthaste::controlplane {

enum class LogStyle : std::uint8_t {
    plain,    // 2024-05-01T12:00:00.250Z warning TEXT
    journal,  // <4>TEXT: systemd reads the priority and adds the time
};

struct LogLimits {
    std::chrono::milliseconds window{10'000};  // repeats within it are summed up in one line
    std::size_t distinct_max = 128;            // lines remembered to find repeats
    unsigned lines_per_second = 100;           // limit for all lines together
    unsigned burst = 400;
};

struct LogEntry {
    std::string time;  // ISO 8601, UTC
    LogLevel level = LogLevel::info;
    std::string text;  // one line, cut at kEntryBytesMax
};

class LogLines {
  public:
    using Time = std::chrono::system_clock::time_point;

    static constexpr std::size_t kRecentMax = 1'000;
    static constexpr std::size_t kEntryBytesMax = 1'000;

    LogLines(LogLevel level, LogStyle style, LogLimits limits = {});

    // Appends the text to write now to `out`: nothing, the line, or the line and summaries that
    // are due. Messages with the same `site` count as repeats; if it is empty, those with the
    // same text.
    void add(
        LogLevel level, std::string_view site, std::string_view text, Time now, std::string& out);
    // Appends the summaries whose window has ended.
    void flush(Time now, std::string& out);
    // Appends all summaries, also of open windows.
    void flush_all(Time now, std::string& out);

    void set_level(LogLevel level) { level_ = level; }

    [[nodiscard]] LogLevel level() const { return level_; }

    // The last lines that were written, oldest first.
    [[nodiscard]] std::vector<LogEntry> recent(std::size_t count) const;

  private:
    struct Line {
        LogLevel level;
        std::string text;  // as last seen
        std::string site;
        Time window_start;
        std::uint64_t repeats = 0;  // since window_start, not written yet
    };

    void write(LogLevel level, std::string_view text, Time now, std::string& out);
    void emit(LogLevel level, std::string_view text, Time now, std::string& out);
    void tell_suppressed(Time now, std::string& out);
    void summarise(Line& line, Time now, std::string& out);
    [[nodiscard]] bool take_token(Time now);

    LogLevel level_;
    LogStyle style_;
    LogLimits limits_;
    std::vector<Line> lines_;  // least recently used first, at most distinct_max
    std::deque<LogEntry> recent_;
    double tokens_;
    Time refilled_{};
    std::uint64_t suppressed_ = 0;  // lines dropped by the rate limit and not reported yet
};

// journal if stderr is a socket of the journal: JOURNAL_STREAM has its device and inode.
[[nodiscard]] LogStyle log_style_of_stderr();

void set_log_level(LogLevel level);
[[nodiscard]] LogLevel log_level();
[[nodiscard]] std::vector<LogEntry> recent_log(std::size_t count);

void log_error(std::string_view text);
void log_warning(std::string_view text);
void log_notice(std::string_view text);
// For texts with numbers or names: all messages of one site count as repeats.
void log_at(LogLevel level, std::string_view site, std::string_view text);
// A stream for libraries that have a log of their own. Its lines come out among the others.
[[nodiscard]] std::FILE* log_stream();
// Writes the summaries that are due. The event loop calls it about once a second.
void log_flush();
// Writes all summaries, and waits a second at most until they are out. Call it before the process
// ends.
void log_flush_all();

}  // namespace posthaste::controlplane
