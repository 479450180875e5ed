// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/quic/memory.h"

#include <malloc.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>

namespace posthaste::link {

namespace {

Share of_all;

// What a peer may add, before it holds more than is left.
std::size_t room(std::size_t limit, std::size_t held_by_all, std::size_t held_by_peer) {
    return (limit - std::min(limit, held_by_all + held_by_peer)) / 2;
}

QuicMemory& memory_of(void* data) {
    return *static_cast<QuicMemory*>(data);
}

}  // namespace

bool Share::has_room() const {
    constexpr std::size_t kForPresent = 64 << 20;
    return room(kQuicBytesMax, of_all.quic, quic) >= kForPresent;
}

QuicMemory::QuicMemory() : functions_{.user_data = this} {
    functions_.malloc = [](std::size_t bytes, void* self) {
        return memory_of(self).resize(nullptr, bytes);
    };
    functions_.calloc = [](std::size_t elements, std::size_t bytes, void* self) {
        void* const piece = memory_of(self).resize(nullptr, elements * bytes);
        return piece != nullptr ? std::memset(piece, 0, elements * bytes) : nullptr;
    };
    functions_.realloc = [](void* piece, std::size_t bytes, void* self) {
        return memory_of(self).resize(piece, bytes);
    };
    functions_.free = [](void* piece, void* self) {
        memory_of(self).count(::malloc_usable_size(piece), 0);
        std::free(piece);
    };
}

void* QuicMemory::resize(void* piece, std::size_t bytes) {
    const std::size_t before = ::malloc_usable_size(piece);
    const bool fits = bytes <= room(kQuicBytesMax, of_all.quic, share_->quic);
    void* const moved = fits ? std::realloc(piece, std::max<std::size_t>(bytes, 1)) : nullptr;
    if (moved != nullptr) {
        count(before, ::malloc_usable_size(moved));
    }
    return moved;
}

void QuicMemory::count(std::size_t before, std::size_t after) {
    for (std::size_t* const sum : {&bytes_, &share_->quic, &of_all.quic}) {
        *sum = *sum - before + after;
    }
}

void QuicMemory::move_to(std::shared_ptr<Share> share) {
    share_->quic -= bytes_;
    share_ = std::move(share);
    share_->quic += bytes_;
}

bool Allowance::exceeds_share() const {
    return of_all.borrowed + share_->borrowed > kReserveBytes;
}

void Allowance::grow() {
    set_borrowed(borrowed_ + std::min({bytes(),
                                       kStreamBytesMax - bytes(),
                                       room(kReserveBytes, of_all.borrowed, share_->borrowed)}));
}

bool Allowance::cover(std::size_t held) {
    const std::size_t more = held - std::min(held, bytes());
    const bool fits = more <= room(kOverdrawnBytes, of_all.borrowed, share_->borrowed);
    set_borrowed(borrowed_ + (fits ? more : 0));
    return fits;
}

void Allowance::shrink_to(std::size_t held) {
    set_borrowed(std::clamp(held, kStreamBytes, bytes()) - kStreamBytes);
}

void Allowance::set_borrowed(std::size_t borrowed) {
    share_->borrowed = share_->borrowed - borrowed_ + borrowed;
    of_all.borrowed = of_all.borrowed - borrowed_ + borrowed;
    borrowed_ = borrowed;
}

}  // namespace posthaste::link
