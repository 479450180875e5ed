// SPDX-License-Identifier: BSD-3-Clause
// Any bytes as a train of datagrams, for the router's socket port and for the client.
//
// Input: the length of each datagram (2 bytes), then the train. Holds: both find the same frames;
// these lie in their datagram, one behind the other; a datagram without the mark is one frame.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "routing/base/check.h"
#include "routing/frame/shared_datagram.h"

extern "C" {
#include "tools/client/c/frames/cutting.h"
}

using namespace posthaste::routing;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size <= 2) {
        return 0;
    }
    const std::size_t each = std::max(data[0] << 8 | data[1], 1);
    const std::span train(data + 2, size - 2);
    datagrams of_client = datagrams_of(train.data(), train.size(), each);
    for (std::size_t begin = 0; begin < train.size(); begin += each) {
        const std::span given = train.subspan(begin, std::min(each, train.size() - begin));
        std::vector datagram(given.begin(), given.end());  // so that a read beyond it is seen
        const bool is_shared = take_shared_mark(datagram);
        CHECK(is_shared != std::ranges::equal(datagram, given));
        for (std::size_t at = 0; at < datagram.size();) {
            const std::span rest = std::span(datagram).subspan(at);
            const FramePlace place =
                is_shared ? first_frame_in(rest) : FramePlace{rest.size(), rest.size()};
            CHECK(place.bytes > 0 && place.bytes <= place.next && place.next <= rest.size());
            CHECK(place.bytes >= kHeaderBytesMin || place.next == rest.size());
            const std::uint8_t* frame = nullptr;
            CHECK(has_frames(&of_client) && next_frame(&of_client, &frame) == place.bytes);
            CHECK(frame == &given[at]);
            at += place.next;
        }
    }
    CHECK(!has_frames(&of_client));
    return 0;
}
