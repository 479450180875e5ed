// SPDX-License-Identifier: BSD-3-Clause
// Maintenance: the operator's wish that this router has no agents (`drain` and `undrain`). Pure.
//
// It takes effect only while another member says that it takes agents, so a drained router serves
// again if it is the last one.
#pragma once

#include <cstdint>

namespace posthaste::controlplane {

class Maintenance {
  public:
    // For which a member's answer counts, and for which a drain waits for the first one.
    static constexpr std::uint64_t kAnswerMs = 2'000;

    enum class Stage : std::uint8_t { serving, asking, drained };

    void begin(std::uint64_t now_ms) noexcept {
        if (stage(now_ms) == Stage::serving) {
            stage_ = Stage::asking;
            until_ms_ = now_ms + kAnswerMs;
        }
    }

    void end() noexcept { stage_ = Stage::serving; }

    void note_ready_member(std::uint64_t now_ms) noexcept {
        if (stage(now_ms) != Stage::serving) {
            stage_ = Stage::drained;
            until_ms_ = now_ms + kAnswerMs;
        }
    }

    [[nodiscard]] Stage stage(std::uint64_t now_ms) const noexcept {
        return stage_ == Stage::asking && now_ms >= until_ms_ ? Stage::serving : stage_;
    }

    [[nodiscard]] bool sends_agents_away(std::uint64_t now_ms) const noexcept {
        return stage_ == Stage::drained && now_ms < until_ms_;
    }

  private:
    Stage stage_ = Stage::serving;
    std::uint64_t until_ms_ = 0;
};

}  // namespace posthaste::controlplane
