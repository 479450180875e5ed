// SPDX-License-Identifier: BSD-3-Clause
// Inserts and removes records of a keyspace, and maintains their order and the fingerprint.
#include <xxhash.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "gossip/claims/claim_store.h"
#include "routing/base/check.h"

namespace posthaste::gossip::claims {

namespace {

// The fields of a record that the fingerprint covers. No padding, since the bytes are hashed.
struct Printed {
    routing::AgentId key;
    std::uint64_t router = 0;
    std::uint64_t version = 0;
    std::uint64_t since = 0;
    std::uint64_t capabilities = 0;
    std::uint32_t epoch = 0;
    std::uint32_t mobility = 0;
    std::uint64_t kind_flags = 0;
};

static_assert(sizeof(Printed) == 64);

// A withdrawal is kept at least this long, unless the table is crowded. So peers and the consumer
// of the changes learn of each departure in a large batch.
constexpr std::uint64_t kWithdrawalGraceMs = 1'000;

bool is_silent_claim(const Entry& claim) noexcept {
    return claim.body.state == routing::AgentState::draining && claim.load == routing::kSilentLoad;
}

}  // namespace

std::uint64_t ClaimStore::hash_of(const Slot& slot, RouterId router) const {
    Printed printed{.key = slot.key,
                    .router = number(router),
                    .version = slot.version,
                    .since = slot.since,
                    .capabilities = sets_.hash(slot.set),
                    .epoch = slot.epoch,
                    .mobility = slot.mobility,
                    .kind_flags = static_cast<std::uint64_t>(slot.kind)};
    if (slot.kind == RecordKind::claim) {
        printed.kind_flags |= std::uint64_t{slot.state} << 8 | std::uint64_t{slot.sticky} << 16 |
                              std::uint64_t{slot.multi} << 17;
    } else {
        printed.mobility = 0;  // for a capability set: a local reference count
    }
    return XXH3_64bits_withSeed(&printed, sizeof printed, options_.seed);
}

std::uint8_t ClaimStore::bucket_of(const routing::AgentId& key) const {
    return static_cast<std::uint8_t>(
        XXH3_64bits_withSeed(key.bytes.data(), key.bytes.size(), options_.seed));
}

void ClaimStore::print(Keyspace& keyspace, const Slot& slot, bool add) {
    const std::uint64_t hash = hash_of(slot, origins_[keyspace.origin].router);
    const std::uint64_t sum = add ? hash : std::uint64_t{0} - hash;
    keyspace.fingerprint += sum;
    keyspace.buckets[bucket_of(slot.key)] += sum;
    if (!running_.empty()) {
        print_counted(keyspace, slot, sum);
    }
}

void ClaimStore::link_last(Keyspace& keyspace, std::uint32_t slot) {
    table_[slot].before = keyspace.tail;
    table_[slot].after = kNoSlot;
    (keyspace.tail == kNoSlot ? keyspace.head : table_[keyspace.tail].after) = slot;
    keyspace.tail = slot;
    for (const ReaderNumber reader : keyspace.readers) {
        if (readers_[reader].next == kNoSlot) {
            readers_[reader].next = slot;
        }
    }
}

void ClaimStore::unlink(Keyspace& keyspace, std::uint32_t slot) {
    const Slot& taken = table_[slot];
    for (const ReaderNumber reader : keyspace.readers) {
        if (readers_[reader].next == slot) {
            readers_[reader].next = taken.after;
        }
    }
    (taken.before == kNoSlot ? keyspace.head : table_[taken.before].after) = taken.after;
    (taken.after == kNoSlot ? keyspace.tail : table_[taken.after].before) = taken.before;
}

void ClaimStore::free_record(Keyspace& keyspace, std::uint32_t slot) {
    unlink(keyspace, slot);
    table_.erase(slot);
    --keyspace.records;
    spare_ -= keyspace.role == KeyspaceRole::live ? 0 : 1;
}

// The slot of the keyspace's capability set with this hash; kNoSlot: it has none.
std::uint32_t ClaimStore::live_set(KeyspaceNumber number, std::uint64_t hash) const {
    const std::uint32_t slot = hash == 0 ? kNoSlot : table_.find(set_key(hash), number);
    return slot != kNoSlot && table_[slot].gone == 0 ? slot : kNoSlot;
}

// Writes the entry into the slot, which must be new or withdrawn.
void ClaimStore::fill(Slot& slot, Keyspace& keyspace, const Entry& entry) {
    slot.kind = entry.kind;
    slot.gone = 0;
    if (entry.kind == RecordKind::claim) {
        const ClaimBody& body = entry.body;
        slot.since = body.since;
        slot.epoch = body.epoch;
        slot.owner = body.owner;
        slot.tenant = body.tenant;
        slot.extended = body.extended ? 1 : 0;
        slot.reports_outages = body.reports_outages ? 1 : 0;
        slot.subscribes = body.subscribes ? 1 : 0;
        slot.silent = is_silent_claim(entry) ? 1 : 0;
        slot.mobility = body.mobility;
        slot.state = static_cast<std::uint8_t>(body.state) & 3U;
        slot.sticky = body.sticky ? 1 : 0;
        slot.multi = body.multi ? 1 : 0;
        slot.load = entry.load.per_mille;
        slot.queue = entry.load.queue_depth;
        slot.has_new_load = 0;
        slot.set = sets_.find(body.capabilities);
        sets_.hold(slot.set);
        ++keyspace.claims;
        if (const std::uint32_t set = live_set(slot.keyspace, body.capabilities); set != kNoSlot) {
            ++table_[set].mobility;
        }
    } else if (entry.kind == RecordKind::capability_set) {
        const auto set = sets_.intern(entry.set);
        CHECK(set.has_value());
        slot.set = *set;
        slot.mobility = 0;
        ++keyspace.sets;
    } else {
        keyspace.ended = true;
    }
}

// Turns the record into a withdrawn one.
void ClaimStore::empty(Slot& slot, Keyspace& keyspace) {
    if (slot.kind == RecordKind::claim) {
        --keyspace.claims;
        if (const std::uint32_t set = live_set(slot.keyspace, sets_.hash(slot.set));
            set != kNoSlot) {
            --table_[set].mobility;
        }
    } else if (slot.kind == RecordKind::capability_set) {
        --keyspace.sets;
        slot.mobility = 0;
    } else {
        keyspace.ended = false;
    }
    sets_.release(slot.set);
    slot.set = CapabilitySets::kNone;
    slot.gone = 1;
}

// Room and validity were checked before. The version must be higher than all others in the
// keyspace, or the entry must belong to a range in ascending order.
void ClaimStore::put(KeyspaceNumber number, const Entry& entry, std::uint64_t now_ms) {
    Keyspace& keyspace = *keyspaces_[number];
    const bool shown = entry.kind == RecordKind::claim && (keyspace.role == KeyspaceRole::live ||
                                                           keyspace.role == KeyspaceRole::stale);
    std::uint32_t slot = table_.find(entry.key, number);
    if (slot == kNoSlot) {
        slot = table_.insert(entry.key, number);
        table_[slot].kind = entry.kind;
        table_[slot].gone = 1;
        ++keyspace.records;
        spare_ += keyspace.role == KeyspaceRole::live ? 0 : 1;
    } else {
        unlink(keyspace, slot);
        if (table_[slot].gone == 0) {
            print(keyspace, table_[slot], false);
            empty(table_[slot], keyspace);
        } else {
            unlink_gone(keyspace, slot);
        }
    }
    table_[slot].version = entry.version;
    if (entry.gone) {
        link_gone(keyspace, slot, now_ms);
        table_[slot].tenant = entry.end;
    } else {
        fill(table_[slot], keyspace, entry);

        print(keyspace, table_[slot], true);
    }
    link_last(keyspace, slot);
    if (shown) {
        // Always, because the last change may not have been reported yet.
        changes_.push_back(entry.key);
        if (!provisional_.empty() && best_slot(entry.key) != kNoSlot) {
            forget_provisional(entry.key);
        }
    }
    if (has_too_many_withdrawn(number)) {
        ++withdrawn_given_up_;
        keyspace.floor = std::max(keyspace.floor, table_[keyspace.gone_head].version);
        forget_oldest(number);
    }
}

// The limit that applies at once; collect() applies the lasting one. Our own withdrawals only
// replace live records, so they can wait for that even in a crowded table.
bool ClaimStore::has_too_many_withdrawn(KeyspaceNumber number) const {
    const Keyspace& keyspace = *keyspaces_[number];
    const StoreLimits& limits = options_.limits;
    return keyspace.gone > std::max(limits.withdrawn_max, withdrawn_share_) &&
           (keyspace.gone > limits.withdrawn_spare_max || keyspace.role == KeyspaceRole::staged ||
            (number != own_ && is_crowded()));
}

void ClaimStore::write(Entry entry, std::uint64_t now_ms) {
    Keyspace& keyspace = *keyspaces_[own_];
    entry.version = ++keyspace.at.version;
    put(own_, entry, now_ms);
}

void ClaimStore::renew(const Generation& generation) {
    Keyspace& keyspace = *keyspaces_[own_];
    CHECK(generation > keyspace.at.generation);
    keyspace.at.generation = generation;
    for (const ReaderNumber reader : keyspace.readers) {
        readers_[reader].whole = false;
    }
    keyspace.readers.clear();
    // Withdrawn records stay: they tell other routers which agents have deregistered.
}

std::uint32_t ClaimStore::own_set_users(std::uint64_t hash) const {
    const std::uint32_t set = live_set(own_, hash);
    return set == kNoSlot ? 0 : table_[set].mobility;
}

void ClaimStore::collect(std::uint64_t before_ms,
                         std::size_t withdrawn_max,
                         std::size_t looked_at_max) {
    const StoreLimits& limits = options_.limits;
    const std::size_t live = counted() - withdrawn();
    const std::size_t unused = limits.records_max - std::min<std::size_t>(limits.records_max, live);
    withdrawn_share_ = static_cast<std::uint32_t>(std::min<std::size_t>(
        unused / (kReservePart * places_.size()), limits.withdrawn_spare_max));
    const bool lends_room = limits.withdrawn_spare_max != 0;
    const bool has_room = lends_room && !is_crowded();
    for (const Origin& origin : origins_) {
        if (origin.live == kNoKeyspace) {
            continue;
        }
        const Keyspace& keyspace = *keyspaces_[origin.live];
        const bool is_own = origin.live == own_;
        const std::size_t least =
            has_room || (is_own && !lends_room) ? withdrawn_max : limits.withdrawn_max;
        const std::size_t kept = std::max<std::size_t>(withdrawn_share_, least);
        std::uint64_t floor = 0;
        std::uint32_t slot = keyspace.gone_head;
        for (std::size_t passed = 0; slot != kNoSlot && passed < looked_at_max; ++passed) {
            const Slot& oldest = table_[slot];
            const bool is_recent = has_room && now_ms_ < oldest.since + kWithdrawalGraceMs;
            const bool has_expired = is_own && oldest.since < before_ms;
            if (!has_expired && (keyspace.gone - passed <= kept || is_recent)) {
                break;
            }
            floor = oldest.version;
            slot = oldest.mobility;
        }
        raise_floor(origin.live, floor);
    }
}

std::uint32_t ClaimStore::occupied() const {
    std::uint32_t borrowed = 0;
    for (const Origin& origin : origins_) {
        borrowed += origin.live == kNoKeyspace ? 0 : borrowed_by(*keyspaces_[origin.live]);
    }
    return counted() - borrowed;
}

void ClaimStore::raise_floor(KeyspaceNumber number, std::uint64_t floor) {
    Keyspace& keyspace = *keyspaces_[number];
    if (floor <= keyspace.floor) {
        return;
    }
    keyspace.floor = floor;
    if (!keyspace.collected && keyspace.gone_head != kNoSlot &&
        table_[keyspace.gone_head].version <= floor) {
        keyspace.collected = true;
        tasks_.push_back({.kind = Task::Kind::collect, .keyspace = number});
    }
}

void ClaimStore::link_gone(Keyspace& keyspace, std::uint32_t slot, std::uint64_t now_ms) {
    table_[slot].since = now_ms;
    table_[slot].epoch = keyspace.gone_tail;
    table_[slot].mobility = kNoSlot;
    (keyspace.gone_tail == kNoSlot ? keyspace.gone_head : table_[keyspace.gone_tail].mobility) =
        slot;
    keyspace.gone_tail = slot;
    ++keyspace.gone;
}

// Afterwards these fields can be used by a live record again.
void ClaimStore::unlink_gone(Keyspace& keyspace, std::uint32_t slot) {
    Slot& taken = table_[slot];
    (taken.epoch == kNoSlot ? keyspace.gone_head : table_[taken.epoch].mobility) = taken.mobility;
    (taken.mobility == kNoSlot ? keyspace.gone_tail : table_[taken.mobility].epoch) = taken.epoch;
    taken.since = 0;
    taken.epoch = 0;
    taken.mobility = 0;
    --keyspace.gone;
}

// There must be a withdrawn record, and the floor must not be below it.
void ClaimStore::forget_oldest(KeyspaceNumber number) {
    Keyspace& keyspace = *keyspaces_[number];
    const std::uint32_t slot = keyspace.gone_head;
    const routing::AgentId key = table_[slot].key;
    keep_for_readers(keyspace, table_[slot]);
    unlink_gone(keyspace, slot);
    free_record(keyspace, slot);
    if (keyspace.role == KeyspaceRole::live) {
        drop_stale(origins_[keyspace.origin], key);
    }
}

void ClaimStore::keep_for_readers(const Keyspace& keyspace, const Slot& slot) {
    for (const ReaderNumber number : keyspace.readers) {
        Reader& reader = readers_[number];
        if (!reader.is_range || reader.has_lost_withdrawal || slot.version <= reader.position) {
            continue;
        }
        if (unread_withdrawals_ < options_.limits.unread_withdrawals_max) {
            reader.unread.push_back({slot.key, slot.version, slot.tenant, slot.kind});
            ++unread_withdrawals_;
        } else {
            reader.has_lost_withdrawal = true;
            unread_withdrawals_ -= std::exchange(reader.unread, {}).size();
        }
    }
}

std::size_t ClaimStore::withdrawn() const {
    std::size_t count = 0;
    for (const Origin& origin : origins_) {
        count += origin.live == kNoKeyspace ? 0 : keyspaces_[origin.live]->gone;
    }
    return count;
}

ClaimBody ClaimStore::body_of(const Slot& slot) const {
    return {.state = static_cast<routing::AgentState>(slot.state),
            .sticky = slot.sticky != 0,
            .multi = slot.multi != 0,
            .epoch = slot.epoch,
            .mobility = slot.mobility,
            .since = slot.since,
            .capabilities = sets_.hash(slot.set),
            .owner = slot.owner,
            .tenant = slot.tenant,
            .extended = slot.extended != 0,
            .reports_outages = slot.reports_outages != 0,
            .subscribes = slot.subscribes != 0};
}

Entry ClaimStore::entry_of(const Slot& slot) const {
    Entry entry;
    entry.kind = slot.kind;
    entry.gone = slot.gone != 0;
    entry.key = slot.key;
    entry.version = slot.version;
    if (entry.gone) {
        entry.end = slot.tenant;
        return entry;
    }
    if (slot.kind == RecordKind::claim) {
        entry.body = body_of(slot);
        entry.load = {slot.load, slot.queue};
    } else if (slot.kind == RecordKind::capability_set) {
        entry.set = sets_.text(slot.set);
    }
    return entry;
}

std::optional<Entry> ClaimStore::find(RouterId router, const routing::AgentId& key) const {
    const Origin* const origin = known(router);
    if (origin == nullptr || origin->live == kNoKeyspace) {
        return std::nullopt;
    }
    const std::uint32_t slot = table_.find(key, origin->live);
    return slot == kNoSlot || table_[slot].gone != 0 ? std::nullopt
                                                     : std::optional(entry_of(table_[slot]));
}

std::optional<Entry> ClaimStore::own(const routing::AgentId& key) const {
    return find(self_, key);
}

bool ClaimStore::has_own_record(const routing::AgentId& key) const {
    return table_.find(key, own_) != kNoSlot;
}

void ClaimStore::for_each_claim(RouterId router,
                                const std::function<void(const Entry&)>& use) const {
    const Keyspace* const held = keyspace(router);
    for (std::uint32_t slot = held == nullptr ? kNoSlot : held->head; slot != kNoSlot;
         slot = table_[slot].after) {
        if (table_[slot].kind == RecordKind::claim && table_[slot].gone == 0) {
            use(entry_of(table_[slot]));
        }
    }
}

bool ClaimStore::set_load(RouterId router,
                          const Generation& generation,
                          const routing::AgentId& agent,
                          routing::Load load) {
    const Origin* const origin = known(router);
    if (origin == nullptr || origin->live == kNoKeyspace ||
        keyspaces_[origin->live]->at.generation != generation) {
        return false;
    }
    const std::uint32_t slot = table_.find(agent, origin->live);
    if (slot == kNoSlot || table_[slot].gone != 0 || table_[slot].kind != RecordKind::claim) {
        return false;
    }
    Slot& claim = table_[slot];
    claim.has_new_load |= claim.load != load.per_mille || claim.queue != load.queue_depth ? 1 : 0;
    claim.load = load.per_mille;
    claim.queue = load.queue_depth;
    // A route may use a claim that does not win, if the winner's router cannot be reached.
    if (router != self_ || best_slot(agent) == slot) {
        load_changes_.push_back(agent);
    }
    return true;
}

}  // namespace posthaste::gossip::claims
