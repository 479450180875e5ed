// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/crowd/crowd.h"

#include <algorithm>
#include <chrono>
#include <sstream>
#include <utility>

#include "routing/base/mix.h"

namespace posthaste::tools::crowd {

namespace {

constexpr std::uint64_t kSecond = 1'000 * kMs;
constexpr std::uint64_t kTurnTime = kMs;
// Between turns: with work left, while answers are expected, and otherwise.
constexpr std::uint64_t kShortPause = 20, kAnswerPause = 250, kIdlePause = kMs;
constexpr std::uint64_t kLagAllowed = 50 * kMs;  // a fifth of the client's shortest timeout
constexpr unsigned kStep = 32;                   // timers or agents between two bursts

std::string json_text(const std::string& text) {
    std::string plain = text;
    std::ranges::replace_if(
        plain,
        [](char each) { return each < ' ' || each > '~' || each == '"' || each == '\\'; },
        ' ');
    return '"' + plain + '"';
}

}  // namespace

std::uint64_t clock_now() {
    const auto time = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(time / std::chrono::microseconds(1));
}

bool Crowd::Rate::take(std::uint64_t now) {
    const bool is_due = done < (now - since) * per_second / kSecond;
    done += is_due ? 1 : 0;
    return is_due;
}

Crowd::Crowd(RosterOptions options, MemifLink link)
    : roster_(std::move(options)),
      datagrams_(roster_),
      link_(std::move(link)),
      hosts_(link_, roster_.options().agents),
      draws_(routing::mix(roster_.options().seed)),
      agents_(
          roster_, datagrams_, hosts_, [this] { return draw(); }, clock_now()),
      last_turn_(clock_now()) {}

// Answers come before timers, so a crowd that is behind does not take its own lag for silence.
std::uint64_t Crowd::turn() {
    const std::uint64_t began = clock_now();
    note_lag(began);
    link_.maintain(began);
    for (std::uint64_t now = began; now < began + kTurnTime; now = clock_now()) {
        bool done = receive(now);
        held_ = !link_.flush(now);
        if (!held_) {
            probe(now);
        }
        if (done && !held_) {
            churn(now);
            done = agents_.run_timers(now, kStep);
            done = resize(now) && done;
            held_ = !link_.flush(now);
        }
        if (done || (held_ && arrivals_.empty())) {
            const bool expects = held_ || agents_.tally().settled != size_ || size_ != wanted_ ||
                                 agents_.tally().awaited != 0;
            return expects && link_.up() ? kAnswerPause : kIdlePause;
        }
    }
    return kShortPause;
}

std::string Crowd::obey(const std::string& line) {
    const std::uint64_t now = clock_now();
    std::istringstream words(line);
    std::string command;
    std::uint64_t first = 0;
    std::uint64_t second = 0;
    words >> command;
    if (command == "resize" && words >> first >> second && first <= roster_.options().agents) {
        wanted_ = static_cast<std::uint32_t>(first);
        window_ = second != 0 ? second : kNever;
        resize_began_ = now;
        resize_took_ = 0;
    } else if (command == "churn" && words >> first) {
        churn_ = {.per_second = first, .since = now};
    } else if (command == "probe" && words >> first) {
        probing_ = {.per_second = first, .since = now};
        probing_ended_ = first == 0 ? now : kNever;
        if (first != 0) {
            to_agents_.restart(now);
            to_capabilities_.restart(now);
        }
    } else if (command == "mark") {
        agents_.mark();
        longest_lag_ = time_behind_ = time_held_ = 0;
    } else if (command == "vanish") {
        agents_.vanish();
        size_ = wanted_ = 0;
    } else if (command != "show") {
        return "{\"error\":" + json_text("not a valid command: " + line) + "}";
    }
    return report(now);
}

bool Crowd::receive(std::uint64_t now) {
    const auto frames = link_.receive();
    arrivals_.clear();
    for (const FrameBytes frame : frames) {
        if (const auto arrival = hosts_.take(frame)) {
            agents_.prefetch(arrival->agent);
            arrivals_.push_back(*arrival);
        }
    }
    for (const auto& [agent, header, payload] : arrivals_) {
        if (routing::Type{header->type} != routing::Type::message) {
            agents_.receive(agent, *header, payload, now);
        } else if (routing::Addressing{header->addressing()} != routing::Addressing::agent) {
            to_capabilities_.arrive(header->message, now);
        } else if (header->destination == agents_[agent].id) {
            to_agents_.arrive(header->message, now);
        }
    }
    return frames.size() < MemifLink::kBurst;
}

bool Crowd::resize(std::uint64_t now) {
    for (unsigned step = 0; step < kStep; ++step) {
        if (size_ == wanted_ || agents_.tally().awaited >= window_ || !link_.up()) {
            if (size_ == wanted_ && agents_.tally().awaited == 0 && resize_took_ == 0) {
                resize_took_ = now - resize_began_ + 1;
            }
            return true;
        }
        if (size_ < wanted_) {
            agents_.start(size_++, now);
        } else {
            agents_.end(--size_, now);
        }
    }
    return false;
}

// Churn takes odd places, and probes take even ones. So no probe is for an agent that leaves.
void Crowd::churn(std::uint64_t now) {
    while (churn_.take(now)) {
        if (size_ >= 2) {
            agents_.replace(static_cast<std::uint32_t>(draw() % (size_ / 2) * 2 + 1), now);
        }
    }
}

void Crowd::probe(std::uint64_t now) {
    const std::uint32_t places = size_ / 2;
    for (unsigned step = 0; step < kStep && probing_.take(now); ++step) {
        if (places < 2) {
            continue;
        }
        const auto first = static_cast<std::uint32_t>(draw() % places);
        const auto other = static_cast<std::uint32_t>((first + 1 + draw() % (places - 1)) % places);
        send_probe(2 * first, agents_[2 * other].id, routing::Addressing::agent);
        if (const unsigned count = roster_.capabilities(); count != 0) {
            const auto place = static_cast<unsigned>(draw() % count);
            send_probe(2 * first,
                       roster_.capability(2 * other, place).id,
                       routing::Addressing::capability_any);
        }
    }
}

void Crowd::send_probe(std::uint32_t from,
                       const routing::AgentId& to,
                       routing::Addressing addressing) {
    Probes& probes = addressing == routing::Addressing::agent ? to_agents_ : to_capabilities_;
    const std::uint64_t number = probes.send();
    if (const Room room = hosts_.room(); !room.empty()) {
        hosts_.send(from, datagrams_.message(agents_[from], to, addressing, number, room));
    }
}

void Crowd::note_lag(std::uint64_t now) {
    const std::uint64_t passed = now - std::exchange(last_turn_, now);
    const std::uint64_t lag = now - std::min(now, agents_.calendar().present());
    longest_lag_ = std::max(longest_lag_, lag);
    if (lag > kLagAllowed) {
        time_behind_ += passed;
        time_held_ += held_ ? passed : 0;
    }
}

std::uint64_t Crowd::draw() {
    return routing::mix(draws_ += routing::kMixStep);
}

std::string Crowd::report(std::uint64_t now) const {
    const Tally& tally = agents_.tally();
    const std::uint64_t probed_until = std::min(now, probing_ended_);
    const bool probes_names = to_capabilities_.sent() != 0;
    const std::pair<const char*, std::uint64_t> numbers[] = {
        {"now_us", now},
        {"link", link_.up()},
        {"connections", link_.connections()},
        {"hosts", hosts_.count()},
        {"size", size_},
        {"resize_us", resize_took_},
        {"settled", tally.settled},
        {"served", tally.served},
        {"disturbed", tally.disturbed},
        {"heartbeats", tally.heartbeats},
        {"interval_ms", tally.interval_ms},
        {"requests", tally.requests},
        {"registrations", tally.registrations},
        {"departures", tally.departures},
        {"delays", tally.delays},
        {"sent_back", tally.sent_back},
        {"silences", tally.silences},
        {"given_up", tally.given_up},
        {"probes", to_agents_.sent()},
        {"probes_arrived", to_agents_.arrived()},
        {"gap_us", to_agents_.longest_gap(probed_until)},
        {"capability_probes", to_capabilities_.sent()},
        {"capability_probes_arrived", to_capabilities_.arrived()},
        {"capability_gap_us", probes_names ? to_capabilities_.longest_gap(probed_until) : 0},
        {"lag_us", longest_lag_},
        {"behind_us", time_behind_},
        {"held_us", time_held_},
        {"ring_drops", link_.dropped()},
    };
    std::string text = "{\"refusal\":" + json_text(tally.refusal);
    for (const auto& [name, value] : numbers) {
        text += "," + json_text(name) + ":" + std::to_string(value);
    }
    return text + "}";
}

}  // namespace posthaste::tools::crowd
