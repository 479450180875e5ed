// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/message_search.h"

#include <algorithm>

#include "routing/frame/pack.h"

namespace posthaste::routing {

namespace {

constexpr std::size_t kHeadersLengthBytes = 2;
constexpr std::size_t kHeadersBytesMax = 16'384 + kHeadersLengthBytes;
constexpr unsigned kFragmentsPerCall = 64;

// Where the data of a message ends, whose last two bytes are `length`. 0: it has no valid headers.
std::uint64_t data_end_of(std::uint64_t message_bytes, std::size_t length) noexcept {
    const std::size_t headers = length + kHeadersLengthBytes;
    return headers > kHeadersBytesMax || headers > message_bytes ? 0 : message_bytes - headers;
}

}  // namespace

PolicyMask search_payload(RuleScanner& scanner,
                          const PolicyActions& actions,
                          PolicyMask among,
                          std::uint16_t flags,
                          RuleScanner::Bytes payload) noexcept {
    PolicyMask deciding = 0;  // for one of the messages
    const auto note = [&](PolicyMask matched) {
        const PolicyMask acting = matched & actions.acting();
        deciding |= acting & -acting;
    };
    PackReader pack(payload);
    while ((flags & flag::packed) != 0 && pack.next()) {
        note(scanner.search(among, pack.is_filler() ? RuleScanner::Bytes() : pack.data()));
    }
    // A receiver that knows no headers takes them for data.
    if ((flags & (flag::packed | flag::headers)) != flag::packed || !pack.ok()) {
        PolicyMask matched = scanner.search(among, payload);
        if ((flags & flag::headers) != 0 && payload.size() >= kHeadersLengthBytes) {
            const auto length = payload.last(kHeadersLengthBytes);
            const std::size_t headers = std::size_t{length[0]} << 8 | length[1];
            matched |= scanner.search(among, payload.first(data_end_of(payload.size(), headers)));
        }
        note(matched);
    }
    for (const PolicyMask action : {actions.drop, actions.redirect}) {
        if ((deciding & action) != 0) {
            return ~(deciding & action);
        }
    }
    return 0;
}

FragmentSearch::FragmentSearch(RuleScanner& scanner,
                               const PolicyActions& actions,
                               LongMessages& messages)
    : scanner_(scanner),
      actions_(actions),
      messages_(messages),
      frame_(WholeFrame::kMax),
      pack_(kPackBytesMax) {}

void FragmentSearch::add(LongMessage& message,
                         std::uint16_t index,
                         RuleScanner::Bytes payload) noexcept {
    if (message.is_searching && is_in_turn(message, index)) {
        search_next(message, payload);
    }
    const ChunkPool& pool = messages_.pool();
    while (message.ready < message.count && message.digests.get(pool, message.ready) != 0) {
        if (message.form != 0 && message.is_searching) {  // none is in turn, so all are kept
            message.ready_bytes += message.kept.facts(pool, message.ready)->payload_bytes;
        }
        ++message.ready;
    }
    if (!message.is_searching) {
        return;
    }
    if ((message.form & flag::packed) != 0 && message.ready_bytes > kPackBytesMax) {
        message.is_unreadable = true;
    } else if (message.form == flag::headers && message.ready == message.count) {
        find_data_end(message);
    }
}

bool FragmentSearch::is_behind(const LongMessage& message) const noexcept {
    if (!message.is_searching || message.is_unreadable || message.searched == message.ready) {
        return false;
    }
    if (message.form == 0 || message.ready == message.count) {
        return true;
    }
    // The end of the data may lie in a fragment that the longest headers would reach.
    const FrameFacts& next = *message.kept.facts(messages_.pool(), message.searched);
    return message.form == flag::headers &&
           message.ready_bytes - message.searched_bytes - next.payload_bytes > kHeadersBytesMax;
}

void FragmentSearch::catch_up(LongMessage& message, bool keeps) noexcept {
    ChunkPool& pool = messages_.pool();
    for (unsigned left = kFragmentsPerCall; left > 0 && is_behind(message); --left) {
        if ((message.form & flag::packed) != 0) {
            return search_pack(message);
        }
        const std::uint16_t index = message.searched;
        search_next(message, message.kept.read(pool, index, frame_.data()).payload());
        if (!keeps) {
            message.kept.remove(pool, message.port, index);
        }
    }
}

bool FragmentSearch::search_early(LongMessage& message, RuleScanner::Bytes payload) noexcept {
    scanner_.begin();
    const PolicyMask matched = scanner_.search(message.among, payload);
    if (matched != 0 && (message.form & flag::packed) == 0) {
        const PolicyMask news = scanner_.matched_anywhere() & matched & ~message.matched;
        scanner_.count_rules(news);
        message.matched |= news;
        message.matched_early |= news;
        note_rules(message, news);
    }
    return (matched & actions_.stopping()) != 0 || scanner_.failed();
}

void FragmentSearch::search_next(LongMessage& message, RuleScanner::Bytes payload) noexcept {
    const auto direction = message.key.egress == 0 ? PolicyDirection::in : PolicyDirection::out;
    ++message.searched;
    scanner_.begin();
    messages_.streams().search(
        message.slot,
        direction,
        {payload, message.searched_bytes, message.data_end, message.is_searched()});
    message.searched_bytes += payload.size();
    take_findings(message);
}

void FragmentSearch::search_pack(LongMessage& message) noexcept {
    auto end = pack_.begin();
    for (; !message.is_searched(); ++message.searched) {
        const WholeFrame frame =
            message.kept.read(messages_.pool(), message.searched, frame_.data());
        end = std::ranges::copy(frame.payload(), end).out;
    }
    scanner_.begin();
    message.overruled =
        search_payload(scanner_, actions_, message.among, message.form, {pack_.begin(), end});
    take_findings(message);
}

// The length of the headers is in the last two bytes, which may lie in different fragments.
void FragmentSearch::find_data_end(LongMessage& message) noexcept {
    std::size_t length = 0;
    std::size_t found = 0;
    for (unsigned index = message.count; index > message.searched && found < kHeadersLengthBytes;) {
        RuleScanner::Bytes payload =
            message.kept.read(messages_.pool(), --index, frame_.data()).payload();
        for (; !payload.empty() && found < kHeadersLengthBytes; ++found) {
            length |= std::size_t{payload.back()} << 8 * found;
            payload = payload.first(payload.size() - 1);
        }
    }
    message.data_end = data_end_of(message.ready_bytes, length);
}

void FragmentSearch::note_rules(LongMessage& message, PolicyMask among) const noexcept {
    const PolicyMask acting = among & actions_.acting() & ~message.overruled;
    message.acting_rule = std::min(message.acting_rule, scanner_.first_rule(acting));
    message.counting_rule = std::min(message.counting_rule, scanner_.first_rule(among));
}

void FragmentSearch::take_findings(LongMessage& message) noexcept {
    if (scanner_.matched() != 0) [[unlikely]] {
        note_rules(message, message.among);
    }
    message.matched |= scanner_.matched();
    message.is_unreadable |= scanner_.failed();
    scanner_.count_rules(message.among & ~message.matched_early);
}

}  // namespace posthaste::routing
