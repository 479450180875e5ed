// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/trace/remote_hops.h"

#include <algorithm>

#include "controlplane/trace/frame_report.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kHopReportsMax = 2'048;  // in each of the two maps
constexpr std::size_t kHopsOfFrameMax = 64;
constexpr std::uint64_t kClusterHopRate = 4'000;  // a second; the routers get equal shares

// Whether a report continues the path whose first entry is the hop at this router. A message that
// is sent again has the same ids, so each of its frames takes only one report of a kind.
bool belongs_to_path(const Json& report, const Json& hops) {
    const bool is_earlier = report["hop_limit"] > hops[0]["hop_limit"];
    return (is_earlier || hops[0]["verdict"] == "forwarded") &&
           std::ranges::none_of(hops, [&report](const Json& hop) {
               return hop["router"] == report["router"] && hop["origin"] == report["origin"] &&
                      hop["hop_limit"] == report["hop_limit"];
           });
}

}  // namespace

RemoteHops::RemoteHops(Tracing& tracing, const dataplane::FrameFilter& filter)
    : tracing_(tracing),
      request_{.trace = tracing.listen(*this),
               .agent = filter.agent,
               .capability = filter.capability,
               .capability_name = filter.capability_name.data()} {}

RemoteHops::~RemoteHops() {
    tracing_.forget(request_.trace);
    for (const std::string& router : asked_) {
        tracing_.send(router, {.kind = TraceMessage::Kind::stop, .trace = request_.trace});
    }
}

void RemoteHops::renew() {
    if (tracing_.host().now_ms() < renew_at_ms_) {
        return;
    }
    renew_at_ms_ = tracing_.host().now_ms() + Tracing::kWatchMs / 3;
    asked_ = tracing_.host().peers();
    request_.rate = kClusterHopRate / std::max<std::size_t>(asked_.size(), 1);
    for (const std::string& router : asked_) {
        tracing_.send(router, request_);
    }
}

void RemoteHops::receive(const std::string& router, const TraceMessage& message) {
    watching_.insert(router);
    if (message.kind != TraceMessage::Kind::hop) {
        return;
    }
    if (reports_[1].size() == kHopReportsMax) {
        reports_[0] = std::exchange(reports_[1], {});
    }
    reports_[1].emplace(message.frame, message.hop);
}

std::vector<std::string> RemoteHops::silent() const {
    std::vector<std::string> routers = asked_;
    std::erase_if(routers, [this](const std::string& name) { return watching_.contains(name); });
    return routers;
}

void RemoteHops::complete(Json& frame) {
    const std::string identity = frame_identity(frame);
    Json& hops = frame["hops"];
    for (auto& reports : reports_) {
        auto [at, end] = reports.equal_range(identity);
        for (std::size_t seen = 0; at != end && seen < kHopsOfFrameMax; ++seen) {
            if (belongs_to_path(at->second, hops)) {
                hops.push_back(std::move(at->second));
                at = reports.erase(at);
            } else {
                ++at;
            }
        }
    }
    // The hop limit gives the order even if the clocks of the routers differ.
    std::stable_sort(hops.begin(), hops.end(), [](const Json& a, const Json& b) {
        return a["hop_limit"] > b["hop_limit"];
    });
}

}  // namespace posthaste::controlplane
