// SPDX-License-Identifier: BSD-3-Clause
#include "routing/frame/basic_report.h"

#include <algorithm>

#include "routing/frame/client_flags.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::routing {

std::size_t turn_into_report(std::uint8_t* frame,
                             FrameView view,
                             const AgentId& receiver,
                             const BasicReport& report) noexcept {
    view.message = static_cast<std::uint16_t>(view.l3 + ip_udp_bytes(view.family));
    view.l4 = static_cast<std::uint16_t>(view.message - outer::kUdpBytes);
    view.header_bytes = kHeaderBytesMin;
    auto& header = *reinterpret_cast<WireHeader*>(frame + view.message);
    std::uint8_t* const payload = frame + view.message + kHeaderBytesMin;
    std::uint8_t* at = std::ranges::copy(header.conversation.bytes, payload).out;
    at = std::ranges::copy(header.message.bytes, at).out;
    const auto put = [&at](std::uint16_t number) {
        at = std::ranges::copy(Be16(number).bytes, at).out;
    };
    put(report.arrived);
    put(report.count);
    put(report.missing == 0 ? 0 : 1);  // no error code, and the number of gaps
    if (report.missing != 0) {
        put(report.arrived);
        put(report.missing);
    }
    header.type = static_cast<std::uint8_t>(Type::message);
    header.performative = 0;
    header.flags = static_cast<std::uint16_t>((header.flags & flag::relayed) | flag::report);
    header.source = receiver;
    header.conversation = header.message = 0;
    set_payload_bytes(frame, view, static_cast<std::size_t>(at - payload));
    return static_cast<std::size_t>(at - frame);
}

}  // namespace posthaste::routing
