// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/validity.h"

#include <algorithm>
#include <map>

namespace posthaste::gate {

namespace {

using ValidByName = std::map<std::string, bool>;

// A client needs a valid CRL from its issuer, and no CA above that may have an outdated one. A CRL
// of an unlisted issuer may belong to an intermediate CA that only the client presents.
bool crls_admit_anyone(const ValidByName& cas, const ValidByName& crls) {
    const bool has_unlisted_issuer = std::ranges::any_of(
        crls, [&](const auto& crl) { return crl.second && !cas.contains(crl.first); });
    return std::ranges::any_of(cas, [&](const auto& ca) {
        const auto crl = crls.find(ca.first);
        return ca.second && (crl != crls.end() ? crl->second : has_unlisted_issuer);
    });
}

}  // namespace

Validities in_effect(const Validities& all, std::time_t now) {
    const auto rank = [now](const Validity& each) {
        return std::pair(each.starts_at <= now, each.expires_at);
    };
    Validities chosen;
    std::map<std::pair<Validity::Kind, std::string>, std::size_t> positions;
    for (const Validity& each : all) {
        const auto [found, is_new] = positions.try_emplace({each.kind, each.name}, chosen.size());
        if (is_new) {
            chosen.push_back(each);
        } else if (rank(each) > rank(chosen[found->second])) {
            chosen[found->second] = each;
        }
    }
    return chosen;
}

// The server's chain does not count, because a client may know another path to its root.
std::string lockout_reason(const Validities& all, std::time_t now) {
    ValidByName cas;
    ValidByName crls;
    for (const Validity& each : in_effect(all, now)) {
        if (each.kind == Validity::Kind::client_ca) {
            cas[each.name] = each.covers(now);
        } else if (each.kind == Validity::Kind::client_crl) {
            crls[each.name] = each.covers(now);
        } else if (each.kind == Validity::Kind::server && !each.covers(now)) {
            return "the certificate in --cert is not currently valid";
        }
    }
    if (!cas.empty() && std::ranges::none_of(cas, &ValidByName::value_type::second)) {
        return "no CA in --client-ca is currently valid";
    }
    if (!crls.empty() && !crls_admit_anyone(cas, crls)) {
        return "no valid CA has a current CRL in --client-crl";
    }
    return "";
}

}  // namespace posthaste::gate
