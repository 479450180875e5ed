// SPDX-License-Identifier: BSD-3-Clause
// Goal: the segments of a train are the frames that its sender would have sent one by one.
#include "dataplane/trains/train.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>
#include <vector>

#include "routing/frame/outer_layout.h"
#include "tests/support/frame_builder.h"

namespace posthaste::dataplane {
namespace {

using test::FrameBytes;

struct MadeTrain {
    std::vector<FrameBytes> singles;
    FrameBytes joined;
};

MadeTrain make_train(test::FrameSpec spec, const std::vector<std::size_t>& payloads) {
    MadeTrain made;
    for (const std::size_t bytes : payloads) {
        spec.payload.assign(bytes, static_cast<std::uint8_t>(++spec.message));
        FrameBytes& single = made.singles.emplace_back(test::build(spec));
        if (spec.udp_checksum) {
            test::leave_partial_checksum(single);
        }
        const std::size_t skipped = made.joined.empty() ? 0 : test::message_offset(single);
        made.joined.insert(
            made.joined.end(), single.begin() + static_cast<std::ptrdiff_t>(skipped), single.end());
    }
    FrameBytes& frame = made.joined;
    const auto size = static_cast<std::uint32_t>(frame.size());
    const auto ip_at = static_cast<std::uint32_t>(test::ip_offset(frame));
    const auto udp_at = static_cast<std::uint32_t>(test::udp_offset(frame));
    if (spec.source_ip.family == routing::Family::ipv4) {
        routing::outer::store_be16(&frame[ip_at + 2], size - ip_at);
    } else {
        routing::outer::store_be16(&frame[ip_at + 4], size - udp_at);
    }
    routing::outer::store_be16(&frame[udp_at + 4], size - udp_at);
    test::seal(frame);
    return made;
}

Train train_in(const FrameBytes& frame, std::size_t head = SIZE_MAX) {
    return Train::of(std::span(frame).first(std::min(head, frame.size())),
                     static_cast<std::uint32_t>(frame.size()));
}

std::vector<FrameBytes> cut_all(Train cutter, const FrameBytes& frame, std::size_t room = 2'048) {
    std::vector<FrameBytes> segments;
    while (cutter.has_segments()) {
        FrameBytes& out = segments.emplace_back(room);
        out.resize(cutter.cut(frame.data(), out));
    }
    return segments;
}

TEST(train, segments_equal_single_frames) {
    for (const test::FrameSpec& spec : {test::FrameSpec{},
                                        test::FrameSpec{.udp_checksum = false},
                                        test::FrameSpec{.ipv4_options = {1, 1, 1, 0}},
                                        test::FrameSpec{.tlvs = {1, 1, 'x'}},
                                        test::ipv6_spec()}) {
        for (const std::vector<std::size_t>& payloads :
             {std::vector<std::size_t>{0, 0}, {101, 101, 7}, std::vector<std::size_t>(128, 400)}) {
            const MadeTrain made = make_train(spec, payloads);
            EXPECT_EQ(cut_all(train_in(made.joined, 1'982), made.joined), made.singles);
        }
    }
}

TEST(train, a_single_message_is_none_with_padding_or_stray_bytes) {
    EXPECT_FALSE(train_in(test::build({})).has_segments());
    EXPECT_FALSE(train_in(test::build({.ethernet_padding = 200})).has_segments());
    MadeTrain made = make_train({}, {10, 10});
    made.joined[made.singles.front().size()] = 0;  // the second magic
    EXPECT_FALSE(train_in(made.joined).has_segments());
}

TEST(train, an_ip_fragment_is_none) {
    MadeTrain made = make_train({}, {10, 10});
    made.joined[test::ip_offset(made.joined) + 6] |= 0x20;
    EXPECT_FALSE(train_in(made.joined).has_segments());
}

TEST(train, segments_beyond_the_bytes_at_hand_are_counted) {
    const MadeTrain made = make_train({}, {900, 900, 900, 900, 1});
    Train cutter = train_in(made.joined, 1'982);
    EXPECT_EQ(cutter.limit_to(1'982), 3U);
    EXPECT_EQ(cut_all(cutter, made.joined), std::vector(&made.singles[0], &made.singles[2]));
}

TEST(train, a_segment_that_does_not_fit_is_truncated) {
    MadeTrain made = make_train({}, {3'000, 1});
    made.singles.front().resize(2'048);
    EXPECT_EQ(cut_all(train_in(made.joined, 1'982), made.joined), made.singles);
}

// A sanitizer sees a read beyond the frame.
TEST(train, damaged_headers_never_lead_beyond_the_frame) {
    std::mt19937 draw(1);
    const std::array frames = {make_train({}, {20, 20, 3}).joined,
                               make_train(test::ipv6_spec(), {20, 20, 3}).joined};
    unsigned trains = 0;
    for (unsigned round = 0; round < 20'000; ++round) {
        const FrameBytes& whole = frames[round % 2];
        const std::size_t size = round % 3 == 0 ? 1 + draw() % whole.size() : whole.size();
        FrameBytes frame(whole.data(), whole.data() + size);
        frame[draw() % std::min<std::size_t>(size, 80)] = static_cast<std::uint8_t>(draw());
        const std::vector<FrameBytes> segments = cut_all(train_in(frame), frame);
        ASSERT_LE(segments.size(), size / routing::kHeaderBytesMin + 1);
        trains += segments.empty() ? 0 : 1;
    }
    EXPECT_GT(trains, 5'000U);
}

}  // namespace
}  // namespace posthaste::dataplane
