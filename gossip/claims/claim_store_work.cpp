// SPDX-License-Identifier: BSD-3-Clause
// Background work in slices: reading ranges, reporting changes, freeing keyspaces.
#include <algorithm>
#include <utility>

#include "gossip/claims/claim_store.h"
#include "routing/base/check.h"

namespace posthaste::gossip::claims {

namespace {

// Records that a reader passes in one call without returning them: under 1 ms of cache misses.
constexpr std::size_t kReaderStepsMax = 8'192;

}  // namespace

ClaimStore::ReaderNumber ClaimStore::open_reader_at(KeyspaceNumber number, std::uint32_t slot) {
    auto place = static_cast<ReaderNumber>(readers_.size());
    if (free_readers_.empty()) {
        readers_.emplace_back();
    } else {
        place = free_readers_.back();
        free_readers_.pop_back();
    }
    readers_[place] = {.keyspace = number, .next = slot, .open = true};
    keyspaces_[number]->readers.push_back(place);
    return place;
}

void ClaimStore::close(ReaderNumber number) {
    Reader& reader = readers_[number];
    CHECK(reader.open);
    if (reader.whole) {
        auto& readers = keyspaces_[reader.keyspace]->readers;
        readers.erase(std::find(readers.begin(), readers.end(), number));
    }
    unread_withdrawals_ -= std::exchange(reader.unread, {}).size();
    reader.open = false;
    free_readers_.push_back(number);
}

void ClaimStore::close_reader(ReaderNumber reader) {
    close(reader);
}

ClaimStore::ReaderNumber ClaimStore::open_reader(RouterId router, std::uint64_t from) {
    const KeyspaceNumber number = known(router)->live;
    const Keyspace& keyspace = *keyspaces_[number];
    const ReaderNumber opened = open_reader_at(number, from == 0 ? keyspace.head : kNoSlot);
    Reader& reader = readers_[opened];
    // A snapshot does not contain records that were withdrawn before it began.
    reader.position = from == 0 ? keyspace.at.version : from;
    reader.is_range = true;
    reader.is_seeking = from != 0;
    reader.has_lost_withdrawal = reader.position < keyspace.floor;
    return opened;
}

// Moves back from the newest record towards the first one above the reader's position.
void ClaimStore::seek(Reader& reader) {
    for (std::size_t steps = 0; steps < kReaderStepsMax && reader.is_seeking; ++steps) {
        const std::uint32_t before =
            reader.next == kNoSlot ? keyspaces_[reader.keyspace]->tail : table_[reader.next].before;
        reader.is_seeking = before != kNoSlot && table_[before].version > reader.position;
        reader.next = reader.is_seeking ? before : reader.next;
    }
}

ReadOutcome ClaimStore::read(ReaderNumber number,
                             std::size_t entries_max,
                             std::vector<Entry>& entries) {
    Reader& reader = readers_[number];
    CHECK(reader.open);
    if (!reader.whole || reader.has_lost_withdrawal ||
        keyspaces_[reader.keyspace]->applied_to != 0) {
        return ReadOutcome::broken;
    }
    seek(reader);
    if (reader.is_seeking) {
        return ReadOutcome::more;
    }
    const auto has_more = [&reader] { return reader.next != kNoSlot || !reader.unread.empty(); };
    std::size_t set_bytes = 0;
    for (std::size_t i = 0; i < entries_max && has_more() && set_bytes < kReadSetBytesMax; ++i) {
        if (reader.next == kNoSlot || (!reader.unread.empty() && reader.unread.front().version <
                                                                     table_[reader.next].version)) {
            const Unread& gone = reader.unread.front();
            entries.push_back({gone.kind, true, gone.key, gone.version, {}, {}, {}, gone.end});
            reader.unread.pop_front();
            --unread_withdrawals_;
        } else {
            entries.push_back(entry_of(table_[reader.next]));
            reader.next = table_[reader.next].after;
        }
        set_bytes += entries.back().set.size();
        reader.position = std::max(reader.position, entries.back().version);
    }
    return has_more() ? ReadOutcome::more : ReadOutcome::end;
}

ReadOutcome ClaimStore::read_loads(ReaderNumber number,
                                   std::uint64_t written_to,
                                   std::size_t loads_max,
                                   AgentLoadList& loads) {
    Reader& reader = readers_[number];
    if (!reader.whole) {
        return ReadOutcome::broken;
    }
    for (std::size_t steps = 0; steps < kReaderStepsMax && loads.size() < loads_max; ++steps) {
        if (reader.next == kNoSlot || table_[reader.next].version > written_to) {
            return ReadOutcome::end;
        }
        const Slot& slot = table_[reader.next];
        if (slot.gone == 0 && slot.has_new_load != 0) {
            loads.emplace_back(slot.key, routing::Load{slot.load, slot.queue});
        }
        reader.next = slot.after;
    }
    return ReadOutcome::more;
}

void ClaimStore::notify_all(KeyspaceNumber number, KeyspaceNumber against) {
    // If a router goes out and comes back repeatedly, its task starts again, and no second one is
    // added.
    for (Task& task : tasks_) {
        if (task.kind == Task::Kind::notify && task.keyspace == number &&
            readers_[task.reader].whole) {
            task.against = kNoKeyspace;
            readers_[task.reader].next = keyspaces_[number]->head;
            return;
        }
    }
    tasks_.push_back({.kind = Task::Kind::notify,
                      .keyspace = number,
                      .against = against,
                      .reader = open_reader_at(number, keyspaces_[number]->head)});
}

bool ClaimStore::is_being_notified(KeyspaceNumber number) const {
    return std::any_of(tasks_.begin(), tasks_.end(), [number](const Task& task) {
        return task.kind == Task::Kind::notify && task.keyspace == number;
    });
}

bool ClaimStore::is_reporting() const {
    return std::ranges::any_of(tasks_, [this](const Task& task) {
        return task.kind == Task::Kind::notify ||
               (task.kind == Task::Kind::retire && !keyspaces_[task.keyspace]->silent);
    });
}

bool ClaimStore::same_claim(const Slot& slot, KeyspaceNumber other) const {
    const std::uint32_t twin = table_.find(slot.key, other);
    return twin != kNoSlot && table_[twin].gone == 0 && body_of(table_[twin]) == body_of(slot) &&
           table_[twin].load == slot.load && table_[twin].queue == slot.queue;
}

// Removes the agent's claim from before the restart. Otherwise it would be valid again when its
// withdrawal is forgotten.
void ClaimStore::drop_stale(const Origin& origin, const routing::AgentId& agent) {
    const std::uint32_t slot =
        origin.stale == kNoKeyspace ? kNoSlot : table_.find(agent, origin.stale);
    if (slot == kNoSlot) {
        return;
    }
    Keyspace& stale = *keyspaces_[origin.stale];
    if (table_[slot].gone == 0) {
        print(stale, table_[slot], false);
        empty(table_[slot], stale);
        changes_.push_back(agent);
    } else {
        unlink_gone(stale, slot);
    }
    free_record(stale, slot);
}

// True: finished.
bool ClaimStore::notify_some(Task& task, std::size_t& budget) {
    Reader& reader = readers_[task.reader];
    for (; reader.whole && reader.next != kNoSlot && budget > 0; --budget) {
        const Slot& slot = table_[reader.next];
        reader.next = slot.after;
        if (slot.kind != RecordKind::claim) {
            continue;
        }
        const KeyspaceNumber stale = origins_[keyspaces_[task.keyspace]->origin].stale;
        const bool matters = slot.gone == 0
                                 ? task.against == kNoKeyspace || !same_claim(slot, task.against)
                                 : stale != kNoKeyspace && table_.find(slot.key, stale) != kNoSlot;
        if (matters) {
            // a withdrawn record hides the claim from before a restart
            changes_.push_back(slot.key);
        }
    }
    if (reader.whole && reader.next != kNoSlot) {
        return false;
    }
    close(task.reader);
    return true;
}

bool ClaimStore::retire_some(Task& task, std::size_t& budget) {
    Keyspace& keyspace = *keyspaces_[task.keyspace];
    const KeyspaceNumber live = origins_[keyspace.origin].live;
    for (; keyspace.head != kNoSlot && budget > 0; --budget) {
        const std::uint32_t number = keyspace.head;
        Slot& slot = table_[number];
        if (!keyspace.silent && slot.kind == RecordKind::claim) {
            const std::uint32_t twin = live == kNoKeyspace ? kNoSlot : table_.find(slot.key, live);
            if (slot.gone == 0 && (twin == kNoSlot || table_[twin].gone != 0)) {
                changes_.push_back(slot.key);
            }
            const bool withdrawn =
                slot.gone != 0 ||
                (live != kNoKeyspace && keyspaces_[live]->at.generation == keyspace.at.generation);
            if (twin == kNoSlot && withdrawn) {
                drop_stale(origins_[keyspace.origin], slot.key);
            }
        }
        if (slot.gone == 0) {
            empty(slot, keyspace);
        }
        free_record(keyspace, number);
    }
    if (keyspace.head != kNoSlot) {
        return false;
    }
    free_keyspace(task.keyspace);
    return true;
}

bool ClaimStore::collect_some(Task& task, std::size_t& budget) {
    if (keyspaces_[task.keyspace] == nullptr) {
        return true;
    }
    Keyspace& keyspace = *keyspaces_[task.keyspace];
    if (keyspace.role == KeyspaceRole::retired) {
        return true;
    }
    const auto more = [&] {
        return keyspace.gone_head != kNoSlot &&
               table_[keyspace.gone_head].version <= keyspace.floor;
    };
    for (; more() && budget > 0; --budget) {
        forget_oldest(task.keyspace);
    }
    keyspace.collected = more();
    return !keyspace.collected;
}

// Also frees the place of its router, if this was the last keyspace and nothing else is known about
// the router.
void ClaimStore::free_keyspace(KeyspaceNumber number) {
    const std::uint16_t place = keyspaces_[number]->origin;
    keyspaces_[number].reset();
    free_keyspaces_.push_back(number);
    --origins_[place].keyspaces;
    give_up(place);
}

void ClaimStore::expire_stale(std::uint64_t now_ms) {
    for (Origin& origin : origins_) {
        if (origin.stale != kNoKeyspace && keyspaces_[origin.stale]->stale_until_ms <= now_ms) {
            end_stale(origin);
        }
    }
}

bool ClaimStore::work(std::size_t budget, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    expire_stale(now_ms);
    expire_provisional(now_ms);
    check_some(budget / 2 + 1);
    while (!tasks_.empty() && budget > 0) {
        Task& task = tasks_.front();
        const bool done = task.kind == Task::Kind::notify   ? notify_some(task, budget)
                          : task.kind == Task::Kind::retire ? retire_some(task, budget)
                                                            : collect_some(task, budget);
        if (!done) {
            break;
        }
        tasks_.pop_front();
        budget -= budget > 0 ? 1 : 0;
    }
    return !tasks_.empty() || !running_.empty();
}

}  // namespace posthaste::gossip::claims
