// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/advice.h"

#include <algorithm>

#include "controlplane/config/config_findings.h"
#include "controlplane/config/near_word.h"

namespace posthaste::controlplane {

namespace {

constexpr std::array<std::string_view, 5> kRemovedCodes{
    "router_without_proof", "open_port", "tenant_without_tags", "no_keyring", "unknown_secrets"};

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
        if (std::ranges::contains(kRemovedCodes, code)) {
            why = "the advice " + code + " no longer exists; delete '" + item + "'";
        } else if (!std::ranges::contains(kAdviceCodes, code)) {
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
