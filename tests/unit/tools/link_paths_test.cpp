// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "tools/link/quic/gap_limit.h"
#include "tools/link/quic/pieces.h"
#include "tools/link/quic/quic_clock.h"

namespace posthaste::link {
namespace {

TEST(LinkPieces, make_their_packet_in_any_order_beside_damaged_ones_of_a_stranger) {
    std::minstd_rand random(1);
    const Id stranger = id_of({{1}});
    Reassembly reassembly;
    for (std::size_t bytes = kPieceBytesMax + 1; bytes <= 1200; ++bytes) {
        Packet packet(bytes);
        std::ranges::generate(packet, std::ref(random));
        std::vector<Packet> pieces = pieces_of(packet);
        std::ranges::shuffle(pieces, random);
        for (const Packet& piece : pieces) {
            Packet damaged = piece;
            damaged[random() % 16] = static_cast<std::uint8_t>(random());
            damaged.resize(random() % 500);
            if (is_piece(damaged)) {
                EXPECT_LE(reassembly.take(stranger, damaged).value_or(Packet()).size(), 1200U);
            }
            ASSERT_TRUE(is_piece(piece));
            EXPECT_EQ(reassembly.take({}, piece),
                      &piece == &pieces.back() ? std::optional(packet) : std::nullopt);
        }
    }
}

TEST(LinkGapLimit, counts_frames_of_any_length) {
    for (const std::size_t bytes : {10, 1300}) {
        GapLimit limit;
        std::size_t frames = 0;
        for (; frames < 9000 && limit.allows_frame([&] { return frames * bytes; }); ++frames) {
            limit.sent(bytes);
        }
        EXPECT_LT(frames, 2 * ng::kGapsMax);
        EXPECT_FALSE(limit.allows_frame([&] { return ng::kGapsMax * bytes; }));
        EXPECT_TRUE(limit.allows_frame([&] { return 900 * bytes; }));
        limit.acknowledged(100 * bytes);
        EXPECT_TRUE(limit.allows_frame([&] { return frames * bytes; }));
    }
}

TEST(LinkQuicClock, leaves_out_an_outage_and_a_pause_of_the_process) {
    QuicClock clock({});
    clock.stop(40ms, Time(1s));
    clock.resume(Time(600s));
    EXPECT_EQ(clock.read(Time(601s)), Time(2040ms));
    EXPECT_EQ(clock.read(Time(900s)), Time(2040ms + QuicClock::kStepMax));
}

}  // namespace
}  // namespace posthaste::link
