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
// short for a number has none. The number also gives the length, where lengths differ.
class Contents {
  public:
    using Number = std::uint64_t;

    // Each sender has its own numbers, so that an answer for another one is noticed.
    static constexpr Number kNumbers = Number{1} << 32;

    // Lengths are spread evenly from `least` to `most`.
    Contents(std::size_t least, std::size_t most)
        : least_(least),
          most_(most),
          head_(least < sizeof(Number) ? 0 : sizeof(Number)),
          text_(most + kStarts) {
        std::uint64_t state = 1;
        for (std::uint8_t& byte : text_) {
            state = state * 6'364'136'223'846'793'005U + 1;
            byte = static_cast<std::uint8_t>(state >> 56);
        }
    }

    bool numbered() const { return head_ != 0; }

    // Returns the part of the buffer that has the message.
    Bytes write(Number number, std::vector<std::uint8_t>& buffer) const {
        buffer.resize(most_);
        if (numbered()) {
            std::memcpy(buffer.data(), &number, sizeof number);
        }
        const std::size_t bytes = length_of(number);
        std::memcpy(buffer.data() + head_, rest_of(number), bytes - head_);
        return {buffer.data(), bytes};
    }

    // None: the message is damaged.
    std::optional<Number> number_of(Bytes message) const {
        const Number number = head_of(message);
        if (message.size() != length_of(number) ||
            std::memcmp(message.data() + head_, rest_of(number), message.size() - head_) != 0) {
            return std::nullopt;
        }
        return number;
    }

    // The index of the client that has sent a request.
    static std::size_t sender_of(Bytes request) { return head_of(request) / kNumbers; }

    // The number of a message, without checking its contents.
    static Number head_of(Bytes message) {
        Number number = 0;
        if (message.size() >= sizeof number) {
            std::memcpy(&number, message.data(), sizeof number);
        }
        return number;
    }

  private:
    static constexpr std::size_t kStarts = 4'093;  // a prime, so each bit of a number changes it

    std::size_t length_of(Number number) const {
        constexpr Number kOdd = 0xd6e8'feb8'6659'fd93;
        Number mixed = number * kOdd;
        mixed = (mixed ^ mixed >> 32) * kOdd;
        return least_ + ((mixed >> 32) * (most_ - least_ + 1) >> 32);
    }

    const std::uint8_t* rest_of(Number number) const {
        return text_.data() + (numbered() ? number % kStarts : 0);
    }

    std::size_t least_;
    std::size_t most_;
    std::size_t head_;
    std::vector<std::uint8_t> text_;
};

}  // namespace message_load
