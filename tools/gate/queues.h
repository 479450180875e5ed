// SPDX-License-Identifier: BSD-3-Clause
// Queues: the bytes that wait for clients, and their limits. Pure.
#pragma once

#include <map>

#include "tools/gate/addresses.h"

namespace posthaste::gate {

class Queues {
  public:
    static constexpr std::size_t kConnectionBytes = 4 << 20;
    static constexpr std::size_t kAddressBytes = 64 << 20;
    static constexpr std::size_t kAllBytes = 256 << 20;
    // What a connection may always have, so a client that reads loses nothing to those that do not.
    static constexpr std::size_t kLeastBytes = 16 << 10;

    [[nodiscard]] std::size_t bytes() const { return bytes_; }

    // How long the queue of a connection may become, which now has `queued` bytes.
    [[nodiscard]] std::size_t limit_for(const IpAddress& holder, std::size_t queued) const {
        const auto held = queued > kLeastBytes ? held_.find(holder) : held_.end();
        const bool is_short_of_room =
            held != held_.end() && (held->second > kAddressBytes || bytes_ > kAllBytes);
        return is_short_of_room ? kLeastBytes : kConnectionBytes;
    }

    void change(const IpAddress& holder, std::size_t before, std::size_t after) {
        bytes_ += after - before;
        if (before != after && (held_[holder] += after - before) == 0) {
            held_.erase(holder);
        }
    }

  private:
    std::size_t bytes_ = 0;
    std::map<IpAddress, std::size_t> held_;
};

}  // namespace posthaste::gate
