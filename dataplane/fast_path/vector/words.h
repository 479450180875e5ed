// SPDX-License-Identifier: BSD-3-Clause
// Words: a SIMD vector with 32 bits from each frame of a group (kLanes consecutive frames), in
// memory byte order. C++ operators work on all elements at once. A comparison gives Flags, a mask
// for use with `&`, `|`, `!` and `?:`.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <type_traits>

#include "dataplane/fast_path/fast_burst.h"
#include "dataplane/fast_path/vector/instructions.h"

namespace posthaste::dataplane::POSTHASTE_WIDTH {

#if POSTHASTE_LANES == 1
using Words = std::uint32_t;
using Flags = int;
using Pointers = std::uint64_t;
#else
using Words = RegisterWords;
using Flags = std::int32_t __attribute__((vector_size(sizeof(Words))));
using Pointers = RegisterLongs;
#endif

inline constexpr unsigned kPointers = sizeof(Pointers) / sizeof(void*);

// Loads kPointers consecutive pointers as integers.
POSTHASTE_VECTOR_INLINE Pointers load_pointers(const void* first) noexcept {
    Pointers all;
    std::memcpy(&all, first, sizeof all);
    return all;
}

POSTHASTE_VECTOR_INLINE void store_pointers(void* first, Pointers all) noexcept {
    std::memcpy(first, &all, sizeof all);
}

// Returns `one` in the lanes whose bit is set in `bits`, and `other` in the rest.
POSTHASTE_VECTOR_INLINE Pointers select(std::uint32_t bits,
                                        Pointers one,
                                        std::uintptr_t other) noexcept {
    static constexpr std::uint64_t kBits[] = {1, 2, 4, 8, 16, 32, 64, 128};
    const Pointers own = load_pointers(kBits);
    return (own & bits) == 0 ? Pointers{} + other : one;
}

// Sixteen bytes of each frame of a SIMD group: `a` has bytes 0 to 3 of every frame, and so on.
struct FourWords {
    Words a, b, c, d;
};

POSTHASTE_VECTOR_INLINE Words each(std::uint32_t value) noexcept {
    return Words{} + value;
}

// Loads 16 bytes, and repeats them for every frame of a group.
POSTHASTE_VECTOR_INLINE FourWords broadcast(const std::uint8_t* bytes) noexcept {
    constexpr auto word_at = routing::outer::load<std::uint32_t>;
    return {each(word_at(bytes)),
            each(word_at(bytes + 4)),
            each(word_at(bytes + 8)),
            each(word_at(bytes + 12))};
}

// Transposes 4x4 words within each 16-byte part: word n of register m becomes word m of register n.
POSTHASTE_VECTOR_INLINE void transpose(Register (&rows)[4]) noexcept {
    const Register low_01 = POSTHASTE_INTRINSIC(unpacklo_epi32)(rows[0], rows[1]);
    const Register low_23 = POSTHASTE_INTRINSIC(unpacklo_epi32)(rows[2], rows[3]);
    const Register high_01 = POSTHASTE_INTRINSIC(unpackhi_epi32)(rows[0], rows[1]);
    const Register high_23 = POSTHASTE_INTRINSIC(unpackhi_epi32)(rows[2], rows[3]);
    rows[0] = POSTHASTE_INTRINSIC(unpacklo_epi64)(low_01, low_23);
    rows[1] = POSTHASTE_INTRINSIC(unpackhi_epi64)(low_01, low_23);
    rows[2] = POSTHASTE_INTRINSIC(unpacklo_epi64)(high_01, high_23);
    rows[3] = POSTHASTE_INTRINSIC(unpackhi_epi64)(high_01, high_23);
}

// One address per frame of a group: the frame's pointer plus a common offset.
template <typename T>
struct Places {
    using Byte = std::conditional_t<std::is_const_v<T>, const std::uint8_t, std::uint8_t>;

    T* const* pointers;
    std::ptrdiff_t offset = 0;

    [[nodiscard, gnu::always_inline]] Byte* operator()(unsigned lane) const noexcept {
        return reinterpret_cast<Byte*>(pointers[lane]) + offset;
    }

    [[nodiscard, gnu::always_inline]] Places operator+(std::ptrdiff_t more) const noexcept {
        return {pointers, offset + more};
    }

    [[nodiscard, gnu::always_inline]] Places operator-(std::ptrdiff_t less) const noexcept {
        return {pointers, offset - less};
    }
};

// Like Places, but with one address for all frames.
struct SamePlace {
    const std::uint8_t* bytes;

