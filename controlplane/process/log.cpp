// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/process/log.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <format>
#include <mutex>

#include "controlplane/process/process_log.h"
#include "routing/base/characters.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kTextBytesMax = 8'192;
constexpr std::chrono::milliseconds kLastLines{1'000};  // that the end waits for them
constexpr std::array<char, 5> kJournalPriority = {'3', '4', '5', '6', '7'};

// Replaces control characters. Texts may contain names that agents chose; these must not move a
// terminal's cursor or begin a line. Newlines are kept, and write() puts a prefix before each
// line.
std::string printable(std::string_view text) {
    std::string result = routing::replace_unprintable(text.substr(0, kTextBytesMax), "\n");
    while (!result.empty() && result.back() == '\n') {
        result.pop_back();
    }
    return result;
}

std::string timestamp(LogLines::Time now) {
    return std::format("{:%FT%T}Z", std::chrono::floor<std::chrono::milliseconds>(now));
}

std::string seconds_text(LogLines::Time::duration span) {
    const auto seconds = std::chrono::round<std::chrono::seconds>(span).count();
    return std::to_string(std::max<long long>(seconds, 1)) + " s";
}

}  // namespace

LogLines::LogLines(LogLevel level, LogStyle style, LogLimits limits)
    : level_(level), style_(style), limits_(limits), tokens_(limits.burst) {}

void LogLines::add(
    LogLevel level, std::string_view site, std::string_view text, Time now, std::string& out) {
    if (level > level_) {
        return;
    }
    flush(now, out);
    const std::string clean = printable(text);
    const std::string_view key = site.empty() ? std::string_view(clean) : site;
    const auto found = std::find_if(lines_.begin(), lines_.end(), [&](const Line& line) {
        return line.level == level && line.site == key;
    });
    if (found != lines_.end()) {
        found->text = clean;
        // If the clock was set back, the window ends too. Otherwise the line could stay hidden
        // for hours.
        if (now - found->window_start < limits_.window && now >= found->window_start) {
            ++found->repeats;
        } else {
            found->window_start = now;
            write(level, clean, now, out);
        }
        std::rotate(found, found + 1, lines_.end());
        return;
    }
    if (lines_.size() >= limits_.distinct_max) {
        summarise(lines_.front(), now, out);
        lines_.erase(lines_.begin());
    }
    lines_.push_back({level, clean, std::string(key), now});
    write(level, clean, now, out);
}

void LogLines::flush(Time now, std::string& out) {
    for (Line& line : lines_) {
        if (line.repeats > 0 && now - line.window_start >= limits_.window) {
            summarise(line, now, out);
        }
    }
}

void LogLines::flush_all(Time now, std::string& out) {
    for (Line& line : lines_) {
        summarise(line, now, out);
    }
    tell_suppressed(now, out);
}

void LogLines::write(LogLevel level, std::string_view text, Time now, std::string& out) {
    if (!take_token(now)) {
        ++suppressed_;
        return;
    }
    tell_suppressed(now, out);
    emit(level, text, now, out);
}

void LogLines::tell_suppressed(Time now, std::string& out) {
    if (suppressed_ > 0) {
        emit(LogLevel::warning,
             std::to_string(suppressed_) + " log lines suppressed: too many in one second",
             now,
             out);
        suppressed_ = 0;
    }
}

void LogLines::emit(LogLevel level, std::string_view text, Time now, std::string& out) {
    std::string prefix;
    if (style_ == LogStyle::journal) {
        prefix = {'<', kJournalPriority[static_cast<std::size_t>(level)], '>'};
    } else {
        prefix = timestamp(now) + " " + std::string(to_text(level)) + " ";
    }
    for (std::size_t start = 0; start <= text.size();) {
        const std::size_t end = std::min(text.find('\n', start), text.size());
        out.append(prefix).append(text.substr(start, end - start)).append("\n");
        if (recent_.size() == kRecentMax) {
            recent_.pop_front();
        }
        recent_.push_back({timestamp(now),
                           level,
                           std::string(text.substr(start, std::min(end - start, kEntryBytesMax)))});
        start = end + 1;
    }
}

