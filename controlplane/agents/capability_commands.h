// SPDX-License-Identifier: BSD-3-Clause
// CapabilityCommands: the commands and metrics about capabilities. Control thread only.
#pragma once

#include <string>

#include "controlplane/agents/capabilities.h"
#include "controlplane/agents/patterns.h"
#include "controlplane/agents/stats_module.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/module.h"
#include "controlplane/core/workers.h"

namespace posthaste::controlplane {

class CapabilityCommands final : public Module {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        const routing::Fib& fib;
        const routing::Rib& rib;
        const Workers& workers;
        Capabilities& capabilities;
        const Patterns& patterns;
        const StatsModule& stats;
    };

    static const ModuleInterface kInterface;

    explicit CapabilityCommands(const Parts& parts) : parts_(parts) {}

    void report(Json& snapshot) override;

    // {capabilities: [{capability: name or pattern, kind: "name"|"glob"|"regex", providers,
    // available, available_here: local ones of these, bytes, matching: null (a
    // name)|"compiling"|"ready"|"failed" (the pattern matches nothing)}], next, names,
    // names_max, patterns, patterns_max, providers: sum over all agents, providers_max, sets,
    // sets_max, bytes: of all sets, changes, published, waiting: sets with unpublished changes,
    // delayed: turns that left work over, lag_ms_worst, selection_cache: {tables, built,
    // invalidated: by a change of the set or of a route, evicted},
    //
    // frames: {chosen: {STRATEGY: anycast frames}, to_all: multicast frames with a recipient,
    // copies: made for these, no_provider, failovers: the chosen agent was gone and another one
    // was taken, conversations_kept, conversations_remembered: flow cache hits, names: frames
    // with a capability name, names_hashed: names that were not in the cache of checked names},
    //
    // matching: {matched, unmatched, no_room: lookups of names that no agent offers, nameless:
    // messages to an unknown id without a name, regexes_tried, regexes_refused, builds_failed,
    // patterns_failed: patterns that match nothing now, per_name_max: most patterns that count
    // for one name, names_cut: lookups that found more patterns, databases, bytes: of these}}
    //
    // Each row also has RequestStats::add_columns(), for the local providers. Names with their own
    // metrics come first, including listed ones that nobody offers.
    //
    // Changes between two pages may hide or repeat a row.
    [[nodiscard]] Outcome show_capabilities(const Page& page);

    // {capability, id, by: "name"|"pattern", providers: [{agent, router: null (this one)|name,
    // state, priority, weight, load_per_mille, queue_depth, name: of a local agent, and
    // RequestStats::add_columns()}], total: in any state, available, next}
    //
    // Lists the available providers, or all with `all`: local ones first, then by falling
    // priority. `name` may be the text of an offered pattern. not_found: no agent offers the
    // capability.
    [[nodiscard]] Outcome show_capability(const std::string& name, const Page& page, bool all);

  private:
    Parts parts_;
};

}  // namespace posthaste::controlplane
