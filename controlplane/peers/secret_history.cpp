// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/secret_history.h"

#include <algorithm>

#include "controlplane/identity/tenants.h"
#include "controlplane/peers/tenant_digest.h"

namespace posthaste::controlplane {

void SecretHistory::add(std::span<const TenantConfig> tenants) {
    Version version{.digest = digest_of(tenants).secrets};
    for (const TenantConfig& tenant : tenants) {
        for (const std::string& secret : tenant.secrets) {
            version.secrets.emplace(secret_id(secret), tenant.name);
        }
    }
    std::erase_if(versions_, [&](const Version& each) { return each.digest == version.digest; });
    versions_.push_back(std::move(version));
    if (versions_.size() > kDigestsMax) {
        versions_.pop_front();
    }
}

std::string SecretHistory::removed_since(std::uint64_t digest) const {
    const auto version = std::ranges::find(versions_, digest, &Version::digest);
    if (version == versions_.end()) {
        return {};
    }
    std::string first;
    std::size_t count = 0;
    for (const auto& [id, tenant] : version->secrets) {
        // The secret of a renamed tenant is still valid.
        const auto kept = versions_.back().secrets.lower_bound({id, ""});
        if ((kept == versions_.back().secrets.end() || kept->first != id) && count++ == 0) {
            first = "a secret of tenant " + tenant;
        }
    }
    return count > 1 ? first + " (and " + std::to_string(count - 1) + " more)" : first;
}

}  // namespace posthaste::controlplane
