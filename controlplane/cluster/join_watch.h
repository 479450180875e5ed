// SPDX-License-Identifier: BSD-3-Clause
// JoinWatch: tells why a router that has started does not serve its cluster's agents yet. Pure.
//
// A router that joins nobody may be the first of its cluster. So a seed serves alone after a wait,
// unless another seed refuses it.
#pragma once

#include <cstdint>
#include <string>

namespace posthaste::controlplane {

class JoinWatch {
  public:
    static constexpr std::uint64_t kWaitMs = 5'000;
    // For so long a refusal counts. Seeds are asked every 2 s.
    static constexpr std::uint64_t kRefusalMs = 12'000;

    explicit JoinWatch(std::uint64_t now_ms) : started_ms_(now_ms) {}

    // `why` names the seed and the cause.
    void note_refusal(std::string why, std::uint64_t now_ms) {
        refusal_ = std::move(why);
        refused_until_ms_ = now_ms + kRefusalMs;
    }

    // For a router that has other seeds and has not joined. Empty: it may serve.
    [[nodiscard]] std::string obstacle(bool may_be_first, std::uint64_t now_ms) const {
        if (now_ms < refused_until_ms_) {
            return refusal_;
        }
        if (!may_be_first) {
            return "it has received no routes from a seed; to let it serve alone, add it to "
                   "[cluster] seeds";
        }
        return now_ms < started_ms_ + kWaitMs ? "it waits 5 s for its seeds, and then serves alone"
                                              : "";
    }

  private:
    std::uint64_t started_ms_;
    std::uint64_t refused_until_ms_ = 0;
    std::string refusal_;
};

}  // namespace posthaste::controlplane
