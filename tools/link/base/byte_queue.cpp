// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/base/byte_queue.h"

#include <algorithm>
#include <cstring>

namespace posthaste::link {

void ByteQueue::append(Bytes bytes) {
    while (!bytes.empty()) {
        const std::span<std::uint8_t> room = space();
        const std::size_t count = std::min(room.size(), bytes.size());
        std::memcpy(room.data(), bytes.data(), count);
        commit(count);
        bytes = bytes.subspan(count);
    }
}

std::span<std::uint8_t> ByteQueue::space() {
    const std::size_t end = begin_ + size_;
    if (end == chunks_.size() * kChunkBytes) {
        chunks_.push_back(std::make_unique_for_overwrite<Chunk>());
    }
    return std::span(*chunks_.back()).subspan(end % kChunkBytes);
}

void ByteQueue::commit(std::size_t count) {
    size_ += count;
    if (size_ == 0) {
        drop(0);
    }
}

std::span<iovec> ByteQueue::describe(std::size_t offset, std::span<iovec> parts) const {
    std::size_t count = 0;
    while (offset < size_ && count < parts.size()) {
        const std::size_t at = begin_ + offset;
        const std::size_t bytes = std::min(kChunkBytes - at % kChunkBytes, size_ - offset);
        parts[count++] = {chunks_[at / kChunkBytes]->data() + at % kChunkBytes, bytes};
        offset += bytes;
    }
    return parts.first(count);
}

void ByteQueue::drop(std::size_t count) {
    size_ -= count;
    for (begin_ += count; begin_ >= kChunkBytes; begin_ -= kChunkBytes) {
        chunks_.pop_front();
    }
    if (size_ == 0) {
        chunks_.clear();
        begin_ = 0;
    }
}

}  // namespace posthaste::link
