// SPDX-License-Identifier: BSD-3-Clause
// CapabilityNames: finds the capability of a recorded frame that does not name it. A message to a
// capability usually has only its id, and an answer has nothing. Control thread only.
#pragma once

#include <array>
#include <map>
#include <string>

#include "controlplane/command/protocol.h"
#include "controlplane/trace/trace_host.h"
#include "dataplane/trace/recording.h"

namespace posthaste::controlplane {

class CapabilityNames {
  public:
    static constexpr std::size_t kRequestsMax = 2'048;  // in each of two generations

    // Both must outlive the object.
    CapabilityNames(const TraceHost& host, const dataplane::FrameFilter& filter)
        : host_(host), filter_(filter) {}

    // The name of the capability whose id is the destination; null: the frame goes to an agent, or
    // neither an offer nor the filter has the name.
    [[nodiscard]] Json addressed(const dataplane::RecordedFrame& frame) const;

    // Sets the capability in a result of describe_frame(): `addressed` if that is known, and for an
    // answer that of its request, if this object has seen the request.
    void complete(Json& frame, const Json& addressed);

  private:
    const TraceHost& host_;
    const dataplane::FrameFilter& filter_;
    std::array<std::map<std::string, Json>, 2> requests_;  // their capabilities; the older first
};

}  // namespace posthaste::controlplane
