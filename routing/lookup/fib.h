// SPDX-License-Identifier: BSD-3-Clause
// Fib: maps an agent id to the route its frames take now. Lcores read it.
//
// One writer (control thread), any number of lock-free readers (lcores). A FibIndex maps the id to
// an entry. Entries are immutable once visible: a change writes a new entry, and the old one is
// reused after a grace period. A reader that caches an entry for longer checks version_near().
//
// Each agent has an agent slot: the index of its lease time, load and session key. These lie apart
// from the entries, so that a heartbeat writes to no cache line that lookups read. An agent keeps
// its slot when its entry is replaced, so no heartbeat is lost.
//
// All memory is allocated in create(): about 291 bytes a route (index 208, of which a full
// RouteTable takes 128; entry 64; agent slots 16; the rest free lists). A change of the hash key
// needs a second index meanwhile.
#pragma once

#include <atomic>
#include <bit>
#include <cstdint>
#include <cstring>
#include <deque>
#include <expected>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "routing/base/address.h"
#include "routing/base/agent_id.h"
#include "routing/base/mix.h"
#include "routing/base/prefetch.h"
#include "routing/base/qsbr_domain.h"
#include "routing/base/thread_sanitizer.h"
#include "routing/frame/message.h"
#include "routing/identity/session_keys.h"
#include "routing/lookup/endpoint.h"
#include "routing/lookup/fib_index.h"
#include "routing/lookup/host_table.h"
#include "routing/lookup/key_hash.h"
#include "routing/lookup/load_table.h"
#include "routing/lookup/router_mask.h"
#include "routing/lookup/version_stripes.h"

namespace posthaste::routing {

// Capabilities have entries, too, under capability_key() (routing/capability/capability_name.h).
enum class RouteKind : std::uint8_t { local = 1, remote = 2, capability = 3 };

// How often an agent moves. A partial route table keeps stable agents longer.
enum class Stability : std::uint8_t { normal = 0, stable = 1, unstable = 2 };

// One route: 64 bytes, one cache line.
struct alignas(64) FibEntry {
    AgentId agent;
    // remote: only `adjacency` (the router's) is set, and see has_left(); capability: see
    // provider_set()
    Endpoint endpoint;
    RouteKind kind : 2 = RouteKind::local;
    AgentState state : 3 = AgentState::running;
    Stability stability : 3 = Stability::normal;
    std::uint8_t host_place = HostTable::kNoPlace;  // set by the Fib
    std::uint16_t tenant = 0;  // its slot (routing/identity/tenant_slots.h); 0: none
    // remote: index of the router. local: where the agent runs, too, while it is draining or
    // stopped here; kNoRouter: nowhere
    std::uint16_t router = kNoRouter;
    std::uint32_t version = 0;  // routing_table_version when written
    // from this time on the route counts as unknown; 0: never expires
    std::uint32_t fresh_until_ms = 0;
    std::uint32_t agent_slot = 0;  // index of the lease and load agent slots, set by the Fib

    // False once the route has expired. Times are milliseconds modulo 2^32.
    [[nodiscard]] bool fresh(std::uint32_t now_ms) const noexcept {
        return fresh_until_ms == 0 || static_cast<std::int32_t>(fresh_until_ms - now_ms) > 0;
    }

    // Whether messages go to `endpoint`: the agent is local, is not stopped and runs nowhere else.
    [[nodiscard]] bool is_attached() const noexcept {
        return kind == RouteKind::local && state != AgentState::stopped && router == kNoRouter;
    }

    [[nodiscard]] bool is_draining_here() const noexcept {
        return kind == RouteKind::local && state == AgentState::draining;
    }

    // For remote routes: the agent has since ended a session elsewhere, and only the old claim of a
    // router that is out remains. It is stored in the UDP port, which such routes do not use.
    [[nodiscard]] bool has_left() const noexcept {
        return kind == RouteKind::remote && endpoint.udp_port != 0;
    }

    void set_left(bool left) noexcept { endpoint.udp_port = left ? 1 : 0; }

    // For capabilities: number of the ProviderSet, 0 if there is no provider. It is stored in the
    // bytes of the IP address, so that an entry stays one cache line.
    [[nodiscard]] std::uint32_t provider_set() const noexcept {
        std::uint32_t number;
        std::memcpy(&number, endpoint.ip.bytes.data(), sizeof number);
        return number;
    }

