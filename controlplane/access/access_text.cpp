// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/access/access_text.h"

namespace posthaste::controlplane {

std::string tenant_text(const routing::AccessRules& rules, routing::TenantIndex tenant) {
    if (const routing::AccessRule* const rule = rules.rule_of(tenant)) {
        return rule->tenant;
    }
    return std::string(tenant == routing::kNoTenant ? routing::kNoTenantWord : "@unknown");
}

std::string text_of(const dataplane::AccessNote& note, const routing::AccessRules& rules) {
    using dataplane::AccessOutcome;
    const std::string way = tenant_text(rules, note.from) + " to " + tenant_text(rules, note.to);
    const routing::AccessRule* const rule = rules.rule_of(note.to);
    if (note.outcome == AccessOutcome::redirected) {
        return way + ": redirected by a policy";
    }
    if (rule == nullptr || !rules.is_guarded(note.to)) {
        return way + ": no rule";
    }
    switch (note.outcome) {
        case AccessOutcome::way_back:
            return way + ": allowed as a reply despite " + rule->place;
        case AccessOutcome::counted:
            return way + ": would be refused by " + rule->place;
        case AccessOutcome::refused:
            return way + ": refused by " + rule->place;
        default:
            return way + ": allowed by " + rule->place;
    }
}

}  // namespace posthaste::controlplane
