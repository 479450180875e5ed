// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/tenant_digest.h"

#include <set>
#include <string>
#include <string_view>

#include "routing/base/big_endian.h"
#include "routing/identity/crypto.h"

namespace posthaste::controlplane {

namespace {

std::uint64_t keyed_hash(std::string_view key, std::string_view text) {
    const routing::Bytes32 mac =
        routing::Hmac(routing::view_of_text(key)).of({routing::view_of_text(text)});
    return std::uint64_t{routing::read_u32(mac)} << 32 | routing::read_u32(mac, 4);
}

}  // namespace

std::uint64_t hash_of_lines(const std::set<std::string>& lines) {
    std::string text;
    for (const std::string& line : lines) {
        text += line + '\n';
    }
    return keyed_hash("posthaste tenant digest", text);
}

TenantDigest digest_of(std::span<const TenantConfig> tenants) {
    std::set<std::string> rules;
    std::set<std::string> secrets;
    std::set<std::string> access;
    for (const TenantConfig& tenant : tenants) {
        rules.insert(tenant.name);
        for (const std::string& id : tenant.ids) {
            rules.insert(tenant.name + " id " + id_beginning(id));
        }
        for (const std::string& capability : tenant.capabilities) {
            rules.insert(tenant.name + " capability " + capability);
        }
        for (const std::string& sender : tenant.accept_from) {
            access.insert(tenant.name + " accepts " + sender);
        }
        if (!tenant.accept_from.empty()) {
            access.insert(tenant.name + " accepts " + tenant.name);  // listed or not
        }
        if (tenant.exclusive) {
            access.insert(tenant.name + " is exclusive");
        }
        if (!tenant.enforce && (tenant.exclusive || !tenant.accept_from.empty())) {
            access.insert(tenant.name + " only counts");
        }
        for (const std::string& secret : tenant.secrets) {
            secrets.insert(tenant.name + ' ' +
                           std::to_string(keyed_hash(secret, "posthaste secret digest")));
        }
    }
    return {.rules = hash_of_lines(rules),
            .secrets = hash_of_lines(secrets),
            .access = hash_of_lines(access) | 1};
}

}  // namespace posthaste::controlplane