    void set_provider_set(std::uint32_t number) noexcept {
        std::memcpy(endpoint.ip.bytes.data(), &number, sizeof number);
    }
};

static_assert(sizeof(FibEntry) == 64);

// Whether a NextHop has room for all that is needed to reach this endpoint.
[[nodiscard]] inline bool fits_next_hop(const Endpoint& at) noexcept {
    return at.ip.family == Family::ipv4 && at.source == 0 && at.adjacency == kNoAdjacency &&
           at.port <= NextHop::kPortMax;
}

inline NextHop NextHop::of(const FibEntry& entry) noexcept {
    const Endpoint& at = entry.endpoint;
    NextHop hop = not_inlined();
    if (entry.kind == RouteKind::remote) {
        hop.word_[0] = entry.fresh_until_ms;
        hop.word_[1] = entry.router | std::uint32_t{at.adjacency} << 16;
        hop.where_ = kRemote;
    } else if (entry.kind == RouteKind::capability) {
        hop.word_[0] = entry.fresh_until_ms;
        hop.word_[1] = entry.provider_set();
        hop.where_ = kCapability;
    } else if (entry.is_attached() && fits_next_hop(at)) {
        std::uint16_t mac_end;
        std::memcpy(&hop.word_[0], at.ip.bytes.data(), 4);
        std::memcpy(&hop.word_[1], at.mac.bytes.data(), 4);
        std::memcpy(&mac_end, at.mac.bytes.data() + 4, 2);
        hop.word_[2] = mac_end | std::uint32_t{std::byteswap(at.udp_port)} << 16;
        hop.where_ = at.port;
    } else if (entry.is_attached()) {
        hop.word_[0] = HostTable::number_of(at, entry.host_place);
        hop.word_[2] = std::uint32_t{std::byteswap(at.udp_port)} << 16;
        hop.where_ = kHost;
    }
    return hop;
}

// The endpoint in a next hop that is_local().
[[nodiscard]] inline Endpoint endpoint_of(const NextHop& hop) noexcept {
    Endpoint at{.udp_port = std::byteswap(hop.udp_port()), .port = hop.port()};
    at.ip.family = Family::ipv4;
    std::memcpy(at.ip.bytes.data(), hop.words().data(), 4);
    std::memcpy(at.mac.bytes.data(), hop.mac(), at.mac.bytes.size());
    return at;
}

// Learns when an id gets or loses its agent slot. Control thread only.
class SlotWatcher {
  public:
    SlotWatcher() = default;
    SlotWatcher(const SlotWatcher&) = delete;
    SlotWatcher& operator=(const SlotWatcher&) = delete;
    virtual ~SlotWatcher() = default;

    // Before readers can find the entry.
    virtual void slot_given(const FibEntry& entry) = 0;
    virtual void slot_freed(const FibEntry& entry) = 0;
};

struct FibOptions {
    std::string name = "fib";    // for logs; need not be unique
    std::uint32_t capacity = 0;  // routes, 1 .. Fib::kCapacityMax
    KeyHash::Key key;
    int socket = -1;    // NUMA node, -1: any
    bool table = true;  // a RouteTable with all routes
    // Without it: lines of a partial RouteTable. 0: rte_hash answers all lookups.
    std::uint32_t cache_lines = 0;
};

class Fib {
  public:
    static constexpr std::uint32_t kCapacityMax = 1U << 26;

    // Needs a running EAL. The error names the allocation that failed. `qsbr` must outlive the Fib,
    // and all readers must be offline when the Fib is destroyed.
    [[nodiscard]] static std::expected<std::unique_ptr<Fib>, std::string> create(
        const FibOptions& options, QsbrDomain& qsbr);
    ~Fib();
    Fib(const Fib&) = delete;
    Fib& operator=(const Fib&) = delete;

    // --- control thread ---
    // Adds or replaces a route atomically: a reader sees the old entry or the new one. Returns
    // false, with nothing changed, if the Fib is full, or if all slack_count() spare entries wait
    // for their grace period: then try again in the next cycle. The lease slot is set to
    // `last_heard_ms`, unless the agent is and stays local and was heard later than that.
    [[nodiscard]] bool set(const FibEntry& entry, std::uint32_t last_heard_ms) {
        return put(entry, last_heard_ms) != nullptr;
    }

    // The same. Returns the entry as readers find it; null instead of false.
    [[nodiscard]] const FibEntry* put(const FibEntry& entry, std::uint32_t last_heard_ms);

    // Prefetches the memory that set() will need for these agents. Call it for the next few of a
    // batch.
    void prefetch(std::span<const AgentId* const> agents) const noexcept {
        owned_index_->prefetch_puts(agents);
    }

    // False if the agent was not there.
    bool remove(const AgentId& agent);

    // Null: nobody.
    void watch_slots(SlotWatcher* watcher) noexcept { watcher_ = watcher; }

