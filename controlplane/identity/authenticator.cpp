// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/authenticator.h"

#include <openssl/rand.h>

#include <algorithm>

#include "routing/base/check.h"
#include "routing/frame/answer_flags.h"
#include "routing/frame/register_flags.h"

namespace posthaste::controlplane {

using routing::RefusalCause;

namespace {

routing::Bytes32 random_secret() {
    routing::Bytes32 secret;
    CHECK(RAND_priv_bytes(secret.data(), static_cast<int>(secret.size())) == 1);
    return secret;
}

routing::RibError as_id_in_use(routing::RibError error) {
    error.cause = RefusalCause::id_in_use;
    error.is_taken = true;
    return error;
}

std::unexpected<routing::RibError> too_many_signatures() {
    return std::unexpected(routing::RibError{.code = routing::ErrorCode::rate_limited,
                                             .detail = "too many signatures to verify",
                                             .postponed = routing::Postponed::by_backlog});
}

bool is_from_stranger(const ControlRequest& request) {
    const std::uint16_t flags = request.header.flags;
    return (flags & routing::flag::through_gate) != 0 &&
           (flags & routing::flag::trusted_client) == 0 && request.token.empty();
}

// Whether the agent has all that its port and its id demand.
std::expected<void, routing::RibError> check_demands(const routing::Registration& registration,
                                                     bool has_token,
                                                     const PortConfig& port,
                                                     bool peers_have_tenants) {
    const routing::AgentId& agent = registration.agent;
    const routing::Fingerprint& key = registration.credentials.owner;
    // The text fits in the answer to the shortest register with a key.
    if (port.own_host_only && registration.is_stranger) {
        return unauthorised(RefusalCause::untrusted_client,
                            "a gate's remote clients need a tenant's secret, a client certificate, "
                            "or identity = open");
    }
    if (port.own_host_only && peers_have_tenants) {
        return unauthorised(
            RefusalCause::no_token,
            "other routers have tenants: add them to this one, or set identity = open");
    }
    if (port.identity == IdentityMode::token && !has_token) {
        return unauthorised(
            RefusalCause::no_token,
            "port " + port.name + " needs a token: give the client a tenant's secret");
    }
    if (port.wants_keys() && key.is_none()) {
        return unauthorised(RefusalCause::no_key,
                            "port " + port.name + " needs a client with a key");
    }
    if (port.identity == IdentityMode::key && !routing::is_key_id(agent)) {
        return unauthorised(RefusalCause::no_key,
                            "port " + port.name +
                                " needs a key file in the client, and the id of its key: " +
                                routing::key_id(key).to_text());
    }
    if (routing::is_key_id(agent) && (key.is_none() || routing::key_id(key) != agent)) {
        return unauthorised(RefusalCause::wrong_key,
                            "this id follows from a key that the agent does not have");
    }
    return {};
}

}  // namespace

Authenticator::Authenticator(const routing::Rib& rib, const Config& config, Ownership& ownership)
    : rib_(rib),
      config_(config),
      ownership_(ownership),
      cookies_(random_secret(), config.agents.agents_max) {
    use_exchange_secret(random_secret());
    follow_config();
}

void Authenticator::use_exchange_secret(const routing::Bytes32& secret) {
    exchange_secret_ = secret;
    exchange_ = std::make_shared<routing::KeyExchange>(secret);
}

bool Authenticator::follow_config() {
    Rules next{config_.tenants, {}};
    for (const PortConfig& port : config_.ports) {
        next.ports.emplace_back(port.identity, port.wants_tags());
        next.wants_keys.push_back(port.wants_keys());
        next.own_host_only.push_back(port.own_host_only);
        next.regexes.push_back(port.regex_patterns);
    }
    const bool concerns = tenants_.is_rotating() || (next != rules_ && concerns_agents(next));
    rules_version_ += concerns ? 1 : 0;
    note_changes(next);
    if (next != rules_) {
        rules_ = std::move(next);
        tenants_ = Tenants(config_.tenants, tenants_);
    }
    return concerns;
}

bool Authenticator::refuse_secrets(const std::set<std::uint64_t>& secrets) {
    const bool concerns = !std::ranges::includes(tenants_.revoked(), secrets);
    rules_version_ += concerns ? 1 : 0;
    tenants_.set_revoked(secrets);
    return concerns;
}

bool Authenticator::follow_peers(bool have_tenants) {
    const bool had_tenants = std::exchange(peers_have_tenants_, have_tenants);
    const bool concerns = have_tenants && !had_tenants &&
                          std::ranges::any_of(config_.ports, &PortConfig::own_host_only);
    rules_version_ += concerns ? 1 : 0;
    return concerns;
}

void Authenticator::note_changes(const Rules& next) {
    ports_changed_in_.resize(next.ports.size());
    for (std::size_t port = 0; port < rules_.ports.size(); ++port) {
        if (rules_.ports[port] != next.ports[port]) {
            ports_changed_in_[port] = rules_version_;
        }
    }
    for (const TenantConfig& old : rules_.tenants) {
        const auto now = std::ranges::find(next.tenants, old.name, &TenantConfig::name);
        if (now == next.tenants.end()) {
            secrets_changed_in_.erase(old.name);
        } else if (now->secrets != old.secrets || now->secrets.size() > 1) {
            secrets_changed_in_[old.name] = rules_version_;
        }
    }
}

// A new tenant concerns only the ids and capabilities that it reserves.
bool Authenticator::concerns_agents(const Rules& next) const {
    const auto lacks = [](const Rules& rules, const TenantConfig& tenant) {
        return std::ranges::find(rules.tenants, tenant) == rules.tenants.end();
    };
    const auto is_changed = [&](const TenantConfig& old) { return lacks(next, old); };
    const auto reserves = [&](const TenantConfig& added) {
        return (!added.ids.empty() || added.exclusive) && lacks(rules_, added);
    };
    return next.ports != rules_.ports || next.wants_keys != rules_.wants_keys ||
           next.own_host_only != rules_.own_host_only || next.regexes != rules_.regexes ||
           std::ranges::any_of(rules_.tenants, is_changed) ||
           std::ranges::any_of(next.tenants, reserves);
}

Standing Authenticator::standing_of(const routing::AgentRecord& agent) const {
    const routing::Registration& held = agent.registration;
    const routing::Credentials& shown = held.credentials;
    const std::uint32_t version = shown.session.rules_version;
    if (version == rules_version_) {
        return Standing::admitted;
    }
    const PortConfig& port = config_.ports[held.endpoint.port];
    const Standing standing = tenants_.standing_of(agent, port, rib_);
    const auto is_regex = [this](const routing::HeldOffer& offer) {
        return rib_.names().at(offer.number).kind == routing::OfferKind::regex;
    };
    if (held.origin != routing::Origin::registered) {  // the operator has admitted it
        if (standing != Standing::admitted) {
            return Standing::outdated;
        }
    } else if (!check_demands(held, shown.tenant != 0, port, peers_have_tenants_) ||
               (!port.regex_patterns && std::ranges::any_of(agent.offers, is_regex))) {
        return standing == Standing::renamed || standing == Standing::unruled ? Standing::unruled
                                                                              : Standing::refused;
    } else if (standing != Standing::admitted) {
        return standing;
    }
    const Tenants::Tenant* const tenant = tenants_.of_number(shown.tenant);
    const auto secrets = tenant == nullptr ? secrets_changed_in_.end()
                                           : secrets_changed_in_.find(tenant->config.name);
    if (secrets != secrets_changed_in_.end() && version < secrets->second) {
        return shown.secret == 0 ? Standing::refused : Standing::outdated;
    }
    // The session may be from a process that did not record whether the gate vouches for it.
    const bool is_doubtful = port.own_host_only && held.has_gate;
    return is_doubtful || version < ports_changed_in_[held.endpoint.port] ? Standing::outdated
                                                                          : Standing::admitted;
}

std::optional<std::vector<std::uint8_t>> Authenticator::challenge(ControlRequest& request,
                                                                  std::uint64_t now_ms) {
    constexpr std::size_t kPayloadBytes = 60;
    const auto type = static_cast<routing::Type>(request.header.type);
    const bool wants_tags = config_.ports[request.from.port].wants_tags();
    if (type != routing::Type::hello) {
        // A reload may have changed the port since the cookie was given out.
        const bool fits =
            type != routing::Type::register_agent || wants_tags != request.key_share.empty();
        request.cookie_serial = fits ? cookies_.check(request, now_ms) : 0;
        if (request.public_key.empty() || request.cookie_serial != 0) {
            return std::nullopt;
        }
    }
    ++counters_.cookies;
    std::vector<std::uint8_t> payload(kPayloadBytes);
    routing::TlvWriter tlvs(payload);
    tlvs.put(routing::Tlv::cookie, cookies_.issue(request, now_ms));
    if (wants_tags) {
        tlvs.put(routing::Tlv::key_share, exchange_->public_key());
    }
    payload.resize(tlvs.size());
    return payload;
}

Authenticator::Checked Authenticator::take_key_operation(std::uint64_t now_ms) {
    key_operations_ = std::exchange(cycle_ms_, now_ms) == now_ms ? key_operations_ + 1 : 1;
    if (key_operations_ > kKeyOperationsMax) {
        return too_many_signatures();
    }
    return {};
}

Authenticator::Checked Authenticator::verify(const ControlRequest& request, std::uint64_t now_ms) {
    if (request.signature.empty()) {
        return unauthorised(RefusalCause::wrong_signature, "the request needs a signature");
    }
    const bool is_known = request.results != nullptr && request.results->signature_holds;
    if (Checked allowed = is_known ? Checked() : take_key_operation(now_ms); !allowed) {
        return allowed;
    }
    ++counters_.signatures;
    if (!(is_known ? *request.results->signature_holds : request.has_right_signature())) {
        return unauthorised(RefusalCause::wrong_signature, "the signature is wrong");
    }
    return {};
}

std::expected<bool, routing::RibError> Authenticator::is_ready(const ControlRequest& request,
                                                               bool verifies,
                                                               bool exchanges,
                                                               std::uint64_t now_ms) {
    constexpr unsigned kOwnPerCycle = 8;
    if (!(verifies || exchanges) || key_work_ == nullptr || request.results != nullptr ||
        (verifies && request.signature.empty())) {
        return true;
    }
    // None overtakes a request that waits.
    if (key_work_->waiting() == 0 && (cycle_ms_ != now_ms || key_operations_ < kOwnPerCycle) &&
        own_key_operations_.take(static_cast<std::uint32_t>(now_ms))) {
        return true;
    }
    if (!key_work_->add(request, verifies, exchanges ? exchange_ : nullptr)) {
        return too_many_signatures();
    }
    return false;
}

// None: the key is only stated, since nothing depends on it.
Authenticator::Proof Authenticator::proof_of_key(const ControlRequest& request,
                                                 const routing::Registration& wanted,
                                                 const IdHolders& holders) const {
    const routing::Fingerprint& key = wanted.credentials.owner;
    const routing::Credentials* const held =
        holders.here == nullptr ? nullptr : &holders.here->registration.credentials;
    const bool is_held_key = held != nullptr && held->owner == key;
    const auto may_have_key = [&key](const RemoteHolder& holder) {
        return holder.owner == key || holder.owner.is_none();
    };
    if (key.is_none() || !(is_held_key || routing::is_key_id(wanted.agent) ||
                           std::ranges::any_of(holders.elsewhere, may_have_key))) {
        return Proof::none;
    }
    // After a restart or new rules many agents register again within a lease, too many to verify.
    // A request that changes nothing comes from the holder's own socket. Whoever has that could
    // also let a probe fail, and so get any id but a key id.
    const bool was_asked =
        is_held_key && held->session.rules_version < routing::SessionKey::kFirstRules;
    return was_asked && !routing::is_key_id(wanted.agent) && request.key_share.empty() &&
                   rib_.holds_in_any_epoch(wanted)
               ? Proof::by_socket
               : Proof::by_signature;
}

Authenticator::Checked Authenticator::make_session_key(const ControlRequest& request,
                                                       routing::SessionKey& key,
                                                       std::uint64_t now_ms) {
    key = {.last_message = request.header.message,
           .rules_version = rules_version_,
           .is_secret = !request.key_share.empty(),
           .udp_port = request.from.udp_port};
    if (!key.is_secret) {
        std::ranges::copy(request.cookie.last(key.bytes.size()), key.bytes.begin());
        return {};
    }
    const bool is_known = request.results != nullptr && request.results->secret;
    return (is_known ? Checked() : take_key_operation(now_ms)).and_then([&]() -> Checked {
        const auto secret =
            is_known ? *request.results->secret
                     : exchange_->session_secret(request.key_share, request.header.source);
        if (!secret) {
            return unauthorised(RefusalCause::malformed, "the X25519 key is not valid");
        }
        std::copy_n(secret->begin(), key.bytes.size(), key.bytes.begin());
        return {};
    });
}

std::expected<bool, routing::RibError> Authenticator::admit(const ControlRequest& request,
                                                            routing::Registration& wanted,
                                                            std::uint64_t now_ms) {
    if (postpones_tokens_ && request.has_right_token) {
        return std::unexpected(routing::RibError{
            .code = routing::ErrorCode::rate_limited,
            .detail = "this router is starting, and checks its secrets with the other routers",
            .postponed = routing::Postponed::by_rate_limit});
    }
    const PortConfig& port = config_.ports[request.from.port];
    routing::Credentials& credentials = wanted.credentials;
    if (!request.public_key.empty()) {
        credentials.owner = routing::fingerprint_of(request.public_key);
    }
    wanted.is_stranger = is_from_stranger(request);
    const Checked allowed =
        check_demands(wanted, !request.token.empty(), port, peers_have_tenants_).and_then([&] {
            return tenants_.admit(request, wanted, port, rib_).and_then([&] {
                return tenants_.check_exclusive(wanted);
            });
        });
    if (!allowed) {
        return std::unexpected(allowed.error());
    }
    IdHolders holders = ownership_.holders_of(wanted.agent);
    if (holders.here != nullptr && holders.here->registration.credentials.tenant == 0 &&
        tenants_.is_reserved(wanted.agent)) {
        holders.here = nullptr;  // it came before the id was given to the tenant
    }
    const Proof proof = proof_of_key(request, wanted, holders);
    const bool verifies = proof == Proof::by_signature;
    if (auto ready = is_ready(request, verifies, !request.key_share.empty(), now_ms);
        !ready.value_or(false)) {
        return ready;
    }
    auto admitted = (verifies ? verify(request, now_ms) : Checked()).and_then([&] {
        const auto proven = proof == Proof::none ? routing::Fingerprint{} : credentials.owner;
        return ownership_.admit(request, holders, proven, wanted.multi, now_ms)
            .transform_error(as_id_in_use);
    });
    if (!admitted.value_or(false)) {
        return admitted;
    }
    if (holders.here != nullptr &&
        (holders.here->registration.credentials.secret != credentials.secret ||
         holders.here->registration.is_stranger != wanted.is_stranger)) {
        changed_proofs_.push_back(wanted.agent);
    }
    if (credentials.owner.is_none()) {
        return true;
    }
    ownership_.note_age(request, now_ms);
    return make_session_key(request, credentials.session, now_ms).transform([] { return true; });
}

std::expected<bool, routing::RibError> Authenticator::may_deregister(const ControlRequest& request,
                                                                     std::uint64_t now_ms) {
    const routing::AgentRecord* const held = rib_.find_agent(request.header.source);
    if (held == nullptr || held->registration.credentials.owner.is_none()) {
        return true;
    }
    if (request.public_key.empty() ||
        routing::fingerprint_of(request.public_key) != held->registration.credentials.owner) {
        return unauthorised(RefusalCause::wrong_key, "the agent is registered with another key");
    }
    if (auto ready = is_ready(request, true, false, now_ms); !ready.value_or(false)) {
        return ready;
    }
    return verify(request, now_ms).transform([] { return true; });
}

void Authenticator::note_answered(const ControlRequest& request, bool accepted) {
    cookies_.spend(request, accepted);
    if (accepted) {
        ownership_.note_accepted(request.header.source);
    }
}

void Authenticator::note_refused(const routing::WireHeader& header,
                                 const routing::Endpoint& from,
                                 const routing::RibError& error,
                                 std::uint64_t now_ms) {
    if (header.type == static_cast<std::uint8_t>(routing::Type::query)) {
        return;
    }
    const routing::AgentRecord* const held = rib_.find_agent(header.source);
    const routing::Endpoint* const at = held == nullptr ? nullptr : &held->registration.endpoint;
    refusals_.note({.agent = header.source,
                    .from = from,
                    .cause = cause_of(error),
                    .code = error.code,
                    .text = error.detail,
                    .was_registered = at != nullptr && is_same_socket(*at, from),
                    .at_ms = now_ms});
}

}  // namespace posthaste::controlplane
