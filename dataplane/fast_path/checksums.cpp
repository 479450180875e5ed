// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/checksums.h"

#include "dataplane/fast_path/sums.h"
#include "dataplane/stages/segments.h"

namespace posthaste::dataplane {

namespace {

template <routing::Family kFamily>
class ChecksumCheck {
  public:
    explicit ChecksumCheck(FastBurst& fast) noexcept : fast_(fast) {}

    // Returns the lanes with a wrong checksum.
    template <bool kToAgents>
    [[nodiscard, gnu::noinline]] POSTHASTE_AVX2_AES LaneMask run(LaneMask lanes) noexcept {
        const HomeLines lines(fast_.index);
        FastBurst& fast = fast_;
        const Burst& burst = fast.burst;
        // With one of these flags a frame is not summed here. The flag 1 stands for the port's
        // setting.
        const std::uint64_t port_flag = fast.port.rules.verify_checksum ? 0 : 1;
        LaneMask wrong;
        LaneMask unsummed;
        LaneMask not_summing_up;
        for (const unsigned lane : lanes) {
            const std::uint8_t* const message = burst.message[lane];
            if constexpr (kToAgents) {
                fast.destination_line[lane] = lines.fetch(
                    routing::load_128(message + offsetof(routing::WireHeader, destination)));
            }
            const std::uint64_t flags = burst.frame[lane]->ol_flags & RTE_MBUF_F_RX_L4_CKSUM_MASK;
            if (kIpv4 && !sums_up(ipv4_header_sum(message - 28))) [[unlikely]] {
                wrong.set(lane);
            } else if (checksum_of(message) == 0) [[unlikely]] {
                wrong |= kIpv4 ? LaneMask() : LaneMask::of(lane);
            } else if ((flags | port_flag) != 0) {
                unsummed |= flags == RTE_MBUF_F_RX_L4_CKSUM_GOOD ? LaneMask() : LaneMask::of(lane);
            } else if (const std::uint64_t sum = udp_sum(message, fast.bytes[lane]); !sums_up(sum))
                [[unlikely]] {
                sums_[lane] = sum;
                not_summing_up.set(lane);
            }
        }
        return (unsummed | not_summing_up).any() ? wrong | settle(unsummed, not_summing_up) : wrong;
    }

  private:
    static constexpr bool kIpv4 = kFamily == routing::Family::ipv4;

    [[nodiscard]] static std::uint16_t checksum_of(const std::uint8_t* message) noexcept {
        return routing::outer::load<std::uint16_t>(message - 2);
    }

    // Of the pseudo header, but for the last eight bytes of the addresses.
    [[nodiscard]] static std::uint64_t pseudo_start(const std::uint8_t* message) noexcept {
        namespace outer = routing::outer;
        using outer::load;
        std::uint64_t sum =
            load<std::uint16_t>(message - 4) + (std::uint64_t{outer::kProtocolUdp} << 8);
        if constexpr (!kIpv4) {
            sum +=
                outer::halves(outer::add_words(outer::add_words(load<std::uint64_t>(message - 40),
                                                                load<std::uint64_t>(message - 32)),
                                               load<std::uint64_t>(message - 24)));
        }
        return sum;
    }

    [[nodiscard]] POSTHASTE_IN_LOOP static std::uint64_t udp_sum(const std::uint8_t* message,
                                                                 std::size_t bytes) noexcept {
        constexpr std::size_t kFixed = routing::kHeaderBytesMin;
        const std::uint64_t rest =
            bytes == kFixed ? 0 : payload_sum(message + kFixed, bytes - kFixed);
        return add_headers(message, rest + pseudo_start(message));
    }

    [[nodiscard]] bool is_partial(const std::uint8_t* message) const noexcept {
        namespace outer = routing::outer;
        const std::uint64_t pseudo =
            pseudo_start(message) + outer::halves(outer::load<std::uint64_t>(message - 16));
        return fast_.port.rules.partial_checksums && outer::fold(pseudo) == checksum_of(message);
    }

    // For frames that were not summed, or do not sum up. Returns those that are wrong.
    [[nodiscard, gnu::noinline]] POSTHASTE_AVX2_AES LaneMask
    settle(LaneMask unsummed, LaneMask not_summing_up) noexcept {
        const Burst& burst = fast_.burst;
        const bool verifies = fast_.port.rules.verify_checksum;
        LaneMask wrong;
        for (const unsigned lane : unsummed) {
            if (hint_of(*burst.frame[lane]) == routing::ChecksumHint::bad) {
                wrong |= verifies ? LaneMask::of(lane) : LaneMask();
            } else if (verifies || is_partial(burst.message[lane])) {
                sums_[lane] = udp_sum(burst.message[lane], fast_.bytes[lane]);
                not_summing_up |= sums_up(sums_[lane]) ? LaneMask() : LaneMask::of(lane);
            }
        }
        for (const unsigned lane : not_summing_up) {
            std::uint8_t* const message = burst.message[lane];
            if (!is_partial(message)) [[unlikely]] {
                wrong.set(lane);
                continue;
            }
            // The partial checksum was summed as well, and is taken out again.
            const std::uint64_t sum =
                routing::outer::add_words(sums_[lane], checksum_of(message) ^ 0xffffU);
            routing::outer::store(message - 2, routing::outer::udp_checksum_of(sum));
        }
        return wrong;
    }

    FastBurst& fast_;
    std::array<std::uint64_t, kBurstMax> sums_;  // of lanes that do not sum up
};

template <routing::Family kFamily>
POSTHASTE_IN_LOOP LaneMask wrong_checksums(FastBurst& fast, LaneMask lanes) noexcept {
    ChecksumCheck<kFamily> check(fast);
    LaneMask wrong;
    if (const LaneMask to_agents = lanes & fast.to_agents; to_agents.any()) {
        wrong = check.template run<true>(to_agents);
    }
    if (const LaneMask others = lanes - fast.to_agents; others.any()) {
        wrong |= check.template run<false>(others);
    }
    return wrong;
}

}  // namespace

POSTHASTE_AVX2_AES void verify_checksums(FastBurst& fast) noexcept {
    fast.leave(wrong_checksums<routing::Family::ipv4>(fast, fast.open - fast.ipv6) |
                   wrong_checksums<routing::Family::ipv6>(fast, fast.open & fast.ipv6),
               SlowReason::invalid);
}

}  // namespace posthaste::dataplane
