// SPDX-License-Identifier: BSD-3-Clause
// TagBatch: verifies the tags of up to 64 messages, eight at once with AVX2 and sixteen with
// AVX-512. libcrypto hashes one message at a time (TagHash), which is the reference for this code.
// Allocates nothing.
#pragma once

#include <array>
#include <cstdint>

namespace posthaste::routing {

class TagBatch {
  public:
    static constexpr unsigned kMax = 64;

    enum class Isa : std::uint8_t { avx2, avx512 };

    struct Item {
        std::array<std::uint8_t, 16> key;
        const std::uint8_t* message;  // has room for the tag at kAuthTagAt, and at least 80 bytes
        std::uint32_t bytes;
    };

    [[nodiscard]] static Isa best_isa() noexcept;

    // The CPU must have `isa`, which sets the vector width. Vectors of 256 bits also use the
    // rotation of AVX-512VL if the CPU has it, unless `may_rotate` is false.
    explicit TagBatch(Isa isa = best_isa(), bool may_rotate = true) noexcept
        : isa_(isa), rotates_(may_rotate && best_isa() == Isa::avx512) {}

    // Field by field: a CPU is slow to read in one piece what it has just written in several.
    void set(unsigned number, const Item& item) noexcept {
        items_[number].key = item.key;
        items_[number].message = item.message;
        items_[number].bytes = item.bytes;
    }

    // `numbers` has a bit for each item to verify. Returns those whose tag is right.
    [[nodiscard]] std::uint64_t verify(std::uint64_t numbers) const noexcept;

  private:
    Isa isa_;
    bool rotates_;
    std::array<Item, kMax> items_{};
};

}  // namespace posthaste::routing
