// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/crowd/curve.h"

#include <algorithm>
#include <array>

namespace posthaste::tools::crowd {

namespace {

__extension__ using Wide = unsigned __int128;

constexpr unsigned kLimbs = 5;
constexpr unsigned kLimbBits = 51;
constexpr std::uint64_t kLimbMask = (std::uint64_t{1} << kLimbBits) - 1;
constexpr std::uint64_t kWrap = 19;  // 2^255, modulo the prime

// An integer modulo 2^255 - 19, lowest limb first. A limb may exceed its 51 bits by a little.
struct Residue {
    std::array<std::uint64_t, kLimbs> limbs{};
};

Residue carried(std::array<Wide, kLimbs> sums) {
    Residue result;
    Wide carry = 0;
    for (unsigned i = 0; i < kLimbs; ++i) {
        carry += sums[i];
        result.limbs[i] = static_cast<std::uint64_t>(carry) & kLimbMask;
        carry >>= kLimbBits;
    }
    carry = carry * kWrap + result.limbs[0];
    result.limbs[0] = static_cast<std::uint64_t>(carry) & kLimbMask;
    result.limbs[1] += static_cast<std::uint64_t>(carry >> kLimbBits);
    return result;
}

Residue operator+(const Residue& a, const Residue& b) {
    std::array<Wide, kLimbs> sums{};
    for (unsigned i = 0; i < kLimbs; ++i) {
        sums[i] = a.limbs[i] + b.limbs[i];
    }
    return carried(sums);
}

// Adds twice the prime, so that no limb becomes negative.
Residue operator-(const Residue& a, const Residue& b) {
    std::array<Wide, kLimbs> sums{};
    for (unsigned i = 0; i < kLimbs; ++i) {
        sums[i] = a.limbs[i] + 2 * (i == 0 ? kLimbMask + 1 - kWrap : kLimbMask) - b.limbs[i];
    }
    return carried(sums);
}

Residue operator*(const Residue& a, const Residue& b) {
    std::array<Wide, kLimbs> sums{};
#pragma GCC unroll 5
    for (unsigned i = 0; i < kLimbs; ++i) {
#pragma GCC unroll 5
        for (unsigned k = 0; k < kLimbs; ++k) {
            const std::uint64_t factor = i + k < kLimbs ? b.limbs[k] : b.limbs[k] * kWrap;
            sums[(i + k) % kLimbs] += Wide{a.limbs[i]} * factor;
        }
    }
    return carried(sums);
}

constexpr Residue kOne{{1}};

// The power 2^255 - 21. All its bits are set, except 2 and 4.
Residue inverse(const Residue& value) {
    Residue result = kOne;
    for (int bit = 254; bit >= 0; --bit) {
        result = result * result;
        if (bit != 2 && bit != 4) {
            result = result * value;
        }
    }
    return result;
}

// The least value, little-endian.
routing::Bytes32 bytes_of(Residue value) {
    std::uint64_t excess = kWrap;  // becomes 1 if the value is not below the prime
    for (const std::uint64_t limb : value.limbs) {
        excess = (limb + excess) >> kLimbBits;
    }
    routing::Bytes32 bytes{};
    Wide pending = excess * kWrap;
    unsigned bits = 0;
    std::size_t at = 0;
    for (const std::uint64_t limb : value.limbs) {
        pending += Wide{limb} << bits;
        for (bits += kLimbBits; bits >= 8; bits -= 8, pending >>= 8) {
            bytes[at++] = static_cast<std::uint8_t>(pending);
        }
    }
    bytes[at] = static_cast<std::uint8_t>(pending) & 0x7f;
    return bytes;
}

// In extended coordinates.
struct Point {
    Residue x{}, y = kOne, z = kOne, t{};
};

// RFC 8032, 5.1.4.
Point operator+(const Point& p, const Point& q) {
    static const Residue twice_d = (Residue{} - Residue{{2 * 121'665}}) * inverse({{121'666}});
    const Residue a = (p.y - p.x) * (q.y - q.x);
    const Residue b = (p.y + p.x) * (q.y + q.x);
    const Residue c = p.t * twice_d * q.t;
    const Residue d = (p.z + p.z) * q.z;
    const Residue e = b - a, f = d - c, g = d + c, h = b + a;
    return {e * f, g * h, f * g, e * h};
}

Point base_point() {
    const Residue x{
        {0x62d608f25d51a, 0x412a4b4f6592a, 0x75b7171a4b31d, 0x1ff60527118fe, 0x216936d3cd6e5}};
    const Residue y = Residue{{4}} * inverse({{5}});
    return {x, y, kOne, x * y};
}

// One inversion serves all points (Montgomery's trick).
void encode(std::span<const Point> points, std::span<routing::Bytes32> encoded) {
    std::vector<Residue> products{kOne};
    for (const Point& point : points) {
        products.push_back(products.back() * point.z);
    }
    Residue rest = inverse(products.back());
    for (std::size_t i = points.size(); i-- > 0;) {
        const Residue scale = rest * products[i];
        rest = rest * points[i].z;
        encoded[i] = bytes_of(points[i].y * scale);
        encoded[i][31] |= static_cast<std::uint8_t>(bytes_of(points[i].x * scale)[0] << 7);
    }
}

}  // namespace

std::vector<routing::Bytes32> multiples_of_base(std::uint64_t first, std::size_t count) {
    constexpr std::size_t kTogether = 1'024;
    const Point base = base_point();
    Point next;
    for (int bit = 63; bit >= 0; --bit) {
        next = next + next;
        if ((first >> bit & 1) != 0) {
            next = next + base;
        }
    }
    std::vector<routing::Bytes32> encoded(count);
    std::vector<Point> points;
    for (std::size_t done = 0; done < count; done += points.size()) {
        points.resize(std::min(kTogether, count - done));
        for (Point& point : points) {
            point = next;
            next = next + base;
        }
        encode(points, std::span(encoded).subspan(done));
    }
    return encoded;
}

}  // namespace posthaste::tools::crowd
