// SPDX-License-Identifier: BSD-3-Clause
// The tables of the lookup benchmark, and the ways to ask them. EAL must run.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string_view>

#include "routing/base/qsbr_domain.h"
#include "routing/lookup/fib.h"

struct rte_hash;

namespace posthaste::tools {

inline constexpr unsigned kLookupBatchMax = 1U << 14;

// One way to look up ids.
struct Contender {
    enum class Table : std::uint8_t { fib, cached_fib, fib_rte_hash, rte_hash };

    std::string_view name;  // in options
    std::string_view key;   // in reports
    Table table;
    bool single;  // one id a call
    std::string_view what;
};

// clang-format off
inline constexpr std::array<Contender, 6> kContenders = {{
    {"resolver-uncached", "router", Contender::Table::fib, false,
     "the router's table, queried as a worker does"},
    {"resolver", "router_cached", Contender::Table::cached_fib, false,
     "the same with table = no, and a cache for a tenth of the routes"},
    {"resolver-single", "router_single", Contender::Table::fib, true,
     "the router's table, one id per call"},
    {"fib-rte-hash", "router_rte_hash", Contender::Table::fib_rte_hash, false,
     "only the router's keyed hash and its rte_hash"},
    {"rte-hash-bulk", "rte_hash", Contender::Table::rte_hash, false,
     "rte_hash with CRC32C, up to 64 ids per call; lock-free mode for churn"},
    {"rte-hash-single", "rte_hash_single", Contender::Table::rte_hash, true,
     "the same, one id per call"},
}};
// clang-format on

// Contenders that are not measured. The options still take their names.
inline constexpr std::array<std::string_view, 7> kRemovedContenders = {"unordered-map",
                                                                       "absl-flat",
                                                                       "sharded-lock",
                                                                       "sharded-lock-flat",
                                                                       "tbb",
                                                                       "one-line",
                                                                       "reading"};

// A Fib for each kind of route table, and an rte_hash. All have the agents agent_id(0) to
// agent_id(agents - 1).
class LookupTables {
  public:
    // Takes at most kLookupBatchMax ids, and returns how many it found.
    using Find = std::function<std::size_t(std::span<const routing::AgentId*>)>;

    // `changing`: another thread will call change().
    [[nodiscard]] bool fill(std::uint32_t agents, bool changing);
    // Empty if there is no memory. It must not outlive this object.
    [[nodiscard]] Find finder(const Contender& contender);
    // Fills the partial table, if there is one, as if workers had sampled these ids.
    void admit(std::span<const routing::AgentId> samples);
    // Replaces the route of an agent in the contender's table. False: try again later.
    [[nodiscard]] bool change(const Contender& contender, std::uint32_t number);

    // The reader calls these around its lookups.
    void start_reading() noexcept { qsbr_.online(0); }

    void stop_reading() noexcept { qsbr_.offline(0); }

  private:
    struct Free {
        void operator()(rte_hash* hash) const noexcept;
    };

    [[nodiscard]] bool set_in_fib(routing::Fib& fib, std::uint32_t number);
    [[nodiscard]] bool set_in_hash(std::uint32_t number);
    [[nodiscard]] bool add_fib(Contender::Table table);
    [[nodiscard]] Find fib_finder(const Contender& contender);

    routing::QsbrDomain qsbr_ = routing::QsbrDomain(1);
    std::uint32_t agents_ = 0;
    std::map<Contender::Table, std::unique_ptr<routing::Fib>> fibs_;
    std::unique_ptr<rte_hash, Free> hash_;
    std::uint32_t changes_ = 0;
};

}  // namespace posthaste::tools
