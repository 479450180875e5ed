// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/handover/key_transfer.h"

#include <algorithm>
#include <array>
#include <bit>
#include <initializer_list>

#include "routing/access/access_rules.h"
#include "routing/base/mix.h"

namespace posthaste::controlplane {

namespace {

using routing::SessionKey;
using Halves = std::array<std::uint64_t, 2>;

// Never 0.
std::uint64_t digest_of_words(std::initializer_list<std::uint64_t> words) noexcept {
    std::uint64_t digest = 0;
    for (const std::uint64_t word : words) {
        digest = routing::mix(digest + routing::kMixStep) ^ word;
    }
    return routing::mix(digest) | 1U;
}

std::uint64_t digest_of_key(const SessionKey& key) noexcept {
    const auto halves = std::bit_cast<Halves>(key.bytes);
    return digest_of_words({halves[0], halves[1], key.last_message, key.rules_version});
}

bool is_usable_key(const SessionKey& key) noexcept {
    return key.rules_version >= SessionKey::kFirstRules;
}

}  // namespace

AdmissionDigests::AdmissionDigests(const Config& config) {
    std::uint64_t smallest_mtu = UINT64_MAX;
    for (const PortConfig& port : config.ports) {
        smallest_mtu = std::min<std::uint64_t>(smallest_mtu, port.mtu);
    }
    for (const PortConfig& port : config.ports) {
        ports_.push_back(digest_of_words({static_cast<std::uint64_t>(port.identity),
                                          port.wants_tags(),
                                          smallest_mtu,
                                          config.agents.lease_default_ms,
                                          config.agents.lease_min_ms,
                                          config.agents.lease_max_ms}));
    }
    for (const TenantConfig& tenant : config.tenants) {
        std::uint64_t& digest = tenants_[routing::tenant_number(tenant.name)];
        for (const std::string& secret : tenant.secrets) {
            const routing::Fingerprint hash = routing::fingerprint_of(
                {reinterpret_cast<const std::uint8_t*>(secret.data()), secret.size()});
            digest = digest_of_words({digest, std::bit_cast<Halves>(hash.bytes)[0]});
        }
    }
}

std::uint64_t AdmissionDigests::of(std::uint16_t port, std::uint64_t tenant) const {
    const auto secrets = tenants_.find(tenant);
    return digest_of_words({ports_[port], secrets == tenants_.end() ? 0 : secrets->second});
}

std::optional<LiveSession> KeySender::take(const routing::AgentRecord& session) {
    const routing::Registration& held = session.registration;
    const routing::FibEntry* const entry = fib_.find(held.agent);
    if (entry == nullptr || !is_usable_key(held.credentials.session)) {
        return std::nullopt;
    }
    // Only the workers' copy has the replay counter. It may lack a key that is not published yet.
    const SessionKey key = fib_.session_keys().get(entry->agent_slot);
    if (!is_usable_key(key) || key.bytes != held.credentials.session.bytes) {
        return std::nullopt;
    }
    if (entry->agent_slot >= sent_.size()) {
        sent_.resize(entry->agent_slot + std::size_t{1});
    }
    sent_[entry->agent_slot] = digest_of_key(key);
    return LiveSession{.key = key,
                       .process = held.credentials.process,
                       .admission_digest = digests_.of(held.endpoint.port, held.credentials.tenant),
                       .ip_hop_limit = held.ip_hop_limit,
                       .is_extended = held.is_extended,
                       .has_gate = held.has_gate,
                       .reports_outages = held.reports_outages,
                       .is_drained = session.drained};
}

void KeySender::put_changed_keys(SessionWriter& writer) const {
    for (std::uint32_t slot = 0; slot < sent_.size(); ++slot) {
        const SessionKey key = fib_.session_keys().get(slot);
        if (sent_[slot] == 0 || sent_[slot] == digest_of_key(key)) {
            continue;
        }
        if (const routing::FibEntry* const entry = fib_.entry_of_slot(slot)) {
            writer.put(entry->agent, key);
        }
    }
    writer.put(SessionItem::keys_end);
}

bool KeyReceiver::accepts(const StoredAgent& agent,
                          const LiveSession& live,
                          std::span<const SavedPort> ports) const {
    const std::optional<std::uint16_t> port = port_of(agent, ports);
    return port && live.admission_digest == digests_.of(*port, agent.tenant) &&
           live.key.is_secret == config_.ports[*port].wants_tags();
}

void KeyReceiver::update(const routing::AgentId& agent, const SessionKey& key) {
    const routing::FibEntry* const entry = fib_.find(agent);
    const SessionKey held =
        entry == nullptr ? SessionKey{} : fib_.session_keys().get(entry->agent_slot);
    if (entry != nullptr && is_usable_key(held) && is_usable_key(key) && key.bytes == held.bytes) {
        fib_.session_keys().advance(entry->agent_slot, key.last_message);
        return;
    }
    const routing::AgentRecord* const session = rib_.find_agent(agent);
    if (session != nullptr && is_usable_key(session->registration.credentials.session)) {
        rib_.end_session_key(agent);
    }
}

void KeyReceiver::end_all() {
    for (const auto& [agent, session] : rib_.agents()) {
        if (is_usable_key(session.registration.credentials.session)) {
            rib_.end_session_key(agent);
        }
    }
}

}  // namespace posthaste::controlplane
