// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/rule_scanner.h"

#include <hs/hs.h>

#include <algorithm>
#include <bit>
#include <utility>

namespace posthaste::routing {

RuleScanner::RuleScanner(std::span<const RuleGroup> groups,
                         std::span<const RuleFacts> facts,
                         HyperscanScratch scratch)
    : groups_(groups),
      rules_(facts),
      scratch_(std::move(scratch)),
      found_(facts.size()),
      is_found_(facts.size()),
      hits_(std::make_unique<Counter[]>(facts.size())) {}

int RuleScanner::note_match(unsigned rule,
                            unsigned long long /*from*/,
                            unsigned long long /*to*/,
                            unsigned /*flags*/,
                            void* scanner) noexcept {
    RuleScanner& self = *static_cast<RuleScanner*>(scanner);
    self.reports_.add(1);
    if (self.is_found_[rule] == 0) {
        self.is_found_[rule] = 1;
        self.found_[self.found_count_++] = rule;
    }
    self.matched_now_ |= PolicyMask{1} << self.rules_[rule].rank;
    self.matched_ |= self.matched_now_;
    return 0;
}

void RuleScanner::begin() noexcept {
    for (const std::uint32_t rule : rules()) {
        is_found_[rule] = 0;
    }
    found_count_ = 0;
    matched_ = matched_now_ = 0;
    failed_ = false;
}

PolicyMask RuleScanner::search(PolicyMask among, Bytes message) noexcept {
    matched_now_ = 0;
    for (const RuleGroup& group : groups_) {
        const Bytes part = (group.policies & among) == 0 ? Bytes() : group.part_of(message);
        if (part.empty()) {
            continue;
        }
        bytes_.add(part.size());
        failed_ |= hs_scan(group.block.get(),
                           reinterpret_cast<const char*>(part.data()),
                           static_cast<unsigned>(part.size()),
                           0,
                           scratch_.get(),
                           note_match,
                           this) != HS_SUCCESS;
    }
    return matched_now_ & among;
}

void RuleScanner::search(hs_stream_t* stream, Bytes bytes) noexcept {
    if (bytes.empty()) {
        return;
    }
    bytes_.add(bytes.size());
    failed_ |= hs_scan_stream(stream,
                              reinterpret_cast<const char*>(bytes.data()),
                              static_cast<unsigned>(bytes.size()),
                              0,
                              scratch_.get(),
                              note_match,
                              this) != HS_SUCCESS;
}

void RuleScanner::end(hs_stream_t* stream) noexcept {
    failed_ |= hs_reset_stream(stream, 0, scratch_.get(), note_match, this) != HS_SUCCESS;
}

PolicyMask RuleScanner::matched_anywhere() const noexcept {
    PolicyMask matched = 0;
    for (const std::uint32_t rule : rules()) {
        matched |= rules_[rule].matches_anywhere ? PolicyMask{1} << rules_[rule].rank : 0;
    }
    return matched;
}

std::uint16_t RuleScanner::first_rule(PolicyMask among) const noexcept {
    std::uint32_t first = kNoRule;
    for (const std::uint32_t rule : rules()) {
        first = (among >> rules_[rule].rank & 1) != 0 ? std::min(first, rule) : first;
    }
    return static_cast<std::uint16_t>(first);
}

void RuleScanner::count_rules(PolicyMask among) noexcept {
    for (const std::uint32_t rule : rules()) {
        hits_[rule].add(among >> rules_[rule].rank & 1);
    }
}

void RuleScanner::count_policies(PolicyMask matched) noexcept {
    for (; matched != 0; matched &= matched - 1) {
        policies_[static_cast<std::size_t>(std::countr_zero(matched))].matched.add(1);
    }
}

}  // namespace posthaste::routing
