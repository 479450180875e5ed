// SPDX-License-Identifier: BSD-3-Clause
// CycleWatch: measures the processor time of each cycle, and finds the part that took most of it.
// Control thread only.
//
// To read the thread's processor time takes a system call. So parts are timed by a cheap clock, and
// only one that seems long is looked at again: the thread may have had no processor meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace posthaste::controlplane {

class CycleWatch {
  public:
    using Part = std::size_t;

    // Both in nanoseconds.
    struct Clocks {
        std::uint64_t (*wall)();
        std::uint64_t (*processor)();
    };

    // The longest cycle of those in which this part took more than any other.
    struct Longest {
        std::string_view part;
        std::uint64_t since_reset_ns = 0;
        std::uint64_t this_minute_ns = 0;
        std::uint64_t last_minute_ns = 0;
    };

    // Counts the time until its end for the part, unless another Span is open.
    class Span {
      public:
        Span(CycleWatch& watch, Part part) noexcept : watch_(watch), part_(part) {
            ++watch_.open_spans_;
        }

        ~Span() {
            if (--watch_.open_spans_ == 0) {
                watch_.charge(part_);
            }
        }

        Span(const Span&) = delete;
        Span& operator=(const Span&) = delete;

      private:
        CycleWatch& watch_;
        Part part_;
    };

    CycleWatch();

    explicit CycleWatch(const Clocks& clocks) : clocks_(clocks) {}

    // Parts with the same name are one. The name is not copied.
    [[nodiscard]] Part add_part(std::string_view name);

    void begin_cycle();
    void end_cycle();
    void reset() noexcept;

    [[nodiscard]] const std::vector<Longest>& longest() const noexcept { return longest_; }

  private:
    void charge(Part part) noexcept;

    Clocks clocks_;
    std::vector<Longest> longest_;
    std::vector<std::uint64_t> spent_ns_;  // in this cycle, by part
    unsigned open_spans_ = 0;
    std::uint64_t began_ns_ = 0;      // processor time at begin_cycle()
    std::uint64_t processor_ns_ = 0;  // when the last span ended; an estimate after a short one
    std::uint64_t wall_ns_ = 0;       // the same moment
    std::uint64_t minute_began_ns_ = 0;
};

}  // namespace posthaste::controlplane
