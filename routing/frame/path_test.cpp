// SPDX-License-Identifier: BSD-3-Clause
#include "routing/frame/path_test.h"

#include <algorithm>

#include "routing/frame/own_frame.h"

namespace posthaste::routing {

std::vector<std::uint8_t> write_path_test(const Hop& hop, const PathTest& test) {
    const std::size_t headers =
        outer_bytes(hop.destination_ip.family, false) - 14 + kHeaderBytesMin;
    const std::vector<std::uint8_t> padding(std::max<std::size_t>(test.ip_bytes, headers) -
                                            headers);
    WireHeader header{};
    header.type = static_cast<std::uint8_t>(Type::path_test);
    header.destination = kRouterId;
    header.conversation = test.session;
    header.message = test.number;
    return write_own_frame(hop, header, padding);
}

}  // namespace posthaste::routing
