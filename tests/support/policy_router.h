// SPDX-License-Identifier: BSD-3-Clause
// A router with content policies, a sender that divides and packs, and receivers that put messages
// together as the clients do. The receiver is on kEdge, the scanner on kTagged, the mirror on
// kFabric.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "routing/frame/pack.h"
#include "routing/policy/policy_set.h"
#include "tests/support/capability_router.h"

namespace posthaste::test {

[[nodiscard]] inline routing::Policy policy_for(std::string expression,
                                                routing::PolicyAction action) {
    routing::Policy result;
    result.name = "p";
    result.ports = {kEdge, kTagged, kFabric, kIpv4Only};
    result.rules.push_back({{std::move(expression), {}}, "test:1"});
    result.action = action;
    result.mirror_port = kFabric;
    result.redirect = routing::capability_id("scanner");
    return result;
}

[[nodiscard]] inline FrameSpec message_spec(std::uint64_t id, std::string_view text) {
    FrameSpec spec;
    spec.destination = agent(kReceiver);
    spec.message = id;
    spec.payload.assign(text.begin(), text.end());
    return spec;
}

[[nodiscard]] inline FrameSpec fragment_spec(
    std::uint64_t id, std::size_t index, std::size_t count, std::string_view text, int flags = 0) {
    FrameSpec spec = message_spec(id, text);
    spec.flags =
        static_cast<std::uint16_t>(routing::flag::extended | routing::flag::fragment | flags);
    spec.tlvs = {2, 4};
    for (const std::size_t number : {index, count}) {
        spec.tlvs.push_back(static_cast<std::uint8_t>(number >> 8));
        spec.tlvs.push_back(static_cast<std::uint8_t>(number));
    }
    return spec;
}

// Records without ids of their own.
[[nodiscard]] inline std::string packed(const std::vector<std::string>& texts) {
    std::string payload;
    for (const std::string& text : texts) {
        payload += {static_cast<char>(text.size() >> 8), static_cast<char>(text.size())};
        payload += text;
    }
    return payload;
}

// A frame that has left the router.
struct SeenFrame {
    explicit SeenFrame(const FrameBytes& frame) {
        const std::size_t at = message_offset(frame);
        std::memcpy(&header, &frame[at], sizeof header);
        const std::span message = std::span(frame).subspan(at);
        const std::span body = message.subspan(header.header_bytes(), header.payload_length);
        payload.assign(body.begin(), body.end());
        for (routing::TlvReader tlvs(message.first(header.header_bytes()).subspan(sizeof header));
             tlvs.next();) {
            if (tlvs.type() == 2) {
                index = std::size_t{tlvs.value()[0]} << 8 | tlvs.value()[1];
                count = std::size_t{tlvs.value()[2]} << 8 | tlvs.value()[3];
            }
        }
    }

    routing::WireHeader header;
    std::string payload;
    std::size_t index = 0;
    std::size_t count = 1;
};

// Keeps the first copy of each fragment, and begins anew when the count changes.
class JoiningReceiver {
  public:
    void take(const SeenFrame& frame) {
        frames.push_back(frame);
        auto& parts = open_[frame.header.message];
        if (parts.size() != frame.count) {
            parts.assign(frame.count, std::nullopt);
        }
        parts[frame.index] = parts[frame.index].value_or(frame.payload);
        std::string whole;
        for (const auto& part : parts) {
            if (!part.has_value()) {
                return;
            }
            whole += *part;
        }
        if ((frame.header.flags & routing::flag::packed) == 0) {
            messages[frame.header.message] = whole;
            return;
        }
        const std::vector<std::uint8_t> bytes(whole.begin(), whole.end());
        for (routing::PackReader pack(bytes); pack.next();) {
            if (!pack.is_filler()) {
                messages[frame.header.message + pack.place()].assign(pack.data().begin(),
                                                                     pack.data().end());
            }
        }
    }

    std::vector<SeenFrame> frames;
    std::map<std::uint64_t, std::string> messages;  // by id

  private:
    std::map<std::uint64_t, std::vector<std::optional<std::string>>> open_;
};

class PolicyRouter : public CapabilityRouter {
  public:
    PolicyRouter() { provide("scanner", {kReceiverTagged}); }

    // False: they cannot be compiled. The receivers forget what they have.
    [[nodiscard]] bool use(std::vector<routing::Policy> policies, std::size_t bytes = 1 << 20) {
        auto compiled = routing::PolicySet::compile(std::move(policies),
                                                    {.workers = 1,
                                                     .ports = kPortCount,
                                                     .database_bytes_max = 1U << 24,
                                                     .message_bytes = bytes});
        if (!compiled.has_value()) {
            return false;
        }
        dataplane::ForwardingState forwarding = small_world();
        forwarding.policies = set = std::move(*compiled);
        publish(forwarding);
        receiver = scanner = mirror = {};
        errors.clear();
        pass(0);
        return true;
    }

    void send(const FrameSpec& spec, std::uint16_t port = kEdge) {
        arrive(port, build(spec));
        pass(0);
    }

    void pass(std::uint32_t ms) {
        set_ms(now_ms_ += ms);
        turn();
        for (const auto& [port, to] : {std::pair(kEdge, &receiver),
                                       std::pair(kTagged, &scanner),
                                       std::pair(kFabric, &mirror)}) {
            for (const FrameBytes& bytes : leave(port)) {
                CHECK(udp_checksum_field(bytes) == full_udp_checksum(bytes));
                const SeenFrame frame(bytes);
                if (frame.header.type == static_cast<std::uint8_t>(routing::Type::error)) {
                    errors.push_back(frame);
                } else {
                    to->take(frame);
                }
            }
        }
    }

    std::shared_ptr<const routing::PolicySet> set;
    JoiningReceiver receiver;
    JoiningReceiver scanner;
    JoiningReceiver mirror;
    std::vector<SeenFrame> errors;

  private:
    std::uint32_t now_ms_ = 1;
};

}  // namespace posthaste::test
