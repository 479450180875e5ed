// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/trace/frame_stream.h"

#include "controlplane/trace/frame_report.h"

namespace posthaste::controlplane {

namespace {

constexpr std::uint64_t kEmptyAnswerMs = 200;
constexpr std::size_t kTracedWaitingMax = 2'048;
// Few, since a session takes several answers in one turn of the control thread.
constexpr std::size_t kTracedPerAnswer = 2;
constexpr std::size_t kCapturedPerAnswer = 16;

}  // namespace

FrameStream::FrameStream(Tracing& tracing,
                         Kind kind,
                         const dataplane::RecordingOptions& options,
                         unsigned seconds)
    : tracing_(tracing),
      options_(options),
      seconds_(seconds),
      asked_ms_(tracing.host().now_ms()),
      names_(tracing.host(), options_.filter) {
    tracing_.take_place();
    if (kind == Kind::trace) {
        remote_.emplace(tracing, options.filter);
    }
}

FrameStream::~FrameStream() {
    tracing_.stop(recording_);
    tracing_.free_place();
}

std::optional<StreamingReply::Answer> FrameStream::next() {
    const std::uint64_t now_ms = tracing_.host().now_ms();
    if (remote_) {
        remote_->renew();
    }
    if (!started_ms_) {
        return start(now_ms);
    }
    const bool time_is_over = seconds_ != 0 && now_ms - *started_ms_ >= seconds_ * 1'000ULL;
    if (time_is_over) {
        tracing_.stop(recording_);
    }
    Json frames = remote_ ? take_traced(now_ms) : take_captured();
    given_ += std::ssize(frames);
    const bool last =
        given_ == options_.count || (time_is_over && waiting_.empty() && !recording_->front());
    if (frames.empty() && !last && now_ms - answered_ms_ < kEmptyAnswerMs) {
        return std::nullopt;
    }
    answered_ms_ = now_ms;
    return Answer{Json{{"frames", std::move(frames)}, {"lost", recording_->lost()}}, last};
}

// Other routers start first, so that they see the first frame of the trace.
std::optional<StreamingReply::Answer> FrameStream::start(std::uint64_t now_ms) {
    const auto silent = remote_ ? remote_->silent() : std::vector<std::string>();
    if (recording_ == nullptr && (silent.empty() || now_ms - asked_ms_ >= RemoteHops::kWaitMs)) {
        recording_ = tracing_.start(options_);
    }
    if (recording_ == nullptr || !tracing_.is_published()) {
        return std::nullopt;
    }
    started_ms_ = answered_ms_ = now_ms;
    return Answer{Json{{"router", tracing_.host().name()},
                       {"ports", tracing_.host().ports()},
                       {"frame_bytes", options_.frame_bytes},
                       {"silent", silent}},
                  false};
}

Json FrameStream::take_traced(std::uint64_t now_ms) {
    for (std::size_t i = 0; i < kTracedPerAnswer && waiting_.size() < kTracedWaitingMax; ++i) {
        const auto recorded = recording_->front();
        if (!recorded) {
            break;
        }
        Json frame = describe_frame(*recorded);
        names_.complete(frame, names_.addressed(*recorded));
        frame["hops"].push_back(describe_hop(*recorded, tracing_.host()));
        recording_->pop(*recorded);
        const bool waits = frame["flagged"].get<bool>() && remote_->has_routers();
        waiting_.push_back({now_ms + (waits ? RemoteHops::kWaitMs : 0), std::move(frame)});
    }
    Json frames = Json::array();
    while (frames.size() < kTracedPerAnswer && !waiting_.empty() &&
           waiting_.front().due_ms <= now_ms) {
        Json& frame = waiting_.front().frame;
        if (frame["flagged"].get<bool>()) {
            remote_->complete(frame);
        }
        frames.push_back(std::move(frame));
        waiting_.pop_front();
    }
    return frames;
}

Json FrameStream::take_captured() {
    Json frames = Json::array();
    while (frames.size() < kCapturedPerAnswer) {
        const auto recorded = recording_->front();
        if (!recorded) {
            break;
        }
        frames.push_back(describe_captured(*recorded, tracing_.host()));
        frames.back()["capability"] = names_.addressed(*recorded);
        recording_->pop(*recorded);
    }
    return frames;
}

}  // namespace posthaste::controlplane
