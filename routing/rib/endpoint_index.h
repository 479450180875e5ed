// SPDX-License-Identifier: BSD-3-Clause
// EndpointIndex: finds the agents of a socket, because an ICMP error names only the socket. Control
// thread only.
//
// A hash table whose chains are linked through the records. The hash is keyed, because remote
// senders choose their addresses. A socket may have any number of agents, so records are unlinked
// without a search.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <vector>

#include "routing/base/intrusive_list.h"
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

    void reserve(std::size_t count) {
        if (count > chains_.size()) {
            resize(std::bit_ceil(std::max(count, kChainsMin)));
        }
    }

    void add(Record& record) {
        reserve(++count_);
        chain_of(record.registration.endpoint).push_back(record);
    }

    // The record must be in the index.
    void remove(Record& record) noexcept {
        chain_of(record.registration.endpoint).remove(record);
        --count_;
    }

    // All agents that registered from this endpoint.
    [[nodiscard]] std::vector<Record*> find(const Endpoint& at) {
        std::vector<Record*> found;
        if (chains_.empty()) {
            return found;
        }
        for (Record* record = chain_of(at).first(); record != nullptr;
             record = Chain::after(*record)) {
            if (is_at(*record, at)) {
                found.push_back(record);
            }
        }
        return found;
    }

    [[nodiscard]] bool contains(const Endpoint& at) {
        Record* record = chains_.empty() ? nullptr : chain_of(at).first();
        while (record != nullptr && !is_at(*record, at)) {
            record = Chain::after(*record);
        }
        return record != nullptr;
    }

  private:
    [[nodiscard]] static bool is_at(const Record& record, const Endpoint& at) noexcept {
        const Endpoint& held = record.registration.endpoint;
        return held.udp_port == at.udp_port && same_host(held, at);
    }

    static constexpr std::size_t kChainsMin = 64;

    [[nodiscard]] Chain& chain_of(const Endpoint& at) noexcept {
        const AgentId address{at.ip.bytes};
        return chains_[mix(hash_.hash(address) ^ at.udp_port) & (chains_.size() - 1)];
    }

    void resize(std::size_t chains) {
        std::vector<Chain> old(chains);
        old.swap(chains_);
        for (Chain& chain : old) {
            while (Record* const record = chain.first()) {
                chain.remove(*record);
                chain_of(record->registration.endpoint).push_back(*record);
            }
        }
    }

    KeyHash hash_;
    std::vector<Chain> chains_;  // the size is a power of two, or 0
    std::size_t count_ = 0;
};

}  // namespace posthaste::routing
