// SPDX-License-Identifier: BSD-3-Clause
// EndpointIndex: finds the agents of a socket, because an ICMP error names only the socket. Control
// thread only.
//
// A hash table whose chains are linked through the records. The hash is keyed, because remote
// senders choose their addresses. A socket may have any number of agents, so records are unlinked
// without a search.
#pragma once

#include <cstddef>
#include <vector>

#include "routing/base/intrusive_list.h"
#include "routing/base/linear_buckets.h"
#include "routing/base/mix.h"
#include "routing/lookup/fib.h"
#include "routing/lookup/key_hash.h"

namespace posthaste::routing {

// `kPlace`: the record's ListPlace. A record's endpoint must not change while it is in the index.
template <typename Record, auto kPlace>
class EndpointIndex {
  public:
    using Chain = IntrusiveList<Record, kPlace>;

    explicit EndpointIndex(const KeyHash::Key& key) noexcept : hash_(key) {}

    void add(Record& record) {
        if (++count_ > chains_.size()) {
            Chain split = chains_.split();
            while (Record* const moved = split.first()) {
                split.remove(*moved);
                chain_of(moved->registration.endpoint).push_back(*moved);
            }
        }
        chain_of(record.registration.endpoint).push_back(record);
    }

    // The record must be in the index.
    void remove(Record& record) noexcept {
        chain_of(record.registration.endpoint).remove(record);
        --count_;
    }

    // Agents that registered from this endpoint. If there are more than `most`, the next call
    // returns others.
    [[nodiscard]] std::vector<Record*> find(const Endpoint& at, std::size_t most) {
        Chain& chain = chain_of(at);
        std::vector<Record*> found;
        for (Record* record = chain.first(); record != nullptr && found.size() < most;
             record = Chain::after(*record)) {
            if (is_at(*record, at)) {
                found.push_back(record);
            }
        }
        for (Record* const record : found) {
            chain.remove(*record);
            chain.push_back(*record);
        }
        return found;
    }

    [[nodiscard]] bool contains(const Endpoint& at) {
        Record* record = chain_of(at).first();
        while (record != nullptr && !is_at(*record, at)) {
            record = Chain::after(*record);
        }
        return record != nullptr;
    }

    // Whether an agent other than `agent` has this IP address and UDP port. The router's port and
    // the MAC address are ignored, because a socket may be reachable in several ways.
    [[nodiscard]] bool has_other(const Endpoint& at, const AgentId& agent) {
        for (Record* record = chain_of(at).first(); record != nullptr;
             record = Chain::after(*record)) {
            const auto& held = record->registration;
            if (held.endpoint.udp_port == at.udp_port && held.endpoint.ip == at.ip &&
                held.agent != agent) {
                return true;
            }
        }
        return false;
    }

  private:
    [[nodiscard]] static bool is_at(const Record& record, const Endpoint& at) noexcept {
        const Endpoint& held = record.registration.endpoint;
        return held.udp_port == at.udp_port && same_host(held, at);
    }

    [[nodiscard]] Chain& chain_of(const Endpoint& at) noexcept {
        const AgentId address{at.ip.bytes};
        return chains_.of(mix(hash_.hash(address) ^ at.udp_port));
    }

    KeyHash hash_;
    LinearBuckets<Chain> chains_;
    std::size_t count_ = 0;
};

}  // namespace posthaste::routing
