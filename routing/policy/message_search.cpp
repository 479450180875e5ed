// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/message_search.h"

#include <algorithm>
#include <cstring>

#include "routing/base/big_endian.h"
#include "routing/frame/pack.h"
#include "routing/policy/library_bytes.h"

namespace posthaste::routing {

namespace {

constexpr std::size_t kHeadersLengthBytes = 2;
constexpr std::size_t kHeadersBytesMax = 16'384 + kHeadersLengthBytes;
constexpr unsigned kFragmentsPerCall = 64;

// Where the data of a message ends, whose last two bytes are `length`.
std::uint64_t data_end_of(std::uint64_t message_bytes, std::size_t length) noexcept {
    const std::size_t headers = length + kHeadersLengthBytes;
    return headers > kHeadersBytesMax || headers > message_bytes ? Streams::kNoHeaders
                                                                 : message_bytes - headers;
}

// A receiver that knows no headers takes them for data. So the payload is searched as a whole, too.
PolicyMask search_one_message(RuleScanner& scanner,
                              PolicyMask among,
                              std::uint16_t flags,
                              RuleScanner::Bytes payload) noexcept {
    const std::uint64_t data_end =
        (flags & flag::headers) != 0 && payload.size() >= kHeadersLengthBytes
            ? data_end_of(payload.size(), read_u16(payload, payload.size() - kHeadersLengthBytes))
            : Streams::kNoHeaders;
    if (data_end == Streams::kNoHeaders) {
        return scanner.search(among, payload);
    }
    PolicyMask matched = scanner.search_data(among, payload.first(data_end));
    const std::size_t texts =
        has_library_headers(flags) ? texts_of_headers(payload.subspan(data_end)).size() : 0;
    if (texts != 0) {
        matched |= scanner.search_headers(among, payload.first(data_end + texts), {data_end});
    }
    return matched | scanner.search(among, payload, texts != 0 ? rule_kind::text : rule_kind::all);
}

// Searches the data of the records in the first fragment of a pack.
PolicyMask search_first_records(RuleScanner& scanner,
                                PolicyMask among,
                                RuleScanner::Bytes rest) noexcept {
    PolicyMask matched = 0;
    for (PackReader pack(rest); pack.next(); rest = rest.subspan(pack.bytes().size())) {
        matched |= pack.is_filler() ? 0 : scanner.search(among, pack.data());
    }
    const bool has_ids = !rest.empty() && (rest[0] & PackReader::kHasOwnIds) != 0;
    const std::size_t head = PackReader::kLengthBytes + (has_ids ? PackReader::kOwnIdsBytes : 0);
    rest = rest.subspan(std::min(head, rest.size()));
    const bool may_be_filler =
        has_ids && std::ranges::all_of(rest, [](std::uint8_t byte) { return byte == 0; });
    return may_be_filler ? matched : matched | scanner.search_fragment(among, rest, rule_kind::all);
}

bool are_records_clean(RuleScanner& scanner, PolicyMask among, RuleScanner::Bytes batch) noexcept {
    JoinedTexts* const texts = scanner.join(among);
    return texts != nullptr && texts->add_records(batch) && scanner.are_joined_texts_clean(among);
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
    if ((flags & (flag::packed | flag::headers)) != flag::packed || !pack.ok()) {
        note(search_one_message(scanner, among, flags, payload));
    }
    for (const PolicyMask action : {actions.drop, actions.redirect}) {
        if ((deciding & action) != 0) {
            return ~(deciding & action);
        }
    }
    return 0;
}

bool join_payload(JoinedTexts& texts, const WireHeader& header) noexcept {
    const RuleScanner::Bytes payload(
        reinterpret_cast<const std::uint8_t*>(&header) + header.header_bytes(),
        header.payload_length);
    const unsigned form = header.flags & (flag::fragment | flag::packed | flag::headers);
    if (form == 0) [[likely]] {
        return texts.add(payload);
    }
    // Every ACK of a client library has the flag `packed`, but it contains no records.
    if ((header.flags & (flag::report | flag::probe)) != 0) {
        return is_library_frame(header, payload) && texts.add(payload);
    }
    return form == flag::packed && texts.add_records(payload);
}

PayloadForm payload_form(const WireHeader& header, RuleScanner::Bytes payload) noexcept {
    if ((header.flags & (flag::report | flag::probe)) != 0 && is_library_frame(header, payload)) {
        return PayloadForm::library;
    }
    if ((header.flags & (flag::packed | flag::headers)) == flag::packed) {
        PackReader pack(payload);
        while (pack.next()) {
        }
        if (pack.ok()) {
            return PayloadForm::records;
        }
    }
    return is_provider_pack(header) ? PayloadForm::invalid : PayloadForm::message;
}

void scan_payload(RuleScanner& scanner,
                  PolicyMask among,
                  const WireHeader& header,
                  RuleScanner::Bytes payload,
                  ScanResult& result) noexcept {
    PolicyMask covered = among;  // a policy without rules is in no group
    RuleKinds kinds = 0;
    for (const RuleGroup& group : scanner.groups()) {
        if ((group.policies & among) != 0) {
            covered |= group.policies;
            kinds |= group.kinds;
        }
    }
    result.set_clean(covered);
    scanner.begin();
    // Text rules scan an ACK or a probe like any other message.
    const unsigned structured =
        flag::packed | flag::headers | (kinds == rule_kind::text ? 0 : flag::report | flag::probe);
    if ((header.flags & structured) == 0) [[likely]] {
        scanner.search(among, payload);
        return scanner.save(result);
    }
    const PayloadForm form = payload_form(header, payload);
    result.is_complete = form != PayloadForm::invalid;
    if (form == PayloadForm::message) {
        static_cast<void>(search_payload(scanner, {}, among, header.flags, payload));
    } else if (form == PayloadForm::library) {
        scanner.search(among, payload, rule_kind::text);
    } else if (form == PayloadForm::records && !are_records_clean(scanner, covered, payload)) {
        for (PackReader pack(payload); pack.next(); scanner.begin()) {
            scanner.search(among, pack.is_filler() ? RuleScanner::Bytes() : pack.data());
            scanner.save(result);
        }
    }
    scanner.save(result);
}

std::uint16_t count_matches(RuleScanner& scanner,
                            PolicyMask among,
                            const ScanResult& result) noexcept {
    std::uint16_t first = kNoRule;
    for (std::span saved = result.matching_rules(); !saved.empty();) {
        saved = scanner.restore(saved);
        scanner.count(among);
        first = first != kNoRule ? first : scanner.first_rule(among);
    }
    return first;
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
    } else if ((message.form & (flag::packed | flag::headers)) == flag::headers &&
               message.ready == message.count) {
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
    return (message.form & flag::packed) == 0 &&
           message.ready_bytes - message.searched_bytes - next.payload_bytes > kHeadersBytesMax;
}

void FragmentSearch::catch_up(LongMessage& message, bool keeps) noexcept {
    ChunkPool& pool = messages_.pool();
    for (unsigned left = kFragmentsPerCall; left > 0 && is_behind(message); --left) {
        if ((message.form & flag::packed) != 0) {
            return search_pack(message);
        }
        const std::uint16_t index = message.searched;
        const RuleScanner::Bytes headers = headers_of_next(message);
        search_next(message, message.kept.read(pool, index, frame_.data()).payload(), headers);
        if (!keeps) {
            message.kept.remove(pool, message.port, index);
        }
    }
}

// Empty, unless a library's headers begin in the fragment whose turn it is.
RuleScanner::Bytes FragmentSearch::headers_of_next(const LongMessage& message) noexcept {
    const ChunkPool& pool = messages_.pool();
    std::uint64_t data = message.data_end - message.searched_bytes;
    if (!has_library_headers(message.form) || message.data_end < message.searched_bytes ||
        data >= message.kept.facts(pool, message.searched)->payload_bytes) {
        return {};
    }
    auto end = pack_.begin();
    for (unsigned index = message.searched; index < message.count; ++index, data = 0) {
        const WholeFrame frame = message.kept.read(pool, index, frame_.data());
        end = std::ranges::copy(frame.payload().subspan(data), end).out;
    }
    return texts_of_headers({pack_.begin(), end});
}

PolicyMask FragmentSearch::search_early(LongMessage& message,
                                        std::uint16_t index,
                                        RuleScanner::Bytes payload) noexcept {
    const bool has_headers = has_library_headers(message.form);
    const bool begins_pack = message.form == flag::packed && index == 0;
    scanner_.begin();
    PolicyMask matched = scanner_.search_fragment(
        message.among, payload, has_headers || begins_pack ? rule_kind::text : rule_kind::all);
    bool has_nul = false;
    if (begins_pack) {
        matched |= search_first_records(scanner_, message.among, payload);
    } else if (has_headers) {
        // The length of the headers may begin in the last fragment but one.
        const std::size_t later =
            std::min<std::size_t>(message.count - 1U - index, kHeadersLengthBytes);
        payload =
            payload.first(payload.size() - std::min(payload.size(), kHeadersLengthBytes - later));
        has_nul = !payload.empty() && std::memchr(payload.data(), 0, payload.size()) != nullptr;
        matched |=
            has_nul ? 0 : scanner_.search_fragment(message.among, payload, rule_kind::not_text);
    }
    if (matched != 0 && (message.form & flag::packed) == 0) {
        const PolicyMask news = scanner_.matched_anywhere() & matched & ~message.matched;
        scanner_.count_rules(news);
        message.matched |= news;
        message.matched_early |= news;
        note_rules(message, news);
    }
    if (has_nul) {  // it may be the program's, so a match without it is not sure
        matched |=
            scanner_.search_headers(message.among, payload, {.headers_at = 0, .is_fragment = true});
    }
    return (scanner_.failed() ? message.among : matched) & actions_.stopping();
}

void FragmentSearch::search_next(LongMessage& message,
                                 RuleScanner::Bytes payload,
                                 RuleScanner::Bytes headers) noexcept {
    const auto direction = message.key.egress == 0 ? PolicyDirection::in : PolicyDirection::out;
    ++message.searched;
    scanner_.begin();
    messages_.streams().search(
        message.slot,
        direction,
        {payload, message.searched_bytes, message.data_end, message.is_searched(), headers});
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
