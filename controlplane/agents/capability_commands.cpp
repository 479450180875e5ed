// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/capability_commands.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "controlplane/command/list_cursor.h"
#include "controlplane/command/parameters.h"
#include "controlplane/command/sliced_reply.h"
#include "controlplane/core/module_interface.h"
#include "routing/capability/capability_name.h"

namespace posthaste::controlplane {

namespace {

using routing::AgentState;
using routing::OfferNames;
using routing::Provider;
using routing::ProviderSet;

std::string_view state_name(AgentState state) noexcept {
    return state == AgentState::running    ? "running"
           : state == AgentState::draining ? "draining"
                                           : "stopped";
}

// Counters of frames to capabilities, summed over all workers.
Json frames_of(const CapabilityCommands::Parts& parts) {
    const auto sum = [&parts](auto&& counter_of) {
        std::uint64_t total = 0;
        for (const auto& worker : parts.workers) {
            total += counter_of(worker->counters().capability).read();
        }
        return total;
    };
    using Counters = dataplane::CapabilityCounters;
    const auto total = [&sum](routing::Counter Counters::*counter) {
        return sum([counter](const Counters& counters) -> auto& { return counters.*counter; });
    };
    Json chosen = Json::object();
    for (std::size_t strategy = 0; strategy < routing::kStrategyNames.size(); ++strategy) {
        chosen[std::string(routing::kStrategyNames[strategy])] =
            sum([strategy](const Counters& counters) -> auto& {
                return counters.chosen[strategy];
            });
    }
    return Json{{"chosen", std::move(chosen)},
                {"to_all", total(&Counters::fan_outs)},
                {"copies", total(&Counters::copies)},
                {"no_provider", total(&Counters::no_provider)},
                {"failovers", total(&Counters::failovers)},
                {"conversations_kept", total(&Counters::kept)},
                {"conversations_remembered", total(&Counters::remembered)},
                {"names", total(&Counters::names)},
                {"names_hashed", total(&Counters::names_hashed)}};
}

Json selection_cache_of(const routing::SelectionCache& cache) {
    return Json{{"tables", cache.table_count()},
                {"built", cache.counts().built},
                {"invalidated", cache.counts().invalidated},
                {"evicted", cache.counts().evicted}};
}

Json matching_of(const Patterns& patterns) {
    const PatternsCounts& counts = patterns.counts();
    const routing::PatternTable& table = patterns.directory().table();
    return Json{{"matched", counts.matched},
                {"unmatched", counts.unmatched},
                {"no_room", counts.no_room},
                {"nameless", counts.nameless},
                {"regexes_tried", counts.tried},
                {"regexes_refused", counts.refused},
                {"builds_failed", counts.build_fails},
                {"patterns_failed", table.failed()},
                {"per_name_max", routing::kPatternMatchesMax},
                {"names_cut", table.counts().overflows},
                {"databases", table.databases()},
                {"bytes", table.bytes()}};
}

// The state of a pattern: whether lookups already use it.
Json state_of(const Patterns& patterns, std::uint32_t number) {
    const routing::PatternTable& table = patterns.directory().table();
    if (!table.contains(number)) {
        return nullptr;
    }
    const routing::PatternState state = table.state(number);
    return state == routing::PatternState::ready    ? "ready"
           : state == routing::PatternState::failed ? "failed"
                                                    : "compiling";
}

std::size_t subscribers_of(const CapabilityCommands::Parts& parts, const OfferKey& offer) {
    const ProviderSet* const set = parts.capabilities.index().providers_of(
        parts.rib.names().find(offer.kind, offer.text, true));
    return set == nullptr ? 0 : set->providers().size();
}

// `number` is that of the providers in OfferNames, or 0.
Json capability_row(const CapabilityCommands::Parts& parts,
                    const OfferKey& offer,
                    std::uint32_t number) {
    const ProviderSet* const set =
        number == 0 ? nullptr : parts.capabilities.index().providers_of(number);
    Json row{{"capability", offer.text},
             {"kind", routing::name_of(offer.kind)},
             {"providers", set == nullptr ? 0 : set->providers().size()},
             {"available", set == nullptr ? 0 : set->available(parts.fib.routers())},
             {"available_here", set == nullptr ? 0 : set->local().size()},
             {"subscribers", subscribers_of(parts, offer)},
             {"bytes", set == nullptr ? 0 : set->memory_bytes()},
             {"matching", set == nullptr ? Json(nullptr) : state_of(parts.patterns, number)}};
    const auto& series = parts.stats.names().series_of(offer);
    RequestStats::add_columns(
        series->reported_ms != 0 ? &series->stats : nullptr, parts.clock.now_ms(), row);
    return row;
}

// Text that is no name stands for a glob, unless agents offer it only as a regular expression.
OfferKey offer_for_text(const StatsModule& stats, const std::string& text) {
    using routing::OfferKind;
    if (routing::is_capability_name(text)) {
        return {OfferKind::name, text};
    }
    const bool is_glob = stats.providers_of({OfferKind::glob, text}) != nullptr ||
                         stats.names().table().contains({OfferKind::glob, text});
    return {is_glob ? OfferKind::glob : OfferKind::regex, text};
}

Json provider_row(const CapabilityCommands::Parts& parts,
                  const OfferKey& offer,
                  const Provider& provider) {
    const routing::Load load = parts.capabilities.load(provider);
    const routing::AgentRecord* const local =
        provider.local() ? parts.rib.find_agent(provider.agent) : nullptr;
    const bool has_name = local != nullptr && !local->registration.name.empty();
    Json row{
        {"agent", provider.agent.to_text()},
        {"router",
         provider.local() ? Json(nullptr) : Json(parts.capabilities.router_name(provider.router))},
        {"state", state_name(provider.state)},
        {"priority", provider.priority},
        {"weight", provider.weight},
        {"load_per_mille", load.per_mille},
        {"queue_depth", load.queue_depth},
        {"name", has_name ? Json(local->registration.name) : Json(nullptr)}};
    RequestStats::add_columns(
        parts.stats.replicas().find(provider.agent, offer), parts.clock.now_ms(), row);
    return row;
}

constexpr std::array kCapabilityFindings{FindingKind{
    "listeners_left_out",
    Severity::warning,
    Fails::check_only,
    "Some subscribers missed a pub/sub message in the last minute because a limit was reached.",
    "Find the name with `show capabilities`. Raise `[capabilities] fan_out_max`, spread the "
    "[subscribers](../../../routing/pubsub-protocol.md#fan-out-limit) across more routers, or have "
    "them use the same patterns."}};

void judge_listeners(const Json& snapshot, HealthFindings& found) {
    for (const Json& drop : snapshot.at("rates").at("drops")) {
        if (drop.at("reason") == "fan_out") {
            found.add(kCapabilityFindings[0],
                      "pub/sub messages from port " + drop.at("port").get<std::string>() +
                          " reach only some subscribers: a name has more than [capabilities] "
                          "fan_out_max here, or matches more than " +
                          std::to_string(routing::kPatternMatchesMax) +
                          " patterns; see show capabilities, and raise the key, or spread the "
                          "subscribers over more routers");
        }
    }
}

constexpr std::array kCapabilityOnly{
    Parameter{"capability", ValueKind::name, Need::required, "A name, or an offered pattern."},
};

constexpr std::array kCapabilityOptions{
    kLimit,
    kAfter,
    Parameter{"all", ValueKind::flag, Need::optional, "Include agents that are not available."},
};

constexpr std::array kCapabilityCommands{
    Command{"show capabilities",
            Access::monitor,
            {},
            kPageOptions,
            "List the capabilities, with the number of agents that offer each.",
            call<CapabilityCommands>([](CapabilityCommands& module, const Arguments& a) {
                return page_in_slices(page_of(a), "capabilities", [&module](const Page& part) {
                    return module.show_capabilities(part);
                });
            })},
    Command{"show capability",
            Access::monitor,
            kCapabilityOnly,
            kCapabilityOptions,
            "List the agents that offer a capability, with their location.",
            call<CapabilityCommands>([](CapabilityCommands& module, const Arguments& a) {
                return page_in_slices(
                    page_of(a),
                    "providers",
                    [&module, name = a.text("capability"), all = a.has("all")](const Page& part) {
                        return module.show_capability(name, part, all);
                    });
            })},
};

constexpr MetricSource kOfCapabilities{"/capabilities"};

// clang-format off
constexpr Metric kCapabilityMetrics[] = {
    {"anycast_messages", kCounter, kOfCapabilities, "chosen",
     "Messages load-balanced to one provider of a capability.", "strategy"},
    {"multicast_messages", kCounter, kOfCapabilities, "to_all",
     "Pub/sub messages, sent to all providers of a capability."},
    {"harmless_capability_drops", kCounter, kOfCapabilities, "harmless_drops",
     "Drops for unknown_capability or no_provider that fail no call: pub/sub messages without "
     "subscribers, and messages that are resent with their name for a pattern."},
    {"provider_failovers", kCounter, kOfCapabilities, "failovers",
     "Messages that failed over to another provider because the selected one was gone."},
};
// clang-format on

constexpr MetricGroup kCapabilityMetricGroups[] = {{70, kCapabilityMetrics}};

}  // namespace

const ModuleInterface CapabilityCommands::kInterface{.commands = kCapabilityCommands,
                                                     .metrics = kCapabilityMetricGroups,
                                                     .health = judge_listeners,
                                                     .findings = kCapabilityFindings};

void CapabilityCommands::report(Json& snapshot) {
    std::uint64_t harmless =
        parts_.patterns.counts().nameless + parts_.patterns.counts().unsubscribed;
    for (const auto& worker : parts_.workers) {
        harmless += worker->counters().capability.unsubscribed.read();
    }
    snapshot["capabilities"] = frames_of(parts_);
    snapshot["capabilities"]["harmless_drops"] = harmless;
}

Outcome CapabilityCommands::show_capabilities(const Page& page) {
    const auto position = read_position(page.after);
    if (!position) {
        return std::unexpected(position.error());
    }
    const OfferNames& names = parts_.rib.names();
    const routing::CapabilityIndex& index = parts_.capabilities.index();
    Json rows = Json::array();
    std::size_t at = *position;
    const ExportedNames::Table& exported = parts_.stats.names().table();
    const auto skipped = static_cast<std::ptrdiff_t>(std::min(at, exported.size()));
    for (auto next = std::next(exported.begin(), skipped);
         next != exported.end() && rows.size() < page.limit;
         ++next, ++at) {
        const auto& [offer, series] = *next;
        if (series->is_listed || parts_.stats.providers_of(offer) != nullptr ||
            subscribers_of(parts_, offer) != 0) {
            rows.push_back(capability_row(parts_, offer, names.find(offer.kind, offer.text)));
        }
    }
    const std::size_t end = exported.size() + names.limit();
    const std::size_t last = std::min(end, at + kBucketsPerSlice);
    for (; at < last && rows.size() < page.limit; ++at) {
        const auto number = static_cast<std::uint32_t>(at - exported.size() + 1);
        const OfferKey offer{names.at(number).kind, names.at(number).text};
        if (index.providers_of(number) == nullptr || exported.contains(offer)) {
            continue;
        }
        // Subscribers are counted in the row of the providers, if there are any.
        const std::uint32_t of_providers = names.find(offer.kind, offer.text);
        if (number == of_providers || index.providers_of(of_providers) == nullptr) {
            rows.push_back(capability_row(parts_, offer, of_providers));
        }
    }
    const routing::CapabilityCounts& counts = index.counts();
    const CapabilitiesConfig& config = parts_.config.capabilities;
    return Json{{"capabilities", rows},
                {"next", next_of(at, end)},
                {"names", parts_.rib.names_held()},
                {"names_max", config.names_max},
                {"patterns", parts_.rib.patterns_held()},
                {"patterns_max", config.patterns_max},
                {"providers", parts_.rib.offers_held()},
                {"providers_max", config.providers_max},
                {"sets", parts_.capabilities.sets().taken()},
                {"sets_max", parts_.capabilities.sets().capacity()},
                {"bytes", parts_.capabilities.sets().memory_bytes()},
                {"changes", counts.changes},
                {"published", counts.published},
                {"waiting", index.waiting()},
                {"delayed", counts.delayed},
                {"lag_ms_worst", counts.lag_ms_worst},
                {"frames", frames_of(parts_)},
                {"selection_cache", selection_cache_of(parts_.capabilities.selections())},
                {"matching", matching_of(parts_.patterns)}};
}

Outcome CapabilityCommands::show_capability(const std::string& name, const Page& page, bool all) {
    const OfferKey offer = offer_for_text(parts_.stats, name);
    const bool is_pattern = offer.kind != routing::OfferKind::name;
    if (is_pattern && parts_.stats.providers_of(offer) == nullptr) {
        return parts_.stats.names().table().contains(offer)
                   ? refuse(code::not_found, "no agent offers " + name)
                   : refuse(code::usage, name + " is not a capability name");
    }
    const auto position = read_position(page.after);
    if (!position) {
        return std::unexpected(position.error());
    }
    const bool offered = parts_.rib.names().find(routing::OfferKind::name, name) != 0;
    const ProviderSet* const set = is_pattern
                                       ? parts_.stats.providers_of(offer)
                                       : parts_.capabilities.providers(name, parts_.clock.now_ms());
    if (set == nullptr) {
        parts_.capabilities.discover(name, parts_.clock.now_ms());
        const bool is_topic = subscribers_of(parts_, offer) != 0;
        return refuse(code::not_found,
                      "no agent offers " + name + (is_topic ? "; it has only subscribers" : ""));
    }
    const std::uint8_t flags = all ? query_flag::all_states : std::uint8_t{0};
    const routing::ProviderList providers = set->providers();
    const auto next = [&](std::size_t from) {
        return next_wanted(*set, from, parts_.fib.routers(), flags);
    };
    Json rows = Json::array();
    std::size_t at = *position;
    for (; rows.size() < page.limit; ++at) {
        at = next(at);
        if (at == providers.size()) {
            break;
        }
        rows.push_back(provider_row(parts_, offer, providers[at]));
    }
    return Json{{"capability", name},
                {"id", routing::offer_id(offer.kind, name).to_text()},
                {"by", offered ? "name" : "pattern"},
                {"providers", rows},
                {"total", providers.size()},
                {"available", set->available(parts_.fib.routers())},
                {"next", next_of(at, providers.size())}};
}

}  // namespace posthaste::controlplane
