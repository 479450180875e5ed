// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/identity_report.h"

#include <utility>

#include "controlplane/config/config_values.h"
#include "controlplane/config/endpoint_text.h"
#include "controlplane/identity/ownership.h"

namespace posthaste::controlplane {

namespace {

Json describe_edge_ports(const Config& config, const routing::Rib& rib) {
    Json rows = Json::array();
    for (std::size_t i = 0; i < config.ports.size(); ++i) {
        const PortConfig& port = config.ports[i];
        const auto index = static_cast<std::uint16_t>(i);
        if (port.role == dataplane::Role::edge) {
            rows.push_back({{"port", port.name},
                            {"identity", write_value(port.identity)},
                            {"agents", rib.agents_on_port(index)},
                            {"without_token", rib.tokens().without_token(index)}});
        }
    }
    return rows;
}

}  // namespace

Json describe_tenants(const Tenants& tenants, const Config& config, const routing::Rib& rib) {
    const routing::TokenCounts& counts = rib.tokens();
    Json rows = Json::array();
    Json secrets = Json::array();
    for (const Tenants::Tenant& tenant : tenants.all()) {
        const TenantConfig& written = config.tenants[rows.size()];
        std::uint32_t stale = counts.of_tenant(tenant.number);
        for (std::size_t i = 0; i < tenant.secrets.size(); ++i) {
            const Tenants::Secret& secret = tenant.secrets[i];
            stale -= counts.of_secret(secret.id, tenant.number);
            secrets.push_back({{"tenant", written.name},
                               {"secret", i + 1},
                               {"id", hex_text(secret.id)},
                               {"agents", counts.of_secret(secret.id)},
                               {"tokens", secret.tokens},
                               {"revoked", tenants.revoked().contains(secret.id)}});
        }
        rows.push_back({{"tenant", written.name},
                        {"agents", counts.of_tenant(tenant.number)},
                        {"agents_max", written.agents_max == 0 ? Json() : Json(written.agents_max)},
                        {"stale_secret", stale},
                        {"refused", tenant.refused},
                        {"ports", written.ports},
                        {"ids", written.ids},
                        {"capabilities", written.capabilities}});
    }
    return {{"tenants", std::move(rows)},
            {"secrets", std::move(secrets)},
            {"ports", describe_edge_ports(config, rib)}};
}

Json describe_secret(const routing::Credentials& credentials) {
    return credentials.secret == 0 ? Json() : Json(hex_text(credentials.secret));
}

Json describe_refusals(const Refusals& refusals,
                       const Config& config,
                       const RefusalQuery& query,
                       std::uint64_t now_ms) {
    Json causes = Json::array();
    for (std::size_t cause = 0; cause < refusals.counts().size(); ++cause) {
        if (const std::uint64_t count = refusals.counts()[cause]; count > 0) {
            causes.push_back({{"cause", routing::kRefusalCauseNames[cause]}, {"count", count}});
        }
    }
    Json latest = Json::array();
    for (const RefusedRequest* const refused : refusals.latest()) {
        if (latest.size() < query.limit && query.agent.value_or(refused->agent) == refused->agent) {
            latest.push_back(
                {{"ago_ms", now_ms - refused->at_ms},
                 {"agent", refused->agent.to_text()},
                 {"endpoint", socket_text(refused->from)},
                 {"port", config.ports[refused->from.port].name},
                 {"cause", name_of(refused->cause)},
                 {"error", routing::kErrorNames[static_cast<std::size_t>(refused->code)]},
                 {"times", refused->times},
                 {"was_registered", refused->was_registered},
                 {"text", refused->text}});
        }
    }
    return {{"causes", std::move(causes)}, {"latest", std::move(latest)}};
}

std::string refusal_summary(const RefusedRequest& refused, const Config& config) {
    return "at " + socket_text(refused.from) + " on port " + config.ports[refused.from.port].name +
           ": " + std::string(name_of(refused.cause));
}

}  // namespace posthaste::controlplane
