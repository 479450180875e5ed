// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/advice.h"

#include <algorithm>
#include <ranges>

#include "controlplane/config/config_findings.h"
#include "controlplane/config/joined.h"
#include "controlplane/config/near_word.h"
#include "controlplane/config/tenant_rules.h"

namespace posthaste::controlplane {

namespace {

bool faces_other_hosts(const PortConfig& port) {
    return port.role == dataplane::Role::edge &&
           !std::ranges::all_of(port.addresses,
                                [](const auto& own) { return own.address.is_loopback(); });
}

void advise_on_identity(const PortConfig& port, std::vector<Advice>& advice) {
    if (port.identity != IdentityMode::token) {
        advice.push_back({AdviceKind::open_port,
                          port.name,
                          "this router has tenants, but admits agents without a secret, which can "
                          "offer any name that is not exclusive; set identity = token in [port " +
                              port.name + "]"});
    }
}

void advise_on_tags(const Config& config, const PortConfig& port, std::vector<Advice>& advice) {
    const auto is_exposed = [&port](const TenantConfig& tenant) {
        return port.source_check == dataplane::SourceCheck::off || may_use_port(tenant, port.name);
    };
    const auto names =
        joined(config.tenants | std::views::filter(is_exposed), ", ", &TenantConfig::name);
    if (!names.empty() && !port.wants_tags()) {
        const bool is_strict = port.source_check == dataplane::SourceCheck::strict;
        advice.push_back({AdviceKind::tenant_without_tags,
                          port.name,
                          "agents of tenant " + names + " can be impersonated from " +
                              (is_strict ? "their own host" : "any host") +
                              ", without a secret; set source_check = tag in [port " + port.name +
                              "]"});
    }
}

// The names of the sections and the secrets are compared too.
bool is_compared_key(std::string_view name) {
    return name == "tenant" || name == "policy" || name == "secret_file" ||
           std::ranges::any_of(config_keys(), [name](const KeyRow& key) {
               return key.name == name && is_compared(key);
           });
}

}  // namespace

bool is_ignored(const Advice& advice, const Config& config) {
    return std::ranges::any_of(config.system.ignore_advice, [&advice](const std::string& item) {
        return item == advice.code() || item == advice.name();
    });
}

std::vector<Advice> advice_on_file(const Config& config) {
    std::vector<Advice> advice;
    for (const PortConfig& port : config.ports) {
        if (faces_other_hosts(port) && !config.tenants.empty()) {
            advise_on_tags(config, port, advice);
            advise_on_identity(port, advice);
        }
    }
    const ClusterConfig& cluster = config.cluster;
    if (cluster.address && !cluster.address->is_loopback() && cluster.keyring.empty()) {
        advice.push_back({AdviceKind::no_keyring,
                          "",
                          "any host that reaches the management address can join the cluster and "
                          "take over any agent; set [cluster] keyring on all routers"});
    }
    return advice;
}

// Ports and tenants are not checked, so that routers with different ones can share a list.
void check_ignored_advice(const Config& config, Findings& findings) {
    std::string codes;
    for (const std::string_view code : kAdviceCodes) {
        codes += std::string(code) + ", ";
    }
    for (const std::string& item : config.system.ignore_advice) {
        const std::string code = item.substr(0, item.find(':'));
        const std::string subject = item.substr(std::min(item.size(), code.size() + 1));
        std::string why;
        if (std::ranges::count(kAdviceCodes, code) == 0) {
            const std::string near(near_word(code, kAdviceCodes));
            why = "there is no advice '" + code + "'" +
                  (near.empty() ? "" : ", did you mean " + near + "?");
        } else if (item != code && (subject.empty() || subject.find(' ') != std::string::npos)) {
            why = "'" + item + "' needs one name after the colon, without a space";
        } else if (item != code && code == Advice{AdviceKind::settings_differ}.code() &&
                   !is_compared_key(subject)) {
            why = "routers compare no key '" + subject + "'";
        }
        if (!why.empty()) {
            findings.add(
                SectionKind::system, "ignore_advice", why, codes + "each optionally with :NAME");
            return;
        }
    }
}

}  // namespace posthaste::controlplane
