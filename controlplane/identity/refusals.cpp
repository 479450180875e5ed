// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/refusals.h"

#include <algorithm>
#include <functional>

namespace posthaste::controlplane {

routing::RefusalCause cause_of(const routing::RibError& error) noexcept {
    using routing::ErrorCode;
    using routing::RefusalCause;
    if (error.cause != RefusalCause::other) {
        return error.cause;
    }
    switch (error.code) {
        case ErrorCode::unknown_agent:
            return RefusalCause::not_registered;
        case ErrorCode::superseded:
            return RefusalCause::superseded;
        case ErrorCode::malformed:
        case ErrorCode::too_large:
            return RefusalCause::malformed;
        case ErrorCode::rate_limited:
            return RefusalCause::rate_limited;
        case ErrorCode::overloaded:
            return RefusalCause::overloaded;
        case ErrorCode::draining:
            return RefusalCause::draining;
        default:
            return RefusalCause::other;
    }
}

void Refusals::note(RefusedRequest refused) {
    const auto cause = static_cast<std::size_t>(refused.cause);
    ++counts_[cause];
    refused.text.resize(std::min(refused.text.size(), kTextBytesMax));
    std::ranges::replace_if(
        refused.text, [](char c) { return c < ' ' || c > '~'; }, '?');
    if (new_.size() < kNewMax) {
        new_.push_back(refused);
    }
    std::deque<RefusedRequest>& kept = kept_[cause];
    const auto earlier = std::ranges::find_if(kept, [&refused](const RefusedRequest& other) {
        return other.agent == refused.agent && other.from == refused.from;
    });
    if (earlier != kept.end()) {
        refused.times += earlier->times;
        refused.was_registered |= earlier->was_registered;
        kept.erase(earlier);
    } else if (kept.size() == kKeptPerCause) {
        kept.pop_front();
    }
    kept.push_back(std::move(refused));
}

std::vector<const RefusedRequest*> Refusals::latest() const {
    std::vector<const RefusedRequest*> all;
    for (const std::deque<RefusedRequest>& kept : kept_) {
        for (auto refused = kept.rbegin(); refused != kept.rend(); ++refused) {
            all.push_back(&*refused);
        }
    }
    std::ranges::stable_sort(all, std::ranges::greater{}, &RefusedRequest::at_ms);
    return all;
}

}  // namespace posthaste::controlplane
