// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/subscriber_list.h"

#include <algorithm>
#include <array>
#include <vector>

#include "routing/capability/tenant_parts.h"
#include "routing/frame/message.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kSubscriberBytes = 16 + 1 + 1;
// For one entry, and the id at which the next page starts.
constexpr std::size_t kSubscriberRoom = 2 + kSubscriberBytes + 2 + 16, kProviderRoom = 58 + 2 + 16;
constexpr std::size_t kSubscribersVisitedMax = 2'048;  // per reply, including omitted ones
constexpr std::uint64_t kSubscriberAgeUnitMs = 100;
constexpr std::uint8_t kOwnName = 1, kForeignName = 2;  // values of kTlvRejection

// Merges the runs of provider sets. A run has providers of one rank, and is sorted by id.
class ProvidersById {
  public:
    void add(const routing::ProviderSet& set, const routing::AgentId& after) {
        for (routing::ProviderList rest = set.providers(); !rest.empty();) {
            const std::uint32_t rank = routing::rank_in_set(rest[0]);
            const std::size_t end = count_while(
                rest, [&](const auto& one) { return routing::rank_in_set(one) == rank; });
            const std::size_t first = count_while(
                rest.part(0, end), [&](const auto& one) { return one.agent.bytes <= after.bytes; });
            push(rest.part(first, end - first));
            rest = rest.part(end, rest.size());
        }
    }

    [[nodiscard]] bool empty() const noexcept { return runs_.empty(); }

    // Returns each agent once, even if several sets have it.
    routing::Provider take() {
        const routing::Provider lowest = runs_.front()[0];
        while (!runs_.empty() && runs_.front()[0].agent == lowest.agent) {
            std::pop_heap(runs_.begin(), runs_.end(), starts_later);
            const routing::ProviderList run = runs_.back();
            runs_.pop_back();
            push(run.part(1, run.size()));
        }
        return lowest;
    }

  private:
    template <typename Predicate>
    static std::size_t count_while(const routing::ProviderList& list, const Predicate& holds) {
        std::size_t low = 0;
        for (std::size_t high = list.size(); low < high;) {
            const std::size_t middle = (low + high) / 2;
            if (holds(list[middle])) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return low;
    }

    static bool starts_later(const routing::ProviderList& a, const routing::ProviderList& b) {
        return routing::has_lower_id(b[0], a[0]);
    }

    void push(const routing::ProviderList& run) {
        if (!run.empty()) {
            runs_.push_back(run);
            std::push_heap(runs_.begin(), runs_.end(), starts_later);
        }
    }

    std::vector<routing::ProviderList> runs_;  // a heap
};

bool is_live_other(const routing::Provider& provider, const Query& query) {
    return provider.state != routing::AgentState::stopped && provider.agent != query.asker;
}

// Whether the asker subscribes, although its own tenant does not accept it.
bool is_hidden_from_itself(const routing::ProviderSet& set,
                           const Query& query,
                           const Directory& directory) {
    bool found = false;
    for_each_part(set, [&](const routing::TenantPart& part) {
        const routing::ProviderList local = part.set->local();
        found |= !local.empty() && local[0].agent == query.asker &&
                 directory.hides(local[0], query.tenant);
    });
    return found;
}

// Adds the providers that the asker may see. Returns whether a live one rejects the asker.
bool add_visible(const routing::ProviderSet& set,
                 const Query& query,
                 const Directory& directory,
                 const routing::AgentId& after,
                 ProvidersById& providers) {
    std::size_t hidden_live = set.totals().in_ring;
    std::size_t hidden = set.totals().count;
    const std::vector<const routing::ProviderSet*> parts = visible_parts(set, query, directory);
    for (const routing::ProviderSet* const part : parts) {
        hidden_live -= part->totals().in_ring;
        hidden -= part->totals().count;
    }
    if (hidden == 0) {
        providers.add(set, after);
        return false;
    }
    for (const routing::ProviderSet* const part : parts) {
        providers.add(*part, after);
    }
    return hidden_live > 1 || (hidden_live == 1 && !is_hidden_from_itself(set, query, directory));
}

// A silent subscriber has the state "draining" in the index. Its load is updated separately, so
// only `status` can tell that it really drains.
unsigned subscriber_flags(const routing::Provider& provider,
                          const SubscriberStatus& status,
                          const Directory& directory) {
    unsigned flags = (status.is_extended ? subscriber_flag::extended : 0U) |
                     (status.reports_outages ? subscriber_flag::reports_outages : 0U);
    if (directory.routers().out(provider.router)) {
        flags |= subscriber_flag::router_out;
        flags |= directory.is_live_member(provider.router) ? subscriber_flag::router_alive : 0U;
    }
    if (provider.state == routing::AgentState::stopped) {
        flags |= subscriber_flag::stopped;
    } else if (directory.load(provider) == routing::kSilentLoad) {
        flags |= subscriber_flag::silent;
    } else if (provider.state == routing::AgentState::draining) {
        const bool drains = status.state == routing::AgentState::draining && !status.is_silent;
        flags |= drains ? subscriber_flag::draining : subscriber_flag::silent;
    }
    return flags;
}

}  // namespace

