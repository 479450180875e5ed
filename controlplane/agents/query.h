// SPDX-License-Identifier: BSD-3-Clause
// Query: the in-band request of an agent for the providers of a capability. Replies come in
// pages. No reply is larger than its request. Pure functions; control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "routing/capability/listeners.h"
#include "routing/capability/provider_set.h"
#include "routing/frame/answer_flags.h"
#include "routing/frame/message.h"
#include "routing/lookup/load_table.h"
#include "routing/lookup/router_mask.h"

namespace posthaste::controlplane {

class FormerProviders;

namespace query_flag {
inline constexpr std::uint8_t all_states =
    1;  // also agents that are draining, stopped or behind a dead router
inline constexpr std::uint8_t local_only = 2;  // only agents attached to this router
// Only agents that are draining, stopped or behind a dead router, with or without all_states.
inline constexpr std::uint8_t unavailable_only = 4;
inline constexpr std::uint8_t listeners = 8;  // all that get a message to all
// Only those that the sticky strategy may have chosen for the query's one candidate, if known.
inline constexpr std::uint8_t possible_choices = 16;
// The asker accepts a list that may be incomplete. A search always does.
inline constexpr std::uint8_t partial = 32;
// A list of several pages is in id order. Only all_states then applies.
inline constexpr std::uint8_t by_id = 64;
}  // namespace query_flag

// In the header of an unsettled reply: see Directory::is_complete().
inline constexpr std::uint16_t kCompleteListFlag = 32'768;

// The provider that has responded with "not seen" to a retransmission in this conversation.
struct SearchCandidate {
    std::uint64_t conversation = 0;
    std::uint32_t id_digest = 0;  // the XOR of the four words of its id
};

// The payload of a query frame.
struct Query {
    std::string name;
    std::uint32_t cursor = 0;  // providers to skip; taken from an earlier reply
    std::uint8_t flags = 0;
    // Providers that have been at a router out of use for longer are left out.
    std::optional<std::uint32_t> since_ms;
    std::uint32_t call_age_ms = 0;
    bool accepts_partial = false;
    std::uint64_t tenant = 0;  // of the asker, as in Credentials; it is not in the payload
    bool may_offer = true;     // whether that tenant may offer the name
    routing::AgentId asker{};
    std::uint64_t asker_here_ms = UINT64_MAX;  // time since the asker registered at this router
    std::optional<routing::AgentId> subscribers_after{};  // asks for a subscriber list
    std::optional<routing::AgentId> providers_after{};    // the same TLV, with the flag by_id
    bool wants_formers = false;
    std::vector<SearchCandidate> candidates{};

    // Whether it asks for the providers that may have a message.
    [[nodiscard]] bool is_search() const noexcept { return since_ms && !subscribers_after; }

    // Whether it asks for the agents that get a publication.
    [[nodiscard]] bool wants_listeners() const noexcept {
        return subscribers_after || (flags & query_flag::listeners) != 0;
    }

    // The start of the period that the query asks about.
    [[nodiscard]] std::uint64_t sent_ms(std::uint64_t now_ms) const noexcept {
        return now_ms > since_ms.value_or(0) ? now_ms - since_ms.value_or(0) : 0;
    }
};

// The data that queries are answered from. Valid for one call.
class Directory {
  public:
    virtual ~Directory() = default;
    // Providers of the name, by exact name or by pattern, as for a frame. Null: there are none.
    [[nodiscard]] virtual const routing::ProviderSet* providers(std::string_view name,
                                                                std::uint64_t now_ms) = 0;
    // No provider is known here: asks other routers, within the limits of discovery.
    virtual void discover(std::string_view name, std::uint64_t now_ms) = 0;
    [[nodiscard]] virtual routing::Load load(const routing::Provider& provider) const = 0;
    // Routers that are out of service. No frame reaches the agents behind them.
    [[nodiscard]] virtual const routing::RouterMask& routers() const = 0;

    // The agents that get a publication to the name.
    [[nodiscard]] virtual routing::Listeners listeners(std::string_view name,
                                                       std::uint64_t now_ms) const = 0;

    // Whether the provider's tenant refuses messages of the asker's.
    [[nodiscard]] virtual bool hides(const routing::Provider& provider,
                                     std::uint64_t asker) const = 0;

    // For how long all of the provider's messages have gone to its present router.
    [[nodiscard]] virtual std::uint64_t settled_for_ms(const routing::Provider& provider,
                                                       std::uint64_t now_ms) const = 0;

    // For how much of that time the router has been out of use. 0: it is in use, or the time is not
    // known.
    [[nodiscard]] virtual std::uint64_t out_for_ms(const routing::Provider& provider,
                                                   std::uint64_t now_ms) const = 0;