    // `notify` gets the number of an entry before that is replaced or removed. Null: nobody.
    void before_changing(std::function<void(std::uint32_t)> notify) noexcept {
        before_changing_ = std::move(notify);
    }

    // Frees entries whose grace period is over. Call once per control cycle; set() also does so on
    // need.
    void reclaim();

    // Starts to change the hash key while lookups and updates go on. A second index is filled under
    // the new key, `budget` entries per rekey_step(), and then replaces the first with one pointer
    // store. False if there is no memory for it, or if a change is under way already.
    [[nodiscard]] bool rekey_start(const KeyHash::Key& key);

    // The same in two steps, because an index takes long to allocate. Any thread may call the
    // IndexMaker while the Fib exists. It returns null if there is no memory.
    using IndexMaker = std::function<std::unique_ptr<FibIndex>()>;
    [[nodiscard]] IndexMaker index_maker(const KeyHash::Key& key);
    [[nodiscard]] bool rekey_with(std::unique_ptr<FibIndex> index);

    [[nodiscard]] bool may_rekey() const noexcept {
        return next_ == nullptr && old_index_ == nullptr;
    }

    // An index takes long to free, too. reclaim() passes one that no reader uses to `dispose`. Any
    // thread may then destroy it, before the Fib. Null: reclaim() destroys it.
    using IndexDisposal = std::function<void(std::unique_ptr<FibIndex>)>;

    void dispose_indexes_by(IndexDisposal dispose) noexcept { dispose_ = std::move(dispose); }

    // True when done or nothing to do. If not all entries fit under the new key, the change is
    // abandoned. The last steps empty a partial table, which the new index then takes over.
    bool rekey_step(std::uint32_t budget);

    [[nodiscard]] bool rekeying() const noexcept { return next_ != nullptr; }

    [[nodiscard]] std::uint64_t rekeyed_count() const noexcept { return rekeyed_; }

    // Entries that rekey_step() has copied so far, of entry_count().
    [[nodiscard]] std::uint32_t rekeyed_entries() const noexcept { return next_done_; }

    // Agents that do not fit into the RouteTable, so that lookups fall back to rte_hash, and the
    // number expected for random ids. A much higher number means that somebody knows the key and
    // chooses ids by it.
    [[nodiscard]] std::uint32_t spilled_count() const noexcept {
        return owned_index_->spilled_count();
    }

    [[nodiscard]] double spilled_by_chance() const noexcept {
        return owned_index_->spilled_by_chance();
    }

    [[nodiscard]] const FibEntry* find(const AgentId& agent) const noexcept;

    // Number of entries, and of agent slots: the capacity plus slack_count().
    [[nodiscard]] std::uint32_t entry_count() const noexcept { return entry_count_; }

    // No agent slot from this one on was ever given. Control thread only.
    [[nodiscard]] std::uint32_t slots_end() const noexcept { return slots_end_; }

    [[nodiscard]] std::uint32_t count() const noexcept { return count_; }

    [[nodiscard]] std::uint32_t capacity() const noexcept { return capacity_; }

    // Spare entries, for replaced ones that wait for their grace period.
    [[nodiscard]] std::uint32_t slack_count() const noexcept { return entry_count_ - capacity_; }

    [[nodiscard]] static std::uint32_t slack_for(std::uint32_t capacity) noexcept;

    [[nodiscard]] std::size_t retired_count() const noexcept { return retired_.size(); }

    // Bytes that create() took from DPDK's heap, by the heap's own count.
    [[nodiscard]] std::size_t heap_bytes() const noexcept { return heap_bytes_; }

    // heap_bytes() and the lists on the normal heap.
    [[nodiscard]] std::size_t memory_bytes() const noexcept;
    // Upper bound of heap_bytes() without a partial table; at most a few pages above it.
    [[nodiscard]] static std::size_t planned_heap_bytes(std::uint32_t capacity,
                                                        bool table) noexcept;

    // For CacheAdmission. The Fib keeps the routes in this table current. Null: there is none, or
    // rekey_step() is emptying it.
    [[nodiscard]] RouteTable* partial_table() noexcept {
        return next_ != nullptr && next_done_ == entry_count_ ? nullptr : partial_table_.get();
    }

    // Routes that were changed or removed while the partial table held them.
    [[nodiscard]] std::uint64_t changed_in_cache() const noexcept { return changed_in_cache_; }

    // Number of the counters behind version_near().
    [[nodiscard]] std::uint32_t version_count() const noexcept { return changes_->count(); }

    // --- any lcore ---
    // The current index. Valid until the reader's next quiescent state: call this anew for each
    // burst.
    [[nodiscard]] const FibIndex& index() const noexcept {
        return *index_.load(std::memory_order_acquire);
    }

