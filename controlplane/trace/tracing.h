// SPDX-License-Identifier: BSD-3-Clause
// Tracing: all traces and captures that run on this router, for its operators and for other
// routers. It outlives the streams that use it. Control thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "controlplane/trace/trace_host.h"

namespace posthaste::dataplane {
class Recording;
struct RecordingOptions;
}  // namespace posthaste::dataplane

namespace posthaste::controlplane {

class RemoteHops;
struct TraceMessage;

class Tracing {
  public:
    using Recordings = std::vector<std::shared_ptr<dataplane::Recording>>;

    static constexpr unsigned kOwnMax = 4;            // recordings for operators of this router
    static constexpr unsigned kWatchersMax = 4;       // recordings for other routers
    static constexpr std::uint64_t kWatchMs = 3'000;  // until one of these ends, unless renewed

    explicit Tracing(std::unique_ptr<TraceHost> host) : host_(std::move(host)) {}

    // Exchanges messages with other routers. True: recordings() must be published.
    [[nodiscard]] bool turn();

    [[nodiscard]] const Recordings& recordings() const noexcept { return recordings_; }

    // Call it when the workers have recordings().
    void note_published() noexcept { changed_ = false; }

    [[nodiscard]] bool is_published() const noexcept { return !changed_; }

    // Whether rings must be read, or messages be sent.
    [[nodiscard]] bool is_active() const noexcept {
        return own_ > 0 || !watchers_.empty() || !outbox_.empty();
    }

    // For streams. Each takes one of kOwnMax places, and starts one recording.
    [[nodiscard]] const TraceHost& host() const noexcept { return *host_; }

    [[nodiscard]] unsigned own() const noexcept { return own_; }

    [[nodiscard]] bool has_place() const noexcept { return own_ < kOwnMax; }

    void take_place() noexcept { ++own_; }

    void free_place() noexcept { --own_; }

    [[nodiscard]] std::shared_ptr<dataplane::Recording> start(
        const dataplane::RecordingOptions& options);
    void stop(const std::shared_ptr<dataplane::Recording>& recording);

    // For RemoteHops. Returns the number of the trace; `hops` gets the messages with that number.
    [[nodiscard]] std::uint64_t listen(RemoteHops& hops);

    void forget(std::uint64_t trace) { listeners_.erase(trace); }

    // The message is lost if too many wait.
    void send(const std::string& router, const TraceMessage& message);

  private:
    using WatcherKey = std::pair<std::string, std::uint64_t>;  // router and number of its trace

    struct Watcher {
        std::shared_ptr<dataplane::Recording> recording;
        std::uint64_t until_ms = 0;
    };

    void receive(const std::string& router, const TraceMessage& message);
    void watch(const std::string& router, const TraceMessage& message);
    void report(const WatcherKey& to, dataplane::Recording& recording);

    std::unique_ptr<TraceHost> host_;
    Recordings recordings_;
    std::map<WatcherKey, Watcher> watchers_;
    std::map<std::uint64_t, RemoteHops*> listeners_;
    std::deque<TraceHost::Message> outbox_;
    unsigned own_ = 0;
    bool changed_ = false;
};

}  // namespace posthaste::controlplane
