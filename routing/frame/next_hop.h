// SPDX-License-Identifier: BSD-3-Clause
// NextHop: the part of a route that most frames need, in 16 bytes. The RouteTable stores it in the
// same cache line as the agent's id, so that forwarding need not read the Fib entry.
//
// It exists for running local agents, for agents at other routers, and for capabilities. For all
// other routes it is "not inlined": the Fib entry must be read.
//
// It has the addresses of a local agent that is reached over IPv4 by a MAC learnt from it, on a
// port with an index up to kPortMax, from the port's address with the number 0. For other local
// agents it has the number of their host in the HostTable (routing/lookup/host_table.h).
#pragma once

#include <emmintrin.h>

#include <array>
#include <cstdint>
#include <cstring>

namespace posthaste::routing {

struct FibEntry;
struct RouteLine;

class alignas(16) NextHop {
  public:
    // Values of where(). Lower ones are the index of a local port.
    static constexpr std::uint32_t kPortMax = 11;
    static constexpr std::uint32_t kHost = 12;
    static constexpr std::uint32_t kCapability = 13;
    static constexpr std::uint32_t kRemote = 14;
    // not inlined; the highest value, so that four bits are enough
    static constexpr std::uint32_t kElsewhere = 15;
    static constexpr unsigned kWords = 3;

    // Uninitialised, because there are large arrays of them.
    NextHop() = default;  // NOLINT(*-member-init)

    // The value that sends readers to the Fib entry.
    [[nodiscard]] static NextHop not_inlined() noexcept {
        NextHop hop{};
        hop.where_ = kElsewhere;
        return hop;
    }

    // From words() and where().
    [[nodiscard]] static NextHop of(const std::array<std::uint32_t, kWords>& words,
                                    std::uint32_t where) noexcept {
        NextHop hop;
        hop.word_ = words;
        hop.where_ = where;
        return hop;
    }

    // From the words in the first twelve bytes of a vector, and where().
    [[nodiscard]] static NextHop of(__m128i words, std::uint32_t where) noexcept {
        NextHop hop;
        _mm_store_si128(reinterpret_cast<__m128i*>(&hop), words);
        hop.where_ = where;
        return hop;
    }

    // From a Fib entry; not_inlined() if the route does not fit.
    [[nodiscard]] static NextHop of(const FibEntry& entry) noexcept;

    [[nodiscard]] bool is_local() const noexcept { return where_ <= kPortMax; }

    [[nodiscard]] bool is_host() const noexcept { return where_ == kHost; }

    [[nodiscard]] bool is_remote() const noexcept { return where_ == kRemote; }

    [[nodiscard]] bool is_capability() const noexcept { return where_ == kCapability; }

    [[nodiscard]] bool is_not_inlined() const noexcept { return where_ == kElsewhere; }

    [[nodiscard]] std::uint32_t where() const noexcept { return where_; }

    // --- local: index of a Posthaste port; IP, MAC and UDP port in wire order ---
    [[nodiscard]] std::uint16_t port() const noexcept { return static_cast<std::uint16_t>(where_); }

    [[nodiscard]] std::uint32_t ip() const noexcept { return word_[0]; }

    // Six bytes.
    [[nodiscard]] const std::uint8_t* mac() const noexcept {
        return reinterpret_cast<const std::uint8_t*>(&word_[1]);
    }

    // Also if is_host().
    [[nodiscard]] std::uint16_t udp_port() const noexcept {
        return static_cast<std::uint16_t>(word_[2] >> 16);
    }

    // --- host: for Fib::host_of() ---
    [[nodiscard]] std::uint32_t host() const noexcept { return word_[0]; }

    // --- remote, capability: as in the Fib entry ---
    [[nodiscard]] bool fresh(std::uint32_t now_ms) const noexcept {
        return word_[0] == 0 || static_cast<std::int32_t>(word_[0] - now_ms) > 0;
    }

    // True if the route never expires.
    [[nodiscard]] bool lasts() const noexcept { return word_[0] == 0; }

    // --- capability: as in the Fib entry ---
    [[nodiscard]] std::uint32_t provider_set() const noexcept { return word_[1]; }

    // --- remote: as in the Fib entry ---
    [[nodiscard]] std::uint16_t router() const noexcept {
        return static_cast<std::uint16_t>(word_[1]);
    }

    [[nodiscard]] std::uint16_t adjacency() const noexcept {
        return static_cast<std::uint16_t>(word_[1] >> 16);
    }

    [[nodiscard]] const std::array<std::uint32_t, kWords>& words() const noexcept { return word_; }

    friend bool operator==(const NextHop&, const NextHop&) = default;

  private:
    friend struct RouteLine;

    std::array<std::uint32_t, kWords> word_;
    std::uint32_t where_;
};

static_assert(sizeof(NextHop) == 16);

}  // namespace posthaste::routing