    // Time since the provider's router went out of use, or otherwise since its route was written.
    [[nodiscard]] virtual std::uint64_t unchanged_for_ms(const routing::Provider& provider,
                                                         std::uint64_t now_ms) const = 0;

    [[nodiscard]] virtual bool prefers_local_providers() const = 0;

    // Whether the cluster considers the router alive, even if this one cannot reach it.
    [[nodiscard]] virtual bool is_live_member(std::uint16_t router) const = 0;

    // Whether a router is about to leave, or has gone out of use at this time or later.
    [[nodiscard]] virtual bool has_lost_router_since(std::uint64_t at_ms) const = 0;

    // Whether the providers that workers select from may have changed in the query's period.
    [[nodiscard]] virtual bool has_changed_providers(const Query& query,
                                                     std::uint64_t now_ms) const = 0;

    // Why the answer to the query may lack providers. `set` is null if none is known.
    [[nodiscard]] virtual routing::Missing missing(const Query& query,
                                                   const routing::ProviderSet* set,
                                                   std::uint64_t now_ms) = 0;

    // Whether the reasons for which this router is unsettled cannot hide the receiver of a message
    // that it has forwarded to the capability within the query's `since_ms`.
    [[nodiscard]] virtual bool is_complete(const Query& query,
                                           const routing::ProviderSet& set,
                                           std::uint64_t now_ms) const = 0;

    // The providers of `set` that the sticky strategy may have chosen for this conversation in the
    // query's period. nullopt: they are many, or not known.
    [[nodiscard]] virtual std::optional<std::vector<const routing::Provider*>> possible_choices(
        const Query& query,
        const routing::ProviderSet& set,
        std::uint64_t conversation,
        std::uint64_t now_ms) const = 0;

    struct Formers {
        const FormerProviders* log = nullptr;
        bool is_complete = false;    // it covers the query's period
        bool with_patterns = false;  // patterns may have served the name in that period
    };

    [[nodiscard]] virtual Formers formers(const Query& query, std::uint64_t now_ms) const = 0;

    // Up to 32 bytes.
    [[nodiscard]] virtual std::string_view router_name(std::uint16_t router) const = 0;
};

// Accepts any bytes. The error is one sentence for the sender.
[[nodiscard]] std::expected<Query, std::string> parse_query(std::span<const std::uint8_t> payload);

// The first index in set.providers(), from `from` on, of a provider that the reply to a query with
// these flags lists. The number of providers if there is none. It does not scan the set.
[[nodiscard]] std::size_t next_wanted(const routing::ProviderSet& set,
                                      std::size_t from,
                                      const routing::RouterMask& routers,
                                      std::uint8_t flags) noexcept;

// The providers of the query's name. Null: there are none, or none that the asker may use; in a
// very large set, that shows only in empty replies. If there are none, other routers are asked.
[[nodiscard]] const routing::ProviderSet* providers_for(const Query& query,
                                                        Directory& directory,
                                                        std::uint64_t now_ms);

// The parts of the set whose tenants accept the asker; a set of one tenant is its own part.
[[nodiscard]] std::vector<const routing::ProviderSet*> visible_parts(
    const routing::ProviderSet& set, const Query& query, const Directory& directory);

// Whether some provider has run throughout the query's period, so that no silent one was chosen.
[[nodiscard]] bool has_steady_provider(const routing::ProviderSet& set,
                                       const Query& query,
                                       const Directory& directory,
                                       std::uint64_t now_ms);

// Bytes for one provider and a cursor. A query whose payload has this length always gets at
// least one provider.
inline constexpr std::size_t kQueryRoom = 64;

// Writes as many providers as `room` holds, and a cursor if there are more. Returns the bytes
// written; 0: no providers are left. nullopt: providers are left, but `room` does not hold the
// next one.
[[nodiscard]] std::optional<std::size_t> write_reply(const Query& query,
                                                     const routing::ProviderSet& set,
                                                     const Directory& directory,
                                                     std::span<std::uint8_t> room,
                                                     std::uint64_t now_ms);

// Writes the providers that query_flag::possible_choices asks for. Returns the bytes written.
// nullopt: the query lacks that flag, they are not known, or they do not fit.
[[nodiscard]] std::optional<std::size_t> write_possible_choices(const Query& query,
                                                                const routing::ProviderSet& set,
                                                                const Directory& directory,
                                                                std::span<std::uint8_t> room,
                                                                std::uint64_t now_ms);

void put_provider(const routing::Provider&, const Directory&, routing::TlvWriter& tlvs);

}  // namespace posthaste::controlplane
