// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/generator.h"

#include <rte_mbuf.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <span>
#include <string>
#include <tuple>

#include "routing/base/mix.h"
#include "routing/frame/frame.h"
#include "routing/frame/message.h"
#include "routing/identity/tag_hash.h"
#include "tools/benchmark/common/zipf.h"

namespace posthaste::tools {

namespace {

constexpr std::size_t kDestinationAt = offsetof(routing::WireHeader, destination);
constexpr std::size_t kSourceAt = offsetof(routing::WireHeader, source);
constexpr std::size_t kConversationAt = offsetof(routing::WireHeader, conversation);
constexpr std::size_t kMessageIdAt = offsetof(routing::WireHeader, message);
constexpr std::size_t kPlainMessageAt = Link{}.message_at();
constexpr std::uint32_t kToRouter = 1;  // in destinations_
constexpr std::uint32_t kToCapabilities = 2;
constexpr std::size_t kItemsAhead = 64;  // the tape is larger than any cache

template <typename T>
void put_raw(std::uint8_t* at, const T& value) noexcept {
    std::memcpy(at, &value, sizeof value);
}

// The ids of the first two members of an item.
__m128i id_to(__m128i item) noexcept {
    return id_of_seed(_mm_shuffle_epi32(item, 0x00));
}

__m128i id_from(__m128i item) noexcept {
    return id_of_seed(_mm_shuffle_epi32(item, 0x55));
}

}  // namespace

std::uint32_t tape_frames_for(std::uint32_t agents) noexcept {
    return static_cast<std::uint32_t>(
        std::clamp<std::uint64_t>(std::uint64_t{agents} * 2, 1U << 20, 1U << 24));
}

template <std::size_t kOuterBytes, bool kHasTlvs, bool kHasText, typename Place>
void Generator::write_as(unsigned count, Place place) noexcept {
    // Copies of the members, which a store to a frame would else force the compiler to read again.
    const Item* const items = tape_.data() + next_;
    const std::uint64_t* const tags = tags_.empty() ? nullptr : tags_.data() + next_;
    const Form* const forms = forms_.data();
    const routing::AgentId* const destinations = destinations_.data();
    const std::uint64_t* const digits = digits_.data();
    const std::size_t at = message_at_;
    const std::uint64_t first_id = next_ + 1;
    // The lap and its complement add up to nothing in a checksum.
    const std::uint64_t lap = (lap_ | std::uint64_t{lap_ ^ 0xffffU} << 16) << 32;
    next_ += count;
    for (std::size_t i = 0; i < count; ++i) {
        __builtin_prefetch(items + i + kItemsAhead);
        const Item item = items[i];
        const __m128i seeds = _mm_loadu_si128(reinterpret_cast<const __m128i*>(items + i));
        const Form& form = forms[item.form];
        std::uint8_t* const frame = place(i, form.head.frame_bytes);
        std::uint8_t* const message = frame + at;
        std::memcpy(frame, form.head.bytes.data(), kOuterBytes);
        if constexpr (kHasTlvs) {
            std::memcpy(message + routing::kHeaderBytesMin,
                        form.head.bytes.data() + at + routing::kHeaderBytesMin,
                        FrameHead::kTlvBytesMax);
            put_raw(frame + form.digits_at, digits[item.destination]);
            if (tags != nullptr) {
                __builtin_prefetch(tags + i + kItemsAhead);
                put_raw(frame + form.tag_at, tags[i]);
            }
        }
        if constexpr (kHasText) {
            std::memcpy(frame + form.head.frame_bytes - form.payload.size(),
                        form.payload.data(),
                        form.payload.size());
        }
        __m128i destination;
        std::memcpy(&destination, destinations + item.destination, sizeof destination);
        put_raw(message - sizeof item.checksum, item.checksum);
        put_raw(message + kDestinationAt,
                _mm_or_si128(destination, _mm_and_si128(id_to(seeds), form.agent_mask)));
        put_raw(message + kSourceAt, id_from(seeds));
        put_raw(message + kConversationAt, item.to | (lap & form.lap_mask));
        put_raw(message + kMessageIdAt, std::byteswap(first_id + i));
    }
}

template <typename Place>
void Generator::write_plain(unsigned count, Place place) noexcept {
    const Item* const items = tape_.data() + next_;
    const auto* const head = reinterpret_cast<const __m128i*>(forms_[0].head.bytes.data());
    const __m128i outer[] = {head[0], head[1], head[2], head[3]};  // they stay in registers
    const std::uint16_t bytes = forms_[0].head.frame_bytes;
    next_ += count;
#pragma GCC unroll 2
    for (std::size_t i = 0; i < count; ++i) {
        __builtin_prefetch(items + i + kItemsAhead);
        const __m128i seeds = _mm_loadu_si128(reinterpret_cast<const __m128i*>(items + i));
        const std::uint16_t checksum = items[i].checksum;
        std::uint8_t* const frame = place(i, bytes);
        for (std::size_t part = 0; part < std::size(outer); ++part) {
            put_raw(frame + part * sizeof(__m128i), outer[part]);
        }
        std::uint8_t* const message = frame + kPlainMessageAt;
        put_raw(message - sizeof checksum, checksum);
        put_raw(message + kDestinationAt, id_to(seeds));
        put_raw(message + kSourceAt, id_from(seeds));
    }
}

template <typename Place>
void Generator::write(unsigned count, Place place) noexcept {
    constexpr std::size_t kShort = 64;  // up to the destination, over IPv4
    constexpr std::size_t kLong = 96;
    if (frames_left() < count) {
        rewind();
    }
    if (is_plain_) {
        write_plain(count, place);
    } else if (has_text_) {
        write_as<kLong, true, true>(count, place);
    } else if (has_tlvs_) {
        write_as<kLong, true, false>(count, place);
    } else if (message_at_ + kDestinationAt > kShort) {
        write_as<kLong, false, false>(count, place);
    } else {
        write_as<kShort, false, false>(count, place);
    }
}

Generator::Generator(const GeneratorOptions& options)
    : destinations_{routing::AgentId{}, routing::kRouterId},
      digits_(kToCapabilities),
      message_at_(options.link.message_at()),
      nic_checksums_(options.link.nic_checksums),
      has_text_(options.traffic.has_text()) {
    for (std::uint32_t i = 0; i < options.population.capabilities; ++i) {
        const std::string name = capability_name(i, options.traffic.offered);
        destinations_.push_back(capability_id(i, options.traffic.offered));
        std::uint64_t& digits = digits_.emplace_back();
        std::memcpy(&digits, name.data() + name.size() - sizeof digits, sizeof digits);
    }
    tape_.resize(options.frames != 0 ? options.frames : tape_frames_for(options.population.agents));
    add_forms(options);
    is_plain_ = forms_.size() == 1 && options.traffic.has(Purpose::message) && !has_tlvs_ &&
                !has_text_ && message_at_ == kPlainMessageAt;
    draw(options);
    seal(options.link);
}

void Generator::add_forms(const GeneratorOptions& options) {
    static constexpr std::array<char, kFrameBytesMax> kZeros{};
    const auto spare = static_cast<std::uint16_t>(message_at_ + kMessageIdAt);
    for (const FrameKind& kind : options.traffic.kinds) {
        const FrameHead head = head_of(kind, options.traffic, options.link);
        const bool request = kind.purpose == Purpose::request;
        const bool to_agent = !request && kind.purpose != Purpose::heartbeat;
        const bool renewed = request && options.traffic.conversations == 0 && head.tag_at == 0;
        forms_.push_back(
            {.head = head,
             .agent_mask = _mm_set1_epi32(to_agent ? -1 : 0),
             .lap_mask = renewed ? ~std::uint64_t{0} : 0,
             .tag_at = head.tag_at != 0 ? head.tag_at : spare,
             .digits_at = head.digits_at != 0 ? head.digits_at : spare,
             .payload = {kind.text.empty() ? kZeros.data() : kind.text.data(), kind.payload}});
        has_tlvs_ = has_tlvs_ || head.tag_at != 0 || kind.extension != Extension::none;
        if (head.tag_at != 0) {
            tags_.resize(tape_.size());
        }
    }
}

void Generator::draw(const GeneratorOptions& options) {
    const Population& population = options.population;
    const Traffic& traffic = options.traffic;
    std::uint64_t drawn = routing::mix(options.seed);
    const auto below = [&drawn](std::size_t count) {
        return routing::scaled(static_cast<std::uint32_t>(routing::mix(++drawn)),
                               static_cast<std::uint32_t>(count));
    };
    const auto id_below = [&](std::uint32_t count) {
        return traffic.zipf ? zipf_below(count, routing::mix(++drawn)) : below(count);
    };
    std::vector<std::uint16_t> lots;  // each kind as often as its weight says
    for (std::size_t kind = 0; kind < traffic.kinds.size(); ++kind) {
        lots.insert(lots.end(), traffic.kinds[kind].weight, static_cast<std::uint16_t>(kind));
    }
    std::vector<std::uint32_t> capability_of(traffic.conversations);
    std::ranges::generate(capability_of, [&] { return below(population.capabilities); });
    // Returns whether the access rules allow the frame. For a request, the first provider decides.
    const auto draw_agents = [&](Item& item, std::uint32_t i) {
        std::uint32_t from =
            population.sender(traffic.one_sender ? 0 : id_below(population.senders()));
        std::uint32_t to = from;
        const Purpose purpose = traffic.kinds[item.form].purpose;
        if (purpose == Purpose::heartbeat) {
            item.destination = kToRouter;
        } else if (purpose != Purpose::request && traffic.between_partners) {
            std::tie(from, to) = population.partner(below(population.partners()));
        } else if (purpose != Purpose::request) {
            to = population.receiver(id_below(population.receivers()));
        }
        item.from = agent_seed(from);
        item.to = agent_seed(to);
        if (purpose == Purpose::request) {
            // Without open conversations, ids are as good as random, and none occurs twice.
            const std::uint32_t conversation =
                capability_of.empty() ? i : below(capability_of.size());
            const std::uint32_t capability = capability_of.empty()
                                                 ? id_below(population.capabilities)
                                                 : capability_of[conversation];
            item.to = agent_seed(conversation);
            item.destination = kToCapabilities + capability;
            to = population.provider(capability, 0);
        }
        // A reply also needs a receiver that may call the sender.
        return options.may_send == nullptr ||
               (options.may_send(from, to) &&
                (purpose == Purpose::request || options.may_send(to, from)));
    };
    constexpr unsigned kDrawsMax = 10'000;
    bool has_allowed_pairs = true;  // if not, the run reports the drops
    std::uint64_t bytes = 0;
    for (std::uint32_t i = 0; i < tape_.size(); ++i) {
        Item& item = tape_[i];
        item.form = lots[below(lots.size())];
        for (unsigned draws = 1; !draw_agents(item, i) && has_allowed_pairs;) {
            has_allowed_pairs = ++draws < kDrawsMax;
        }
        bytes += forms_[item.form].head.frame_bytes;
    }
    mean_frame_bytes_ = static_cast<unsigned>(bytes / tape_.size());
}

// Writes each frame once, to compute its tag and its checksum.
void Generator::seal(const Link& link) {
    std::array<std::uint8_t, kFrameBytesMax> frame{};
    const std::span<std::uint8_t> message = std::span(frame).subspan(message_at_);
    routing::TagHash hash;
    for (std::size_t i = 0; i < tape_.size(); ++i) {
        const FrameHead& head = forms_[tape_[i].form].head;
        write(1, [&frame](std::size_t, unsigned) { return frame.data(); });
        if (head.tag_at != 0) {
            hash.begin(kSendersKey.bytes);
            hash.add(message.first(head.frame_bytes - message_at_));
            tags_[i] = hash.end();
            put_raw(frame.data() + head.tag_at, tags_[i]);
        }
        const std::span<const std::uint8_t> written(
            message.data() - 8, frame.data() + (has_text_ ? head.frame_bytes : kWrittenBytesMax));
        const auto checksum = static_cast<std::uint16_t>(
            link.partial_checksums
                ? ~routing::fold_checksum(head.pseudo_sum)
                : routing::fold_checksum(routing::ones_sum(written, head.pseudo_sum)));
        tape_[i].checksum = std::byteswap(checksum == 0 ? std::uint16_t{0xffff} : checksum);
    }
    next_ = 0;
}

void Generator::rewind() noexcept {
    next_ = 0;
    ++lap_;
}

void Generator::fill(rte_mbuf** frames, std::uint16_t count) noexcept {
    const auto place = [frames](std::size_t i, std::uint16_t bytes) {
        rte_mbuf* const frame = frames[i];
        frame->pkt_len = bytes;
        frame->data_len = bytes;
        return rte_pktmbuf_mtod(frame, std::uint8_t*);
    };
    if (!nic_checksums_) {
        write(count, place);
        return;
    }
    write(count, [frames, place](std::size_t i, std::uint16_t bytes) {
        frames[i]->ol_flags = RTE_MBUF_F_RX_IP_CKSUM_GOOD | RTE_MBUF_F_RX_L4_CKSUM_GOOD;
        return place(i, bytes);
    });
}

std::vector<std::uint8_t> Generator::next_frame() {
    std::vector<std::uint8_t> frame(has_text_ ? kFrameBytesMax : kWrittenBytesMax);
    std::size_t length = 0;
    write(1, [&frame, &length](std::size_t, unsigned bytes) {
        length = bytes;
        return frame.data();
    });
    frame.resize(length);
    return frame;
}

}  // namespace posthaste::tools
