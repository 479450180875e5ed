// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/offer.h"

#include <algorithm>
#include <charconv>
#include <format>

#include "tools/daemon/log.h"
#include "tools/link/quic/introduction.h"

namespace posthaste::link {

namespace {

// Of an offer in the form NAME[@PRIORITY][*WEIGHT].
std::uint16_t priority_of(std::string_view offer) {
    std::uint16_t priority = 50;  // the default in routing/wire-format.md
    if (const std::size_t at = offer.find('@'); at != offer.npos) {
        std::from_chars(offer.data() + at + 1, offer.data() + offer.size(), priority);
    }
    return priority;
}

}  // namespace

Offer::Offer(const RoleContext& context, std::string name, const std::string& server)
    : context_(context), name_(std::move(name)), presence_(context.own_id, server) {
    context_.agent.on.request = [this](const ph_message& request) { answer(request); };
    context_.agent.on.offers_changed = [this](ph_error error) { offer_answered(error); };
}

Offer::~Offer() {
    context_.agent.on.request = nullptr;
    context_.agent.on.offers_changed = nullptr;
}

void Offer::set_refusal(Code refusal) {
    refusal_ = refusal;
    announced_ = false;
    update();
}

void Offer::close() {
    refusal_ = Code::draining;
    closed_ = true;
}

void Offer::update() {
    const bool serves = refusal_ == Code::done;
    if (serves != (state_ != State::withdrawn)) {
        state_ = serves ? State::asked : State::withdrawn;
        if (refusal_ == Code::draining) {
            context_.agent.drain();
        } else if (!serves) {
            context_.agent.withdraw(name_);
        } else if (const ph_error error = context_.agent.offer(name_); error != PH_OK) {
            offer_answered(error);
        }
    }
    if (serves && state_ == State::offered && !std::exchange(announced_, true)) {
        say(std::format("offering {} as {}{}",
                        name_,
                        context_.listed_as.to_text(),
                        context_.own_id == context_.listed_as
                            ? ""
                            : ", with the agent " + context_.own_id.to_text()));
        context_.report_start();
    }
}

void Offer::offer_answered(ph_error error) {
    if (state_ == State::withdrawn || closed_ || error == PH_CLOSED) {
        return;
    }
    if (error != PH_OK) {
        say(
            std::format("the router refuses the name {}: {}; choose another name, or give the "
                        "tenant's --secret-file",
                        name_,
                        context_.agent.take_reason(error)));
        context_.quit(1);
        return;
    }
    state_ = State::offered;
    update();
}

void Offer::answer(const ph_message& request) const {
    Agent& agent = context_.agent;
    const std::string_view data(reinterpret_cast<const char*>(request.data), request.bytes);
    const bool has_listed_id = agent.id() == context_.listed_as;
    const auto about = QuestionAboutEnd::from_text(data);
    if (data == kQuestion2 || about) {
        const Introduction own{
            about && presence_.knows_ended(about->process, about->host) ? Code::stopped : refusal_,
            context_.own_id,
            context_.listed_as,
            presence_.host(),
            has_listed_id ? std::vector<Certificate>() : context_.credentials.chain(),
            priority_of(name_),
            presence_.server()};
        agent.reply(request, own.to_answer(), false);
    } else {
        agent.reply(request, kUnknownQuestion, true);
    }
}

void Offer::if_replica_serves(Callback callback) {
    const auto is_other = [this](const ph_provider& provider) {
        return id_of(provider.id) != context_.own_id;
    };
    context_.agent.list_providers(
        name_.substr(0, name_.find_first_of("@*")),
        3s,
        [is_other, callback = std::move(callback)](const auto& providers, ph_error) {
            if (std::ranges::any_of(providers, is_other)) {
                callback();
            }
        });
}

}  // namespace posthaste::link