SubscriberStatus subscriber_status(const routing::Provider& provider,
                                   const routing::Rib& rib,
                                   const ClusterAdmission& cluster) {
    if (const auto* const held = provider.local() ? rib.find_agent(provider.agent) : nullptr) {
        return {held->state(),
                held->silent,
                held->registration.is_extended,
                held->registration.reports_outages};
    }
    return cluster.subscriber_status(provider.agent, provider.router)
        .value_or(SubscriberStatus{provider.state});
}

std::optional<std::size_t> write_subscribers(
    const Query& query,
    const routing::ProviderSet& set,
    const Directory& directory,
    const std::function<SubscriberStatus(const routing::Provider&)>& status_of,
    std::span<std::uint8_t> room,
    std::uint64_t now_ms) {
    const bool for_publisher = query.subscribers_after.has_value();
    const std::size_t needed = for_publisher ? kSubscriberRoom : kProviderRoom;
    if (room.size() < std::max(kQueryRoom, needed)) {
        return std::nullopt;
    }
    routing::AgentId last =
        query.subscribers_after.value_or(query.providers_after.value_or(routing::AgentId{}));
    ProvidersById providers;
    const routing::Listeners listed =
        for_publisher ? directory.listeners(query.name, now_ms) : routing::Listeners{&set};
    bool is_rejected = false;
    for (const routing::ProviderSet* const each : listed.sets()) {
        if (each != nullptr) {
            is_rejected |= add_visible(*each, query, directory, last, providers);
        }
    }
    bool is_accepted = false;
    routing::TlvWriter tlvs(room);
    for (std::size_t visited = 0; !providers.empty() && visited < kSubscribersVisitedMax &&
                                  tlvs.size() + needed <= room.size();
         ++visited) {
        const routing::Provider provider = providers.take();
        last = provider.agent;
        is_accepted |= is_live_other(provider, query);
        if (!for_publisher) {
            if ((query.flags & query_flag::all_states) != 0 ||
                (provider.state == routing::AgentState::running &&
                 !directory.routers().out(provider.router))) {
                put_provider(provider, directory, tlvs);
            }
            continue;
        }
        std::array<std::uint8_t, kSubscriberBytes> value{};
        std::ranges::copy(last.bytes, value.begin());
        const SubscriberStatus status = status_of(provider);
        const std::uint64_t age_ms =
            status.state == provider.state ? directory.unchanged_for_ms(provider, now_ms) : 0;
        value[16] = static_cast<std::uint8_t>(subscriber_flags(provider, status, directory));
        value[17] = static_cast<std::uint8_t>(
            std::min<std::uint64_t>(age_ms / kSubscriberAgeUnitMs, UINT8_MAX));
        tlvs.put(static_cast<routing::Tlv>(kTlvSubscriber), std::span<const std::uint8_t>(value));
    }
    if (!providers.empty()) {
        tlvs.put(static_cast<routing::Tlv>(kTlvSubscribersAfter),
                 std::span<const std::uint8_t>(last.bytes));
    }
    const std::array<std::uint8_t, 1> rejection{query.may_offer ? kOwnName : kForeignName};
    if (for_publisher && is_rejected && !is_accepted &&
        tlvs.size() + routing::kTlvHeadBytes + rejection.size() <= room.size()) {
        tlvs.put(static_cast<routing::Tlv>(kTlvRejection), std::span(rejection));
    }
    return tlvs.size();
}

}  // namespace posthaste::controlplane
