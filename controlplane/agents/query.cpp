// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/query.h"

#include <algorithm>
#include <array>

#include "controlplane/agents/departure_query.h"
#include "controlplane/agents/subscriber_list.h"
#include "routing/base/big_endian.h"
#include "routing/capability/capability_name.h"
#include "routing/capability/listeners.h"
#include "routing/capability/tenant_parts.h"
#include "routing/frame/message.h"

namespace posthaste::controlplane {

namespace {

using routing::Provider;
using routing::Tlv;

constexpr std::size_t kCursorBytes = routing::kTlvHeadBytes + 4;
constexpr std::size_t kProviderFixedBytes = 16 + 2 + 2 + 2 + 1 + 1;
constexpr std::size_t kRouterNameMax = 32;
// Providers that one reply passes over at most: hidden ones, and those behind a router that has
// long been out.
constexpr std::size_t kPassedPerReply = 2'048;
constexpr std::size_t kSearchedMax = 64;  // providers whose last change is looked up
static_assert(routing::kTlvHeadBytes + kProviderFixedBytes + kRouterNameMax + kCursorBytes ==
              kQueryRoom);

void put_u16(std::uint8_t* at, std::uint16_t value) noexcept {
    at[0] = static_cast<std::uint8_t>(value >> 8);
    at[1] = static_cast<std::uint8_t>(value);
}

// Writes the value of a provider TLV; routing/wire-format.md lists its fields.
std::size_t describe(const Provider& provider,
                     const Directory& directory,
                     std::span<std::uint8_t, kProviderFixedBytes + kRouterNameMax> value) {
    std::copy(provider.agent.bytes.begin(), provider.agent.bytes.end(), value.begin());
    put_u16(&value[16], provider.priority);
    put_u16(&value[18], provider.weight);
    put_u16(&value[20], directory.load(provider).per_mille);
    value[22] = static_cast<std::uint8_t>(provider.state);
    value[23] = provider.local() ? 0 : 1;
    if (provider.local()) {
        return kProviderFixedBytes;
    }
    const std::string_view router =
        directory.router_name(provider.router).substr(0, kRouterNameMax);
    std::copy(router.begin(), router.end(), value.begin() + kProviderFixedBytes);
    return kProviderFixedBytes + router.size();
}

bool is_long_out(const Provider& provider,
                 const Query& query,
                 const Directory& directory,
                 std::uint64_t now_ms) {
    // No router has selected a provider that was stopped before the message was sent.
    if (query.since_ms && provider.state == routing::AgentState::stopped &&
        directory.settled_for_ms(provider, now_ms) > *query.since_ms) {
        return true;
    }
    // The asker's previous router may have reached a member that this one cannot reach.
    if (query.asker_here_ms < query.since_ms && directory.is_live_member(provider.router)) {
        return false;
    }
    return query.since_ms && directory.out_for_ms(provider, now_ms) > *query.since_ms;
}

// Such a provider cannot have the message that the query is about, and would not answer.
bool is_long_silent(const Provider& provider,
                    const Query& query,
                    const Directory& directory,
                    std::uint64_t now_ms) {
    return query.since_ms && provider.state == routing::AgentState::draining &&
           directory.load(provider) == routing::kSilentLoad &&
           directory.settled_for_ms(provider, now_ms) > *query.since_ms;
}

std::vector<SearchCandidate> parse_candidates(std::span<const std::uint8_t> value) {
    constexpr std::size_t kCandidateBytes = 12;
    std::vector<SearchCandidate> candidates;
    for (; value.size() >= kCandidateBytes; value = value.subspan(kCandidateBytes)) {
        const std::uint64_t upper = routing::read_u32(value);
        candidates.push_back(
            {upper << 32U | routing::read_u32(value, 4), routing::read_u32(value, 8)});
    }
    return candidates;
}

std::uint32_t candidate_digest(const routing::AgentId& id) {
    std::uint32_t digest = 0;
    for (std::size_t at = 0; at < id.bytes.size(); at += sizeof digest) {
        digest ^= routing::read_u32(id.bytes, at);
    }
    return digest;
}

// Another router may have lost the provider that got the first copy, and selected a substitute,
// before this one has heard of the loss.
bool has_substitute_candidate(const Query& query,
                              const routing::ProviderSet& set,
                              const Directory& directory) {
    if (query.candidates.empty() || set.totals().local == set.totals().count) {
        return false;
    }
    const routing::AgentId capability = routing::capability_id(query.name);
    const bool local_only = directory.prefers_local_providers() && set.local().size() != 0;
    return std::ranges::any_of(query.candidates, [&](const SearchCandidate& candidate) {
        const std::uint32_t first = set.prefetch_choice(
            routing::conversation_key(candidate.conversation, capability), local_only);
        return first == routing::RingPoint::kEnd ||
               candidate_digest(set.numbered(first)->agent) != candidate.id_digest;
    });
}

// The providers of a router that leaves or fails are passed over, and then register elsewhere. So
// any provider may have been unavailable in the time that the query asks about. Routers also choose
// differently while a provider moves; a large set is not searched for one. A message for a provider
// that has just left goes to a substitute, which need not be the one that is selected afterwards.
std::uint8_t flags_in_effect(const Query& query,
                             const routing::ProviderSet& set,
                             const Directory& directory,
                             std::uint64_t now_ms) {
    if ((query.flags & query_flag::unavailable_only) == 0 || !query.since_ms) {
        return query.flags;
    }
    const std::uint64_t since_ms = *query.since_ms;
    const auto has_moved = [&](const Provider& provider) {
        return !directory.routers().out(provider.router) &&
               directory.settled_for_ms(provider, now_ms) < since_ms;
    };
    const routing::ProviderList providers = set.providers();
    const bool widens =
        directory.has_changed_providers(query, now_ms) ||
        has_substitute_candidate(query, set, directory) ||
        directory.has_lost_router_since(now_ms - std::min(now_ms, since_ms)) ||
        (providers.size() <= kSearchedMax && std::ranges::any_of(providers, has_moved));
    return widens ? (query.flags & query_flag::local_only) | query_flag::all_states : query.flags;
}

routing::Listeners sets_to_list(const Query& query,
                                const routing::ProviderSet* set,
                                const Directory& directory,
                                std::uint64_t now_ms) {
    return query.wants_listeners() ? directory.listeners(query.name, now_ms)
                                   : routing::Listeners{.providers = set};
}

// The one part of the set that the asker may see, or else the set. Other tenants then neither
// lengthen a list nor shift its cursor.
const routing::ProviderSet& narrowed(const routing::ProviderSet& set,
                                     const Query& query,
                                     const Directory& directory) {
    const std::vector<const routing::ProviderSet*> parts = visible_parts(set, query, directory);
    return parts.size() == 1 ? *parts.front() : set;
}

}  // namespace

std::vector<const routing::ProviderSet*> visible_parts(const routing::ProviderSet& set,
                                                       const Query& query,
                                                       const Directory& directory) {
    std::vector<const routing::ProviderSet*> parts;
    for_each_part(set, [&](const routing::TenantPart& part) {
        if (!directory.hides({.agent = {}, .tenant = part.tenant}, query.tenant)) {
            parts.push_back(part.set);
        }
    });
    return parts;
}

void put_provider(const Provider& provider, const Directory& directory, routing::TlvWriter& tlvs) {
    std::array<std::uint8_t, kProviderFixedBytes + kRouterNameMax> value{};
    tlvs.put(Tlv::provider, std::span(value).first(describe(provider, directory, value)));
}

bool has_steady_provider(const routing::ProviderSet& set,
                         const Query& query,
                         const Directory& directory,
                         std::uint64_t now_ms) {
    const auto is_steady = [&](const Provider& provider) {
        return !directory.routers().out(provider.router) &&
               !directory.hides(provider, query.tenant) &&
               directory.settled_for_ms(provider, now_ms) > query.since_ms;
    };
    if (!query.since_ms) {
        return false;
    }
    const routing::ProviderSet& seen = narrowed(set, query, directory);
    return std::ranges::any_of(seen.local().part(0, kSearchedMax), is_steady) ||
           std::ranges::any_of(seen.remote().part(0, kSearchedMax), is_steady);
}

std::expected<Query, std::string> parse_query(std::span<const std::uint8_t> payload) {
    Query query;
    bool named = false;
    routing::TlvReader tlvs(payload);
    while (tlvs.next()) {
        const std::span<const std::uint8_t> value = tlvs.value();
        if (tlvs.type() == kTlvSubscribersAfter && value.size() == sizeof(routing::AgentId)) {
            std::ranges::copy(value, query.subscribers_after.emplace().bytes.begin());
        }
        if (tlvs.type() == kTlvFormerProviders) {
            query.wants_formers = true;
            query.candidates = parse_candidates(value);
        }
        switch (static_cast<Tlv>(tlvs.type())) {
            case Tlv::capability_name:
                if (named) {
                    return std::unexpected(std::string("more than one name"));
                }
                named = true;
                query.name.assign(value.begin(), value.end());
                break;
            case Tlv::cursor:
                if (value.size() != 4) {
                    return std::unexpected(std::string("a cursor has 4 bytes"));
                }
                query.cursor = routing::read_u32(value);
                break;
            case Tlv::query_flags:
                if (value.size() != 1) {
                    return std::unexpected(std::string("the flags of a query have 1 byte"));
                }
                query.flags = value[0] & static_cast<std::uint8_t>(~query_flag::partial);
                query.accepts_partial = value[0] != query.flags;
                break;
            case Tlv::call_age:
                query.call_age_ms = value.size() == 4 ? routing::read_u32(value) : 0;
                break;
            case Tlv::since:
                if (value.size() != 4) {
                    return std::unexpected(std::string("the time of a query has 4 bytes"));
                }
                query.since_ms = routing::read_u32(value);
                break;
            default:
                break;  // unknown types are skipped
        }
    }
    if (!tlvs.ok()) {
        return std::unexpected(std::string("a TLV runs past the payload"));
    }
    if (!routing::is_capability_name(query.name)) {
        return std::unexpected(std::string("a query names one capability"));
    }
    if ((query.flags & query_flag::by_id) != 0) {
        query.providers_after.swap(query.subscribers_after);
    }
    return query;
}

// A set lists: running local providers, other local ones, running remote ones, other remote ones.
std::size_t next_wanted(const routing::ProviderSet& set,
                        std::size_t from,
                        const routing::RouterMask& routers,
                        std::uint8_t flags) noexcept {
    const routing::ProviderTotals& totals = set.totals();
    const bool available = (flags & query_flag::unavailable_only) == 0;
    const bool unavailable = !available || (flags & query_flag::all_states) != 0;
    auto at = static_cast<std::uint32_t>(std::min<std::size_t>(from, totals.count));
    if (at < totals.local_running && available) {
        return at;
    }
    at = std::max(at, totals.local_running);
    if (at < totals.local && unavailable) {
        return at;
    }
    if ((flags & query_flag::local_only) != 0) {
        return totals.count;
    }
    at = std::max(at, totals.local);
    const std::uint32_t running_end = totals.local + totals.remote_running;
    if (at < running_end && available != unavailable) {
        at = set.next_remote(at, routers, unavailable);
    }
    return at < running_end || unavailable ? at : totals.count;
}

const routing::ProviderSet* providers_for(const Query& query,
                                          Directory& directory,
                                          std::uint64_t now_ms) {
    const routing::Listeners listed =
        sets_to_list(query,
                     query.wants_listeners() ? nullptr : directory.providers(query.name, now_ms),
                     directory,
                     now_ms);
    if (listed.first() == nullptr) {
        directory.discover(query.name, now_ms);
        return nullptr;
    }
    const auto hides_all = [&](const routing::ProviderSet* each) {
        return each == nullptr ||
               (!each->providers().empty() && visible_parts(*each, query, directory).empty());
    };
    // A publisher is told that all subscribers reject it.
    const bool is_unknown =
        !query.subscribers_after && std::ranges::all_of(listed.sets(), hides_all);
    return is_unknown ? nullptr : listed.first();
}

std::optional<std::size_t> write_reply(const Query& query,
                                       const routing::ProviderSet& set,
                                       const Directory& directory,
                                       std::span<std::uint8_t> room,
                                       std::uint64_t now_ms) {
    const routing::Listeners listed = sets_to_list(query, &set, directory, now_ms);
    std::array<std::uint8_t, kProviderFixedBytes + kRouterNameMax> value{};
    routing::TlvWriter tlvs(room);
    const std::uint8_t flags = flags_in_effect(query, set, directory, now_ms);
    const bool omits_silent = has_steady_provider(set, query, directory, now_ms);
    std::size_t passed = 0;
    std::size_t before = 0;  // the cursor counts through all sets
    for (const routing::ProviderSet* const in : listed.sets()) {
        if (in == nullptr) {
            continue;
        }
        const routing::ProviderSet& seen = narrowed(*in, query, directory);
        const routing::ProviderList rows = seen.providers();
        std::size_t at = query.cursor - std::min<std::size_t>(query.cursor, before);
        for (; (at = next_wanted(seen, at, directory.routers(), flags)) < rows.size(); ++at) {
            const Provider& provider = rows[at];
            if (passed < kPassedPerReply &&
                (listed.repeats(in, provider) || directory.hides(provider, query.tenant) ||
                 is_long_out(provider, query, directory, now_ms) ||
                 (omits_silent && is_long_silent(provider, query, directory, now_ms)))) {
                ++passed;
                continue;
            }
            const std::size_t bytes = describe(provider, directory, value);
            if (passed < kPassedPerReply &&
                tlvs.size() + routing::kTlvHeadBytes + bytes + kCursorBytes <= room.size()) {
                tlvs.put(Tlv::provider, std::span<const std::uint8_t>(value).first(bytes));
                continue;
            }
            if (tlvs.size() == 0 && (passed < kPassedPerReply || room.size() < kQueryRoom)) {
                return std::nullopt;  // a cursor alone would return the same page for ever
            }
            tlvs.put_u32(Tlv::cursor, static_cast<std::uint32_t>(before + at));
            return tlvs.size();
        }
        before += rows.size();
    }
    return tlvs.size();
}

std::optional<std::size_t> write_possible_choices(const Query& query,
                                                  const routing::ProviderSet& set,
                                                  const Directory& directory,
                                                  std::span<std::uint8_t> room,
                                                  std::uint64_t now_ms) {
    if ((query.flags & query_flag::possible_choices) == 0 || query.candidates.size() != 1 ||
        !query.since_ms || query.cursor != 0) {
        return std::nullopt;
    }
    const SearchCandidate& candidate = query.candidates.front();
    const auto choices = directory.possible_choices(query, set, candidate.conversation, now_ms);
    const auto is_candidate = [&](const Provider* provider) {
        return candidate_digest(provider->agent) == candidate.id_digest;
    };
    // If the retransmission went elsewhere, another router knows more than this one.
    if (!choices || std::ranges::none_of(*choices, is_candidate)) {
        return std::nullopt;
    }
    std::array<std::uint8_t, kProviderFixedBytes + kRouterNameMax> value{};
    routing::TlvWriter tlvs(room);
    for (const Provider* const provider : *choices) {
        if (is_long_out(*provider, query, directory, now_ms) ||
            is_long_silent(*provider, query, directory, now_ms)) {
            continue;
        }
        const std::size_t bytes = describe(*provider, directory, value);
        if (tlvs.size() + routing::kTlvHeadBytes + bytes > room.size()) {
            return std::nullopt;
        }
        tlvs.put(Tlv::provider, std::span<const std::uint8_t>(value).first(bytes));
    }
    return tlvs.size();
}

}  // namespace posthaste::controlplane
