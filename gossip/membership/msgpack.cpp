// SPDX-License-Identifier: BSD-3-Clause
#include "gossip/membership/msgpack.h"

#include <array>
#include <bit>

extern "C" {
#include <mpack.h>
}
#undef bool  // mpack.h defines it for C89

namespace posthaste::gossip::membership {

void PackReader::fail(Refusal why) noexcept {
    if (good()) {
        refusal_ = why;
        unread_ = bytes_.size();
        bytes_ = {};
    }
}

std::span<const std::uint8_t> PackReader::raw(std::uint64_t length) noexcept {
    if (length > bytes_.size()) {
        fail(Refusal::truncated);
        return {};
    }
    const auto taken = bytes_.first(length);
    bytes_ = bytes_.subspan(length);
    return taken;
}

mpack_token_t PackReader::token() noexcept {
    mpack_tokbuf_t state{};
    mpack_token_t token{};
    const auto* at = reinterpret_cast<const char*>(bytes_.data());
    std::size_t left = bytes_.size();
    const int status = left == 0 ? MPACK_EOF : mpack_read(&state, &at, &left, &token);
    if (status != MPACK_OK) {
        fail(status == MPACK_EOF ? Refusal::truncated : Refusal::malformed);
        return {.type = MPACK_TOKEN_NIL, .length = 0, .data = {}};
    }
    bytes_ = bytes_.last(left);
    // Text and bytes are one type here.
    token.type = token.type == MPACK_TOKEN_BIN ? MPACK_TOKEN_STR : token.type;
    return token;
}

mpack_token_t PackReader::token_of(unsigned type) noexcept {
    const mpack_token_t read = token();
    if (read.type != type && read.type != MPACK_TOKEN_NIL) {
        fail(Refusal::malformed);
    }
    return read.type == type ? read : mpack_token_t{};
}

std::uint32_t PackReader::map() noexcept {
    return token_of(MPACK_TOKEN_MAP).length;
}

std::uint32_t PackReader::array() noexcept {
    return token_of(MPACK_TOKEN_ARRAY).length;
}

std::string_view PackReader::text() noexcept {
    const std::uint32_t length = token_of(MPACK_TOKEN_STR).length;
    if (length > text_max_) {
        fail(Refusal::oversize);
    }
    const auto taken = raw(length);
    return {reinterpret_cast<const char*>(taken.data()), taken.size()};
}

std::uint64_t PackReader::number() noexcept {
    return mpack_unpack_uint(token_of(MPACK_TOKEN_UINT));
}

bool PackReader::flag() noexcept {
    return mpack_unpack_boolean(token_of(MPACK_TOKEN_BOOLEAN)) != 0;
}

bool PackReader::nil() noexcept {
    constexpr std::uint8_t kNil = 0xc0;
    return !bytes_.empty() && bytes_[0] == kNil && token().type == MPACK_TOKEN_NIL;
}

void PackReader::skip() noexcept {
    // Every value has at least one byte, so the loop ends with the input.
    for (std::uint64_t values = 1; values > 0 && good(); --values) {
        const mpack_token_t read = token();
        if (read.type == MPACK_TOKEN_STR || read.type == MPACK_TOKEN_EXT) {
            static_cast<void>(raw(read.length));
        } else if (read.type == MPACK_TOKEN_ARRAY || read.type == MPACK_TOKEN_MAP) {
            values += std::uint64_t{read.length} * (read.type == MPACK_TOKEN_MAP ? 2 : 1);
        }
    }
}

void PackWriter::write(const mpack_token_t& token) {
    mpack_tokbuf_t state{};
    std::array<char, MPACK_MAX_TOKEN_LEN> buffer;
    char* end = buffer.data();
    std::size_t room = buffer.size();
    mpack_write(&state, &end, &room, &token);
    raw({buffer.data(), end});
}

void PackWriter::raw(std::string_view raw) {
    bytes_.insert(bytes_.end(), raw.begin(), raw.end());
}

void PackWriter::map(std::uint32_t pairs) {
    write(mpack_pack_map(pairs));
}

void PackWriter::array(std::uint32_t items) {
    write(mpack_pack_array(items));
}

void PackWriter::text(std::string_view text) {
    if (text.size() >= 32 && text.size() <= 0xff) {
        // libmpack would write str8, which the old format lacks. This is raw16.
        bytes_.insert(bytes_.end(), {0xda, 0, static_cast<std::uint8_t>(text.size())});
    } else {
        write(mpack_pack_str(static_cast<std::uint32_t>(text.size())));
    }
    raw(text);
}

void PackWriter::number(std::uint64_t number) {
    write(mpack_pack_uint(number));
}

// Always float64, as Serf writes it; mpack_pack_float() would choose float32 where it suffices.
void PackWriter::real(double number) {
    const auto bits = std::bit_cast<std::uint64_t>(number);
    write({.type = MPACK_TOKEN_FLOAT, .length = sizeof bits, .data = mpack_pack_uint(bits).data});
}

void PackWriter::flag(bool flag) {
    write(mpack_pack_boolean(flag));
}

void PackWriter::nil() {
    write(mpack_pack_nil());
}

}  // namespace posthaste::gossip::membership