    [[nodiscard]] const std::uint8_t* operator()(unsigned) const noexcept { return bytes; }
};

#if POSTHASTE_LANES == 1

// Reads 16 bytes at at(lane), for each lane of a group.
template <typename At>
POSTHASTE_VECTOR_INLINE FourWords gather(const At& at) noexcept {
    return broadcast(at(0));
}

template <typename At>
POSTHASTE_VECTOR_INLINE void scatter(const At& at, const FourWords& words) noexcept {
    using Four = Words __attribute__((vector_size(16)));
    routing::outer::store(at(0), Four{words.a, words.b, words.c, words.d});
}

// Whether the 16 bytes at `one(lane)` equal the 16 bytes at `other(lane)`.
template <typename One, typename Other>
POSTHASTE_VECTOR_INLINE Flags are_equal(const One& one, const Other& other) noexcept {
    return routing::same_128(routing::load_128(one(0)), routing::load_128(other(0)));
}

// bits_of() and flags_of() convert between Flags and a mask with one bit per lane.
POSTHASTE_VECTOR_INLINE std::uint32_t bits_of(Flags flags) noexcept {
    return static_cast<std::uint32_t>(flags);
}

POSTHASTE_VECTOR_INLINE Flags flags_of(std::uint32_t bits) noexcept {
    return static_cast<Flags>(bits & 1);
}

// Stores the low 16 bits of each word whose lane is set in `where`.
POSTHASTE_VECTOR_INLINE void store_shorts(std::uint16_t* to, Words words, Flags where) noexcept {
    *to = where != 0 ? static_cast<std::uint16_t>(words) : *to;
}

// Returns a vector whose element n is the sum of all 32-bit words of the register of(n).
template <typename Of>
POSTHASTE_VECTOR_INLINE Words totals(const Of& of) noexcept {
    const RegisterWords eight = of(0);
    const auto four = __builtin_shufflevector(eight, eight, 0, 1, 2, 3) +
                      __builtin_shufflevector(eight, eight, 4, 5, 6, 7);
    const auto two = four + __builtin_shufflevector(four, four, 2, 3, 0, 1);
    return two[0] + two[1];
}

#else

// Loads the 16 bytes at each of at(row), at(row + 4) and so on into one register.
template <typename At>
POSTHASTE_VECTOR_INLINE Register row_of(const At& at, unsigned row) noexcept {
    return join([&](unsigned part)
                    POSTHASTE_VECTOR_LAMBDA { return routing::load_128(at(row + 4 * part)); });
}

template <typename At>
POSTHASTE_VECTOR_INLINE FourWords gather(const At& at) noexcept {
    Register rows[] = {row_of(at, 0), row_of(at, 1), row_of(at, 2), row_of(at, 3)};
    transpose(rows);
    return {Words(rows[0]), Words(rows[1]), Words(rows[2]), Words(rows[3])};
}

template <typename At>
POSTHASTE_VECTOR_INLINE void scatter(const At& at, const FourWords& words) noexcept {
    Register rows[] = {Register(words.a), Register(words.b), Register(words.c), Register(words.d)};
    transpose(rows);
    for (unsigned row = 0; row < 4; ++row) {
        split(rows[row], [&](unsigned part, __m128i bytes) POSTHASTE_VECTOR_LAMBDA {
            _mm_storeu_si128(reinterpret_cast<__m128i*>(at(row + 4 * part)), bytes);
        });
    }
}

// XORs the two 16-byte values of each frame and packs the result into one 32-bit word, which takes
// fewer instructions than a transposition. Packing saturates, so a nonzero result stays nonzero.
template <typename One, typename Other>
POSTHASTE_VECTOR_INLINE Flags are_equal(const One& one, const Other& other) noexcept {
    Register rows[4];
    for (unsigned row = 0; row < 4; ++row) {
        rows[row] = row_of(one, row) ^ row_of(other, row);
    }
    const Register first = POSTHASTE_INTRINSIC(packs_epi32)(rows[0], rows[1]);
    const Register second = POSTHASTE_INTRINSIC(packs_epi32)(rows[2], rows[3]);
    return Words(POSTHASTE_INTRINSIC(packs_epi16)(first, second)) == 0;
}

POSTHASTE_VECTOR_INLINE std::uint32_t bits_of(Flags flags) noexcept {
    return sign_bits(Register(flags));
}

POSTHASTE_VECTOR_INLINE Flags flags_of(std::uint32_t bits) noexcept {
    Words own{};
    for (unsigned lane = 0; lane < kLanes; ++lane) {
        own[lane] = 1U << lane;
    }
    return (own & bits) == own;
}

POSTHASTE_VECTOR_INLINE void store_shorts(std::uint16_t* to, Words words, Flags where) noexcept {
    using Shorts = std::uint16_t __attribute__((vector_size(2 * kLanes)));
    Shorts all;
    std::memcpy(&all, to, sizeof all);
    all ^= (all ^ __builtin_convertvector(words, Shorts)) & __builtin_convertvector(where, Shorts);
    std::memcpy(to, &all, sizeof all);
}

template <typename Of>
POSTHASTE_VECTOR_INLINE Words totals(const Of& of) noexcept {
    __m128i fours[kParts];
#pragma GCC unroll 1
    for (unsigned part = 0; part < kParts; ++part) {
        Register rows[] = {Register(of(4 * part)),
                           Register(of(4 * part + 1)),
                           Register(of(4 * part + 2)),
                           Register(of(4 * part + 3))};
        transpose(rows);
        __m128i four{};
        split(Register(Words(rows[0]) + Words(rows[1]) + Words(rows[2]) + Words(rows[3])),
              [&](unsigned, __m128i sums) { four = _mm_add_epi32(four, sums); });
        fours[part] = four;
    }
    return Words(join([&](unsigned part) { return fours[part]; }));
}

#endif

// Ones' complement sums (RFC 1071): halves() adds the two 16-bit halves of each word, and fold()
// reduces each word to 16 bits.
POSTHASTE_VECTOR_INLINE Words halves(Words words) noexcept {
    return (words & 0xffff) + (words >> 16);
}

POSTHASTE_VECTOR_INLINE Words halves(const FourWords& words) noexcept {
    return halves(words.a) + halves(words.b) + halves(words.c) + halves(words.d);
}

POSTHASTE_VECTOR_INLINE Words fold(Words sum) noexcept {
    return halves(halves(sum));
}

// Read the big-endian number in the first, or the last, two bytes of each word.
POSTHASTE_VECTOR_INLINE Words first_be16(Words words) noexcept {
    return (words << 8 & 0xff00) | (words >> 8 & 0xff);
}

POSTHASTE_VECTOR_INLINE Words last_be16(Words words) noexcept {
    return (words >> 8 & 0xff00) | words >> 24;
}

// `one` > `other`, for values below 2^31 only: AVX2 has only signed comparisons.
POSTHASTE_VECTOR_INLINE Flags is_above(Words one, Words other) noexcept {
    return Flags(one) > Flags(other);
}

// A SIMD group: the kLanes consecutive frames of a burst, from index `first` on, that are processed
// as one vector.
struct Group {
    static constexpr std::uint32_t kAll = (1U << kLanes) - 1;

