// SPDX-License-Identifier: BSD-3-Clause
// SessionReview: after a change of the identity rules, walks over the agents in slices. It ends the
// session keys of those that the change concerns, so that they register again. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "controlplane/identity/authenticator.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class SessionReview {
  public:
    // Both must outlive the object.
    SessionReview(routing::Rib& rib, const Authenticator& authenticator)
        : rib_(rib), authenticator_(authenticator) {}

    // Also while a review runs.
    void begin() noexcept { bucket_ = 0; }

    // True: there is more to do.
    bool turn() {
        constexpr std::size_t kBucketsPerTurn = 256;
        const routing::Rib::Agents& agents = rib_.agents();
        for (std::size_t left = kBucketsPerTurn; left > 0 && bucket_; --left) {
            for (auto at = agents.begin(*bucket_); at != agents.end(*bucket_); ++at) {
                if (authenticator_.must_register_again(at->second)) {
                    rib_.end_session_key(at->first);
                    ++ended_;
                }
            }
            bucket_ =
                *bucket_ + 1 < agents.bucket_count() ? std::optional(*bucket_ + 1) : std::nullopt;
        }
        return bucket_.has_value();
    }

    // Since the start.
    [[nodiscard]] std::uint64_t ended() const noexcept { return ended_; }

  private:
    routing::Rib& rib_;
    const Authenticator& authenticator_;
    std::optional<std::size_t> bucket_;  // the next one; nullopt: no review runs
    std::uint64_t ended_ = 0;
};

}  // namespace posthaste::controlplane
