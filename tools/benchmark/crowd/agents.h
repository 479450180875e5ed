// SPDX-License-Identifier: BSD-3-Clause
// Agents: the registrations of a crowd. Each agent follows registration.c of the C client, for a
// client that has one router and no work. No socket and no clock.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <unordered_map>
#include <vector>

#include "tools/benchmark/crowd/agent.h"
#include "tools/benchmark/crowd/calendar.h"
#include "tools/benchmark/crowd/datagrams.h"

namespace posthaste::tools::crowd {

struct Tally {
    // Agents, now.
    std::uint64_t settled = 0;
    std::uint64_t awaited = 0;
    // Agents, since the last mark.
    std::uint64_t served = 0;     // got an ack
    std::uint64_t disturbed = 0;  // had been registered, and sent a register
    // Events, since the start.
    std::uint64_t heartbeats = 0;  // datagrams, with repetitions
    std::uint64_t requests = 0;    // the same, of registers and deregisters
    std::uint64_t registrations = 0;
    std::uint64_t departures = 0;
    std::uint64_t delays = 0;       // refusals for a while
    std::uint64_t sent_back = 0;    // heartbeats that were answered with "register again"
    std::uint64_t silences = 0;     // series of requests without an answer
    std::uint64_t given_up = 0;     // agents that were refused for good
    std::uint64_t interval_ms = 0;  // between heartbeats, after the last ack of one
    std::string refusal;            // the text for the last agent that gave up
};

class Agents {
  public:
    // Gives the random numbers for conversation ids and jitter.
    using Dice = std::function<std::uint64_t()>;

    Agents(Roster& roster, Datagrams& datagrams, Network& network, Dice dice, std::uint64_t now);

    [[nodiscard]] const Agent& operator[](std::uint32_t index) const { return agents_[index]; }

    [[nodiscard]] const Tally& tally() const { return tally_; }

    [[nodiscard]] const Calendar& calendar() const { return calendar_; }

    // A new agent registers in an empty place. It is awaited until it has an ack or gives up.
    void start(std::uint32_t index, std::uint64_t now);
    // The agent deregisters. It is awaited until it has left.
    void end(std::uint32_t index, std::uint64_t now);
    // The agent deregisters, and a new one takes its place.
    void replace(std::uint32_t index, std::uint64_t now);
    // All agents vanish without a word.
    void vanish();
    // Counts served and disturbed agents anew.
    void mark();

    void prefetch(std::uint32_t index) const;
    // A datagram from the router that is no message.
    void receive(std::uint32_t index,
                 const routing::WireHeader& header,
                 routing::ByteView payload,
                 std::uint64_t now);
    // Runs at most so many timers. False: more are due.
    bool run_timers(std::uint64_t now, unsigned most);

  private:
    // The agent in hand, and the time.
    struct Turn {
        std::uint32_t index;
        Agent& agent;
        std::uint64_t now;
    };

    void begin(Turn turn);
    void leave(Turn turn);
    void remove(Turn turn);
    void give_up(Turn turn, routing::ByteView payload);
    void due(Turn turn);
    void ask(Turn turn, routing::Type type);
    void ask_to_register(Turn turn);
    void repeat_at(Turn turn, routing::Type type, std::uint64_t at);
    void renumber(Turn turn);
    void try_again(Turn turn);
    void send(Turn turn);
    void start_anew(Turn turn, std::uint64_t pause);
    void return_cookie(Turn turn, routing::ByteView payload);
    void acknowledged(Turn turn, routing::Type asked, routing::ByteView payload);
    void deregistered(Turn turn, std::uint64_t retry_at);
    void delayed(Turn turn, routing::Type asked, routing::ErrorCode code);
    void refused(Turn turn,
                 routing::Type asked,
                 const routing::WireHeader& header,
                 routing::ByteView payload);
    void wake_at(Turn turn, std::uint64_t at);
    // When the router wants to be asked again. 0: its answer names no time.
    [[nodiscard]] std::uint64_t retry_at_of(const routing::WireHeader& header,
                                            routing::ByteView payload,
                                            std::uint64_t now);
    [[nodiscard]] std::uint64_t jitter(std::uint64_t time);

    Roster& roster_;
    Datagrams& datagrams_;
    Network& network_;
    Dice dice_;
    std::vector<Agent> agents_;
    std::vector<Proof> proofs_;
    std::unordered_map<std::uint32_t, std::uint64_t> closing_since_;  // by the index of an agent
    Calendar calendar_;
    Tally tally_;
    std::uint16_t mark_ = 1;
};

}  // namespace posthaste::tools::crowd
