// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/streams.h"

#include <hs/hs.h>

#include <algorithm>
#include <array>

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

}  // namespace

Streams::Streams(RuleScanner& scanner, std::size_t bytes, unsigned ports)
    : scanner_(scanner), groups_(scanner.groups().size()) {
    std::size_t slot_bytes = sizeof(Slot);
    for (const RuleGroup& group : scanner.groups()) {
        std::size_t stream_bytes = 0;
        is_open_ &= hs_stream_size(group.stream.get(), &stream_bytes) == HS_SUCCESS;
        slot_bytes += stream_bytes + sizeof(Stream);
        spares_.emplace_back().handle = open_stream(group);
        is_open_ &= spares_.back().handle != nullptr;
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
        stream.kinds = rule_kind::all;
        stream.repair = {};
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
    if (group.is_plain() && !piece.is_last && piece.data_end == kNoHeaders) [[likely]] {
        stream.state = State::open;
        return scanner_.search(stream.handle.get(), piece.bytes, stream.kinds);
    }
    const std::size_t left = group.message_depth - std::min(group.message_depth, piece.offset);
    RuleScanner::Bytes part = piece.bytes.first(std::min({piece.bytes.size(), group.depth, left}));
    const std::uint64_t part_end = piece.offset + part.size();
    const bool skips = part.size() < std::min(piece.bytes.size(), left);
    if (stream.state == State::skipped) {
        resume(group, stream, part);
    }
    stream.state = State::open;
    if (piece.data_end >= piece.offset &&
        piece.data_end - piece.offset < std::min(piece.bytes.size(), left) &&
        (piece.data_end <= part_end || !piece.headers.empty())) {
        const std::size_t headers =
            std::min(part.size(), part_end - std::min(part_end, piece.data_end));
        write(group, stream, part.first(part.size() - headers), false);
        part = part.last(headers);
        end_data(number, stream, piece);
    }
    write(group, stream, part, piece.is_last && part_end == piece.offset + piece.bytes.size());
    if (!skips) {
        if (piece.is_last || left <= piece.bytes.size()) {
            scanner_.end(stream.handle.get(), stream.kinds);
            stream.state = State::ended;
        }
        return;
    }
    // The first fragment is searched like a message in one piece, where `$` matches at the depth.
    if (piece.offset == 0) {
        scanner_.end(stream.handle.get(), stream.kinds);
    } else {
        reset_stream(stream.handle);
    }
    stream.state = left <= piece.bytes.size() ? State::ended : State::skipped;
    stream.byte_before = piece.bytes.back();
    stream.repair = {};
}

// Begins a stream in the middle of a message. The byte before the piece keeps `\b` true. It comes
// twice, so that `^` matches at no byte that follows from the message.
void Streams::resume(const RuleGroup& group, Stream& stream, RuleScanner::Bytes& part) noexcept {
    if (group.utf8 && stream.byte_before >= 0x80) {
        stream.byte_before = '?';
        part = Utf8Repair::from_first_character(part);
    }
    write(group, stream, std::array{stream.byte_before, stream.byte_before}, false);
}

void Streams::write(const RuleGroup& group,
                    Stream& stream,
                    RuleScanner::Bytes bytes,
                    bool ends) noexcept {
    scanner_.search(stream.handle.get(),
                    group.utf8 ? scanner_.repaired(stream.repair, bytes, ends) : bytes,
                    stream.kinds);
}

// `$` also matches where the data ends. Rules that must not see the NULs of the headers get all of
// those now, and nothing later.
void Streams::end_data(std::size_t number, Stream& stream, const Piece& piece) noexcept {
    const RuleGroup& group = scanner_.groups()[number];
    if (piece.data_end - piece.offset <= group.depth) {
        end_copy(number, stream, rule_kind::all, {}, true);
    }
    if (piece.headers.empty()) {
        return;
    }
    const RuleScanner::Bytes texts =
        piece.headers.first(std::min(piece.headers.size(), group.message_depth - piece.data_end));
    for (const RuleKinds kind : {rule_kind::binary, rule_kind::blank}) {
        if ((group.kinds & kind) != 0) {
            end_copy(number,
                     stream,
                     kind,
                     scanner_.without_nuls(texts, 0, kind),
                     texts.size() == piece.headers.size());
        }
    }
    stream.kinds = rule_kind::text;
}

// Finds what would match if only `rest` followed.
void Streams::end_copy(std::size_t number,
                       const Stream& stream,
                       RuleKinds kinds,
                       RuleScanner::Bytes rest,
                       bool ends) noexcept {
    Stream& copy = spares_[number];
    // Without a callback, it fails only for streams of different databases.
    static_cast<void>(hs_reset_and_copy_stream(
        copy.handle.get(), stream.handle.get(), nullptr, nullptr, nullptr));
    copy.kinds = kinds;
    copy.repair = stream.repair;
    write(scanner_.groups()[number], copy, rest, ends);
    scanner_.end(copy.handle.get(), kinds);
}

}  // namespace posthaste::routing
