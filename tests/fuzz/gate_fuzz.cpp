// SPDX-License-Identifier: BSD-3-Clause
// Any bytes from a client of the gate, and as the address of a gate.
//
// Input: the length of a piece (1 byte), then the bytes. Holds: the gate finds the same frames and
// the same end if the bytes come in such pieces; it passes only whole frames; no frame but a
// register or a hello passes without an ack.
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <string>
#include <vector>

#include "routing/base/check.h"
#include "tools/gate/sources.h"
#include "tools/gate/upgrade.h"
#include "tools/gate/websocket.h"

extern "C" {
#include "tools/client/c/host/gate_url.h"
}

using namespace posthaste;

namespace {

struct Outcome {
    std::vector<std::uint8_t> frames;
    std::string cause;

    bool operator==(const Outcome&) const = default;
};

void take(void* outcome, std::uint8_t* frames, std::size_t bytes) {
    gate::Sources::Owners owners;
    gate::Sources sources(owners);
    for (std::span rest(frames, bytes); !rest.empty();) {
        CHECK(rest.size() >= routing::kHeaderBytesMin && gate::length_of(rest) <= rest.size());
        const std::span frame = rest.first(gate::length_of(rest));
        CHECK(sources.allows(frame, {}) == (gate::type_of(frame) == routing::Type::hello ||
                                            gate::type_of(frame) == routing::Type::register_agent));
        rest = rest.subspan(frame.size());
    }
    std::vector<std::uint8_t>& all = static_cast<Outcome*>(outcome)->frames;
    all.insert(all.end(), frames, frames + bytes);
}

Outcome read_in_pieces(std::span<const std::uint8_t> bytes, std::size_t each) {
    static std::array<std::uint8_t, WEBSOCKET_BUFFER_MIN> buffer;
    std::array<int, 2> ends{};
    CHECK(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()) == 0);
    websocket web;
    websocket_open(&web, ends[0]);
    Outcome outcome;
    for (std::size_t at = 0; at < bytes.size() && web.tcp.end == STREAM_OPEN; at += each) {
        CHECK(::write(ends[1], &bytes[at], std::min(each, bytes.size() - at)) > 0);
        tcp_begin_round(&web.tcp);
        if (const char* const head = web.wslay == nullptr ? websocket_read_head(&web) : nullptr) {
            const auto upgrade = gate::judge_upgrade(head, {}, true);
            const std::array proxies = {*routing::Prefix::from_text("10.0.0.0/8")};
            CHECK(gate::forwarded_client(head, proxies).has_value() ==
                  gate::forwarded_client(head, {}).has_value());
            websocket_begin(&web, false, upgrade && upgrade->needs_masks);
        }
        if (web.wslay != nullptr) {
            websocket_receive(&web, buffer.data(), buffer.size(), take, &outcome);
        }
    }
    outcome.cause = web.tcp.cause;
    websocket_free(&web);
    ::close(ends[1]);
    return outcome;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    constexpr std::size_t kBytesMax = 60'000;  // the socket takes them at once
    CHECK(websocket_load() == nullptr);
    if (size < 2 || size > kBytesMax) {
        return 0;
    }
    const std::span bytes(data + 1, size - 1);
    CHECK(read_in_pieces(bytes, bytes.size()) == read_in_pieces(bytes, data[0] + 1U));

    const std::string text(bytes.begin(), bytes.end());
    gate_url url;
    CHECK(!is_gate_url(text.c_str()) || gate_url_read(&url, text.c_str()));
    if (is_gate_url(text.c_str())) {
        CHECK(url.fault != nullptr ||
              (std::string(url.authority) + url.path).find_first_of("\r\n ") == std::string::npos);
        gate_url_free(&url);
    }
    return 0;
}
