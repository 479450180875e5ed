// SPDX-License-Identifier: BSD-3-Clause
// ChecksumAlarm: reports once if most frames of a port have a wrong UDP checksum. The sender
// then leaves the checksum to a device that does not compute it, and no agent behind the port
// can register. Control thread.
#pragma once

#include <cstdint>

namespace posthaste::controlplane {

class ChecksumAlarm {
  public:
    static constexpr std::uint64_t kFramesMin =
        3;  // a client sends a registration at least so often

    // Takes the totals since the start. True: the alarm has just been raised; this happens once.
    [[nodiscard]] bool observe(std::uint64_t received, std::uint64_t bad) noexcept {
        const std::uint64_t frames = received - received_;
        if (raised_ || frames < kFramesMin) {
            return false;
        }
        raised_ = 2 * (bad - bad_) > frames;
        received_ = received;
        bad_ = bad;
        return raised_;
    }

  private:
    std::uint64_t received_ = 0;
    std::uint64_t bad_ = 0;
    bool raised_ = false;
};

}  // namespace posthaste::controlplane
