// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/settings_digest.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "controlplane/config/joined.h"
#include "controlplane/peers/tenant_digest.h"

namespace posthaste::controlplane {

namespace {

using Lines = std::set<std::string>;

std::uint32_t hash_of_setting(const Lines& lines) {
    return static_cast<std::uint32_t>(hash_of_lines(lines));
}

// Of a list in the form that KeyRow::write() returns.
std::vector<std::string> items_of(std::string_view list) {
    std::vector<std::string> items;
    while (!list.empty()) {
        items.emplace_back(list.substr(0, list.find(", ")));
        list.remove_prefix(std::min(list.size(), items.back().size() + 2));
    }
    return items;
}

// Whether the names cover all, some or none of the ports, for each role. No names cover all.
std::vector<std::string> coverage_of(const std::vector<std::string>& names, const Config& config) {
    std::vector<std::string> coverage;
    for (const dataplane::Role role : {dataplane::Role::edge, dataplane::Role::fabric}) {
        bool has_covered = false;
        bool has_other = false;
        for (const PortConfig& port : config.ports) {
            const bool is_covered = names.empty() || std::ranges::count(names, port.name) != 0;
            has_covered |= port.role == role && is_covered;
            has_other |= port.role == role && !is_covered;
        }
        coverage.push_back(std::to_string(coverage.size()) + (!has_other    ? " all"
                                                              : has_covered ? " some"
                                                                            : " none"));
    }
    return coverage;
}

// These two replace each value by one that is equal wherever the effect is equal.
TenantConfig normalized(TenantConfig tenant, const Config& config) {
    std::ranges::transform(tenant.ids, tenant.ids.begin(), id_beginning);
    if (!tenant.accept_from.empty()) {
        tenant.accept_from.push_back(tenant.name);
    }
    tenant.ports = {coverage_of(tenant.ports, config).front()};
    return tenant;
}

PolicyConfig normalized(PolicyConfig policy,
                        const Config& config,
                        std::span<const routing::Policy> built) {
    policy.ports = coverage_of(policy.ports, config);
    if (const auto found = std::ranges::find(built, policy.name, &routing::Policy::name);
        found != built.end() && !policy.rules.empty()) {
        Lines expressions;
        for (std::size_t i = policy.expression.empty() ? 0 : 1; i < found->rules.size(); ++i) {
            expressions.insert(found->rules[i].expression.text);
        }
        policy.rules = std::to_string(hash_of_lines(expressions));
    }
    return policy;
}

// The order of the file decides between two acting policies of one priority.
Lines tie_breaks_of(std::span<const PolicyConfig> policies) {
    Lines lines;
    for (auto later = policies.begin(); later != policies.end(); ++later) {
        for (auto first = policies.begin(); first != later; ++first) {
            if (first->priority == later->priority && first->direction == later->direction &&
                std::min(first->action, later->action) != routing::PolicyAction::count &&
                (first->action != later->action || first->redirect != later->redirect)) {
                lines.insert(first->name + " precedes " + later->name);
            }
        }
    }
    return lines;
}

// A default value adds no line, so a section that only one router has differs in few keys.
template <typename Section>
void add_sections(SectionKind kind,
                  const std::vector<Section>& sections,
                  const Section& defaults,
                  std::map<std::uint16_t, Lines>& all) {
    Lines& names = all[setting_id(kind, "")];
    for (const Section& section : sections) {
        names.insert(section.name);
    }
    for (const KeyRow& key : config_keys(kind)) {
        if (!is_compared(key)) {
            continue;
        }
        Lines& lines = all[setting_id(kind, key.name)];
        for (const Section& section : sections) {
            const std::string value = key.write(&section);
            if (value == key.write(&defaults)) {
                continue;
            }
            for (const std::string& item :
                 key.type == KeyType::texts ? items_of(value) : std::vector{value}) {
                lines.insert(section.name + ' ' + item);
            }
        }
    }
}

// A higher result enforces more.
std::int64_t strength_of(const KeyRow& key, const std::string& value) {
    if (key.type == KeyType::number) {
        const std::int64_t limit = std::stoll(value);
        return limit == 0 ? INT64_MIN : -limit;
    }
    const std::vector<std::string> order = items_of(key.weakest_first);
    return std::ranges::find(order, value) - order.begin();
}

void add_edge_ports(const Config& config, std::map<std::uint16_t, Lines>& all) {
    for (const KeyRow& key : config_keys(SectionKind::port)) {
        std::map<std::int64_t, std::string> values;  // by strength
        for (PortConfig port : config.ports) {
            port.own_host_only = false;  // so that its identity is written
            if (is_compared(key) && port.role == dataplane::Role::edge) {
                values.emplace(strength_of(key, key.write(&port)), key.write(&port));
            }
        }
        if (!values.empty()) {
            all[setting_id(key.section, key.name)] = {values.begin()->second};
        }
    }
}

struct Setting {
    SectionKind section;
    const KeyRow* key;  // null: the names of the sections
    std::uint16_t id;

