// SPDX-License-Identifier: BSD-3-Clause
#include "routing/identity/token_counts.h"

namespace posthaste::routing {

namespace {

template <typename Key>
void change_count(std::map<Key, std::uint32_t>& counts, const Key& key, int change) {
    const auto entry = counts.try_emplace(key).first;
    entry->second += static_cast<std::uint32_t>(change);
    if (entry->second == 0) {
        counts.erase(entry);
    }
}

template <typename Key>
std::uint32_t count_at(const std::map<Key, std::uint32_t>& counts, const Key& key) {
    const auto entry = counts.find(key);
    return entry == counts.end() ? 0 : entry->second;
}

}  // namespace

void TokenCounts::count(const Credentials& credentials,
                        std::uint16_t port,
                        bool has_lease,
                        int change) {
    if (credentials.tenant != 0) {
        change_count(by_tenant_, credentials.tenant, change);
    }
    if (credentials.secret != 0) {
        change_count(by_secret_, {credentials.secret, credentials.tenant}, change);
    }
    if (lacks_token(credentials, has_lease)) {
        change_count(without_token_, port, change);
    }
}

std::uint32_t TokenCounts::of_tenant(std::uint64_t tenant) const {
    return count_at(by_tenant_, tenant);
}

std::uint32_t TokenCounts::of_secret(std::uint64_t secret) const {
    std::uint32_t sum = 0;
    for (auto entry = by_secret_.lower_bound({secret, 0});
         entry != by_secret_.end() && entry->first.first == secret;
         ++entry) {
        sum += entry->second;
    }
    return sum;
}

std::uint32_t TokenCounts::of_secret(std::uint64_t secret, std::uint64_t tenant) const {
    return count_at(by_secret_, {secret, tenant});
}

std::uint32_t TokenCounts::without_token(std::uint16_t port) const {
    return count_at(without_token_, port);
}

}  // namespace posthaste::routing
