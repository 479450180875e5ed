// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/kept_frames.h"

#include <algorithm>
#include <array>
#include <cstring>

namespace posthaste::routing {

namespace {

// The first chunk of a frame. Its bytes have room for the headers of most frames.
struct FrameHead {  // NOLINT(*-member-init)
    ChunkId rest = 0;
    ChunkId older = 0;  // another frame of the same index
    FrameFacts facts;
    std::array<std::uint8_t, ChunkPool::kChunkBytes - 2 * sizeof(ChunkId) - sizeof(FrameFacts)>
        bytes;
};

struct FrameRest {  // NOLINT(*-member-init)
    ChunkId rest = 0;
    std::array<std::uint8_t, ChunkPool::kChunkBytes - sizeof(ChunkId)> bytes;
};

constexpr std::size_t kHeadBytes = sizeof(FrameHead::bytes);
constexpr std::size_t kRestBytes = sizeof(FrameRest::bytes);

// Returns the next older frame.
ChunkId free_frame(ChunkPool& pool, std::uint16_t port, ChunkId id) noexcept {
    const FrameHead& head = pool.at<FrameHead>(id);
    for (ChunkId rest = head.rest; rest != 0; rest = pool.at<FrameRest>(rest).rest) {
        pool.give_back(port, rest);
    }
    pool.give_back(port, id);
    return head.older;
}

}  // namespace

std::size_t KeptFrames::chunks_for(const ChunkPool& pool,
                                   std::uint32_t index,
                                   const WholeFrame& frame) const noexcept {
    const std::size_t rest = frame.facts.bytes() - std::min(frame.facts.bytes(), kHeadBytes);
    return heads_.chunks_for(pool, index) + 1 + (rest + kRestBytes - 1) / kRestBytes;
}

void KeptFrames::add(ChunkPool& pool,
                     std::uint16_t port,
                     std::uint32_t index,
                     const WholeFrame& frame) noexcept {
    const ChunkId id = pool.make<FrameHead>(port);
    FrameHead& head = pool.at<FrameHead>(id);
    head.older = heads_.get(pool, index);
    head.facts = frame.facts;
    const std::size_t bytes = frame.facts.bytes();
    std::memcpy(head.bytes.data(), frame.data, std::min(bytes, kHeadBytes));
    ChunkId* link = &head.rest;
    for (std::size_t at = kHeadBytes; at < bytes; at += kRestBytes) {
        *link = pool.make<FrameRest>(port);
        FrameRest& rest = pool.at<FrameRest>(*link);
        std::memcpy(rest.bytes.data(), frame.data + at, std::min(bytes - at, kRestBytes));
        link = &rest.rest;
        ++chunks_;
    }
    heads_.set(pool, port, index, id);
    ++chunks_;
}

FrameFacts* KeptFrames::facts(const ChunkPool& pool, std::uint32_t index) const noexcept {
    const ChunkId id = heads_.get(pool, index);
    return id == 0 ? nullptr : &pool.at<FrameHead>(id).facts;
}

WholeFrame KeptFrames::read(const ChunkPool& pool,
                            std::uint32_t index,
                            std::uint8_t* buffer) const noexcept {
    const FrameHead& head = pool.at<FrameHead>(heads_.get(pool, index));
    std::uint8_t* to = std::ranges::copy(head.bytes, buffer).out;
    for (ChunkId id = head.rest; id != 0; id = pool.at<FrameRest>(id).rest) {
        to = std::ranges::copy(pool.at<FrameRest>(id).bytes, to).out;
    }
    return {head.facts, buffer};
}

void KeptFrames::remove(ChunkPool& pool, std::uint16_t port, std::uint32_t index) noexcept {
    const std::size_t before = pool.used();
    heads_.set(pool, port, index, free_frame(pool, port, heads_.get(pool, index)));
    chunks_ -= static_cast<std::uint32_t>(before - pool.used());
}

void KeptFrames::clear(ChunkPool& pool, std::uint16_t port) noexcept {
    heads_.clear(pool, port, [&](ChunkId id) {
        while (id != 0) {
            id = free_frame(pool, port, id);
        }
    });
    chunks_ = 0;
}

}  // namespace posthaste::routing