std::vector<LogEntry> LogLines::recent(std::size_t count) const {
    return {recent_.end() - static_cast<std::ptrdiff_t>(std::min(count, recent_.size())),
            recent_.end()};
}

// Writes the summary of a line and starts its next window.
void LogLines::summarise(Line& line, Time now, std::string& out) {
    if (line.repeats == 0) {
        return;
    }
    const std::string text = line.text + " (repeated " + std::to_string(line.repeats) +
                             (line.repeats == 1 ? " time in " : " times in ") +
                             seconds_text(now - line.window_start) + ")";
    line.repeats = 0;
    line.window_start = now;
    write(line.level, text, now, out);
}

bool LogLines::take_token(Time now) {
    if (now > refilled_ && refilled_ != Time{}) {
        const std::chrono::duration<double> passed = now - refilled_;
        tokens_ =
            std::min<double>(limits_.burst, tokens_ + passed.count() * limits_.lines_per_second);
    }
    refilled_ = now;
    if (tokens_ < 1.0) {
        return false;
    }
    tokens_ -= 1.0;
    return true;
}

LogStyle log_style_of_stderr() {
    const char* stream = std::getenv("JOURNAL_STREAM");

    struct stat status {};

    if (stream == nullptr || fstat(STDERR_FILENO, &status) != 0) {
        return LogStyle::plain;
    }
    return stream == std::format("{}:{}", status.st_dev, status.st_ino) ? LogStyle::journal
                                                                        : LogStyle::plain;
}

// Never destroyed: its thread may wait for the reader of stderr for ever.
[[gnu::weak]] ProcessLog& process_log() {
    static ProcessLog& log = *new ProcessLog;
    return log;
}

namespace {

template <typename Change>
void change_and_write(Change change) {
    ProcessLog& log = process_log();
    const std::scoped_lock lock(log.mutex);
    const LogLines::Time now = std::chrono::system_clock::now();
    std::string out;
    if (const std::uint64_t dropped = log.writer.take_dropped(); dropped > 0) {
        log.lines.add(LogLevel::warning,
                      "dropped",
                      std::to_string(dropped) + " log lines dropped: stderr was not writable",
                      now,
                      out);
    }
    change(log.lines, now, out);
    log.writer.write(out);
}

}  // namespace

void set_log_level(LogLevel level) {
    ProcessLog& log = process_log();
    const std::scoped_lock lock(log.mutex);
    log.lines.set_level(level);
}

LogLevel log_level() {
    ProcessLog& log = process_log();
    const std::scoped_lock lock(log.mutex);
    return log.lines.level();
}

std::vector<LogEntry> recent_log(std::size_t count) {
    ProcessLog& log = process_log();
    const std::scoped_lock lock(log.mutex);
    return log.lines.recent(count);
}

void log_at(LogLevel level, std::string_view site, std::string_view text) {
    change_and_write([&](LogLines& lines, LogLines::Time now, std::string& out) {
        lines.add(level, site, text, now, out);
    });
}

void log_error(std::string_view text) {
    log_at(LogLevel::error, {}, text);
}

void log_warning(std::string_view text) {
    log_at(LogLevel::warning, {}, text);
}

void log_notice(std::string_view text) {
    log_at(LogLevel::notice, {}, text);
}

std::FILE* log_stream() {
    static std::FILE* const stream = [] {
        cookie_io_functions_t functions{};
        functions.write = [](void* /*cookie*/, const char* text, std::size_t bytes) {
            process_log().writer.write({text, bytes});
            return static_cast<ssize_t>(bytes);
        };
        std::FILE* const made = fopencookie(nullptr, "w", functions);
        if (made != nullptr) {
            setvbuf(made, nullptr, _IOLBF, 0);
        }
        return made == nullptr ? stderr : made;
    }();
    return stream;
}

void log_flush() {
    change_and_write(
        [](LogLines& lines, LogLines::Time now, std::string& out) { lines.flush(now, out); });
}

void log_flush_all() {
    change_and_write(
        [](LogLines& lines, LogLines::Time now, std::string& out) { lines.flush_all(now, out); });
    process_log().writer.flush(kLastLines);
}

}  // namespace posthaste::controlplane
