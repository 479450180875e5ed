// SPDX-License-Identifier: BSD-3-Clause
#include "routing/limits/frame_cost.h"

#include <algorithm>
#include <bit>

#include "routing/base/mix.h"
#include "routing/frame/fragment_place.h"
#include "routing/frame/pack.h"

namespace posthaste::routing {

namespace {

// The bits of an account.
constexpr std::uint64_t kAccountFree = 0xffff;  // fragments that are still free
constexpr std::uint64_t kAccountHadLast = 1U << 16;
constexpr std::uint64_t kAccountIsPack = 1U << 17;
constexpr std::uint64_t kAccountOwner = ~std::uint64_t{0} << 18;

// Clients make no shorter fragments but the last, and no longer messages with their headers.
constexpr std::uint32_t kWholeFragmentBytesMin = 256;
constexpr std::uint32_t kLongMessageBytesMax = (10U << 20) + (32U << 10);
// Where the records of a pack cannot be found, so many bytes count as one.
constexpr std::uint32_t kAssumedRecordBytes = 32;

std::uint32_t records_of_pack(const MeteredFrame& frame) noexcept {
    const std::span payload = frame.payload;
    std::uint32_t records = 0;
    for (PackReader pack(payload); pack.next();) {
        const bool is_last = pack.ok();
        records += is_last && pack.is_filler() ? 0 : 1;
    }
    const auto unread = static_cast<std::uint32_t>(frame.header.payload_length - payload.size());
    return std::max(1U, records + unread / kAssumedRecordBytes);
}

}  // namespace

void FrameCost::count_messages(const MeteredFrame& frame, FragmentAccounts& accounts) noexcept {
    const WireHeader& header = frame.header;
    const bool is_packed = (header.flags & flag::packed) != 0;
    const FragmentPlace fragment(header);
    const std::uint16_t count = fragment.count;
    const std::uint32_t bytes = header.payload_length;
    const bool is_last = fragment.index + 1 == count;
    bool is_of_pack = is_packed;
    if (fragment.is_of_long_message()) {
        count_ = count;
        marks_ = (is_last ? kAccountHadLast : 0) | (is_packed ? kAccountIsPack : 0);
        find_account(header, accounts);
        const std::uint64_t account = account_->load(std::memory_order_relaxed);
        const bool is_plausible = (is_last || bytes >= kWholeFragmentBytesMin) &&
                                  (count - 1U) * bytes <= kLongMessageBytesMax;
        messages_ = is_plausible && is_free(account) ? 0 : 1;
        is_of_pack = (after(account) & kAccountIsPack) != 0;
    }
    if (is_of_pack) {
        messages_ = fragment.index == 0 ? records_of_pack(frame)
                                        : std::max(1U, bytes / kAssumedRecordBytes);
    }
}

// A message has two places. It takes the one that has fewer fragments to lose.
void FrameCost::find_account(const WireHeader& header, FragmentAccounts& accounts) noexcept {
    const auto source = std::bit_cast<std::array<std::uint64_t, 2>>(header.source);
    const auto& [one, other] = accounts.secret_;
    const std::uint64_t hash =
        mix(folded_product(source[0] ^ one, source[1] ^ other) ^
            mix(folded_product(header.conversation ^ one, header.message ^ other) + count_));
    owner_ = hash & kAccountOwner;
    const std::size_t place = hash % FragmentAccounts::kCount;
    const std::uint64_t first = accounts.words_[place].load(std::memory_order_relaxed);
    const std::uint64_t second = accounts.words_[place ^ 1].load(std::memory_order_relaxed);
    const bool takes_first =
        (first & kAccountOwner) == owner_ ||
        ((second & kAccountOwner) != owner_ && (first & kAccountFree) <= (second & kAccountFree));
    account_ = &accounts.words_[takes_first ? place : place ^ 1];
}

// The last fragment may be short, so it is free only once.
bool FrameCost::is_free(std::uint64_t account) const noexcept {
    return (account & kAccountOwner) == owner_ && (account & kAccountFree) != 0 &&
           (account & marks_ & kAccountHadLast) == 0;
}

std::uint64_t FrameCost::after(std::uint64_t account) const noexcept {
    if (is_free(account)) {
        return (account - 1) | marks_;
    }
    const std::uint64_t kept = (account & kAccountOwner) == owner_ ? account & kAccountIsPack : 0;
    return owner_ | marks_ | kept | (count_ - 1U);
}

void FrameCost::settle_account() noexcept {
    std::uint64_t seen = account_->load(std::memory_order_relaxed);
    while (!account_->compare_exchange_weak(seen, after(seen), std::memory_order_relaxed)) {
    }
}

}  // namespace posthaste::routing