    // Routers whose routes are disabled.
    [[nodiscard]] RouterMask& routers() noexcept { return routers_; }

    [[nodiscard]] const RouterMask& routers() const noexcept { return routers_; }

    // The same routers, and those that will leave: their providers are chosen only if there are no
    // others.
    [[nodiscard]] RouterMask& routers_to_avoid() noexcept { return routers_to_avoid_; }

    [[nodiscard]] const RouterMask& routers_to_avoid() const noexcept { return routers_to_avoid_; }

    // The entry with a number that a lookup returned; null for 0. Valid until the next quiescent
    // state.
    [[nodiscard]] const FibEntry* entry(std::uint32_t number) const noexcept {
        if (number == 0) {
            return nullptr;
        }
        FibEntry* const entry = entries_ + number - 1;
        if constexpr (kUnderThreadSanitizer) {
            static_cast<void>(
                std::atomic_ref<std::uint32_t>(entry->version).load(std::memory_order_acquire));
        }
        return entry;
    }

    // The endpoint behind a next hop that is_host(), but for its UDP port. `number` is that of the
    // entry, which is read only if the HostTable had no room.
    [[nodiscard]] const Endpoint& host_of(const NextHop& hop, std::uint32_t number) const noexcept {
        return hop.host() != HostTable::kNone ? hosts_.at(hop.host()) : entry(number)->endpoint;
    }

    // Batch form of entry(): found[i] is the entry of numbers[i].
    void entries(std::span<const std::uint32_t> numbers, const FibEntry** found) const noexcept;

    // Version counter of the capability's entry, shared by several capabilities. To cache a lookup:
    // read the counter, look the capability up, then check that index() is still the same index.
    // The result is valid while the counter is unchanged. The check is needed because an index that
    // was replaced after a change of the key gets no more updates.
    [[nodiscard]] std::uint32_t version_of_capability(const AgentId& capability) const noexcept {
        return capability_changes_->read(stripe_key(capability));
    }

    // Version counter of an entry, shared by several entries. It changes when the entry is replaced
    // or removed. To cache an entry: read the counter, then check with entry_of_slot() that the
    // entry is in use. The copy is valid while the counter is unchanged; the entry itself may be
    // read until the next quiescent state.
    [[nodiscard]] std::uint32_t version_near(std::uint32_t number) const noexcept {
        return changes_->read(stripe_key(number));
    }

    void prefetch_version_near(std::uint32_t number) const noexcept {
        changes_->prefetch(stripe_key(number));
    }

    // The entry that uses this agent slot, or null. The agent slot may have been given to another
    // agent since the caller learnt its number: compare entry->agent.
    [[nodiscard]] const FibEntry* entry_of_slot(std::uint32_t agent_slot) const noexcept {
        return agent_slot >= entry_count_
                   ? nullptr
                   : entry(std::atomic_ref<std::uint32_t>(slot_entry_[agent_slot])
                               .load(std::memory_order_acquire));
    }

    // The agent slot of an entry, which is not read for it: sixteen of these share a cache line.
    [[nodiscard]] const std::uint32_t& slot_of_entry(std::uint32_t number) const noexcept {
        return entry_slot_[number - 1];
    }

    // FibEntry::tenant by the number of an entry, which is not read for it. Number 0 has none.
    [[nodiscard]] const std::uint16_t* tenants() const noexcept { return entry_tenant_; }

    void prefetch_slot(std::uint32_t agent_slot) const noexcept {
        prefetch_line(slot_entry_ + agent_slot);
    }

    // Whether any entry is_draining_here(). If none is, a heartbeat need not read its entry.
    [[nodiscard]] bool has_draining_agents() const noexcept {
        return draining_count_.load(std::memory_order_relaxed) != 0;
    }

    // Prefetches what a heartbeat writes.
    void prefetch_lease(std::uint32_t agent_slot) const noexcept {
        prefetch_line(last_heard_ + agent_slot);
        prefetch_line(load_slots_ + agent_slot);
    }

    [[nodiscard]] const SessionKeys& session_keys() const noexcept { return session_keys_; }

    [[nodiscard]] SessionKeys& session_keys() noexcept { return session_keys_; }

    [[nodiscard]] LoadTable& loads() noexcept { return loads_; }

    [[nodiscard]] const LoadTable& loads() const noexcept { return loads_; }

    [[nodiscard]] std::uint32_t number_of(const FibEntry& entry) const noexcept {
        return static_cast<std::uint32_t>(&entry - entries_) + 1;
    }

