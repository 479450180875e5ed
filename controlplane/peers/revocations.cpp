// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/revocations.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "controlplane/config/endpoint_text.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

void Revocations::configure(std::uint64_t now_ms) {
    was_reconfigured_ = history_.changes() > 0;
    history_.add(parts_.config.tenants, now_ms);
    follow_history();
}

// After --replace, the agents go on as they did a moment ago.
void Revocations::start(bool has_seeds, std::uint64_t now_ms) {
    turn(now_ms);
    check_.start(has_seeds, now_ms);
    is_waiting_ = check_.is_waiting() || has_agents_of(SecretState::refused);
    pauses_ports_ = !parts_.store.has_adopted() &&
                    ((check_.is_waiting() && has_agents_of(SecretState::unchecked)) ||
                     has_agents_of(SecretState::refused));
    parts_.identity.authenticator().postpone_tokens(is_waiting_);
    parts_.publisher.invalidate_if(pauses_ports_);
}

void Revocations::turn(std::uint64_t now_ms) {
    if (const auto text =
            is_restored_ ? std::nullopt : parts_.store.note(StoredNote::secret_history)) {
        is_restored_ = true;
        history_.restore(*text, parts_.clock.wall_ahead_ms());
    }
    // A reload that fails halfway applies the running configuration again.
    if (std::exchange(was_reconfigured_, false) && !parts_.reload.has_failed()) {
        if (!history_.ids_of(SecretState::refused).empty()) {
            log_warning(
                "after this reload, the router accepts secrets that the other routers have "
                "removed; compare posthastectl tenant");
        }
        history_.accept_all();
    }
    check_.turn(now_ms);
    follow_history();
    follow_wait();
}

void Revocations::follow_history() {
    if (std::exchange(changes_, history_.changes()) == history_.changes()) {
        return;
    }
    const std::vector<std::uint64_t> refused = history_.ids_of(SecretState::refused);
    const bool has_grown = !std::ranges::includes(refused_, refused);
    refused_ = {refused.begin(), refused.end()};
    parts_.identity.refuse_secrets(refused_);
    if (has_grown) {
        log_warning(refusal_text());
    }
    std::vector<TenantConfig> tenants = parts_.config.tenants;
    for (TenantConfig& tenant : tenants) {
        std::erase_if(tenant.secrets, [this](const std::string& secret) {
            return !refused_.empty() && refused_.contains(secret_id(secret));
        });
    }
    digest_ = digest_of(tenants);
    check_.set_own(digest_.secrets);
    if (is_restored_) {
        parts_.store.keep_note(StoredNote::secret_history,
                               history_.to_text(parts_.clock.wall_ahead_ms()));
    }
}

// The SessionReview takes some cycles to remove the agents of a refused secret.
void Revocations::follow_wait() {
    if (is_waiting_ && !check_.is_waiting() && !has_agents_of(SecretState::refused)) {
        is_waiting_ = false;
        parts_.identity.authenticator().postpone_tokens(false);
        parts_.publisher.invalidate_if(std::exchange(pauses_ports_, false));
    }
}

// Static agents have no tenant, and are never removed.
bool Revocations::has_agents_of(SecretState state) const {
    const routing::TokenCounts& counts = parts_.rib.tokens();
    return std::ranges::any_of(history_.ids_of(state), [&counts](std::uint64_t id) {
        return counts.of_secret(id) > counts.of_secret(id, 0);
    });
}

// With tokens and tags, an agent can send only after it has registered with this process.
void Revocations::contribute(dataplane::ForwardingState& state) const {
    for (std::size_t i = 0; pauses_ports_ && i < state.ports.size(); ++i) {
        if (!state.ports[i].wants_tags() ||
            parts_.config.ports[i].identity != IdentityMode::token) {
            state.ports[i].rx_queue_limit = 0;
        }
    }
}

std::string Revocations::refusal_text() const {
    const Tenants::Tenant* const tenant =
        refused_.empty() ? nullptr
                         : parts_.identity.authenticator().tenants().of_secret(*refused_.begin());
    if (tenant == nullptr) {
        return {};
    }
    return "this router refuses secret " + hex_text(*refused_.begin()) + " of tenant " +
           tenant->config.name +
           (refused_.size() > 1 ? " (and " + std::to_string(refused_.size() - 1) + " more)" : "") +
           ", which the other routers have removed; install their secret file and reload";
}

}  // namespace posthaste::controlplane
