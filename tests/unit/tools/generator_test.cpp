// SPDX-License-Identifier: BSD-3-Clause
// The frames that the benchmark sends are valid for the router's parser, and are what they claim.
#include "tools/benchmark/forward/generator.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <set>

#include "routing/capability/capability_name.h"
#include "routing/frame/frame.h"
#include "routing/frame/pack.h"
#include "routing/identity/tag_hash.h"
#include "tests/support/frame_builder.h"
#include "tools/benchmark/forward/forward_plan.h"
#include "tools/benchmark/forward/json_payloads.h"

using namespace posthaste;
using namespace posthaste::tools;
using routing::Drop;

namespace {

constexpr std::uint32_t kAgents = 50;
constexpr std::uint32_t kCapabilities = 20;
constexpr std::uint32_t kTapeFrames = 3'000;

GeneratorOptions small(std::vector<FrameKind> kinds = {FrameKind{}}) {
    return {.population = {.agents = kAgents, .capabilities = kCapabilities},
            .traffic = {.kinds = std::move(kinds)},
            .frames = kTapeFrames};
}

routing::PortRules rules_for(const Link& link) {
    routing::PortRules rules;
    rules.mac = host_mac(kOwnHost);
    rules.vlan = link.vlan;
    rules.edge = !link.relayed;
    rules.partial_checksums = link.partial_checksums;
    rules.ipv4_count = rules.ipv6_count = 1;
    rules.ipv4[0] = host_ip(routing::Family::ipv4, kIngressPort, kOwnHost);
    rules.ipv6[0] = host_ip(routing::Family::ipv6, kIngressPort, kOwnHost);
    return rules;
}

routing::WireHeader header_in(const test::FrameBytes& frame, const Link& link = {}) {
    routing::WireHeader header;
    std::memcpy(&header, frame.data() + link.message_at(), sizeof header);
    return header;
}

std::vector<FrameKind> one_of_each() {
    return {{Purpose::message, 0},
            {Purpose::message, 1},
            {Purpose::request, 63, Extension::capability_name},
            {Purpose::reply, 100, Extension::trace_context},
            {Purpose::reply, 1'356, Extension::fragment},
            {Purpose::report, 22},
            kHeartbeatKind};
}

}  // namespace

TEST(generator, frames_of_all_kinds_are_sound_on_every_link_and_in_every_lap) {
    for (unsigned bits = 0; bits < 16; ++bits) {
        GeneratorOptions options = small((bits & 8) != 0 ? one_of_each() : request_mix(100));
        options.link = {.family = (bits & 1) != 0 ? routing::Family::ipv6 : routing::Family::ipv4,
                        .vlan = static_cast<std::uint16_t>(bits & 2),
                        .tags = (bits & 4) != 0};
        options.frames = 100;
        Generator generator(options);
        for (unsigned i = 0; i < 350; ++i) {
            const test::FrameBytes frame = generator.next_frame();
            const test::Parsed parsed = test::parse(frame, rules_for(options.link));
            ASSERT_EQ(parsed.drop, Drop::none) << bits << " " << routing::name_of(parsed.drop);
            ASSERT_EQ(test::udp_checksum_field(frame), test::full_udp_checksum(frame)) << bits;
        }
    }
}

TEST(generator, writes_text_payloads_and_zeros_for_the_other_kinds) {
    const std::string_view text = json_payloads().back();
    GeneratorOptions options = small({{.payload = 1'400, .text = text}, {Purpose::report, 22}});
    options.link.tags = true;
    Generator generator(options);
    for (unsigned i = 0; i < 20; ++i) {
        const test::FrameBytes frame = generator.next_frame();
        ASSERT_EQ(test::udp_checksum_field(frame), test::full_udp_checksum(frame));
        const std::string payload(frame.end() - header_in(frame).payload_length, frame.end());
        EXPECT_TRUE(payload == text || payload == std::string(22, 0)) << payload;
    }
}

TEST(generator, messages_of_one_kind_are_sound_whatever_their_size) {
    for (const unsigned payload : {0U, 1U, 63U, 1'400U}) {
        Generator generator(small({{Purpose::message, payload}}));
        for (unsigned i = 0; i < 200; ++i) {
            const test::FrameBytes frame = generator.next_frame();
            const test::Parsed parsed = test::parse(frame, rules_for({}));
            ASSERT_EQ(parsed.drop, Drop::none) << routing::name_of(parsed.drop);
            ASSERT_EQ(parsed.view.payload_bytes, payload);
            ASSERT_EQ(test::udp_checksum_field(frame), test::full_udp_checksum(frame));
        }
    }
}

TEST(generator, a_third_of_the_batches_variant_are_valid_batches_for_a_provider) {
    const ForwardPlan plan = plan_forward({.variants = {"batches"}}).value();
    Generator generator(small(plan.rig.scenarios.back().traffic.kinds));
    double batches = 0;
    while (generator.frames_left() > 0) {
        const test::FrameBytes frame = generator.next_frame();
        ASSERT_EQ(test::parse(frame, rules_for({})).drop, Drop::none);
        batches += routing::is_provider_pack(header_in(frame)) ? 1 : 0;
    }
    EXPECT_NEAR(batches / kTapeFrames, 0.333, 0.03);
}

TEST(generator, every_agent_and_no_other_is_a_destination) {
    Generator generator(small());
    std::set<routing::AgentId> known;
    for (std::uint32_t i = 0; i < kAgents; ++i) {
        known.insert(agent_id(i));
    }
    ASSERT_EQ(known.size(), kAgents);
    std::set<routing::AgentId> seen;
    for (unsigned i = 0; i < kTapeFrames; ++i) {
        const routing::WireHeader header = header_in(generator.next_frame());
        seen.insert(header.destination);
        ASSERT_EQ(header.source, agent_id(kAgents));
    }
    EXPECT_EQ(seen, known);
}

TEST(generator, by_zipfs_law_the_tenth_agent_gets_a_tenth_of_the_first_ones_frames) {
    GeneratorOptions options = small();
    options.traffic.zipf = true;
    options.frames = 30'000;
    Generator generator(options);
    std::map<routing::AgentId, double> frames;
    while (generator.frames_left() > 0) {
        ++frames[header_in(generator.next_frame()).destination];
    }
    EXPECT_NEAR(frames[agent_id(9)] / frames[agent_id(0)], 0.1, 0.02);
}

TEST(generator, the_mix_has_equal_parts_from_all_senders) {
    GeneratorOptions options = small(request_mix(100));
    options.population.many_senders = true;
    Generator generator(options);
    std::map<std::pair<unsigned, unsigned>, unsigned> counts;  // by addressing and payload
    std::set<routing::AgentId> senders;
    for (unsigned i = 0; i < kTapeFrames; ++i) {
        const routing::WireHeader header = header_in(generator.next_frame());
        ++counts[{header.addressing(), header.payload_length}];
        senders.insert(header.source);
    }
    ASSERT_EQ(counts.size(), 3U);
    EXPECT_NEAR((counts[{1, 100}]), 1'000, 100);
    EXPECT_NEAR((counts[{0, 100}]), 1'000, 100);
    EXPECT_NEAR((counts[{0, 22}]), 1'000, 100);
    EXPECT_EQ(senders.size(), kAgents / 2);
}

TEST(generator, conversations_stay_new_when_the_tape_wraps_and_open_ones_stay_the_same) {
    const auto conversations_in_three_laps = [](std::uint32_t open) {
        GeneratorOptions options = small({{Purpose::request}});
        options.traffic.conversations = open;
        Generator generator(options);
        std::set<std::uint64_t> seen;
        for (unsigned i = 0; i < 3 * kTapeFrames; ++i) {
            seen.insert(header_in(generator.next_frame()).conversation);
        }
        return seen.size();
    };
    EXPECT_EQ(conversations_in_three_laps(0), 3 * kTapeFrames);
    EXPECT_EQ(conversations_in_three_laps(10), 10U);
}

TEST(generator, heartbeats_have_rising_ids_and_the_tag_of_the_senders_key) {
    Generator generator(small({kHeartbeatKind}));
    routing::TagHash hash;
    for (std::uint64_t id = 1; id < 100; ++id) {
        test::FrameBytes frame = generator.next_frame();
        ASSERT_EQ(header_in(frame).destination, routing::kRouterId);
        ASSERT_EQ(std::uint64_t{header_in(frame).message}, id);
        const std::span<std::uint8_t> message = std::span(frame).subspan(Link{}.message_at());
        std::uint64_t tag = 0;
        std::memcpy(&tag, &message[routing::kAuthTagAt], sizeof tag);
        std::fill_n(&message[routing::kAuthTagAt], sizeof tag, 0);
        hash.begin(kSendersKey.bytes);
        hash.add(message);
        ASSERT_EQ(hash.end(), tag);
    }
}

TEST(generator, a_relayed_frame_is_one_for_a_fabric_port) {
    GeneratorOptions options = small();
    options.link.relayed = true;
    const test::FrameBytes frame = Generator(options).next_frame();
    EXPECT_EQ(test::parse(frame, rules_for(options.link)).drop, Drop::none);
    EXPECT_EQ(test::parse(frame, rules_for({})).drop, Drop::bad_flags);
}

TEST(generator, a_partial_checksum_passes_only_a_port_that_expects_it) {
    GeneratorOptions options = small(request_mix(100));
    options.link.partial_checksums = true;
    const test::FrameBytes frame = Generator(options).next_frame();
    EXPECT_EQ(test::parse(frame, rules_for(options.link)).drop, Drop::none);
    EXPECT_EQ(test::parse(frame, rules_for({})).drop, Drop::bad_checksum);
}

TEST(generator, a_frame_says_the_name_that_a_pattern_matches) {
    GeneratorOptions options = small({{Purpose::request, 5, Extension::capability_name}});
    options.traffic.offered = routing::OfferKind::glob;
    Generator generator(options);
    std::set<std::string> said;
    for (unsigned i = 0; i < 1'000; ++i) {
        const test::FrameBytes frame = generator.next_frame();
        const routing::WireHeader header = header_in(frame);
        const std::span<const std::uint8_t> bytes(frame);
        routing::TlvReader tlvs(bytes.subspan(Link{}.message_at() + sizeof header,
                                              header.header_bytes() - sizeof header));
        ASSERT_TRUE(tlvs.next());
        ASSERT_EQ(tlvs.type(), static_cast<std::uint8_t>(routing::Tlv::capability_name));
        const std::string name(tlvs.value().begin(), tlvs.value().end());
        ASSERT_FALSE(tlvs.next());
        ASSERT_TRUE(tlvs.ok());
        ASSERT_EQ(routing::capability_id(name), header.destination);
        said.insert(name);
    }
    EXPECT_EQ(said.size(), kCapabilities);
    EXPECT_TRUE(said.contains(capability_name(kCapabilities - 1, routing::OfferKind::glob)));
}

TEST(generator, the_tape_is_enough_for_the_agents_and_bounded) {
    EXPECT_EQ(tape_frames_for(1), 1U << 20);
    EXPECT_EQ(tape_frames_for(1'000'000), 2'000'000U);
    EXPECT_EQ(tape_frames_for(50'000'000), 1U << 24);
}

TEST(population, ids_are_uuids_of_version_4) {
    for (std::uint32_t number = 0; number < 1'000; ++number) {
        ASSERT_EQ(agent_id(number).bytes[6] >> 4, 4);
        ASSERT_EQ(agent_id(number).bytes[8] >> 6, 2);
    }
}
