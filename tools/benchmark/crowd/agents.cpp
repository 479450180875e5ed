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

// The values of tools/client/c/registration.c.
constexpr unsigned kTries = 4;
constexpr unsigned kHeldTries = 10;
constexpr unsigned kCookiesMax = 12;
constexpr unsigned kDelaysMax = 4;
constexpr std::uint64_t kHeartbeat = 1'000 * kMs;
constexpr std::uint64_t kRefused = 500 * kMs;
constexpr std::uint64_t kAllRefused = 2'000 * kMs;
constexpr std::uint64_t kTry = 250 * kMs;
constexpr std::uint64_t kTryMax = 1'000 * kMs;
constexpr std::uint64_t kRestart = 10'000 * kMs;
constexpr std::uint64_t kRestartTry = 100 * kMs;

bool may_be_held(const Agent& agent) {
    return agent.asked == Type::register_agent && agent.has_cookie();
}

unsigned tries_max(const Agent& agent) {
    if (may_be_held(agent)) {
        return kHeldTries;
    }
    return agent.silent == 0 || agent.asked == Type::deregister ? kTries : kTries / 2;
}

std::uint64_t pause_of(const Agent& agent, std::uint64_t pause, std::uint64_t now) {
    return now < agent.restarts_until ? kRestartTry : pause;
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

std::uint64_t interval_of(const Agent& agent) {
    const std::uint64_t third = agent.lease_ms * kMs / 3;
    return third != 0 && third < kHeartbeat ? third : kHeartbeat;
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
        set_counted(agent.awaited, true, tally_.awaited);
        ask({index, agent, now}, Type::deregister);
    }
}

void Agents::replace(std::uint32_t index, std::uint64_t now) {
    if (Agent& agent = agents_[index]; agent.settled) {
        agent.replaced = true;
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
    agent.silent = 0;
    if (agent.asked_at <= now &&
        (type == Type::cookie || !may_be_held(agent) || agent.last_round_trip == kNever)) {
        agent.round_trip = std::min(now - agent.asked_at, agent.last_round_trip);
        agent.last_round_trip = now - agent.asked_at;
    }
    agent.asked_at = kNever;
    if (type == Type::cookie) {
        return_cookie(turn, payload);
        return;
    }
    const Type asked = std::exchange(agent.asked, kNoRequest);
    if (asked == Type::deregister) {
        leave(turn);
    } else if (type == Type::ack) {
        acknowledged(turn, asked, payload);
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
    agent.number = dice_();
    agent.state = State::starting;
    ask(turn, Type::register_agent);
}

void Agents::leave(Turn turn) {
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
    if (agent.asked == kNoRequest) {
        ask(turn, agent.state == State::registered ? Type::heartbeat : Type::register_agent);
    } else if (agent.tries < tries_max(agent)) {
        try_again(turn);
    } else if (agent.asked == Type::deregister) {
        leave(turn);
    } else {
        ++agent.silent;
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

void Agents::renumber(Turn turn) {
    turn.agent.asked_at = turn.now;
    ++turn.agent.number;
    turn.agent.proven = false;
}

void Agents::try_again(Turn turn) {
    Agent& agent = turn.agent;
    send(turn);
    ++agent.tries;
    const std::uint64_t backed_off = std::min(kTry << std::min(agent.silent, 8U), kTryMax);
    const std::uint64_t wait = may_be_held(agent) ? kTry : pause_of(agent, backed_off, turn.now);
    wake_at(turn, turn.now + std::max(jitter(wait), agent.round_trip * 3 / 2));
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
        ++agent.epoch;
    }
    agent.delays = 0;
    if (pause != 0) {
        set_counted(agent.settled, false, tally_.settled);
        wake_at(turn, turn.now + jitter(pause));
    } else {
        ask(turn, Type::register_agent);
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
    agent.delays = 0;
    if (asked == Type::heartbeat && router_leaves(payload)) {
        agent.restarts_until = turn.now + kRestart;
        wake_at(turn, turn.now + kRestartTry);
        return;
    }
    if (asked == Type::register_agent) {
        ++tally_.registrations;
        agent.session_key = proofs_[turn.index].offered_key;
        agent.tags = agent.offered_tags;
        agent.lease_ms = number_in(payload, Tlv::lease_ms).value_or(agent.lease_ms);
    }
    agent.state = State::registered;
    set_counted(agent.settled, true, tally_.settled);
    set_counted(agent.awaited, false, tally_.awaited);
    count_once(agent.served_mark, mark_, tally_.served);
    const std::uint64_t interval = interval_of(agent);
    if (asked == Type::heartbeat) {
        tally_.interval_ms = interval / kMs;
    }
    const std::uint64_t phase = turn.now + routing::read_u32(agent.id.bytes, 12);
    wake_at(turn, turn.now + interval - phase % (interval / 2));
}

void Agents::delayed(Turn turn, Type asked, ErrorCode code) {
    Agent& agent = turn.agent;
    ++tally_.delays;
    agent.delays = static_cast<std::uint8_t>(std::min(agent.delays + 1U, kDelaysMax));
    if (agent.delays == kDelaysMax && code != ErrorCode::draining) {
        start_anew(turn, kRefused);
    } else {
        agent.asked = asked;
        agent.tries = agent.cookies = 0;
        wake_at(turn, turn.now + jitter(pause_of(agent, kRefused, turn.now)));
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
        ask(turn, Type::register_agent);
    } else {
        start_anew(turn, kAllRefused);
    }
}

void Agents::wake_at(Turn turn, std::uint64_t at) {
    turn.agent.next_at = at;
    calendar_.add(turn.index, at);
}

std::uint64_t Agents::jitter(std::uint64_t time) {
    return time - time * (dice_() % 256) / 1'024;
}

}  // namespace posthaste::tools::crowd
