// SPDX-License-Identifier: BSD-3-Clause
// The bytes of the messages, which their receivers can check without knowing the sender.
#pragma once

#include <cstring>
#include <optional>
#include <vector>

#include "tools/benchmark/messages/client.h"

namespace message_load {

// A message begins with its number. The rest is a part of a random text, and the number says which.
// So a fragment in the wrong place, or one of another message, is noticed. A message that is too
// short for a number has none.
class Contents {
  public:
    using Number = std::uint64_t;

    explicit Contents(std::size_t bytes)
        : bytes_(bytes),
          head_(bytes < sizeof(Number) ? 0 : sizeof(Number)),
          text_(bytes + kStarts) {
        std::uint64_t state = 1;
        for (std::uint8_t& byte : text_) {
            state = state * 6'364'136'223'846'793'005U + 1;
            byte = static_cast<std::uint8_t>(state >> 56);
        }
    }

    bool numbered() const { return head_ != 0; }

    void write(Number number, std::vector<std::uint8_t>& message) const {
        message.resize(bytes_);
        if (numbered()) {
            std::memcpy(message.data(), &number, sizeof number);
        }
        std::memcpy(message.data() + head_, rest_of(number), bytes_ - head_);
    }

    // None: the message is damaged.
    std::optional<Number> number_of(Bytes message) const {
        if (message.size() != bytes_) {
            return std::nullopt;
        }
        Number number = 0;
        if (numbered()) {
            std::memcpy(&number, message.data(), sizeof number);
        }
        if (std::memcmp(message.data() + head_, rest_of(number), bytes_ - head_) != 0) {
            return std::nullopt;
        }
        return number;
    }

  private:
    static constexpr std::size_t kStarts = 4'093;  // a prime, so each bit of a number changes it

    const std::uint8_t* rest_of(Number number) const {
        return text_.data() + (numbered() ? number % kStarts : 0);
    }

    std::size_t bytes_;
    std::size_t head_;
    std::vector<std::uint8_t> text_;
};

}  // namespace message_load
