// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/connect/search.h"

#include <algorithm>
#include <cstring>
#include <random>

#include "tools/link/base/protocol.h"
#include "tools/link/quic/ending.h"

namespace posthaste::link {

namespace {

constexpr Duration kAnswerMax = 3s;
constexpr Duration kLate = 250ms;  // then the next provider is asked, too

bool is_missing(ph_error error) {
    return error == PH_UNKNOWN_AGENT || error == PH_UNKNOWN_CAPABILITY || error == PH_NO_PROVIDER;
}

Obstacle obstacle_of(ph_error error, const std::string& provider, std::string_view data) {
    constexpr std::size_t kQuotedMax = 100;
    if (error == PH_OK) {
        return {provider +
                    " is no posthaste-link of this version; name one that 'posthaste-link expose' "
                    "offers",
                true};
    }
    if (error == PH_FAILED) {
        return {provider + " refuses: \"" + std::string(data.substr(0, kQuotedMax)) +
                "\"; see its standard error"};
    }
    error = error == PH_REVOKED ? PH_FORBIDDEN : error;
    if (error >= PH_NO_ANSWER && error != PH_LIMITED_NO_ANSWER) {
        return {provider + " does not answer; check its host, the network and the routers"};
    }
    return {refusal_text(error), error == PH_FORBIDDEN || error == PH_UNAUTHORISED};
}

}  // namespace

Search::Search(Agent& agent,
               std::string name,
               const IdList& trusted,
               std::set<Id> tried,
               const std::optional<Id>& only,
               Found found)
    : agent_(agent),
      name_(std::move(name)),
      trusted_(trusted),
      tried_(std::move(tried)),
      found_(std::move(found)),
      late_([this] { decide(true); }) {
    if (only) {
        ask(for_library(*only), kAnswerMax);
        return;
    }
    if (tried_.empty()) {
        ask(std::nullopt, kAnswerMax);
    }
    const Agent::Ticket ticket = agent_.list_providers(
        name_, kAnswerMax, [this](ph_error error, const Id&, std::string_view data) {
            awaits_list_ = false;
            take_list(error == PH_OK ? data : "");
            decide(false);
        });
    awaits_list_ = ticket != 0;
    tickets_.push_back(ticket);
    late_.in(kLate);
}

Search::~Search() {
    for (const Agent::Ticket ticket : tickets_) {
        agent_.forget(ticket);
    }
}

void Search::ask(const std::optional<ph_id>& provider, Duration timeout) {
    const ph_address to =
        provider ? ph_to_provider(*provider, name_.c_str()) : ph_to_any(name_.c_str(), PH_WEIGHTED);
    const std::optional<Id> asked = provider ? std::optional(id_of(*provider)) : std::nullopt;
    const Agent::Ticket ticket =
        agent_.ask(to,
                   kQuestion,
                   timeout,
                   [this, asked](ph_error error, const Id& from, std::string_view data) {
                       --open_requests_;
                       take_answer(error, asked, from, data);
                       decide(false);
                   });
    open_requests_ += ticket != 0 ? 1 : 0;
    tickets_.push_back(ticket);
    late_.in(kLate);
}

bool Search::is_usable(const Id& id) {
    if (!trusted_.has(id) && !obstacle_) {
        // Not final: a trusted one may be starting.
        obstacle_ = {id.to_text() + " offers it, but is not in " + trusted_.path() +
                     "; start a provider that is, or add this id if you trust it"};
    }
    return trusted_.has(id) && !tried_.contains(id);
}

void Search::take_answer(ph_error error,
                         const std::optional<Id>& asked,
                         const Id& from,
                         std::string_view data) {
    const bool has_answered = error == PH_OK || error == PH_FAILED;
    if (is_missing(error) || (has_answered && !is_usable(from))) {
        return;
    }
    if (error == PH_OK && data == kAnswer) {
        answered_ = from;
        return;
    }
    const std::optional<Id> provider = has_answered ? from : asked;
    if (provider) {
        tried_.insert(*provider);
        std::erase_if(candidates_, [&](const Candidate& each) { return each.id == *provider; });
    }
    if (provider || !obstacle_) {
        const bool others_were_final = !obstacle_ || obstacle_->is_final;
        obstacle_ = obstacle_of(error, provider ? provider->to_text() : "its provider", data);
        obstacle_->is_final &= others_were_final;
    }
}

void Search::take_list(std::string_view providers) {
    for (; providers.size() >= sizeof(ph_provider); providers.remove_prefix(sizeof(ph_provider))) {
        ph_provider provider;
        std::memcpy(&provider, providers.data(), sizeof provider);
        if (is_usable(id_of(provider.id))) {
            candidates_.push_back({id_of(provider.id), provider.priority});
        }
    }
    static std::minstd_rand random(std::random_device{}());
    std::ranges::shuffle(candidates_, random);
    std::ranges::stable_sort(candidates_, {}, &Candidate::priority);
}

void Search::decide(bool is_late) {
    if (awaits_list_ && !(is_late && answered_)) {
        late_.in(kLate);
        return;
    }
    // Routers choose without regard to priorities. A provider with a higher one is asked first.
    const auto listed = std::ranges::find(candidates_, answered_.value_or(Id{}), &Candidate::id);
    if (listed != candidates_.end() && listed->priority < candidates_.back().priority) {
        answered_.reset();
    }
    const Found tell = found_;
    if (answered_) {
        tell(Id(*answered_));
    } else if (!candidates_.empty() && (is_late || open_requests_ == 0)) {
        const Id next = candidates_.back().id;
        candidates_.pop_back();
        ask(for_library(next), kAnswerMax);
    } else if (open_requests_ == 0) {
        tell(tl::unexpected(obstacle_));
    }
}

}  // namespace posthaste::link
