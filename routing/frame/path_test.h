// SPDX-License-Identifier: BSD-3-Clause
// The frame with which a router tests the path to another one. It takes the way of a message, and
// the other router's worker answers it. The method is that of BFD (RFC 5880).
//
// A test may also ask for a detour to a third router. The control thread answers such a test.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "routing/frame/frame.h"

namespace posthaste::routing {

// The performative byte of a test. The reply repeats it.
enum class PathTestKind : std::uint8_t { plain = 1, detour_question = 2 };

[[nodiscard]] inline bool is_detour_question(const WireHeader& test) noexcept {
    return test.performative == static_cast<std::uint8_t>(PathTestKind::detour_question);
}

// The whole TLV; see routing/identity/path_proofs.h.
using PathProof = std::array<std::uint8_t, 10>;

struct PathTest {
    std::uint64_t session = 0;  // chosen by the sender; the answer repeats both
    std::uint64_t number = 0;
    std::uint16_t ip_bytes = 0;  // length of the IP packet; shorter than the headers: no payload
    // The test has the flag `relayed`, so that its answer keeps both UDP ports. The source port may
    // then be any, but both routers must receive on the same port.
    bool keeps_ports = false;
    std::optional<PathProof> proof{};
};

// The router that a detour is to lead to, as the asking router knows it.
struct DetourQuestion {
    std::string name;
    std::vector<IpAddress> addresses;  // at most two
};

// The answer of a router that reaches it directly.
struct DetourOffer {
    std::uint16_t label = 0;
    std::uint16_t bytes_max = 0;  // of a UDP payload from there on
    std::uint32_t heard = 0;      // changes with each test that the far router answers
};

// The whole frame. Without `keeps_ports`, `hop.udp_source` is the port on which the sender
// receives.
[[nodiscard]] std::vector<std::uint8_t> write_path_test(const Hop& hop, const PathTest& test);
[[nodiscard]] std::vector<std::uint8_t> write_detour_question(const Hop& hop,
                                                              const PathTest& test,
                                                              const DetourQuestion& question);
// The payload of a reply.
[[nodiscard]] std::vector<std::uint8_t> write_detour_offer(const DetourOffer& offer);

// Both take any payload, and skip what they do not know.
[[nodiscard]] DetourQuestion read_detour_question(std::span<const std::uint8_t> payload);
[[nodiscard]] std::optional<DetourOffer> read_detour_offer(std::span<const std::uint8_t> payload);

}  // namespace posthaste::routing
