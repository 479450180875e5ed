// SPDX-License-Identifier: BSD-3-Clause
#include "routing/lookup/cache_admission.h"

#include <algorithm>
#include <array>

namespace posthaste::routing {

namespace {

constexpr std::size_t kSamplesAtOnce = 63;
constexpr std::size_t kAwaitedSlotsMax = 256;

// The work of expire(), in empty slots. A route counts more, since three other lines are read.
constexpr std::uint64_t kExpiryWorkOfRoute = 32;
constexpr std::uint64_t kExpiryWorkPerMs = 32 * kExpiryWorkOfRoute;
constexpr std::uint64_t kExpiryWorkMax = 32 * kExpiryWorkPerMs;

}  // namespace

std::uint32_t CacheLifetimes::of(const FibEntry& entry) const noexcept {
    const std::uint32_t normal = entry.kind == RouteKind::local ? local_ms : remote_ms;
    return entry.stability == Stability::stable     ? normal * 2
           : entry.stability == Stability::unstable ? normal / 2
                                                    : normal;
}

CacheAdmission::CacheAdmission(Fib& fib)
    : fib_(fib), uses_(fib.index().caches_some() ? fib.entry_count() : 0) {}

// False: there is no table to fill now.
bool CacheAdmission::begin(std::uint64_t now_ms) noexcept {
    tick_ = static_cast<std::uint32_t>(now_ms / kTickMs);
    table_ = fib_.partial_table();
    return table_ != nullptr;
}

std::uint32_t CacheAdmission::idle_ticks(std::uint32_t number) const noexcept {
    return (tick_ - uses_[fib_.slot_of_entry(number)].tick) & kTickMask;
}

// The samples of all routes are halved at the same ticks, so that they stay comparable.
std::uint32_t CacheAdmission::samples_of(std::uint32_t number) const noexcept {
    const Use use = uses_[fib_.slot_of_entry(number)];
    const std::uint32_t halvings =
        (use.tick % kHalfLifeTicks + idle_ticks(number)) / kHalfLifeTicks;
    return std::uint32_t{use.samples} >> std::min(halvings, 31U);
}

void CacheAdmission::note_use(std::uint32_t number, std::uint32_t samples) noexcept {
    const std::uint32_t sum = std::min(samples_of(number) + samples, kSamplesMax);
    uses_[fib_.slot_of_entry(number)] = {tick_ & kTickMask, sum & kSamplesMax};
}

// Calls visit(entry, hash) for each id with a route. The reads from memory overlap.
template <typename Visit>
void CacheAdmission::for_routes(std::span<const AgentId* const> ids, Visit visit) {
    std::array<std::uint64_t, kSamplesAtOnce> hashes;
    std::array<std::uint32_t, kSamplesAtOnce> numbers;
    for (std::size_t first = 0; first < ids.size(); first += kSamplesAtOnce) {
        const auto some = ids.subspan(first, std::min(kSamplesAtOnce, ids.size() - first));
        fib_.index().lookup(
            some, hashes.data(), RouteTable::Hashes::wanted, numbers.data(), nullptr);
        for (const std::uint32_t number : std::span(numbers).first(some.size())) {
            if (number != 0) {
                prefetch_line(fib_.entry(number));
                prefetch_line(&uses_[fib_.slot_of_entry(number)]);
            }
        }
        for (std::size_t i = 0; i < some.size(); ++i) {
            if (numbers[i] != 0) {
                visit(*fib_.entry(numbers[i]), hashes[i]);
            }
        }
    }
}

bool CacheAdmission::is_candidate(const FibEntry& entry, std::uint64_t hash) const noexcept {
    RouteTable::Place place{};
    return !table_->find(entry.agent, hash, place) && lifetimes_.of(entry) != 0;
}

// True: the route has taken a free slot.
bool CacheAdmission::admit(const FibEntry& entry, std::uint64_t hash) noexcept {
    if (!table_->has_room(table_->home_of(hash)) || !is_candidate(entry, hash)) {
        return false;
    }
    table_->admit(entry.agent, hash, fib_.number_of(entry), NextHop::of(entry));
    note_use(fib_.number_of(entry), 0);
    ++counts_.admitted;
    return true;
}

// The margin keeps routes of about equal use from replacing each other by chance.
void CacheAdmission::make_room(const FibEntry& entry, std::uint64_t hash) {
    constexpr std::uint32_t kMargin = 2;
    const std::uint32_t samples = samples_of(fib_.number_of(entry));
    if (samples < kMargin || waiting_.size() == kAwaitedSlotsMax) {
        return;
    }
    const std::uint32_t line = table_->home_of(hash);
    const std::array held = {table_->number_at({line, 0}), table_->number_at({line, 1})};
    if (held[0] == RouteTable::kNone || held[1] == RouteTable::kNone) {
        return;  // a slot will be free soon
    }
    const unsigned slot = samples_of(held[1]) < samples_of(held[0]) ? 1 : 0;
    if (samples >= samples_of(held[slot]) * 3 / 2 + kMargin) {
        table_->evict({line, slot});
        waiting_.push_back(entry.agent);
        ++counts_.replaced;
    }
}

void CacheAdmission::used(std::span<const AgentId* const> ids, std::uint64_t now_ms) {
    if (!begin(now_ms)) {
        return;
    }
    for_routes(ids, [this](const FibEntry& entry, std::uint64_t hash) {
        note_use(fib_.number_of(entry), 1);
        if (is_candidate(entry, hash) && !admit(entry, hash)) {
            make_room(entry, hash);
        }
    });
}

void CacheAdmission::missed(std::span<const AgentId* const> ids, std::uint64_t now_ms) {
    if (begin(now_ms)) {
        for_routes(ids, [this](const FibEntry& entry, std::uint64_t hash) { admit(entry, hash); });
    }
}

void CacheAdmission::warm(const AgentId& id, std::uint64_t now_ms) {
    const std::uint64_t before = counts_.admitted;
    missed(std::array{&id}, now_ms);
    counts_.warmed += counts_.admitted - before;
}

void CacheAdmission::turn(std::uint64_t now_ms) {
    if (begin(now_ms)) {
        table_->reclaim();
        admit_waiting();
        expire(now_ms);
    }
}

// Runs right after slots were freed, so that no other sample takes them. They become free in the
// order of waiting_.
void CacheAdmission::admit_waiting() {
    const FibIndex& index = fib_.index();
    for (; !waiting_.empty(); waiting_.pop_front()) {
        const std::uint64_t hash = index.key_hash().hash(waiting_.front());
        const std::uint32_t line = table_->home_of(hash);
        if (!table_->has_room(line) && (table_->number_at({line, 0}) == RouteTable::kNone ||
                                        table_->number_at({line, 1}) == RouteTable::kNone)) {
            return;
        }
        if (const FibEntry* const entry = index.find(waiting_.front(), hash)) {
            admit(*entry, hash);
        }
    }
}

// Continues a pass over the table, in proportion to the time since the last call.
void CacheAdmission::expire(std::uint64_t now_ms) {
    const std::uint64_t budget =
        std::min((now_ms - expired_at_ms_) * kExpiryWorkPerMs, kExpiryWorkMax);
    expired_at_ms_ = now_ms;
    if (next_line_ == table_->line_count() && now_ms - pass_began_ms_ >= CacheLifetimes::kMinMs) {
        next_line_ = 0;
        pass_began_ms_ = now_ms;
    }
    for (std::uint64_t work = 0; work < budget && next_line_ < table_->line_count(); ++next_line_) {
        for (unsigned slot = 0; slot < RouteTable::kSlots; ++slot) {
            const std::uint32_t number = table_->number_at({next_line_, slot});
            work += number == RouteTable::kNone ? 1 : kExpiryWorkOfRoute;
            if (number != RouteTable::kNone &&
                idle_ticks(number) * kTickMs >= lifetimes_.of(*fib_.entry(number))) {
                table_->evict({next_line_, slot});
                ++counts_.expired;
            }
        }
    }
}

}  // namespace posthaste::routing
