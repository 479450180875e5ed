// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/secret_history.h"

#include <algorithm>
#include <functional>
#include <ranges>
#include <sstream>

#include "controlplane/identity/tenants.h"
#include "controlplane/peers/tenant_digest.h"

namespace posthaste::controlplane {

namespace {

constexpr std::string_view kHeldWord = "held";
constexpr std::string_view kRemovedWord = "removed";
constexpr std::string_view kRefusedWord = "refused";

bool is_removal(SecretState state) {
    return state == SecretState::removed || state == SecretState::removed_before_start;
}

}  // namespace

// The secret of a renamed tenant is still valid.
bool SecretHistory::Version::has(std::uint64_t id) const {
    const auto found = secrets.lower_bound({id, ""});
    return found != secrets.end() && found->first == id;
}

void SecretHistory::add(std::span<const TenantConfig> tenants, std::uint64_t now_ms) {
    const auto now = static_cast<std::int64_t>(now_ms);
    const bool is_first = versions_.empty();
    started_ms_ = is_first ? now : started_ms_;
    Version version{.digest = digest_of(tenants).secrets};
    for (const TenantConfig& tenant : tenants) {
        for (const std::string& text : tenant.secrets) {
            const std::uint64_t id = secret_id(text);
            version.secrets.emplace(id, tenant.name);
            if (Secret& secret = secrets_[id];
                secret.state == SecretState::absent || is_removal(secret.state)) {
                secret = {is_first ? SecretState::unchecked : SecretState::accepted, now};
            }
        }
    }
    for (auto& [id, secret] : secrets_) {
        if (!is_removal(secret.state) && !version.has(id)) {
            secret = {SecretState::removed,
                      secret.state == SecretState::refused ? secret.since_ms : now};
        }
    }
    forget_oldest();
    ++changes_;
    std::erase_if(versions_, [&](const Version& each) { return each.digest == version.digest; });
    versions_.push_back(std::move(version));
    if (versions_.size() > kDigestsMax) {
        versions_.pop_front();
    }
}

void SecretHistory::forget_oldest() {
    std::vector<std::pair<std::int64_t, std::uint64_t>> removals;
    for (const auto& [id, secret] : secrets_) {
        if (is_removal(secret.state)) {
            removals.emplace_back(secret.since_ms, id);
        }
    }
    std::ranges::sort(removals, std::greater());
    for (const auto& [since_ms, id] : removals | std::views::drop(kRemovedMax)) {
        secrets_.erase(id);
    }
}

std::string SecretHistory::to_text(std::uint64_t wall_ahead_ms) const {
    std::string text;
    for (const auto& [id, secret] : secrets_) {
        const bool is_refused = secret.state == SecretState::refused;
        const bool is_held = !is_refused && !is_removal(secret.state);
        const std::int64_t wall_ms = secret.since_ms + static_cast<std::int64_t>(wall_ahead_ms);
        text += std::to_string(id) + ' ';
        text += is_held ? kHeldWord : is_refused ? kRefusedWord : kRemovedWord;
        text += ' ' + std::to_string(is_held ? 0 : std::max<std::int64_t>(wall_ms, 0)) + '\n';
    }
    return text;
}

void SecretHistory::restore(std::string_view text, std::uint64_t wall_ahead_ms) {
    for (const auto line : text | std::views::split('\n')) {
        std::istringstream words{std::string(line.begin(), line.end())};
        std::uint64_t id = 0;
        std::string state;
        std::int64_t wall_ms = 0;
        if (!(words >> id >> state >> wall_ms) || wall_ms < 0 ||
            (state != kHeldWord && state != kRemovedWord && state != kRefusedWord)) {
            continue;
        }
        // The wall clock may have been set back since.
        const std::int64_t removed_ms =
            state == kHeldWord
                ? started_ms_
                : std::min(started_ms_, wall_ms - static_cast<std::int64_t>(wall_ahead_ms));
        secrets_.try_emplace(id, SecretState::removed_before_start, removed_ms);
        if (state == kRefusedWord) {
            refuse(id, removed_ms);
        }
    }
    forget_oldest();
    ++changes_;
}

void SecretHistory::decide(std::uint64_t id, Secret decided) {
    const auto found = secrets_.find(id);
    if (found != secrets_.end() && found->second.state == SecretState::unchecked) {
        found->second = decided;
        ++changes_;
    }
}

void SecretHistory::accept(std::uint64_t id) {
    decide(id, {SecretState::accepted});
}

void SecretHistory::refuse(std::uint64_t id, std::int64_t removed_ms) {
    decide(id, {SecretState::refused, removed_ms});
}

void SecretHistory::accept_all() {
    for (Secret& secret : secrets_ | std::views::values) {
        secret.state = is_removal(secret.state) ? secret.state : SecretState::accepted;
    }
    ++changes_;
}

SecretNote SecretHistory::note_on(std::uint64_t id, std::uint64_t now_ms) const {
    const auto found = secrets_.find(id);
    if (found == secrets_.end()) {
        return {.id = id};
    }
    const auto age_of = [now = static_cast<std::int64_t>(now_ms)](std::int64_t since_ms) {
        return static_cast<std::uint64_t>(std::max<std::int64_t>(now - since_ms, 0));
    };
    const auto [state, since_ms] = found->second;
    const bool has_lasted = is_removal(state) && age_of(started_ms_) >= kJustStartedMs;
    return {id,
            has_lasted ? SecretState::removed : state,
            age_of(state == SecretState::unchecked ? running_since_ms_ : since_ms)};
}

std::vector<std::uint64_t> SecretHistory::ids_of(SecretState state) const {
    std::vector<std::uint64_t> ids;
    for (const auto& [id, secret] : secrets_) {
        if (secret.state == state) {
            ids.push_back(id);
        }
    }
    return ids;
}

std::string SecretHistory::removed_since(std::uint64_t digest) const {
    const auto version = std::ranges::find(versions_, digest, &Version::digest);
    if (version == versions_.end()) {
        return {};
    }
    std::string first;
    std::size_t count = 0;
    for (const auto& [id, tenant] : version->secrets) {
        if (!versions_.back().has(id) && count++ == 0) {
            first = "a secret of tenant " + tenant;
        }
    }
    return count > 1 ? first + " (and " + std::to_string(count - 1) + " more)" : first;
}

}  // namespace posthaste::controlplane
