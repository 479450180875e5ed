// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/departure_query.h"

#include <algorithm>
#include <array>

#include "controlplane/agents/former_providers.h"
#include "routing/frame/message.h"
#include "routing/pattern/name_automaton.h"

namespace posthaste::controlplane {

namespace {

// A cursor with this bit holds the number of a former provider.
constexpr std::uint32_t kFormerCursor = 1U << 31U;
constexpr std::size_t kFormerBytes = 24;  // a provider TLV without a router's name
constexpr std::size_t kSearchTrailerBytes = 2 * routing::kTlvHeadBytes + 4 + 1;
constexpr std::size_t kFormersPerPage = 2'048;     // that are looked at
constexpr std::size_t kFormerPatternsPerPage = 4;  // that are compiled
// In the reply's kTlvFormerProviders.
constexpr std::uint8_t kHasAllFormers = 1;
constexpr std::uint8_t kIsNarrowed = 2;
constexpr std::uint8_t kOmitsGone = 4;     // a provider that may have had the message is gone
constexpr std::uint8_t kOmitsCrashed = 8;  // and has not deregistered

bool former_pattern_matches(const FormerProviders::Former& former, std::string_view name) {
    const bool is_glob = former.kind == routing::OfferKind::glob;
    const auto pattern = routing::read_pattern(
        is_glob ? routing::PatternKind::glob : routing::PatternKind::regex, former.text);
    if (!pattern) {
        return false;
    }
    routing::NameAutomaton automaton(*pattern);
    routing::NameAutomaton::State state = routing::NameAutomaton::kStart;
    for (const char byte : name) {
        state = automaton.next(state, byte);
    }
    return automaton.accepts(state);
}

bool has_cursor_tlv(std::span<const std::uint8_t> page) {
    routing::TlvReader tlvs(page);
    while (tlvs.next()) {
        if (tlvs.type() == static_cast<std::uint8_t>(routing::Tlv::cursor)) {
            return true;
        }
    }
    return false;
}

// Applies the rules by which write_reply() omits current providers.
bool may_have_message(const SearchPage& page,
                      const FormerProviders::Former& former,
                      bool omits_silent) {
    const std::uint64_t sent_ms = page.query.sent_ms(page.now_ms);
    const bool was_elsewhere = page.query.asker_here_ms < page.query.since_ms &&
                               page.directory.is_live_member(former.router);
    routing::Provider provider;
    provider.tenant = former.tenant;
    return (was_elsewhere || former.reachable_until_ms >= sent_ms) &&
           (!omits_silent || former.heard_until_ms >= sent_ms) &&
           !page.directory.hides(provider, page.query.tenant);
}

// `room` is what `tlvs` can hold. Returns the flags, except kIsNarrowed.
unsigned write_formers(const SearchPage& page, routing::TlvWriter& tlvs, std::size_t room) {
    const Query& query = page.query;
    const Directory::Formers formers = page.directory.formers(query, page.now_ms);
    if (formers.log == nullptr) {
        return 0;
    }
    unsigned flags = formers.is_complete ? kHasAllFormers : 0U;
    const std::uint64_t end = formers.log->next_number();
    std::uint64_t at = formers.log->first_since(query.sent_ms(page.now_ms));
    if (query.cursor >= kFormerCursor) {
        at = end - std::min<std::uint64_t>(end - at, (end - query.cursor) % kFormerCursor);
    }
    const bool omits_silent = at < end && page.set != nullptr &&
                              has_steady_provider(*page.set, query, page.directory, page.now_ms);
    const std::uint64_t last = std::min<std::uint64_t>(end, at + kFormersPerPage);
    for (std::size_t patterns = 0; at < last && patterns < kFormerPatternsPerPage; ++at) {
        const FormerProviders::Former& former = formers.log->at(at);
        if ((former.is_pattern() && !formers.with_patterns) || !former.may_match(query.name) ||
            !may_have_message(page, former, omits_silent)) {
            continue;
        }
        const Departure::Verdict verdict = former.agent.is_nil()
                                               ? Departure::Verdict::gone
                                               : page.cluster.departure_of(former.agent).verdict;
        const unsigned omits = verdict != Departure::Verdict::gone ? 0U
                               : former.agent.is_nil()             ? kOmitsGone | kOmitsCrashed
                                                                   : kOmitsGone;
        if (former.is_pattern() && (omits == 0 || (flags & omits) != omits)) {
            ++patterns;
            if (!former_pattern_matches(former, query.name)) {
                continue;
            }
        }
        flags |= omits;
        if (verdict != Departure::Verdict::may_run) {
            continue;
        }
        if (tlvs.size() + routing::kTlvHeadBytes + kFormerBytes + kSearchTrailerBytes > room) {
            break;
        }
        std::array<std::uint8_t, kFormerBytes> value{};
        std::ranges::copy(former.agent.bytes, value.begin());
        tlvs.put(routing::Tlv::provider, std::span<const std::uint8_t>(value));
    }
    if (at < end) {
        tlvs.put_u32(routing::Tlv::cursor, static_cast<std::uint32_t>(at) | kFormerCursor);
    }
    return flags;
}

}  // namespace

std::optional<std::vector<std::uint8_t>> answer_departure_query(
    std::span<const std::uint8_t> payload,
    const routing::Rib& rib,
    const ClusterAdmission& cluster,
    std::uint64_t now_ms) {
    routing::TlvReader tlvs(payload);
    routing::AgentId agent;
    if (!tlvs.next() || tlvs.type() != kTlvDeparture || tlvs.value().size() != agent.bytes.size()) {
        return std::nullopt;
    }
    std::ranges::copy(tlvs.value(), agent.bytes.begin());
    Departure departure;
    if (rib.find_route(agent) != nullptr) {
        departure.verdict = Departure::Verdict::static_route;
    } else if (rib.find_agent(agent) == nullptr) {
        departure = cluster.departure_of(agent);
    }
    std::vector<std::uint8_t> reply(payload.size());
    routing::TlvWriter out(reply);
    out.put_u8(static_cast<routing::Tlv>(kTlvDeparture),
               static_cast<std::uint8_t>(departure.verdict));
    if (departure.verdict == Departure::Verdict::gone) {
        const std::uint64_t age_ms = now_ms - std::min(now_ms, departure.at_ms);
        out.put_u32(routing::Tlv::since,
                    static_cast<std::uint32_t>(std::min<std::uint64_t>(age_ms, UINT32_MAX)));
    }
    reply.resize(out.size());
    return reply;
}

std::optional<std::size_t> SearchPage::write(std::span<std::uint8_t> room) const {
    if (room.size() < kQueryRoom + kSearchTrailerBytes) {
        return std::nullopt;
    }
    std::size_t bytes = 0;
    std::optional<std::size_t> narrowed;
    if (set != nullptr && query.cursor < kFormerCursor) {
        const auto current = room.first(room.size() - kSearchTrailerBytes);
        narrowed = write_possible_choices(query, *set, directory, current, now_ms);
        bytes =
            narrowed ? *narrowed : write_reply(query, *set, directory, current, now_ms).value_or(0);
        if (has_cursor_tlv(room.first(bytes))) {
            return bytes;
        }
    }
    routing::TlvWriter tlvs(room.subspan(bytes));
    const unsigned flags = write_formers(*this, tlvs, room.size() - bytes);
    if (set != nullptr || tlvs.size() != 0 || (flags & kOmitsGone) != 0) {
        tlvs.put_u8(static_cast<routing::Tlv>(kTlvFormerProviders),
                    static_cast<std::uint8_t>(flags | (narrowed ? kIsNarrowed : 0U)));
    }
    return bytes + tlvs.size();
}

}  // namespace posthaste::controlplane