    // Looks up any number of agents. found[i] is null, or valid until the next quiescent state.
    void lookup(std::span<const AgentId* const> agents, const FibEntry** found) const noexcept;
    // Records a heartbeat. The last writer wins. Times are milliseconds of the program's monotonic
    // clock.
    void touch(std::uint32_t agent_slot, std::uint32_t now_ms) noexcept;

    void touch(const FibEntry& entry, std::uint32_t now_ms) noexcept {
        touch(entry.agent_slot, now_ms);
    }

    [[nodiscard]] std::uint32_t last_heard_ms(const FibEntry& entry) const noexcept;

  private:
    static constexpr std::uint32_t kNoSlot = 0xffffffff;
    static constexpr std::size_t kCapabilityStripes = 1'024;

    struct Retired {
        std::uint64_t token;
        std::uint32_t index;
        std::uint32_t agent_slot;  // kNoSlot: the agent keeps its agent slot
    };

    Fib(const FibOptions& options, QsbrDomain& qsbr);
    [[nodiscard]] static std::uint32_t change_stripes_for(std::uint32_t entries) noexcept;

    // Multiplies the number, so that neighbouring entries, which are often replaced together, fall
    // into different stripes.
    [[nodiscard]] static std::uint64_t stripe_key(std::uint32_t number) noexcept {
        return number * kMixStep;
    }

    // Uses the first four bytes, which are the same in a capability's id and its key.
    [[nodiscard]] static std::uint64_t stripe_key(const AgentId& capability) noexcept {
        std::uint32_t first;
        std::memcpy(&first, capability.bytes.data(), sizeof first);
        return stripe_key(first);
    }

    [[nodiscard]] bool allocate();
    [[nodiscard]] std::uint32_t* allocate_slots();
    void seed_slot(std::uint32_t agent_slot, std::uint32_t last_heard_ms, bool keep_later) noexcept;
    void retire(const FibEntry& entry, std::uint32_t agent_slot);
    void put_in_next(const FibEntry& entry);
    void change_in_cache(const AgentId& agent, const FibEntry* entry);
    [[nodiscard]] bool empty_cache(std::uint32_t budget);
    void take_over();

    FibOptions options_;
    QsbrDomain& qsbr_;
    std::uint32_t capacity_;
    std::uint32_t entry_count_;            // capacity_ and slack
    FibEntry* entries_ = nullptr;          // hugepages
    std::uint32_t* last_heard_ = nullptr;  // lease slots, atomic access
    std::uint32_t* slot_entry_ =
        nullptr;  // by agent slot: number of its entry, 0: none; atomic access
    std::uint32_t* entry_slot_ = nullptr;    // by entry: its agent slot
    std::uint16_t* entry_tenant_ = nullptr;  // by number of the entry
    std::uint32_t* load_slots_ = nullptr;    // memory of loads_
    // memory of changes_ and capability_changes_
    std::atomic<std::uint32_t>* change_counts_ = nullptr;
    std::unique_ptr<VersionStripes> changes_;
    std::unique_ptr<VersionStripes> capability_changes_;
    // What only the writer changes lies in other cache lines than what lcores read.
    alignas(64) std::uint32_t count_ = 0;
    std::size_t heap_bytes_ = 0;
    std::vector<std::uint32_t> free_entries_;
    std::vector<std::uint32_t> free_slots_;
    std::uint32_t slots_end_ = 0;
    std::vector<bool> current_;  // by entry: whether lookups can find it
    std::deque<Retired> retired_;

    alignas(64) RouterMask routers_;
    RouterMask routers_to_avoid_;
    std::atomic<std::uint32_t> draining_count_ = 0;
    LoadTable loads_;
    HostTable hosts_;
    SessionKeys session_keys_;
    std::unique_ptr<FibIndex> owned_index_;
    std::atomic<const FibIndex*> index_{nullptr};  // the same pointer, for readers
    alignas(64) std::unique_ptr<FibIndex> next_;   // index under the new key, while it is filled
    std::uint32_t next_done_ = 0;                  // entries copied to it so far
    std::unique_ptr<FibIndex> old_index_;          // waits for its grace period
    std::uint64_t old_token_ = 0;
    std::uint64_t rekeyed_ = 0;
    std::uint64_t indexes_made_ = 0;  // source of the indexes' version numbers
    std::unique_ptr<RouteTable> partial_table_;
    std::uint32_t next_emptied_ = 0;  // its lines that were emptied for the new key
    std::uint64_t changed_in_cache_ = 0;
    IndexDisposal dispose_;
    SlotWatcher* watcher_ = nullptr;
    std::function<void(std::uint32_t)> before_changing_;
};

}  // namespace posthaste::routing