    // For [system] ignore_advice.
    [[nodiscard]] std::string subject() const {
        return std::string(key != nullptr ? key->name : section_row(section).word);
    }
};

const std::vector<Setting>& all_settings() {
    static const std::vector<Setting> all = [] {
        std::vector<Setting> made;
        for (const SectionKind kind : {SectionKind::tenant, SectionKind::policy}) {
            made.push_back({kind, nullptr, setting_id(kind, "")});
        }
        for (const KeyRow& key : config_keys()) {
            if (is_compared(key)) {
                made.push_back({key.section, &key, setting_id(key.section, key.name)});
            }
        }
        return made;
    }();
    return all;
}

// " = open". Empty: the value is not one of a few words.
std::string value_text(const Setting& setting, std::uint32_t hash) {
    for (const std::string& word : items_of(setting.key->weakest_first)) {
        if (hash_of_setting({word}) == hash) {
            return " = " + word;
        }
    }
    return {};
}

std::string routers_text(std::span<const PeerSettings* const> peers) {
    constexpr std::size_t kNamedMax = 3;
    const auto name_of = [](const PeerSettings* peer) { return peer->router; };
    const std::string text = (peers.size() == 1 ? "router " : "routers ") +
                             joined(peers | std::views::take(kNamedMax), ", ", name_of);
    return peers.size() > kNamedMax
               ? text + " and " + std::to_string(peers.size() - kNamedMax) + " more"
               : text;
}

std::string difference_text(const Setting& setting,
                            std::uint32_t own,
                            std::span<const PeerSettings* const> peers) {
    const std::string section = "[" + std::string(section_row(setting.section).word) + "]";
    const std::string tail = " between this router and " + routers_text(peers);
    const std::string fix = "; make the files agree, and reload";
    if (setting.key == nullptr) {
        return "the names of the " + section + " sections differ" + tail + fix;
    }
    const std::string key(setting.key->name);
    if (setting.section != SectionKind::port) {
        return section + " " + key + " differs" + tail + fix;
    }
    const std::string theirs = value_text(setting, peers[0]->settings.at(setting.id));
    return "the weakest " + key + " of the edge ports differs" + tail +
           (theirs.empty() ? ""
                           : ": " + peers[0]->router + " has " + key + theirs +
                                 ", and this router has " + key + value_text(setting, own)) +
           fix;
}

}  // namespace

std::uint16_t setting_id(SectionKind section, std::string_view key) {
    return static_cast<std::uint16_t>(
        hash_of_lines({std::string(section_row(section).word) + '.' + std::string(key)}));
}

SettingsDigest settings_of(const Config& config, std::span<const routing::Policy> policies) {
    std::vector<TenantConfig> tenant_sections;
    for (const TenantConfig& tenant : config.tenants) {
        tenant_sections.push_back(normalized(tenant, config));
    }
    std::vector<PolicyConfig> policy_sections;
    for (const PolicyConfig& policy : config.content_policies) {
        policy_sections.push_back(normalized(policy, config, policies));
    }
    std::map<std::uint16_t, Lines> all;
    add_sections(SectionKind::tenant, tenant_sections, normalized({}, config), all);
    add_sections(SectionKind::policy, policy_sections, normalized({}, config, {}), all);
    all[setting_id(SectionKind::policy, "priority")].merge(tie_breaks_of(policy_sections));
    add_edge_ports(config, all);

    SettingsDigest digest;
    for (const Setting& setting : all_settings()) {
        if (all.contains(setting.id) &&
            !is_ignored({AdviceKind::settings_differ, setting.subject()}, config)) {
            digest[setting.id] = hash_of_setting(all[setting.id]);
        }
    }
    return digest;
}

std::uint64_t checksum_of(const SettingsDigest& settings) {
    Lines lines;
    for (const auto& [id, hash] : settings) {
        lines.insert(std::to_string(id) + ' ' + std::to_string(hash));
    }
    return hash_of_lines(lines) | 1;
}

std::vector<Advice> advice_on_differences(const SettingsDigest& own,
                                          std::span<const PeerSettings> peers) {
    std::vector<Advice> advice;
    for (const Setting& setting : all_settings()) {
        const auto mine = own.find(setting.id);
        std::vector<const PeerSettings*> others;
        for (const PeerSettings& peer : peers) {
            const auto theirs = peer.settings.find(setting.id);
            if (mine != own.end() && theirs != peer.settings.end() && *theirs != *mine) {
                others.push_back(&peer);
            }
        }
        if (!others.empty()) {
            advice.push_back({AdviceKind::settings_differ,
                              setting.subject(),
                              difference_text(setting, mine->second, others)});
        }
    }
    return advice;
}

}  // namespace posthaste::controlplane
