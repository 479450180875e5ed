// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/crowd/agents.h"

#include <algorithm>
#include <utility>

#include "routing/base/big_endian.h"
#include "routing/frame/answer_flags.h"

namespace posthaste::tools::crowd {

namespace {

using routing::ByteView;
using routing::ErrorCode;
using routing::Tlv;
using routing::Type;

// The values of registration.c and retry_after.c in tools/client/c/protocol/registration.
constexpr unsigned kCookiesMax = 12;
constexpr unsigned kDelaysMax = 4;
constexpr std::uint64_t kRefused = 500 * kMs;
constexpr std::uint64_t kAllRefused = 2'000 * kMs;
constexpr std::uint64_t kRetryMin = 20 * kMs;
constexpr std::uint64_t kRetryMax = 30'000 * kMs;
constexpr std::uint64_t kRetryJitterMax = 250 * kMs;
constexpr std::uint64_t kLeaving = 4'000 * kMs;

bool may_be_held(const Agent& agent) {
    return agent.asked == Type::register_agent && agent.has_cookie();
}

std::optional<std::uint32_t> number_in(ByteView payload, Tlv type) {
    const auto value = find_tlv(payload, type);
    return value && value->size() == 4 ? std::optional(routing::read_u32(*value)) : std::nullopt;
}

bool router_leaves(ByteView payload) {
    const auto state = find_tlv(payload, Tlv::agent_state);
    return state && state->size() == 1 &&
           state->front() == static_cast<std::uint8_t>(routing::AgentState::draining);
}

void set_counted(bool& flag, bool value, std::uint64_t& count) {
    count += value ? 1 : 0;
    count -= flag ? 1 : 0;
    flag = value;
}

void count_once(std::uint16_t& last_mark, std::uint16_t mark, std::uint64_t& count) {
    count += std::exchange(last_mark, mark) != mark ? 1 : 0;
}

}  // namespace

Agents::Agents(Roster& roster, Datagrams& datagrams, Network& network, Dice dice, std::uint64_t now)
    : roster_(roster),
      datagrams_(datagrams),
      network_(network),
      dice_(std::move(dice)),
      agents_(roster.options().agents),
      proofs_(roster.options().agents),
      calendar_(now) {}

void Agents::start(std::uint32_t index, std::uint64_t now) {
    if (agents_[index].state == State::absent) {
        begin({index, agents_[index], now});
    }
    set_counted(agents_[index].awaited, !agents_[index].settled, tally_.awaited);
}

void Agents::end(std::uint32_t index, std::uint64_t now) {
    Agent& agent = agents_[index];
    if (agent.state != State::absent) {
        agent.replaced = false;
        agent.delays = 0;
        set_counted(agent.awaited, true, tally_.awaited);
        closing_since_[index] = now;
        ask({index, agent, now}, Type::deregister);
    }
}

void Agents::replace(std::uint32_t index, std::uint64_t now) {
    if (Agent& agent = agents_[index]; agent.settled) {
        agent.replaced = true;
        closing_since_[index] = now;
        ask({index, agent, now}, Type::deregister);
    }
}

void Agents::vanish() {
    for (std::uint32_t index = 0; index < agents_.size(); ++index) {
        remove({index, agents_[index], 0});
    }
}

void Agents::mark() {
    ++mark_;
    tally_.served = tally_.disturbed = 0;
}

void Agents::prefetch(std::uint32_t index) const {
    __builtin_prefetch(&agents_[index].id);
    __builtin_prefetch(&agents_[index].state);
}

void Agents::receive(std::uint32_t index,
                     const routing::WireHeader& header,
                     ByteView payload,
                     std::uint64_t now) {
    Agent& agent = agents_[index];
    const Turn turn{index, agent, now};
    const Type type{header.type};
    const ErrorCode code{header.performative};
    if (agent.asked == kNoRequest || header.conversation != agent.conversation ||
        header.message != agent.number) {
        const bool unasked = type == Type::error && header.conversation != agent.conversation;
        if (unasked && code == ErrorCode::unauthorised && agent.state == State::registered &&
            agent.asked == kNoRequest) {
            ask(turn, Type::heartbeat);
        }
        return;
    }
    agent.pace.answered(type != Type::cookie && may_be_held(agent), now);
    if (type == Type::cookie) {
        return_cookie(turn, payload);
        return;
    }
    const Type asked = std::exchange(agent.asked, kNoRequest);
    const std::uint64_t retry_at = asked == Type::heartbeat ? 0 : retry_at_of(header, payload, now);
    if (asked == Type::deregister) {
        deregistered(turn, retry_at);
    } else if (type == Type::ack) {
        acknowledged(turn, asked, payload);
    } else if (retry_at != 0) {
        ++tally_.delays;
        agent.pace.set_booked(true);
        proofs_[index].booked_at = retry_at;
        repeat_at(turn, asked, retry_at);
    } else if (code >= ErrorCode::rate_limited && code <= ErrorCode::overloaded) {
        delayed(turn, asked, code);
    } else {
        refused(turn, asked, header, payload);
    }
}

bool Agents::run_timers(std::uint64_t now, unsigned most) {
    for (; most != 0; --most) {
        const auto index = calendar_.take(now);
        if (!index) {
            return true;
        }
        prefetch(calendar_.upcoming());
        if (Agent& agent = agents_[*index]; agent.next_at <= calendar_.present()) {
            due({*index, agent, now});
        }
    }
    return false;
}

void Agents::begin(Turn turn) {
    Agent& agent = turn.agent;
    agent.id = roster_.id(turn.index, agent.life);
    agent.conversation = dice_();
    agent.state = State::starting;
    proofs_[turn.index] = {};
    ask(turn, Type::register_agent);
}

void Agents::leave(Turn turn) {
    closing_since_.erase(turn.index);
    const bool replaced = turn.agent.replaced;
    ++tally_.departures;
    remove(turn);
    if (replaced) {
        begin(turn);
    }
}

void Agents::remove(Turn turn) {
    Agent& agent = turn.agent;
    set_counted(agent.settled, false, tally_.settled);
    set_counted(agent.awaited, false, tally_.awaited);
    tally_.served -= agent.served_mark == mark_ ? 1 : 0;
    agent = {.life = agent.life + 1};
}

void Agents::give_up(Turn turn, ByteView payload) {
    ++tally_.given_up;
    if (const auto error = find_tlv(payload, Tlv::error); error && !error->empty()) {
        tally_.refusal.assign(error->begin() + 1, error->end());
    }
    remove(turn);
}

void Agents::due(Turn turn) {
    Agent& agent = turn.agent;
    if (agent.asked == kNoRequest && agent.state == State::registered) {
        ask(turn, Type::heartbeat);
    } else if (agent.asked == kNoRequest) {
        ask_to_register(turn);
    } else if (agent.tries <
               agent.pace.tries_max(may_be_held(agent), agent.asked == Type::deregister)) {
        try_again(turn);
    } else if (agent.asked == Type::deregister) {
        leave(turn);
    } else {
        agent.pace.note_silence();
        proofs_[turn.index].booked_at = 0;
        ++tally_.silences;
        start_anew(turn, 0);
    }
}

void Agents::ask(Turn turn, Type type) {
    Agent& agent = turn.agent;
    if (type != Type::heartbeat) {
        set_counted(agent.settled, false, tally_.settled);
    }
    if (type == Type::register_agent && agent.state != State::starting) {
        count_once(agent.disturbed_mark, mark_, tally_.disturbed);
    }
    agent.asked = type;
    agent.tries = agent.cookies = 0;
    agent.offered_tags = Tags::nothing;
    renumber(turn);
    try_again(turn);
}

void Agents::ask_to_register(Turn turn) {
    if (const std::uint64_t at = proofs_[turn.index].booked_at; turn.now < at) {
        repeat_at(turn, kNoRequest, at);
    } else {
        ask(turn, Type::register_agent);
    }
}

void Agents::repeat_at(Turn turn, Type type, std::uint64_t at) {
    turn.agent.asked = type;
    turn.agent.tries = turn.agent.cookies = 0;
    wake_at(turn, at);
}

void Agents::renumber(Turn turn) {
    turn.agent.pace.asked(turn.now);
    ++turn.agent.number;
    turn.agent.proven = false;
}

void Agents::try_again(Turn turn) {
    Agent& agent = turn.agent;
    send(turn);
    const std::uint64_t wait = agent.pace.wait(++agent.tries, may_be_held(agent), turn.now);
    if (agent.tries > 1) {
        agent.pace.repeated(turn.now);
    }
    wake_at(turn, turn.now + std::max(jitter(wait), agent.pace.least_wait(agent.tries)));
}

void Agents::send(Turn turn) {
    const Room room = network_.room();
    if (room.empty()) {
        return;
    }
    if (turn.agent.asked == Type::heartbeat) {
        ++tally_.heartbeats;
        network_.send(turn.index, datagrams_.heartbeat(turn.agent, room));
    } else {
        ++tally_.requests;
        network_.send(turn.index,
                      datagrams_.request(turn.index, turn.agent, proofs_[turn.index], room));
    }
}

// The client turns to the next router of its list, which is the same one.
void Agents::start_anew(Turn turn, std::uint64_t pause) {
    Agent& agent = turn.agent;
    if (agent.state != State::starting) {
        agent.state = State::lost;
    }
    agent.delays = 0;
    if (pause != 0) {
        set_counted(agent.settled, false, tally_.settled);
        wake_at(turn, turn.now + jitter(pause));
    } else {
        ask_to_register(turn);
    }
}

void Agents::return_cookie(Turn turn, ByteView payload) {
    Agent& agent = turn.agent;
    if (agent.asked == Type::heartbeat || agent.cookies == kCookiesMax ||
        !datagrams_.take_cookie(agent, proofs_[turn.index], payload)) {
        return;
    }
    renumber(turn);
    if (++agent.cookies == 1) {
        agent.tries = 0;
        try_again(turn);
    } else {
        send(turn);
    }
}

void Agents::acknowledged(Turn turn, Type asked, ByteView payload) {
    Agent& agent = turn.agent;
    const std::uint32_t phase = routing::read_u32(agent.id.bytes, 12);
    agent.delays = 0;
    if (asked == Type::register_agent) {
        ++tally_.registrations;
        agent.session_key = proofs_[turn.index].offered_key;
        agent.tags = agent.offered_tags;
        proofs_[turn.index].booked_at = 0;
        agent.pace.set_booked(false);
        if (const auto lease_ms = number_in(payload, Tlv::lease_ms)) {
            agent.pace.take_lease(*lease_ms);
        }
        wake_at(turn, agent.pace.after_register(phase, turn.now));
    } else if (router_leaves(payload)) {
        wake_at(turn, agent.pace.after_farewell(phase, turn.now));
        return;
    } else {
        agent.pace.take_interval(number_in(payload, Tlv::heartbeat_ms).value_or(0));
        tally_.interval_ms = agent.pace.interval() / kMs;
        wake_at(turn, agent.pace.after_heartbeat(phase, turn.now));
    }
    agent.state = State::registered;
    set_counted(agent.settled, true, tally_.settled);
    set_counted(agent.awaited, false, tally_.awaited);
    count_once(agent.served_mark, mark_, tally_.served);
}

void Agents::deregistered(Turn turn, std::uint64_t retry_at) {
    if (retry_at != 0 && retry_at < closing_since_[turn.index] + kLeaving) {
        repeat_at(turn, Type::deregister, retry_at);
    } else {
        leave(turn);
    }
}

void Agents::delayed(Turn turn, Type asked, ErrorCode code) {
    Agent& agent = turn.agent;
    ++tally_.delays;
    agent.delays = static_cast<std::uint8_t>(std::min(agent.delays + 1U, kDelaysMax));
    if (agent.delays == kDelaysMax && code != ErrorCode::draining) {
        start_anew(turn, kRefused);
    } else {
        repeat_at(turn, asked, turn.now + jitter(agent.pace.pause_of(kRefused, turn.now)));
    }
}

void Agents::refused(Turn turn, Type asked, const routing::WireHeader& header, ByteView payload) {
    const bool taken = (header.flags & routing::answer_flag::taken) != 0;
    const bool holder_down = (header.flags & routing::answer_flag::unreachable) != 0;
    const bool ends = asked == Type::heartbeat
                          ? taken || ErrorCode{header.performative} == ErrorCode::superseded
                          : turn.agent.state == State::starting || (taken && !holder_down);
    if (ends) {
        give_up(turn, payload);
    } else if (asked == Type::heartbeat) {
        ++tally_.sent_back;
        ask(turn, Type::register_agent);
    } else {
        start_anew(turn, kAllRefused);
    }
}

void Agents::wake_at(Turn turn, std::uint64_t at) {
    turn.agent.next_at = at;
    calendar_.add(turn.index, at);
}

std::uint64_t Agents::retry_at_of(const routing::WireHeader& header,
                                  ByteView payload,
                                  std::uint64_t now) {
    const ErrorCode code{header.performative};
    const auto retry_ms = number_in(payload, Tlv::retry_ms);
    if (Type{header.type} != Type::error || !retry_ms ||
        (code != ErrorCode::rate_limited && code != ErrorCode::overloaded)) {
        return 0;
    }
    const std::uint64_t wait = std::clamp(*retry_ms * kMs, kRetryMin, kRetryMax);
    return now + wait + std::min(wait / 8, kRetryJitterMax) * (dice_() % 1'024) / 1'024;
}

std::uint64_t Agents::jitter(std::uint64_t time) {
    return time - time * (dice_() % 256) / 1'024;
}

}  // namespace posthaste::tools::crowd
