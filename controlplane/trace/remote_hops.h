// SPDX-License-Identifier: BSD-3-Clause
// RemoteHops: the part of one trace that runs on other routers. It asks them to report frames with
// the trace flag, and keeps their latest reports. Control thread only.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "controlplane/trace/trace_message.h"
#include "controlplane/trace/tracing.h"
#include "dataplane/trace/frame_filter.h"

namespace posthaste::controlplane {

class RemoteHops {
  public:
    // So long a trace waits for other routers: at its start, and for the reports of each frame.
    static constexpr std::uint64_t kWaitMs = 300;

    RemoteHops(Tracing& tracing, const dataplane::FrameFilter& filter);
    ~RemoteHops();
    RemoteHops(const RemoteHops&) = delete;
    RemoteHops& operator=(const RemoteHops&) = delete;

    // Asks the routers, if that is due.
    void renew();
    void receive(const std::string& router, const TraceMessage& message);

    [[nodiscard]] bool has_routers() const noexcept { return !watching_.empty(); }

    // Routers that were asked and have never answered.
    [[nodiscard]] std::vector<std::string> silent() const;
    // Moves the reports about a frame into its `hops`, in the order of its path.
    void complete(Json& frame);

  private:
    Tracing& tracing_;
    TraceMessage request_;
    std::uint64_t renew_at_ms_ = 0;
    std::vector<std::string> asked_;
    std::set<std::string> watching_;
    // By frame_identity(). When the second is full, it replaces the first.
    std::array<std::multimap<std::string, Json>, 2> reports_;
};

}  // namespace posthaste::controlplane
