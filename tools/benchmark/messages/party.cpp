// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/messages/party.h"

#include <sys/prctl.h>

#include <csignal>

#include "tools/benchmark/messages/clock.h"
#include "tools/benchmark/messages/slow_work.h"

namespace message_load {
namespace {

constexpr Contents::Number kLast = Contents::Number{1} << 63;  // marks the end of a stream
constexpr std::size_t kBetweenClocks = 16;  // messages; to read the clock for each would show
constexpr std::size_t kBetweenReads = 64;   // overdue requests, before answers are read again
constexpr std::size_t kAnswersWaitMs = 5;   // a library's thread does not tell of the last answer

// A library's thread may send too, so each thread has a buffer.
Bytes message_of(const Contents& contents, Contents::Number number) {
    thread_local std::vector<std::uint8_t> buffer;
    return contents.write(number, buffer);
}

}  // namespace

Party::Party(const Settings& settings,
             std::size_t index,
             const Contents& contents,
             std::condition_variable& news,
             Open open)
    : settings_(settings),
      index_(index),
      contents_(contents),
      news_(news),
      awaited_(index * Contents::kNumbers),
      client_(open(settings, index, *this)) {}

void Party::send(std::int64_t began_ns) {
    began_ns_.set(began_ns);
    if (settings_.rate != 0) {
        send_at_rate();
    } else if (settings_.has_event_loop()) {
        for (Number number = 0; number < settings_.in_flight; ++number) {
            if (settings_.count == 0 || number < settings_.count) {
                ask_without_waiting(number);
            }
        }
    } else if (settings_.requests) {
        ask_in_turn();
    } else {
        stream();
    }
    if (settings_.has_event_loop()) {
        await_answers();
    } else if (!settings_.requests && !client_->flush()) {
        fail();
    }
}

void Party::ask_in_turn() {
    const std::int64_t until_ns = began_ns_.get() + ns_of(settings_.duration_ms());
    for (const Number first = awaited_;; ++awaited_) {
        const Bytes message = message_of(contents_, awaited_);
        asked_ns_ = now_ns();
        if (settings_.count != 0 ? awaited_ - first == settings_.count
                                 : awaited_ != first && asked_ns_ >= until_ns) {
            return;
        }
        sent.count();
        if (!client_->request(message)) {
            return fail();
        }
    }
}

void Party::ask_without_waiting(Number number) {
    sent.count_atomically();
    if (!client_->ask(message_of(contents_, number))) {
        fail();
    }
}

void Party::await_answers() {
    std::int64_t before = -1;
    std::int64_t until_ns = 0;
    for (;;) {
        const std::int64_t ended = received.get() + damaged.get() + errors.get();
        const std::int64_t now = now_ns();
        if (ended != before) {
            before = ended;
            until_ns = now + ns_of(settings_.patience_ms);
        }
        if (ended >= sent.get() || now >= until_ns) {
            return;
        }
        client_->work(now + ns_of(kAnswersWaitMs));
    }
}

void Party::stream() {
    const std::int64_t until_ns = began_ns_.get() + ns_of(settings_.duration_ms());
    bool last = false;
    for (Number number = 0; !last; ++number) {
        last = settings_.count != 0 ? number + 1 == settings_.count
                                    : number % kBetweenClocks == 0 && now_ns() >= until_ns;
        sent.count();
        if (!client_->send(message_of(contents_, last ? number | kLast : number))) {
            return fail();
        }
    }
}

void Party::send_at_rate() {
    prctl(PR_SET_TIMERSLACK, 1);  // else this thread would wake up to 50 us late
    const Number count = settings_.count != 0 ? settings_.count * settings_.clients
                                              : settings_.rate * settings_.duration_ms() / 1'000;
    if (settings_.work_ms != 0) {
        arrivals_ns_ = poisson_arrivals(count, settings_.rate);
    }
    for (Number number = index_; number < count; number += settings_.clients) {
        const std::int64_t due_ns = began_ns_.get() + planned_ns(number);
        if (settings_.requests) {
            for (bool reads = number % kBetweenReads == 0; reads || now_ns() < due_ns;) {
                client_->work(due_ns);
                reads = false;
            }
            ask_without_waiting(number);
            continue;
        }
        await_readable(kNoDescriptor, due_ns);
        sent.count();
        if (!client_->send(message_of(contents_, number + 1 == count ? number | kLast : number))) {
            return fail();
        }
    }
}

void Party::read(Bytes message) {
    if (settings_.requests && !settings_.has_event_loop()) {
        return read_awaited_answer(message);
    }
    const std::optional<Number> number = check(message);
    if (!number.has_value()) {
        return;
    }
    if (settings_.requests || settings_.rate != 0 || ending_ || *number % kBetweenClocks == 0 ||
        last_ns.get() == 0) {
        last_ns.set(now_ns());
    }
    if (settings_.rate != 0 && planned_ns(*number) >= ns_of(settings_.warm_ms)) {
        record(last_ns.get() - planned_ns(*number) - service_ns(settings_, *number));
    }
    if (settings_.requests) {
        const std::int64_t since_ns = last_ns.get() - began_ns_.get();
        const Number next = *number + settings_.in_flight;
        if (since_ns < ns_of(settings_.warm_ms)) {
            early.count();
        }
        if (settings_.rate == 0 &&
            (settings_.count != 0 ? next < settings_.count
                                  : since_ns < ns_of(settings_.duration_ms()))) {
            ask_without_waiting(next);
        }
    }
    received.count();  // after the next request, or await_answers() might end
    if (ending_) {
        news_.notify_one();
    }
    if (settings_.stop_at != 0 && *number == settings_.stop_at) {
        std::raise(SIGSTOP);
    }
}

void Party::read_awaited_answer(Bytes answer) {
    last_ns.set(now_ns());
    if (contents_.number_of(answer) != (contents_.numbered() ? awaited_ : 0)) {
        return damaged.count();
    }
    const std::int64_t warm_ns = began_ns_.get() + ns_of(settings_.warm_ms);
    if (asked_ns_ >= warm_ns) {
        record(last_ns.get() - asked_ns_);
    } else if (last_ns.get() < warm_ns) {
        early.count();
    }
    received.count();
}

// None: the message is damaged or repeated.
std::optional<Party::Number> Party::check(Bytes message) {
    const std::optional<Number> marked = contents_.number_of(message);
    const Number number = marked.value_or(0) & ~kLast;
    if (!marked.has_value() || number >= Contents::kNumbers) {
        damaged.count();
        return std::nullopt;
    }
    if (number >= seen_.size()) {
        seen_.resize(2 * number + 1);
    }
    if (seen_[number] && contents_.numbered()) {
        repeated.count();
        return std::nullopt;
    }
    seen_[number] = true;
    ending_ = ending_ || (*marked & kLast) != 0;
    return number;
}

void Party::record(std::int64_t time_ns) {
    const std::lock_guard lock(times_mutex_);
    times_ns_.push_back(time_ns);
}

void Party::append_times(std::int64_t sender_began_ns, std::vector<std::int64_t>& times_ns) {
    const std::lock_guard lock(times_mutex_);
    for (const std::int64_t time_ns : times_ns_) {
        times_ns.push_back(settings_.rate != 0 ? time_ns - sender_began_ns : time_ns);
    }
}

// Since the sender began.
std::int64_t Party::planned_ns(Number number) const {
    if (number < arrivals_ns_.size()) {
        return arrivals_ns_[number];
    }
    return static_cast<std::int64_t>(number * kSecondNs / settings_.rate);
}

}  // namespace message_load
