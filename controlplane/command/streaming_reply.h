// SPDX-License-Identifier: BSD-3-Clause
// StreamingReply: a command that takes time or has several answers.
//
// The session calls next() in every turn and serves no other request meanwhile. The session owns
// the object and destroys it at its end. Control thread only.
#pragma once

#include <memory>
#include <optional>

#include "controlplane/command/outcome.h"

namespace posthaste::controlplane {

class StreamingReply {
  public:
    struct Answer {
        Outcome outcome;
        bool last = true;
    };

    StreamingReply() = default;
    StreamingReply(const StreamingReply&) = delete;
    StreamingReply& operator=(const StreamingReply&) = delete;
    virtual ~StreamingReply() = default;

    // The next answer; nullopt: there is none yet. Returns at once. Not called again after the
    // last answer.
    [[nodiscard]] virtual std::optional<Answer> next() = 0;
    // True: it runs until the next request or the end of the connection. False: it ends by
    // itself within kOngoingMsMax, or before the patience of the caller ends.
    [[nodiscard]] virtual bool is_endless() const = 0;

    // True: next() waits for nothing, so the next turn should follow at once.
    [[nodiscard]] virtual bool has_work() const { return false; }

    // True: a client that does not read keeps its connection. The reply tells it what it missed.
    [[nodiscard]] virtual bool waits_for_reader() const { return false; }
};

// The result of a command: its answer, or a StreamingReply that will have the answers.
struct Reply {
    Outcome outcome{Json()};
    std::unique_ptr<StreamingReply> ongoing{};  // if set, `outcome` has no meaning
};

}  // namespace posthaste::controlplane
