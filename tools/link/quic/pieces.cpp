// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/quic/pieces.h"

#include <algorithm>
#include <array>
#include <cstring>

namespace posthaste::link {

namespace {

// A long header with a version that QUIC reserves (RFC 9000, 15), and a connection id of an
// impossible length. So no QUIC packet is mistaken for a piece.
constexpr std::array<std::uint8_t, 6> kMark = {0xc0, 0x5a, 0x4a, 0x5a, 0x4a, 0xff};
constexpr std::size_t kTagBytes = sizeof(std::uint64_t);
constexpr std::size_t kIndexAt = kMark.size() + kTagBytes;
constexpr std::size_t kPieces = 3;

}  // namespace

std::uint64_t tag_of(Bytes packet) {
    std::uint64_t tag = 0;
    if (packet.size() >= kTagBytes) {
        std::memcpy(&tag, packet.last(kTagBytes).data(), kTagBytes);
    }
    return tag;
}

std::vector<Packet> pieces_of(Bytes packet) {
    const Bytes tag = packet.last(kTagBytes);
    std::vector<Packet> pieces;
    for (std::size_t index = 0; index < kPieces; ++index) {
        const Bytes part = packet.first(packet.size() / (kPieces - index));
        packet = packet.subspan(part.size());
        Packet& piece = pieces.emplace_back(kIndexAt + 1 + part.size());
        std::ranges::copy(tag, std::ranges::copy(kMark, piece.begin()).out);
        piece[kIndexAt] = static_cast<std::uint8_t>(index);
        std::ranges::copy(part, piece.begin() + kIndexAt + 1);
    }
    return pieces;
}

bool is_piece(Bytes datagram) {
    return datagram.size() > kIndexAt && std::ranges::equal(datagram.first(kMark.size()), kMark);
}

std::optional<Packet> Reassembly::take(const Id& from, Bytes piece) {
    const std::uint64_t tag = tag_of(piece.first(kIndexAt));
    const Bytes part = piece.subspan(kIndexAt + 1);
    if (piece[kIndexAt] >= kPieces || part.size() > kPieceBytesMax) {
        return std::nullopt;
    }
    auto found = std::ranges::find_if(
        partial_, [&](const Partial& each) { return each.tag == tag && each.from == from; });
    if (found == partial_.end()) {
        partial_.resize(std::min(partial_.size(), kPacketsMax - 1));
        found = partial_.insert(partial_.begin(), {from, tag, std::vector<Packet>(kPieces)});
    }
    found->pieces[piece[kIndexAt]].assign(part.begin(), part.end());
    Packet packet;
    for (const Packet& each : found->pieces) {
        if (each.empty()) {
            return std::nullopt;
        }
        packet.insert(packet.end(), each.begin(), each.end());
    }
    partial_.erase(found);
    return packet;
}

}  // namespace posthaste::link