    std::size_t first;

    POSTHASTE_VECTOR_INLINE Words& operator[](Column& column) const noexcept {
        return *reinterpret_cast<Words*>(&column[first]);
    }

    POSTHASTE_VECTOR_INLINE Words operator[](const Column& column) const noexcept {
        return *reinterpret_cast<const Words*>(&column[first]);
    }

    template <typename T>
    [[nodiscard]] Places<T> at(const std::array<T*, kBurstMax>& pointers) const noexcept {
        return {&pointers[first]};
    }

    // Copies this group's elements of a per-frame pointer array. The compiler can keep the copies
    // in registers across fences and stores.
    template <typename T>
    [[nodiscard]] POSTHASTE_VECTOR_INLINE std::array<T*, kLanes> copy(
        const std::array<T*, kBurstMax>& pointers) const noexcept {
        std::array<T*, kLanes> own;
#pragma GCC unroll 16
        for (unsigned lane = 0; lane < kLanes; ++lane) {
            own[lane] = pointers[first + lane];
        }
        return own;
    }

    [[nodiscard]] std::uint32_t bits(LaneMask lanes) const noexcept {
        return lanes.bits() >> first & kAll;
    }

    [[nodiscard]] POSTHASTE_VECTOR_INLINE Flags flags(LaneMask lanes) const noexcept {
        return flags_of(bits(lanes));
    }

    [[nodiscard]] POSTHASTE_VECTOR_INLINE LaneMask lanes(Flags flags) const noexcept {
        return LaneMask(std::uint64_t{bits_of(flags)} << first);
    }
};

// For range-based for loops: the SIMD groups (Group) that contain any of the given frames.
class Groups {
  public:
    explicit Groups(LaneMask lanes) noexcept : left_(lanes.bits() & kAllLanes) {}

    [[nodiscard]] Groups begin() const noexcept { return *this; }

    [[nodiscard]] static Groups end() noexcept { return Groups(LaneMask()); }

    Group operator*() const noexcept {
        return {kLanes == 1 ? 0 : static_cast<unsigned>(std::countr_zero(left_)) / kLanes * kLanes};
    }

    void operator++() noexcept { left_ &= ~(std::uint64_t{Group::kAll} << (**this).first); }

    friend bool operator==(Groups, Groups) = default;

  private:
    // kLanes is 1 only for bursts of a single frame. This mask tells the compiler so, which lets it
    // remove the loops over groups.
    static constexpr std::uint64_t kAllLanes = kLanes == 1 ? 1 : ~std::uint64_t{0};

    std::uint64_t left_;
};

// Returns the frame index just past the last SIMD group that contains any of `lanes`. `lanes` must
// not be empty.
[[nodiscard]] inline unsigned end_of_groups(LaneMask lanes) noexcept {
    return kLanes == 1 ? 1
                       : (static_cast<unsigned>(std::bit_width(lanes.bits())) + kLanes - 1) /
                             kLanes * kLanes;
}

}  // namespace posthaste::dataplane::POSTHASTE_WIDTH
