// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/capabilities.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <ranges>
#include <utility>

#include "controlplane/agents/patterns.h"
#include "controlplane/config/memory_plan.h"
#include "routing/capability/capability_name.h"
#include "routing/capability/possible_choices.h"

namespace posthaste::controlplane {

namespace {

// One set for each name, pattern and combination of patterns that a name matches, and some that
// wait for the end of their grace period.
std::uint32_t set_count(const Config& all) noexcept {
    constexpr std::uint32_t kSlackMin = 64;
    const CapabilitiesConfig& config = all.capabilities;
    const std::uint32_t names = with_cluster_reserve(all, config.names_max);
    const std::uint32_t live = names + with_cluster_reserve(all, config.patterns_max) +
                               (config.patterns_max == 0 ? 0 : config.name_cache + names);
    return live + std::max(kSlackMin, live / 16);
}

routing::CapabilityIndexOptions index_options(const CapabilitiesConfig& config) noexcept {
    routing::CapabilityIndexOptions options;
    options.publish_ms = config.publish_ms;
    options.union_rows_max = config.providers_max;
    return options;
}

// Merges leave most of the pool to checks of signatures. Each job holds a copy of `jobs` until its
// completion has run.
routing::MergeExecutor merges_on(SpareThreads& threads) {
    constexpr int kMergesMax = 4;
    return [&threads, jobs = std::make_shared<int>()](std::function<void()> merge) {
        return jobs.use_count() <= kMergesMax &&
               threads.submit(
                   [job = jobs, merge = std::move(merge)]() mutable -> Builder::Completion {
                       merge();
                       return [held = std::move(job)] {};
                   });
    };
}

// With very many unavailable providers, it assumes so.
bool has_provider_at(const routing::ProviderSet& set, const routing::RouterMask& marked) {
    constexpr std::uint32_t kUnavailableMax = 2'048;
    const routing::ProviderTotals& totals = set.totals();
    const std::uint32_t running_end = totals.local + totals.remote_running;
    bool found =
        totals.count - running_end > kUnavailableMax ||
        (totals.remote_running != 0 && set.next_remote(totals.local, marked, true) < running_end);
    for (std::uint32_t at = running_end; !found && at < totals.count; ++at) {
        found = marked.out(set.providers()[at].router);
    }
    return found;
}

}  // namespace

Capabilities::Capabilities(routing::Rib& rib,
                           routing::Fib& fib,
                           routing::QsbrDomain& qsbr,
                           const RouterTable& router_table,
                           const routing::AccessLog& access,
                           SpareThreads& spare_threads,
                           Completeness& completeness,
                           const Config& config)
    : rib_(rib),
      fib_(fib),
      router_table_(router_table),
      access_(access),
      completeness_(completeness),
      local_first_(config.capabilities.local_first),
      publish_ms_(config.capabilities.publish_ms),
      sets_(qsbr, set_count(config)),
      selections_(sets_, fib, qsbr, std::size_t{config.capabilities.selection_cache_mb} << 20),
      index_(rib.names(), sets_, fib, index_options(config.capabilities)) {
    index_.merge_by(merges_on(spare_threads));
}

std::vector<std::uint32_t> Capabilities::take_changes(std::span<const routing::OfferChange> changes,
                                                      std::uint64_t now_ms) {
    std::vector<std::uint32_t> patterns;
    follow_outages(now_ms);
    for (const routing::OfferChange& change : changes) {
        if (change.remove) {
            note_former(change, now_ms);
        }
        log_change(change, now_ms);
        index_.apply(change, now_ms);
        const routing::OfferNames::Name& name = rib_.names().at(change.number);
        history_.note(name.kind, name.id, change.remove, now_ms);
        if (name.kind != routing::OfferKind::name && !(change.remove && name.is_contested)) {
            patterns.push_back(change.number);
        }
    }
    return patterns;
}

void Capabilities::follow_outages(std::uint64_t now_ms) {
    if (std::exchange(router_changes_, router_table_.changes()) == router_table_.changes()) {
        return;
    }
    const auto& slots = router_table_.routers();
    outages_.resize(slots.size());
    for (std::size_t slot = 0; slot < slots.size(); ++slot) {
        Outage& outage = outages_[slot];
        if (slots[slot].in_use()) {
            outage.ended_ms = std::min(outage.ended_ms, now_ms);
        } else if (outage.ended_ms != UINT64_MAX) {
            outage = {now_ms, UINT64_MAX};
        }
    }
}

// A router that returns first reports the agents that it has lost during its outage.
void Capabilities::note_former(const routing::OfferChange& change, std::uint64_t now_ms) {
    const routing::Provider& provider = change.provider;
    const std::uint64_t settled_ms = now_ms - std::min(now_ms, settled_for_ms(provider, now_ms));
    const Outage outage = provider.router < outages_.size() ? outages_[provider.router] : Outage{};
    const bool was_out = outage.ended_ms > now_ms - std::min(now_ms, Completeness::kSettleMs);
    const routing::OfferNames::Name& name = rib_.names().at(change.number);
    const bool was_stopped = provider.state == routing::AgentState::stopped;
    if (!was_stopped && (was_out || completeness_.may_have_restarted(provider.router))) {
        history_.note_lost(name.kind, name.id, now_ms);
    }
    if (name.is_subscription) {
        return;  // it holds no message that a caller searches for
    }
    // A search must know that a stopped provider was there, but never asks it, so it gets no id.
    formers_.add({.agent = was_stopped ? routing::AgentId{} : provider.agent,
                  .removed_ms = now_ms,
                  .reachable_until_ms = was_stopped ? settled_ms
                                        : was_out   ? std::max(outage.began_ms, settled_ms)
                                                    : now_ms,
                  .heard_until_ms = provider.is_silent(fib_.loads()) ? settled_ms : now_ms,
                  .router = provider.router,
                  .tenant = provider.tenant,
                  .kind = name.kind,
                  .text = name.text});
}

// A search asks all providers of a small set, so its changes need no log.
void Capabilities::log_change(const routing::OfferChange& change, std::uint64_t now_ms) {
    constexpr std::uint32_t kLargeSet = 16;
    const routing::OfferNames::Name& name = rib_.names().at(change.number);
    const routing::ProviderSet* const set = index_.providers_of(change.number);
    if (name.kind != routing::OfferKind::name) {
        return;
    }
    if (set == nullptr || set->totals().count < kLargeSet) {
        changes_.skip(name.id, now_ms);
        return;
    }
    const routing::Provider& after = change.provider;
    if (const routing::Provider* const before = set->of_slot(after.agent_slot, &after.agent)) {
        changes_.add(name.id, *before, now_ms);
    }
    if (!change.remove) {
        changes_.add(name.id, after, now_ms);
    }
}

// For a name that patterns serve, only the absence of changes is known.
std::optional<std::vector<routing::Provider>> Capabilities::changes_since(
    std::string_view name, std::uint64_t at_ms) const {
    const std::uint32_t offer = rib_.names().find(routing::OfferKind::name, name);
    auto changes = changes_.since(routing::capability_id(name), at_ms);
    if (index_.is_offered(offer)) {
        return index_.has_published(offer, at_ms) ? changes : std::nullopt;
    }
    const OfferHistory::Changes& patterns = history_.of_patterns();
    return changes && changes->empty() && std::max(patterns.removed_ms, patterns.updated_ms) < at_ms
               ? changes
               : std::nullopt;
}

// Other routers may have learned of a change up to a settling period after this one.
std::optional<std::vector<const routing::Provider*>> Capabilities::possible_choices(
    const Query& query,
    const routing::ProviderSet& set,
    std::uint64_t conversation,
    std::uint64_t now_ms) const {
    const std::uint64_t sent_ms = query.sent_ms(now_ms);
    const std::uint64_t from_ms = sent_ms - std::min(sent_ms, Completeness::kSettleMs);
    const auto changes = changes_since(query.name, from_ms);
    if (!changes || configured_ms_ >= sent_ms || has_lost_router_since(sent_ms) ||
        !formers(query, now_ms).is_complete) {
        return std::nullopt;
    }
    const auto is_hidden = [&](const routing::Provider& one) { return hides(one, query.tenant); };
    const auto was_usable = [&](const routing::Provider& one) {
        const bool was_out =
            one.router < outages_.size() && outages_[one.router].ended_ms >= from_ms;
        return one.agent != query.asker && !was_out && !fib_.routers_to_avoid().out(one.router) &&
               settled_for_ms(one, now_ms) > now_ms - sent_ms;
    };
    auto choices = routing::possible_choices(
        {.set = set, .changes = *changes, .was_usable = was_usable, .local_first = local_first_},
        routing::conversation_key(conversation, routing::capability_id(query.name)));
    // Routers of 1.5.0 replace a provider that refuses the sender by any other.
    const bool is_known = choices && std::ranges::none_of(*changes, is_hidden) &&
                          std::ranges::none_of(*choices, [&](const routing::Provider* one) {
                              return is_hidden(*one);
                          });
    return is_known ? choices : std::nullopt;
}

bool Capabilities::may_use_patterns(std::string_view name, std::uint64_t sent_ms) const {
    return history_.of_name(routing::capability_id(name)).updated_ms >= sent_ms ||
           !index_.is_offered(rib_.names().find(routing::OfferKind::name, name));
}

Directory::Formers Capabilities::formers(const Query& query, std::uint64_t now_ms) const {
    const std::uint64_t sent_ms = query.sent_ms(now_ms);
    return {.log = &formers_,
            .is_complete =
                completeness_.has_served_since(sent_ms) && formers_.is_complete_since(sent_ms),
            .with_patterns = may_use_patterns(query.name, sent_ms)};
}

void Capabilities::publish(std::uint64_t now_ms) {
    const auto version = static_cast<std::uint32_t>(rib_.version());
    if (std::exchange(cycle_begins_, false)) {
        index_.publish(now_ms, version);
        selections_.turn(now_ms);
    } else {
        index_.publish_more(now_ms, version);
    }
}

void Capabilities::publish_all(std::uint64_t now_ms) {
    index_.publish_all(now_ms, static_cast<std::uint32_t>(rib_.version()));
}

void Capabilities::set_options(const CapabilitiesConfig& config) {
    local_first_ = config.local_first;
    publish_ms_ = config.publish_ms;
    index_.set_options(index_options(config));
}

const routing::ProviderSet* Capabilities::providers(std::string_view name, std::uint64_t now_ms) {
    const std::uint32_t offer = rib_.names().find(routing::OfferKind::name, name);
    if (const routing::ProviderSet* const set = index_.providers_of(offer); set != nullptr) {
        return set;
    }
    const routing::AgentId id = routing::capability_id(name);
    if (index_.is_offered(offer) || patterns_ == nullptr || !patterns_->any() ||
        patterns_->answer(id, name, now_ms, static_cast<std::uint32_t>(rib_.version())) !=
            Patterns::Answer::matched) {
        return nullptr;
    }
    return sets_.read(set_in_fib(id));
}

std::uint32_t Capabilities::set_in_fib(const routing::AgentId& id) const {
    const routing::FibEntry* const entry = fib_.find(routing::capability_key(id));
    return entry == nullptr || entry->kind != routing::RouteKind::capability
               ? 0
               : entry->provider_set();
}

routing::Listeners Capabilities::listeners(std::string_view name, std::uint64_t now_ms) const {
    const routing::AgentId id = routing::capability_id(name);
    const routing::AgentId topic = routing::topic_id(id);
    const std::uint32_t providers = index_.set_of(rib_.names().find(id));
    const std::uint32_t subscribers = index_.set_of(rib_.names().find(topic));
    const bool is_matched =
        patterns_ != nullptr && patterns_->any() &&
        patterns_->answer(id, name, now_ms, static_cast<std::uint32_t>(rib_.version()), true) ==
            Patterns::Answer::matched;
    return sets_.listeners(providers, is_matched ? set_in_fib(topic) : subscribers);
}

void Capabilities::discover(std::string_view name, std::uint64_t now_ms) {
    // If an agent here offers the name, the index will show it soon. Other routers need not be
    // asked.
    if (discovery_ != nullptr &&
        !index_.is_offered(rib_.names().find(routing::OfferKind::name, name))) {
        static_cast<void>(
            discovery_->want(routing::capability_key(routing::capability_id(name)), now_ms));
    }
}

std::vector<routing::AgentId> Capabilities::providers_here(const routing::AgentId& key,
                                                           std::size_t count) const {
    std::vector<routing::AgentId> agents;
    // The question does not say whether it is about a publication.
    for (const routing::AgentId& each : {key, routing::topic_id(key)}) {
        const routing::FibEntry* const entry = fib_.find(each);
        const routing::ProviderSet* const set =
            entry == nullptr || entry->kind != routing::RouteKind::capability
                ? nullptr
                : sets_.read(entry->provider_set());
        if (set == nullptr) {
            continue;
        }
        for (const routing::Provider& provider : set->local().part(0, count - agents.size())) {
            if (!std::ranges::contains(agents, provider.agent)) {
                agents.push_back(provider.agent);
            }
        }
    }
    return agents;
}

void Capabilities::set_access_rules(std::span<const routing::AccessRule> rules) {
    access_rules_ = std::make_unique<const routing::AccessRules>(rules, *access_rules_);
}

bool Capabilities::hides(const routing::Provider& provider, std::uint64_t asker) const {
    const routing::AccessRules& rules = *access_rules_;
    return rules.any() &&
           rules.judge(rules.index_of(asker),
                       rules.index_of(rib_.tenant_slots().hash_of(provider.tenant))) ==
               routing::AccessVerdict::refused;
}

routing::Load Capabilities::load(const routing::Provider& provider) const {
    return fib_.loads().get(provider.agent_slot);
}

const routing::RouterMask& Capabilities::routers() const {
    return fib_.routers();
}

std::uint64_t Capabilities::out_for_ms(const routing::Provider& provider,
                                       std::uint64_t now_ms) const {
    const auto& routers = router_table_.routers();
    const std::optional<std::uint64_t> out_ms =
        provider.router < routers.size() ? routers[provider.router].out_since_ms : std::nullopt;
    // It may have moved there later, with a request in hand.
    return std::min(now_ms - std::min(now_ms, out_ms.value_or(now_ms)),
                    settled_for_ms(provider, now_ms));
}

std::uint64_t Capabilities::settled_for_ms(const routing::Provider& provider,
                                           std::uint64_t now_ms) const {
    // Its earlier router gives it messages until that has closed the superseded session.
    constexpr std::uint64_t kOldSessionMs = 2'500;
    const std::uint64_t there_ms =
        access_.changed_ms(provider.agent_slot, static_cast<std::uint32_t>(now_ms));
    return there_ms - std::min(there_ms, kOldSessionMs);
}

std::uint64_t Capabilities::unchanged_for_ms(const routing::Provider& provider,
                                             std::uint64_t now_ms) const {
    const auto& routers = router_table_.routers();
    if (provider.router < routers.size() && routers[provider.router].out_since_ms) {
        return now_ms - std::min(now_ms, routers[provider.router].out_since_ms.value_or(0));
    }
    return access_.changed_ms(provider.agent_slot, static_cast<std::uint32_t>(now_ms));
}

bool Capabilities::is_live_member(std::uint16_t router) const {
    const auto& routers = router_table_.routers();
    return router < routers.size() && routers[router].member && !routers[router].out;
}

bool Capabilities::has_lost_router_since(std::uint64_t at_ms) const {
    return std::ranges::any_of(router_table_.routers(), [at_ms](const RouterSlot& router) {
        return router.used &&
               (router.out_since_ms ? *router.out_since_ms >= at_ms : router.leaving);
    });
}

bool Capabilities::has_unreachable_provider(const routing::ProviderSet& set) const {
    routing::RouterMask unreachable;
    for (const auto& [slot, router] : std::views::enumerate(router_table_.routers())) {
        if (router.member && router.silent && !router.out && !router.withdrawn) {
            unreachable.set_out(static_cast<std::uint16_t>(slot), true);
        }
    }
    return unreachable.version() != 0 && has_provider_at(set, unreachable);
}

routing::Missing Capabilities::missing(const Query& query,
                                       const routing::ProviderSet* set,
                                       std::uint64_t now_ms) {
    const routing::AgentId id = routing::capability_id(query.name);
    const std::uint32_t offer = rib_.names().find(id);
    const bool of_listeners = query.wants_listeners();
    const std::uint32_t topic = of_listeners ? rib_.names().find(routing::topic_id(id)) : 0;
    const bool is_offered = index_.is_offered(offer) || index_.is_offered(topic);
    Completeness::Name name{.text = query.name,
                            .is_unindexed = set == nullptr && !is_offered && patterns_ != nullptr &&
                                            patterns_->any() &&
                                            patterns_->has_match(query.name, of_listeners)};
    if (query.is_search()) {
        return completeness_.for_search(name, query.sent_ms(now_ms), now_ms);
    }
    name.is_local = (query.flags & query_flag::local_only) != 0 && !query.subscribers_after;
    const bool of_subscribers = query.subscribers_after.has_value();
    const bool with_patterns = !is_offered || of_listeners;
    const std::uint64_t called_ms = now_ms - std::min<std::uint64_t>(now_ms, query.call_age_ms);
    const std::uint64_t known_ms = called_ms - std::min(called_ms, Completeness::kKnownMs / 2);
    name.lost_ms = std::max({history_.of_name(id).lost_ms,
                             of_listeners ? history_.of_name(routing::topic_id(id)).lost_ms : 0,
                             with_patterns ? history_.of_patterns().lost_ms : 0});
    name.is_unindexed |=
        !index_.has_published(offer, known_ms) || !index_.has_published(topic, known_ms);
    // A publisher gets an error from the workers for these, and sees which subscribers are out.
    if (set != nullptr && !of_subscribers) {
        const routing::Listeners listed =
            of_listeners
                ? listeners(query.name, now_ms)
                : routing::Listeners{.providers = set,
                                     .lacks_patterns = sets_.lacks_patterns(set_in_fib(id))};
        name.lacks_patterns = with_patterns && listed.lacks_patterns;
        name.has_unreachable =
            (query.flags & (query_flag::all_states | query_flag::local_only)) == 0 &&
            std::ranges::any_of(listed.sets(), [this](const routing::ProviderSet* each) {
                return each != nullptr && has_unreachable_provider(*each);
            });
    }
    const routing::Missing cause = completeness_.for_list(name, of_subscribers, called_ms, now_ms);
    if (of_subscribers && cause == routing::Missing::nothing) {
        completeness_.note_list(now_ms);
    }
    return cause;
}

bool Capabilities::has_changed_providers(const Query& query, std::uint64_t now_ms) const {
    const std::uint64_t sent_ms = query.sent_ms(now_ms);
    const auto is_recent = [&](const OfferHistory::Changes& changes) {
        return std::max(changes.removed_ms, changes.updated_ms) + publish_ms_ >= sent_ms;
    };
    return is_recent(history_.of_name(routing::capability_id(query.name))) ||
           (may_use_patterns(query.name, sent_ms) && is_recent(history_.of_patterns()));
}

// A message went to a router that had a provider in the set, which may have given it to a provider
// that is not known here. Such a router still has a provider in the set, or the set has changed.
bool Capabilities::is_complete(const Query& query,
                               const routing::ProviderSet& set,
                               std::uint64_t now_ms) const {
    if (!query.is_search() || (query.flags & query_flag::listeners) != 0) {
        return false;
    }
    const std::uint64_t sent_ms = now_ms - std::min<std::uint64_t>(now_ms, *query.since_ms);
    const OfferHistory::Changes& changes = history_.of_name(routing::capability_id(query.name));
    if (completeness_.is_itself_unsettled(now_ms) || !completeness_.has_served_since(sent_ms) ||
        changes.affect(sent_ms, now_ms) ||
        (may_use_patterns(query.name, sent_ms) && history_.of_patterns().affect(sent_ms, now_ms))) {
        return false;
    }
    routing::RouterMask doubtful;
    for (const auto& [slot, router] : std::views::enumerate(router_table_.routers())) {
        doubtful.set_out(static_cast<std::uint16_t>(slot), router.out_since_ms >= sent_ms);
    }
    completeness_.mark_doubtful(doubtful, sent_ms, now_ms);
    return !has_provider_at(set, doubtful);
}

std::string_view Capabilities::router_name(std::uint16_t router) const {
    const auto& routers = router_table_.routers();
    return router < routers.size() ? std::string_view(routers[router].config.name) : "";
}

}  // namespace posthaste::controlplane
