// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/trace/trace_module.h"

#include <array>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "controlplane/access/access_text.h"
#include "controlplane/core/module_interface.h"
#include "controlplane/trace/trace_commands.h"
#include "dataplane/trace/recording.h"
#include "routing/access/access_table.h"
#include "routing/policy/policy_set.h"

namespace posthaste::controlplane {

namespace {

class LiveTraceHost final : public TraceHost {
  public:
    explicit LiveTraceHost(const TraceModule::Parts& parts) : parts_(parts) {}

    std::string name() const override { return cluster_node(parts_.config); }

    unsigned workers() const override { return parts_.config.dataplane.workers; }

    std::uint16_t largest_mtu() const override { return parts_.plan.mtu; }

    std::vector<std::string> ports() const override {
        std::vector<std::string> names;
        for (const PortConfig& port : parts_.config.ports) {
            names.push_back(port.name);
        }
        return names;
    }

    std::string router_name(std::uint16_t router) const override {
        const auto& slots = parts_.router_table.routers();
        return router < slots.size() && slots[router].used ? slots[router].config.name
                                                           : "(removed)";
    }

    std::string capability_name(const routing::AgentId& id) const override {
        const std::uint32_t offer = parts_.offers.find(id);
        return offer == 0 ? "" : parts_.offers.at(offer).text;
    }

    std::string access_text(const dataplane::AccessNote& note) const override {
        const auto& access = parts_.publisher.state().access;
        return access == nullptr ? "the rules were removed since" : text_of(note, access->rules());
    }

    std::string policy_text(const dataplane::FrameRecord& record) const override {
        const routing::PolicySet* const set = parts_.publisher.state().policies.get();
        if (set != record.policies || record.policy_rule >= set->rule_count()) {
            return "the policies were replaced since";
        }
        const std::size_t rank = set->policy_of(record.policy_rule);
        const routing::Policy& policy = set->policies()[rank];
        const routing::PolicyRule& rule = policy.rules[record.policy_rule - set->first_rule(rank)];
        return "[policy " + policy.name + "] " + rule.expression.text + " (" + rule.where + ")" +
               (policy.enforce ? "" : ", with enforce = no");
    }

    const routing::RateLimits* rate_limits() const override {
        return parts_.publisher.state().rate_limits.get();
    }

    std::uint64_t now_ms() const override { return parts_.clock.now_ms(); }

    std::uint64_t nanoseconds(std::uint64_t cycles) const override {
        constexpr std::uint64_t kNsPerMs = 1'000'000;
        const std::uint64_t per_ms = parts_.clock.coarse().cycles_per_ms;
        return cycles / per_ms * kNsPerMs + cycles % per_ms * kNsPerMs / per_ms;
    }

    // Counts back from now, since the TSC drifts against the wall clock.
    std::uint64_t time_of(const dataplane::FrameRecord& record) const override {
        const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
        return static_cast<std::uint64_t>(now.count()) - nanoseconds(dataplane::age_of(record));
    }

    std::vector<std::string> peers() const override {
        std::vector<std::string> names;
        if (parts_.cluster == nullptr) {
            return names;
        }
        for (const RouterMember& member : parts_.cluster->routers()) {
            if (member.membership == gossip::claims::Membership::alive &&
                member.id != parts_.cluster->self()) {
                names.push_back(member.name);
            }
        }
        return names;
    }

    void send(const Message& message) override {
        if (parts_.cluster != nullptr) {
            parts_.cluster->membership().send_direct(message.first, message.second);
        }
    }

    std::vector<Message> receive() override {
        return parts_.cluster == nullptr ? std::vector<Message>()
                                         : parts_.cluster->take_direct('{');  // JSON
    }

  private:
    TraceModule::Parts parts_;
};

constexpr std::array kTraceCommands{
    Command{"capture",
            Access::change,
            {},
            kCaptureOptions,
            "Capture frames in pcapng format, including drop reasons.",
            call<TraceModule>([](TraceModule& module, const Arguments& a) {
                return begin_capture(module.tracing(), a);
            })},
    Command{"trace",
            Access::change,
            {},
            kTraceOptions,
            "Show the next frames with the verdict of each stage.",
            call<TraceModule>([](TraceModule& module, const Arguments& a) {
                return begin_trace(module.tracing(), a);
            })},
};

}  // namespace

const ModuleInterface TraceModule::kInterface{.commands = kTraceCommands};

TraceModule::TraceModule(const Parts& parts)
    : parts_(parts), tracing_(std::make_unique<LiveTraceHost>(parts)) {}

bool TraceModule::poll(Phase /*phase*/, std::uint64_t /*now_ms*/) {
    parts_.publisher.invalidate_if(tracing_.turn());
    return false;
}

void TraceModule::contribute(dataplane::ForwardingState& state) const {
    state.recordings = tracing_.recordings();
}

}  // namespace posthaste::controlplane
