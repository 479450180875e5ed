// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/error_text.h"

#include <algorithm>
#include <charconv>
#include <cstring>
#include <string_view>
#include <utility>

#include "dataplane/stages/segments.h"
#include "routing/frame/answer_flags.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

using routing::Drop;

namespace {

struct AboutSender {
    std::string_view text;
    bool is_taken = false;
};

AboutSender about_sender(const Burst& burst, unsigned lane) noexcept {
    const routing::FibEntry* const sender = burst.src_route[lane];
    if (sender == nullptr) {
        return {"not registered here, or the lease has ended: register"};
    }
    if (sender->kind != routing::RouteKind::local) {
        return {"registered at another router since: register to come back", true};
    }
    if (sender->endpoint.port == burst.ingress &&
        routing::outer::same_mac(bytes_of(burst.frame[lane]) + routing::outer::kMacSource,
                                 sender->endpoint.mac)) {
        return {"registered from another address of this host: register again"};
    }
    return {"another host has registered this id, or this one has a new address: send a heartbeat",
            true};
}

constexpr std::size_t kLimitTextMax = 40;

std::string_view limit_text(std::uint32_t bytes, std::array<char, kLimitTextMax>& out) noexcept {
    constexpr std::string_view kBefore = "at most ";
    constexpr std::string_view kAfter = " bytes of payload";
    char* at = std::copy(kBefore.begin(), kBefore.end(), out.data());
    at = std::to_chars(at, out.data() + out.size() - kAfter.size(), bytes).ptr;
    at = std::copy(kAfter.begin(), kAfter.end(), at);
    return {out.data(), static_cast<std::size_t>(at - out.data())};
}

}  // namespace

ErrorText::ErrorText(const Burst& burst, unsigned lane, routing::Missing missing) noexcept {
    const routing::FrameView& view = burst.view[lane];
    // The `error` TLV holds a one-byte code, then the text. The error frame must not be larger than
    // the dropped frame.
    constexpr std::size_t kBefore = routing::kTlvHeadBytes + 1;
    const std::size_t room = std::min<std::size_t>(
        view.header_bytes + std::size_t{view.payload_bytes} - routing::kHeaderBytesMin,
        bytes_.size());
    if (burst.with_error_tlvs.has(lane)) {
        size_ = std::min<std::size_t>(burst.bytes_max[lane], room);
        std::memcpy(bytes_.data(), &header_in(burst, lane) + 1, size_);
        return;
    }
    const Drop why = burst.reason[lane];
    std::array<char, kLimitTextMax> buffer;
    std::string_view text;
    if (why == Drop::source_spoofed && burst.heartbeats.has(lane)) {
        text = "registered from another UDP port: register again";
    } else if (why == Drop::source_unknown || why == Drop::source_spoofed) {
        const AboutSender about = about_sender(burst, lane);
        text = about.text;
        says_taken_ = about.is_taken;
    } else if (why == Drop::bad_tag) {
        text = "no valid tag of this session: register again";
    } else if (why == Drop::access) {
        text = "the receiver's tenant does not accept this sender";
    } else if (why == Drop::no_way_back) {
        text = "no reply permission: the receiver's tenant does not accept this sender";
    } else if (why == Drop::revoked) {
        text = "the caller is forbidden";
    } else if (why == Drop::too_large) {
        const std::uint16_t limit = burst.bytes_max[lane];
        text = limit_text(limit - std::min(limit, view.header_bytes), buffer);
    }
    if (!text.empty() && kBefore + text.size() <= room) {
        bytes_[0] = static_cast<std::uint8_t>(routing::Tlv::error);
        bytes_[1] = static_cast<std::uint8_t>(1 + text.size());
        bytes_[2] = static_cast<std::uint8_t>(error_of(why));
        std::memcpy(&bytes_[kBefore], text.data(), text.size());
        size_ = kBefore + text.size();
    }
    if ((header_in(burst, lane).flags & routing::flag::extended) != 0) {
        routing::TlvWriter more({bytes_.data() + size_, room - size_});
        if (why == Drop::too_large) {
            more.put(routing::Tlv::datagram_limit, routing::Be16(burst.bytes_max[lane]).bytes);
        } else if (missing != routing::Missing::nothing) {
            more.put(routing::Tlv::missing, std::array{std::to_underlying(missing)});
        }
        size_ += more.size();
    }
}

}  // namespace posthaste::dataplane
