// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/chunk_pool.h"

#include <algorithm>

#include "routing/base/advise_hugepages.h"
#include "routing/policy/policy.h"

namespace posthaste::routing {

ChunkPool::ChunkPool(std::size_t bytes, unsigned ports) {
    const std::size_t count = bytes / (kChunkBytes + sizeof(ChunkId));
    chunks_ = std::make_unique_for_overwrite<Chunk[]>(count);
    advise_hugepages(chunks_.get(), count * kChunkBytes);
    std::fill_n(chunks_.get(), count, Chunk{});
    free_.reserve(count);
    for (std::size_t id = count; id > 0; --id) {
        free_.push_back(static_cast<ChunkId>(id));
    }
    shares_.set_limits({count, ports, kPolicyReservePercent});
    shares_.add(ports - 1, 0);  // makes its table now, so that make() allocates nothing
}

std::size_t FragmentArray::chunks_for(const ChunkPool& pool, std::uint32_t index) const noexcept {
    unsigned level = levels_;
    for (ChunkId id = root_; level > 0 && id != 0; --level) {
        id = pool.at<Node>(id).numbers[digit(index, level)];
    }
    return level;
}

void FragmentArray::set(ChunkPool& pool,
                        std::uint16_t port,
                        std::uint32_t index,
                        std::uint32_t to) noexcept {
    std::uint32_t* number = &root_;
    for (unsigned level = levels_; level > 0; --level) {
        if (*number == 0) {
            *number = pool.make<Node>(port);
            ++chunks_;
        }
        number = &pool.at<Node>(*number).numbers[digit(index, level)];
    }
    *number = to;
}

}  // namespace posthaste::routing
