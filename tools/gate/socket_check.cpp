// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/socket_check.h"

#include <utility>

namespace posthaste::gate {

namespace {

bool is_for_sender_of(FrameBytes response, FrameBytes request) {
    return !request.empty() && header_of(response).destination == header_of(request).source &&
           header_of(response).conversation == header_of(request).conversation;
}

}  // namespace

// A held register must not follow a newer one of its agent, so an abandoned check discards them.
bool SocketCheck::blocks(FrameBytes request, link::Time now) {
    if (pending_.empty() || header_of(request).source == header_of(pending_).source) {
        return false;
    }
    if (now - began_at_ < kPatience) {
        return true;
    }
    *this = {};
    return false;
}

bool SocketCheck::hold(FrameBytes request) {
    if (held_.size() + request.size() > kHeldBytesMax) {
        return false;
    }
    held_.append_range(request);
    return true;
}

void SocketCheck::begin(FrameBytes request, link::Time now) {
    if (pending_.empty()) {
        began_at_ = now;
    }
    pending_.assign_range(request);
}

bool SocketCheck::is_refused_by(FrameBytes conflict) const {
    return is_for_sender_of(conflict, pending_);
}

void SocketCheck::follow(FrameBytes response) {
    if (is_for_sender_of(response, pending_) &&
        (acknowledges(response, routing::Type::register_agent) ||
         header_of(response).message == header_of(pending_).message)) {
        end();
    }
}

std::vector<std::uint8_t> SocketCheck::release() {
    return pending_.empty() ? std::exchange(held_, {}) : std::vector<std::uint8_t>();
}

}  // namespace posthaste::gate
