// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/trace/tracing.h"

#include <algorithm>

#include "controlplane/trace/frame_report.h"
#include "controlplane/trace/remote_hops.h"
#include "controlplane/trace/trace_message.h"
#include "routing/lookup/key_hash.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kTraceOutboxMax = 8'192;
constexpr unsigned kTraceMessagesPerTurn = 16;
constexpr unsigned kHopsPerTurn = 4;  // for each watcher

static_assert(Tracing::kOwnMax + Tracing::kWatchersMax <= dataplane::kRecordingsMax);

}  // namespace

bool Tracing::turn() {
    for (const auto& [router, text] : host_->receive()) {
        if (const auto message = TraceMessage::decode(text)) {
            receive(router, *message);
        }
    }
    for (auto at = watchers_.begin(); at != watchers_.end();) {
        if (host_->now_ms() >= at->second.until_ms) {
            stop(at->second.recording);
            at = watchers_.erase(at);
        } else {
            report(at->first, *at->second.recording);
            ++at;
        }
    }
    changed_ |= std::erase_if(recordings_, [](const auto& one) { return !one->is_open(); }) > 0;
    // `watching` must not leave before the workers have the recording.
    for (unsigned i = 0; i < kTraceMessagesPerTurn && !changed_ && !outbox_.empty(); ++i) {
        host_->send(outbox_.front());
        outbox_.pop_front();
    }
    return changed_;
}

std::shared_ptr<dataplane::Recording> Tracing::start(const dataplane::RecordingOptions& options) {
    changed_ = true;
    return recordings_.emplace_back(std::make_shared<dataplane::Recording>(options));
}

void Tracing::stop(const std::shared_ptr<dataplane::Recording>& recording) {
    changed_ |= std::erase(recordings_, recording) > 0;
}

std::uint64_t Tracing::listen(RemoteHops& hops) {
    // Random, since other routers may still watch for a trace from before a restart.
    const std::uint64_t trace = routing::KeyHash::random_key().words[0];
    listeners_[trace] = &hops;
    return trace;
}

void Tracing::send(const std::string& router, const TraceMessage& message) {
    if (outbox_.size() < kTraceOutboxMax) {
        outbox_.emplace_back(router, message.encode());
    }
}

void Tracing::receive(const std::string& router, const TraceMessage& message) {
    if (message.kind == TraceMessage::Kind::watch) {
        watch(router, message);
    } else if (message.kind == TraceMessage::Kind::stop) {
        if (const auto watcher = watchers_.extract({router, message.trace})) {
            stop(watcher.mapped().recording);
        }
    } else if (const auto at = listeners_.find(message.trace); at != listeners_.end()) {
        at->second->receive(router, message);
    }
}

void Tracing::watch(const std::string& router, const TraceMessage& message) {
    const WatcherKey key{router, message.trace};
    if (!watchers_.contains(key)) {
        if (watchers_.size() == kWatchersMax) {
            return;  // the other router tells its operator that this one takes no part
        }
        const auto rate =
            static_cast<std::uint32_t>(std::clamp<std::uint64_t>(message.rate, 1, kTraceRate));
        dataplane::FrameFilter filter{
            .agent = message.agent, .capability = message.capability, .flagged = true};
        if (routing::is_capability_name(message.capability_name)) {
            filter.set_capability(message.capability_name);
        }
        watchers_[key].recording = start({.filter = filter,
                                          .workers = host_->workers(),
                                          .frame_bytes = kTraceFrameBytes,
                                          .slots = rate,
                                          .rate = rate,
                                          .through_stages = true});
    }
    watchers_[key].until_ms = host_->now_ms() + kWatchMs;
    send(router, {.kind = TraceMessage::Kind::watching, .trace = message.trace});
}

void Tracing::report(const WatcherKey& to, dataplane::Recording& recording) {
    for (unsigned i = 0; i < kHopsPerTurn; ++i) {
        const auto frame = recording.front();
        if (!frame) {
            return;
        }
        send(to.first,
             {.kind = TraceMessage::Kind::hop,
              .trace = to.second,
              .frame = frame_identity(describe_frame(*frame)),
              .hop = describe_hop(*frame, *host_)});
        recording.pop(*frame);
    }
}

}  // namespace posthaste::controlplane
