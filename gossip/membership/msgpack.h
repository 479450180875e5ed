// SPDX-License-Identifier: BSD-3-Clause
// PackReader and PackWriter: the msgpack that memberlist and Serf use, with libmpack.
//
// PackWriter uses the old format without separate types for text and bytes: it never writes raw8,
// str8 or bin. PackReader accepts them. It copies nothing and does not recurse, so its memory does
// not depend on the input. After an error it returns zeros, and keeps the first reason. It reads
// nil as zero, empty or false. Source: the msgpack specification, versions 0 and 5.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gossip/membership/message.h"

struct mpack_token_s;

namespace posthaste::gossip::membership {

class PackReader {
  public:
    // A text longer than `text_max` is refused as oversize, even if the input is incomplete.
    explicit PackReader(std::span<const std::uint8_t> bytes,
                        std::size_t text_max = std::numeric_limits<std::size_t>::max()) noexcept
        : bytes_(bytes), text_max_(text_max) {}

    // Number of following pairs or items. Unchecked input: do not reserve memory for it.
    [[nodiscard]] std::uint32_t map() noexcept;
    [[nodiscard]] std::uint32_t array() noexcept;
    // Accepts all text and byte types. The result refers to the input.
    [[nodiscard]] std::string_view text() noexcept;
    // Accepts all integer types, but no negative value.
    [[nodiscard]] std::uint64_t number() noexcept;
    [[nodiscard]] bool flag() noexcept;
    // Skips a nil if it is next, and returns whether it was.
    [[nodiscard]] bool nil() noexcept;
    // Skips one value, including nested ones.
    void skip() noexcept;

    void fail(Refusal why) noexcept;

    [[nodiscard]] bool good() const noexcept { return !refusal_.has_value(); }

    [[nodiscard]] std::optional<Refusal> refusal() const noexcept { return refusal_; }

    // Unread input; empty after a refusal.
    [[nodiscard]] std::span<const std::uint8_t> rest() const noexcept { return bytes_; }

    // Number of bytes after the refused position.
    [[nodiscard]] std::size_t unread() const noexcept { return unread_; }

  private:
    // Reads a scalar, or the head of a longer value. Returns nil after an error.
    [[nodiscard]] mpack_token_s token() noexcept;
    // Reads a token of `type`, an mpack_token_type_t. Returns zeros for nil and after an error.
    [[nodiscard]] mpack_token_s token_of(unsigned type) noexcept;
    [[nodiscard]] std::span<const std::uint8_t> raw(std::uint64_t length) noexcept;

    std::span<const std::uint8_t> bytes_;
    std::size_t text_max_;
    std::size_t unread_ = 0;
    std::optional<Refusal> refusal_;
};

class PackWriter {
  public:
    void map(std::uint32_t pairs);
    void array(std::uint32_t items);
    void text(std::string_view text);
    void number(std::uint64_t number);
    void real(double number);
    void flag(bool flag);
    void nil();

    // Writes bytes unchanged, such as a message type or an encoded message.
    void octet(std::uint8_t octet) { bytes_.push_back(octet); }

    void raw(std::string_view raw);

    [[nodiscard]] std::vector<std::uint8_t> take() noexcept { return std::move(bytes_); }

    [[nodiscard]] std::string take_text() {
        const auto bytes = take();
        return {bytes.begin(), bytes.end()};
    }

  private:
    void write(const mpack_token_s& token);

    std::vector<std::uint8_t> bytes_;
};

}  // namespace posthaste::gossip::membership
