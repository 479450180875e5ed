// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/generator.h"

#include <rte_mbuf.h>

#include <algorithm>
#include <cstring>
#include <span>
#include <string>

#include <bit>
#include "routing/base/mix.h"
#include "routing/base/prefetch.h"
#include "routing/capability/capability_name.h"
#include "routing/frame/frame.h"
#include "routing/frame/message.h"
#include "routing/identity/tag_hash.h"

namespace posthaste::tools {

namespace {

using routing::mix;

// Offsets in a frame over IPv4. Over IPv6 all after the Ethernet header lies kLonger further on.
constexpr std::size_t kIp = 14;
constexpr std::size_t kLonger = 20;
constexpr std::size_t kUdp = kIp + 20;
constexpr std::size_t kMessage = kUdp + 8;
constexpr std::size_t kUdpChecksum = kUdp + 6;
constexpr std::size_t kDestination = kMessage + offsetof(routing::WireHeader, destination);
constexpr std::size_t kSender = kMessage + offsetof(routing::WireHeader, source);
constexpr std::size_t kConversation = kMessage + offsetof(routing::WireHeader, conversation);
constexpr std::uint16_t kSourcePort = 40'000;
constexpr std::uint8_t kUdpProtocol = 17;
constexpr std::size_t kNameDigits = 8;
constexpr std::size_t kTargetsAhead = 64;
constexpr std::uint32_t kTargetsMin = 1U << 20;
constexpr std::uint32_t kTargetsMax = 1U << 24;

static_assert(kMessage + routing::kHeaderBytesMin == Generator::kHeadBytes);

void put16(std::uint8_t* at, std::uint16_t value) noexcept {
    const routing::Be16 wire(value);
    std::memcpy(at, &wire, sizeof wire);
}

bool says_names(const GeneratorOptions& options) noexcept {
    return options.offered != routing::OfferKind::name;
}

}  // namespace

routing::AgentId agent_id(std::uint64_t number) noexcept {
    const std::uint64_t half[2] = {mix(number + 1), mix(~number)};
    routing::AgentId id;
    std::memcpy(id.bytes.data(), half, sizeof half);
    return id;
}

std::string capability_name(std::uint64_t number, routing::OfferKind offered) {
    const std::string digits = std::to_string(number);
    return (offered == routing::OfferKind::name ? "bench/offered-by-name/"
                                                : "bench/reached-by-glob/") +
           std::string(digits.size() < kNameDigits ? kNameDigits - digits.size() : 0, '0') + digits;
}

routing::AgentId capability_id(std::uint64_t number, routing::OfferKind offered) {
    return routing::capability_id(capability_name(number, offered));
}

std::uint32_t targets_for(std::uint32_t agents) noexcept {
    return static_cast<std::uint32_t>(
        std::clamp<std::uint64_t>(std::uint64_t{agents} * 2, kTargetsMin, kTargetsMax));
}

Generator::Generator(const GeneratorOptions& options)
    : shift_(options.source.family == routing::Family::ipv6 ? kLonger : 0),
      head_bytes_(static_cast<unsigned>(kHeadBytes + shift_ +
                                        (says_names(options) ? kNameTlvBytes : 0) +
                                        (options.tag_key != nullptr ? 16 : 0))),
      frame_bytes_(head_bytes_ + options.payload),
      many_senders_(options.many_senders),
      to_capabilities_(options.addressing != routing::Addressing::agent) {
    if (says_names(options)) {
        write_names(options);
    }
    if (options.tag_key != nullptr) {
        frame_[kHeadBytes + shift_] = static_cast<std::uint8_t>(routing::Tlv::auth_tag);
        frame_[kHeadBytes + shift_ + 1] = routing::kAuthTagBytes;
    }
    write_template(options);
    draw_targets(options);
    if (options.tag_key != nullptr) {
        add_tags(*options.tag_key);
    }
}

void Generator::add_tags(const routing::SessionKey& key) {
    routing::TagHash hash;
    std::vector<std::uint8_t> frame(frame_bytes_);
    std::vector<std::uint64_t> tags;
    for (Target& target : targets_) {
        write(frame.data());
        hash.begin(key.bytes);
        hash.add(std::span(frame).subspan(kMessage + shift_));
        target.checksum = checksum_of(target, tags.emplace_back(hash.end()));
    }
    tags_ = std::move(tags);
}

void Generator::write_names(const GeneratorOptions& options) {
    names_.resize(options.agents);
    for (std::uint32_t i = 0; i < options.agents; ++i) {
        const std::string text = capability_name(i, options.offered);
        std::memcpy(names_[i].data(), text.data(), std::min(text.size(), names_[i].size()));
    }
    frame_[kHeadBytes + shift_] = static_cast<std::uint8_t>(routing::Tlv::capability_name);
    frame_[kHeadBytes + shift_ + 1] = static_cast<std::uint8_t>(sizeof(Name));
}

void Generator::write_ip(const GeneratorOptions& options) {
    std::uint8_t* const ip = frame_.data() + kIp;
    if (shift_ != 0) {
        put16(ip - 2, 0x86dd);
        ip[0] = 0x60;
        put16(ip + 4, static_cast<std::uint16_t>(frame_bytes_ - kIp - 40));
        ip[6] = kUdpProtocol;
        ip[7] = routing::kOuterHopLimit;
        std::memcpy(ip + 8, options.source.bytes.data(), 16);
        std::memcpy(ip + 24, options.destination.bytes.data(), 16);
        return;
    }
    put16(ip - 2, 0x0800);
    ip[0] = 0x45;
    put16(ip + 2, static_cast<std::uint16_t>(frame_bytes_ - kIp));
    ip[8] = routing::kOuterHopLimit;
    ip[9] = kUdpProtocol;
    std::memcpy(ip + 12, options.source.bytes.data(), 4);
    std::memcpy(ip + 16, options.destination.bytes.data(), 4);
    put16(ip + 10, routing::fold_checksum(routing::ones_sum({ip, 20})));
}

void Generator::write_template(const GeneratorOptions& options) {
    std::uint8_t* frame = frame_.data();
    std::memcpy(frame, options.destination_mac.bytes.data(), 6);
    std::memcpy(frame + 6, options.source_mac.bytes.data(), 6);
    write_ip(options);
    frame += shift_;
    const auto udp_bytes = static_cast<std::uint16_t>(frame_bytes_ - shift_ - kUdp);
    put16(frame + kUdp, kSourcePort);
    put16(frame + kUdp + 2, routing::kUdpPortDefault);
    put16(frame + kUdp + 4, udp_bytes);
    routing::WireHeader header{};
    header.magic = routing::kMagic;
    header.version_length =
        static_cast<std::uint8_t>(routing::kVersion << 4 | (head_bytes_ - shift_ - kMessage) / 16);
    header.type = static_cast<std::uint8_t>(routing::Type::message);
    header.priority = 0x50;
    header.hop_limit = routing::kHopLimitDefault;
    header.flags = options.relayed ? routing::flag::relayed : std::uint16_t{0};
    header.payload_length = static_cast<std::uint16_t>(options.payload);
    header.source = many_senders_ ? routing::AgentId{} : options.sender;
    header.conversation = to_capabilities_ ? 0 : 1;
    header.addressing_strategy = static_cast<std::uint8_t>(
        static_cast<unsigned>(options.addressing) | static_cast<unsigned>(options.strategy) << 4);
    std::memcpy(frame + kMessage, &header, sizeof header);
    for (unsigned i = 0; i < options.payload; ++i) {
        frame_[head_bytes_ + i] = static_cast<std::uint8_t>(i);
    }
    const bool ipv6 = shift_ != 0;
    const std::span<const std::uint8_t> ips(frame_.data() + kIp + (ipv6 ? 8 : 12), ipv6 ? 32 : 8);
    const std::span<const std::uint8_t> datagram(frame + kUdp, udp_bytes);
    partial_sum_ = routing::ones_sum(datagram, routing::ones_sum(ips, kUdpProtocol + udp_bytes));
}

void Generator::draw_targets(const GeneratorOptions& options) {
    targets_.resize(options.targets != 0 ? options.targets : targets_for(options.agents));
    std::uint64_t drawn = 0;
    const auto below = [&drawn](std::size_t count) {
        return routing::scaled(static_cast<std::uint32_t>(mix(++drawn)),
                               static_cast<std::uint32_t>(count));
    };
    std::vector<routing::AgentId> capabilities;
    for (std::uint32_t i = 0; to_capabilities_ && i < options.agents; ++i) {
        capabilities.push_back(capability_id(i, options.offered));
    }
    std::vector<std::uint32_t> with(options.conversations);  // which capability, by conversation
    std::ranges::generate(with, [&] { return below(options.agents); });
    for (std::uint32_t i = 0; i < targets_.size(); ++i) {
        Target& target = targets_[i];
        target.conversation = !to_capabilities_ ? 0 : with.empty() ? i : below(with.size());
        target.number = with.empty() ? below(options.agents) : with[target.conversation];
        if (many_senders_) {
            target.number = 2 * below(options.agents / 2) + 1;
            target.sender = agent_id(2 * below(options.agents / 2));
        }
        target.agent = to_capabilities_ ? capabilities[target.number] : agent_id(target.number);
        target.checksum = checksum_of(target);
    }
}

std::uint16_t Generator::checksum_of(const Target& target, std::uint64_t tag) const noexcept {
    const routing::Be64 wire(target.conversation);
    std::uint64_t sum = routing::ones_sum(std::span<const std::uint8_t>(wire.bytes), partial_sum_);
    sum = routing::ones_sum(target.agent.bytes, sum);
    sum = routing::ones_sum(target.sender.bytes, sum);
    sum = routing::ones_sum(std::bit_cast<std::array<std::uint8_t, sizeof tag>>(tag), sum);
    if (!names_.empty()) {
        sum = routing::ones_sum(names_[target.number], sum);
    }
    const std::uint16_t checksum = routing::fold_checksum(sum);
    return __builtin_bswap16(checksum == 0 ? std::uint16_t{0xffff} : checksum);
}

void Generator::write(std::uint8_t* bytes) noexcept {
    const Target& target = targets_[next_];
    next_ = next_ + 1 == targets_.size() ? 0 : next_ + 1;
    routing::prefetch_line(&target + kTargetsAhead);  // the list is larger than any cache
    std::memcpy(bytes, frame_.data(), kHeadBytes);
    if (frame_bytes_ > kHeadBytes) {
        std::memcpy(bytes + kHeadBytes, frame_.data() + kHeadBytes, frame_bytes_ - kHeadBytes);
        if (!tags_.empty()) {
            std::memcpy(bytes + shift_ + kMessage + routing::kAuthTagAt,
                        &tags_[&target - targets_.data()],
                        routing::kAuthTagBytes);
        }
    }
    bytes += shift_;
    std::memcpy(bytes + kDestination, target.agent.bytes.data(), sizeof target.agent);
    if (many_senders_) {
        std::memcpy(bytes + kSender, target.sender.bytes.data(), sizeof target.sender);
    }
    std::memcpy(bytes + kUdpChecksum, &target.checksum, sizeof target.checksum);
    if (to_capabilities_) {
        const routing::Be64 wire(target.conversation);
        std::memcpy(bytes + kConversation, wire.bytes.data(), wire.bytes.size());
    }
    if (!names_.empty()) {
        std::memcpy(bytes + kHeadBytes + 2, names_[target.number].data(), sizeof(Name));
    }
}

void Generator::fill(rte_mbuf** frames, std::uint16_t count) noexcept {
    for (std::uint16_t i = 0; i < count; ++i) {
        write(rte_pktmbuf_mtod(frames[i], std::uint8_t*));
        frames[i]->data_len = static_cast<std::uint16_t>(frame_bytes_);
        frames[i]->pkt_len = frame_bytes_;
    }
}

}  // namespace posthaste::tools
