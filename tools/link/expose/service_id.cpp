// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/service_id.h"

#include "tools/daemon/log.h"

namespace posthaste::link {

namespace {

constexpr Duration kAskAgain = 500ms;
constexpr Duration kAfterLoss = 3s;  // until all routers know the new holder
constexpr Duration kAfterRefusal = 60s;
constexpr Duration kIdleCheck = 100ms;
// A router that has just started does not say that an id is free, so the first question is short.
constexpr Duration kFirstAnswerMax = 500ms;
// By then the callers of a silent holder have reset their streams.
constexpr Duration kHolderSilenceMax = 10s;

}  // namespace

ServiceId::ServiceId(const ConnectionContext& context, Settings settings, Callback changed)
    : context_(context),
      settings_(std::move(settings)),
      changed_(std::move(changed)),
      step_([this] { step(); }) {}

void ServiceId::want(bool wanted) {
    if (std::exchange(wanted_, wanted) != wanted) {
        is_settled_ = state_ == State::held || state_ == State::asking;
        step_.in(0s);
    }
}

void ServiceId::step() {
    if (state_ == State::absent) {
        connections_.reset();
        agent_.reset();
        if (wanted_) {
            ask_holder();
        }
    } else if (state_ != State::held || (wanted_ && agent_->is_registered())) {
        return;
    } else if (streams() != 0) {
        step_.in(kIdleCheck);
    } else {
        give_up();
        changed_();
    }
}

void ServiceId::ask_holder() {
    state_ = State::asking;
    if (context_.agent.ask(
            ph_to_agent(for_library(context_.listed_as)),
            kQuestion,
            is_settled_ ? kHolderSilenceMax : kFirstAnswerMax,
            [this, asked_at = Clock::now()](ph_error error, const Id&, std::string_view data) {
                take_answer(error, data, asked_at);
            }) == 0) {
        settle(State::absent, kAskAgain);
    }
}

void ServiceId::take_answer(ph_error error, std::string_view data, Time asked_at) {
    const bool could_hear =
        context_.agent.is_registered() && context_.agent.registered_at() <= asked_at;
    const bool is_silent = error == PH_NO_ANSWER && Clock::now() - asked_at > kHolderSilenceMax / 2;
    // A `connect` with this key goes on with another id.
    const bool is_caller = !is_settled_ && data == kOffersNothing;
    if (wanted_ && could_hear &&
        (is_missing(error) || error == PH_GONE || is_silent || is_caller)) {
        claim();
    } else {
        settle(State::absent, kAskAgain);
    }
}

void ServiceId::claim() {
    state_ = State::registering;
    Agent& agent = agent_.emplace();
    connections_.emplace(ConnectionContext{
        agent, settings_.credentials, context_.user, context_.listed_as, context_.silence_max});
    connections_->accept_callers(settings_.streams_max);
    agent.on.state = [this](ph_state state, ph_error error) { follow_state(state, error); };
    if (const auto opened = agent.open(settings_.options, settings_.key); !opened) {
        complain(opened.error());
        settle(State::absent, kAfterLoss);
    }
}

void ServiceId::follow_state(ph_state state, ph_error error) {
    if (state == PH_REGISTERED && state_ == State::registering) {
        settle(State::held, 0s);
    } else if (state == PH_LOST && !step_.is_running()) {
        step_.in(kHolderSilenceMax);  // by then another process may have the id
    } else if (state == PH_ENDED) {
        state_ = State::absent;
        step_.in(0s);
        changed_();
    } else if (state == PH_TAKEN || state == PH_REFUSED) {
        const bool is_refused = state == PH_REFUSED && error != PH_NO_ANSWER && error != PH_INVALID;
        if (is_refused || streams() != 0) {
            complain("callers of earlier releases cannot reach this process as " +
                     context_.listed_as.to_text() + ": " +
                     (is_refused ? agent_->take_reason(error)
                                 : "another process has registered the id") +
                     "; upgrade them");
        }
        connections_->close_all(false);
        settle(State::absent, is_refused ? kAfterRefusal : kAfterLoss);
    }
}

void ServiceId::settle(State state, Duration pause) {
    state_ = state;
    is_settled_ = true;
    step_.in(pause);
    changed_();
}

void ServiceId::give_up() {
    state_ = State::ending;
    connections_->close_all(streams() == 0);
    agent_->end();
}

void ServiceId::close() {
    wanted_ = false;
    if (state_ == State::held || state_ == State::registering) {
        give_up();
    }
}

std::size_t ServiceId::streams() const {
    std::size_t count = 0;
    for (const std::shared_ptr<Connection>& connection : connections_->all()) {
        count += connection->streams();
    }
    return count;
}

}  // namespace posthaste::link
