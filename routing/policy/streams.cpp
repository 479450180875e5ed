// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/streams.h"

#include <hs/hs.h>

#include <algorithm>
#include <bit>

namespace posthaste::routing {

namespace {

HyperscanStream open_stream(const RuleGroup& group) {
    hs_stream_t* stream = nullptr;
    return HyperscanStream(hs_open_stream(group.stream.get(), 0, &stream) == HS_SUCCESS ? stream
                                                                                        : nullptr);
}

// Without a callback, this reports no matches and cannot fail.
void reset_stream(const HyperscanStream& stream) noexcept {
    static_cast<void>(hs_reset_stream(stream.get(), 0, nullptr, nullptr, nullptr));
}

// The length of the UTF-8 character that begins with this byte, which is not ASCII.
std::size_t character_bytes(std::uint8_t first) noexcept {
    return std::min<std::size_t>(static_cast<std::size_t>(std::countl_one(first)), 4);
}

}  // namespace

Streams::Streams(RuleScanner& scanner, std::size_t bytes, unsigned ports)
    : scanner_(scanner), groups_(scanner.groups().size()) {
    std::size_t slot_bytes = sizeof(Slot);
    for (const RuleGroup& group : scanner.groups()) {
        std::size_t stream_bytes = 0;
        is_open_ &= hs_stream_size(group.stream.get(), &stream_bytes) == HS_SUCCESS;
        slot_bytes += stream_bytes + sizeof(Stream);
        is_open_ &= spares_.emplace_back(open_stream(group)) != nullptr;
    }
    const std::size_t slots = std::clamp<std::size_t>(bytes / slot_bytes, ports, kSlotsMax);
    streams_.resize(slots * groups_);
    for (std::size_t i = 0; i < streams_.size(); ++i) {
        streams_[i].handle = open_stream(scanner.groups()[i % groups_]);
        is_open_ &= streams_[i].handle != nullptr;
    }
    for (std::size_t slot = slots; slot-- > 0;) {
        free_.push_back(static_cast<Slot>(slot));
    }
    shares_.set_limits({slots, ports, kPolicyReservePercent});
    shares_.add(ports - 1, 0);  // makes its table now, so that take() allocates nothing
}

Streams::Slot Streams::take(std::uint16_t port) noexcept {
    const Slot slot = free_.back();
    free_.pop_back();
    shares_.add(port);
    return slot;
}

void Streams::give_back(std::uint16_t port, Slot slot) noexcept {
    for (Stream& stream : std::span(streams_).subspan(slot * groups_, groups_)) {
        if (stream.state == State::open) {
            reset_stream(stream.handle);
        }
        stream.state = State::unused;
        stream.carried = 0;
    }
    free_.push_back(slot);
    shares_.remove(port);
}

void Streams::search(Slot slot, PolicyDirection direction, const Piece& piece) noexcept {
    for (std::size_t group = 0; group < groups_; ++group) {
        Stream& stream = streams_[slot * groups_ + group];
        if (scanner_.groups()[group].direction == direction && stream.state != State::ended) {
            search_group(group, stream, piece);
        }
    }
}

void Streams::search_group(std::size_t number, Stream& stream, const Piece& piece) noexcept {
    const RuleGroup& group = scanner_.groups()[number];
    if (group.is_plain() && !piece.is_last && piece.data_end == 0) [[likely]] {
        stream.state = State::open;
        return scanner_.search(stream.handle.get(), piece.bytes);
    }
    const std::size_t left = group.message_depth - std::min(group.message_depth, piece.offset);
    RuleScanner::Bytes part = piece.bytes.first(std::min({piece.bytes.size(), group.depth, left}));
    const std::uint64_t part_end = piece.offset + part.size();
    const bool skips = part.size() < std::min(piece.bytes.size(), left);
    if (stream.state == State::skipped) {
        resume(group, stream, part);
    }
    stream.state = State::open;
    if (piece.data_end > part_end - part.size() && piece.data_end <= part_end) {
        // `$` also matches where the data ends and the headers begin.
        const std::size_t headers = part_end - piece.data_end;
        write(group, stream, part.first(part.size() - headers));
        part = part.last(headers);
        hs_stream_t* const spare = spares_[number].get();
        if (hs_reset_and_copy_stream(spare, stream.handle.get(), nullptr, nullptr, nullptr) ==
            HS_SUCCESS) {
            scanner_.end(spare);
        }
    }
    write(group, stream, part);
    if (stream.state == State::ended) {
        return;
    }
    if (!skips) {
        if (piece.is_last || left <= piece.bytes.size()) {
            end(stream);
        }
        return;
    }
    // The first fragment is searched like a message in one piece, where `$` matches at the depth.
    if (piece.offset == 0) {
        scanner_.end(stream.handle.get());
    } else {
        reset_stream(stream.handle);
    }
    stream.state = left <= piece.bytes.size() ? State::ended : State::skipped;
    stream.byte_before = piece.bytes.back();
    stream.carried = 0;
}

// Begins a stream in the middle of a message. The byte before the piece keeps `\b` true. It comes
// twice, so that `^` matches at no byte that follows from the message.
void Streams::resume(const RuleGroup& group, Stream& stream, RuleScanner::Bytes& part) noexcept {
    if (group.utf8 && stream.byte_before >= 0x80) {
        stream.byte_before = '?';
        for (int i = 0; i < 3 && !part.empty() && (part.front() & 0xc0) == 0x80; ++i) {
            part = part.subspan(1);
        }
    }
    scanner_.search(stream.handle.get(), std::array{stream.byte_before, stream.byte_before});
}

void Streams::write(const RuleGroup& group, Stream& stream, RuleScanner::Bytes bytes) noexcept {
    if (!group.utf8) {
        scanner_.search(stream.handle.get(), bytes);
    } else if (stream.state == State::open) {
        write_utf8(stream, bytes);
    }
}

// Gives Hyperscan whole characters only, and ends the search at the first invalid byte.
void Streams::write_utf8(Stream& stream, RuleScanner::Bytes bytes) noexcept {
    if (stream.carried != 0) {
        const std::size_t whole = character_bytes(stream.character[0]);
        for (; stream.carried < whole && !bytes.empty(); bytes = bytes.subspan(1)) {
            stream.character[stream.carried++] = bytes.front();
        }
        if (stream.carried < whole) {
            return;
        }
        stream.carried = 0;
        const RuleScanner::Bytes character(stream.character.data(), whole);
        if (utf8_prefix(character) != whole) {
            return end(stream);
        }
        scanner_.search(stream.handle.get(), character);
    }
    const std::size_t valid = utf8_prefix(bytes);
    scanner_.search(stream.handle.get(), bytes.first(valid));
    const RuleScanner::Bytes rest = bytes.subspan(valid);
    if (rest.empty()) {
        return;
    }
    if (rest.size() >= character_bytes(rest.front())) {
        return end(stream);
    }
    std::ranges::copy(rest, stream.character.begin());
    stream.carried = static_cast<std::uint8_t>(rest.size());
}

void Streams::end(Stream& stream) noexcept {
    scanner_.end(stream.handle.get());
    stream.state = State::ended;
}

}  // namespace posthaste::routing
