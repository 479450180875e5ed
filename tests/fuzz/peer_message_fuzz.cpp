// SPDX-License-Identifier: BSD-3-Clause
// Any bytes as a message of another router. Holds: what was read can be written, and is then read
// as a message of the same kind.
#include <cstddef>
#include <cstdint>

#include "controlplane/peers/peer_message.h"
#include "routing/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace posthaste::controlplane;
    if (const auto message = decode_peer_message({reinterpret_cast<const char*>(data), size})) {
        const auto again = decode_peer_message(encode_peer_message(*message));
        CHECK(again.has_value() && again->index() == message->index());
    }
    return 0;
}
