// SPDX-License-Identifier: BSD-3-Clause
// SecretHistory: the secrets behind this process's earlier digests. A peer that reports one of
// these digests has not followed a revocation. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <span>
#include <string>
#include <utility>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

class SecretHistory {
  public:
    static constexpr std::size_t kDigestsMax = 64;

    // Call it for each configuration that is applied.
    void add(std::span<const TenantConfig> tenants);

    // Of the secrets behind this TenantDigest::secrets, those that this router no longer has:
    // "a secret of tenant NAME", and how many more. Empty: none, or the digest is unknown. The text
    // is sent to other routers, so it has no id.
    [[nodiscard]] std::string removed_since(std::uint64_t digest) const;

  private:
    struct Version {
        std::uint64_t digest = 0;
        std::set<std::pair<std::uint64_t, std::string>> secrets{};  // their ids and tenants
    };

    std::deque<Version> versions_;  // the current one is last
};

}  // namespace posthaste::controlplane
