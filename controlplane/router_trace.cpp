// SPDX-License-Identifier: BSD-3-Clause
// The TraceHost of the running router.
#include <chrono>

#include "controlplane/router.h"
#include "dataplane/trace/recording.h"

namespace posthaste::controlplane {

namespace {

class LiveTraceHost final : public TraceHost {
  public:
    explicit LiveTraceHost(Router& router) : router_(router) {}

    std::string name() const override { return cluster_node(router_.config); }

    unsigned workers() const override { return router_.config.dataplane.workers; }

    std::uint16_t largest_mtu() const override { return router_.plan.mtu; }

    std::vector<std::string> ports() const override {
        std::vector<std::string> names;
        for (const PortConfig& port : router_.config.ports) {
            names.push_back(port.name);
        }
        return names;
    }

    std::string router_name(std::uint16_t router) const override {
        const auto& slots = router_.router_table->routers();
        return router < slots.size() && slots[router].used ? slots[router].config.name
                                                           : "(removed)";
    }

    std::uint64_t now_ms() const override { return router_.now_ms(); }

    std::uint64_t nanoseconds(std::uint64_t cycles) const override {
        constexpr std::uint64_t kNsPerMs = 1'000'000;
        const std::uint64_t per_ms = router_.clock.cycles_per_ms;
        return cycles / per_ms * kNsPerMs + cycles % per_ms * kNsPerMs / per_ms;
    }

    // Counts back from now, since the TSC drifts against the wall clock.
    std::uint64_t time_of(const dataplane::FrameRecord& record) const override {
        const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
        return static_cast<std::uint64_t>(now.count()) - nanoseconds(dataplane::age_of(record));
    }

    std::vector<std::string> peers() const override {
        std::vector<std::string> names;
        if (router_.cluster == nullptr) {
            return names;
        }
        for (const RouterMember& member : router_.cluster->routers()) {
            if (member.membership == gossip::claims::Membership::alive &&
                member.id != router_.cluster->self()) {
                names.push_back(member.name);
            }
        }
        return names;
    }

    void send(const Message& message) override {
        if (router_.cluster != nullptr) {
            router_.cluster->membership().send_direct(message.first, message.second);
        }
    }

    std::vector<Message> receive() override {
        return router_.cluster == nullptr ? std::vector<Message>()
                                          : router_.cluster->membership().take_direct();
    }

  private:
    Router& router_;
};

}  // namespace

std::unique_ptr<TraceHost> Router::make_trace_host() {
    return std::make_unique<LiveTraceHost>(*this);
}

}  // namespace posthaste::controlplane
