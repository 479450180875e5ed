// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/path_tests.h"

#include "dataplane/burst/path_replies.h"
#include "dataplane/stages/answer.h"
#include "dataplane/stages/segments.h"

namespace posthaste::dataplane {

void answer_path_tests(Burst& burst, std::span<TxBacklog> tx) noexcept {
    for (const unsigned lane : burst.live& burst.path_tests) {
        answer_request(burst, lane, routing::Type::path_reply, tx[burst.ingress]);
    }
}

void note_path_replies(const Burst& burst, const ForwardingState& forwarding) noexcept {
    for (const unsigned lane : burst.punted) {
        if (burst.punt_class[lane] != PuntClass::path_reply || forwarding.path_replies == nullptr) {
            continue;
        }
        const auto& header = *reinterpret_cast<const routing::WireHeader*>(
            first_segment(burst.frame[lane]).data() + burst.view[lane].message);
        if (header.type == static_cast<std::uint8_t>(routing::Type::path_reply)) {
            forwarding.path_replies->note(header.conversation,
                                          {header.message, header.performative != 0});
        }
    }
}

}  // namespace posthaste::dataplane
