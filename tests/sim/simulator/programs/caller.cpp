// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/programs/caller.h"

#include <algorithm>

#include "routing/base/check.h"
#include "tests/sim/clients/inspection.h"
#include "tests/sim/simulator/kernel/process.h"

namespace posthaste::sim {

namespace {

template <typename Value>
Value any_of(const std::vector<Value>& values) {
    return values[dice().word() % values.size()];
}

std::string seconds_of(Time span) {
    return std::to_string(span / kMillisecond) + "e-3";
}

}  // namespace

void Caller::add(Traffic traffic) {
    Series& added = series_.emplace_back(Series{std::move(traffic)});
    for (const auto& [name, address] : added.to) {
        const ph_address to = added.kind == "all" ? ph_to_all(address.c_str())
                              : added.strategy == PH_STICKY
                                  ? ph_to(address.c_str())
                                  : ph_to_any(address.c_str(), added.strategy);
        added.addresses.push_back(
            added.priority == PH_MESSAGE_NORMAL ? to : ph_with_priority(to, added.priority));
    }
    added.due = now() + added.delay +
                (added.turns == 1 || added.kind == "ping" ? 0 : dice().between(0, added.every));
    due_ = std::min(due_, added.due);
}

Time Caller::work(ph_core* core) {
    if (now() < due_ && !is_closing_) {
        return due_;
    }
    Time due = kNever;
    for (Series& series : series_) {
        if (is_closing_) {
            return kNever;
        }
        if (series.due <= now() && series.kind == "ping") {
            const std::string& process = Process::running().name();
            const std::string ping = "ping " + process.substr(0, process.find('.'));
            for (const ph_address& to : series.addresses) {
                ph_core_send(core, &to, ping.data(), ping.size(), PH_ONCE, now_us());
            }
            series.due = now() + series.every;
        } else if (series.due <= now()) {
            take_turn(core, series);
        }
        due = std::min(due, series.due);
    }
    return due_ = due;
}

void Caller::take_turn(ph_core* core, Series& series) {
    const std::size_t destination =
        (series.round_robin ? series.next_destination++ : dice().word()) % series.to.size();
    if (series.kind == "offer") {
        const auto change = series.turns % 2 == 0 ? ph_core_offer : ph_core_withdraw;
        change(core, series.to[destination].second.c_str(), now_us());
    } else {
        for (unsigned i = 0; i < series.burst && series.open < series.open_max; ++i) {
            call(core, series, destination);
        }
    }
    series.due = --series.turns == 0 ? kNever : now() + dice().between(0, 2 * series.every);
    if (series.turns == 0 && series.then == "close") {
        close(core, series.timeout);
    } else if (series.turns == 0 && series.then == "flush") {
        flushing_since_ = now();
        begin_flush(core, now_us());
    }
}

void Caller::close(ph_core* core, Time timeout) {
    if (!std::exchange(is_closing_, true)) {
        Process::running().say("closing");
        flushing_since_ = now();
        ph_core_finish(core, timeout / kMicrosecond, now_us());
    }
}

void Caller::record_result(ph_core* core) {
    if (!flushing_since_ || (is_closing_ ? !has_ended(core) : ph_core_unreported(core) != 0)) {
        return;
    }
    const ph_error error = ph_core_failure(core);
    Process::running().say("flushed " + seconds_of(now() - *flushing_since_) + ' ' +
                           (error == PH_OK ? "" : ph_error_text(error)));
    flushing_since_.reset();
}

void Caller::call(ph_core* core, Series& series, std::size_t destination) {
    const Process& process = Process::running();
    const std::string& kind = series.kind;
    const ph_address* const to = &series.addresses[destination];
    ph_context context{};
    context.conversation = any_of(series.conversations);
    context.repeat = series.repeat;
    const std::string label = process.name() + ':' + kind + ':' + series.to[destination].first +
                              ':' + std::to_string(context.conversation) + ':' +
                              std::to_string(next_number_++) + ':' +
                              std::to_string(any_of(series.sizes));
    const std::string data = payload_of(label);
    process.say("call " + label + ' ' + seconds_of(series.timeout));
    if (kind == "all") {
        const ph_error error = ph_core_send(core, to, data.data(), data.size(), PH_ONCE, now_us());
        process.say("done " + label + (error == PH_OK ? " sent" : " failed"));
        return;
    }
    const bool has_parts = kind == "stream" || kind == "paced" || kind == "endless";
    const auto start = kind.ends_with("send") ? send_with_receipt
                       : has_parts            ? ph_core_stream
                                              : ph_core_request_in;
    const std::uint64_t ticket = start(
        core, to, data.data(), data.size(), &context, series.timeout / kMicrosecond, now_us());
    CHECK(ticket != 0 && calls_.emplace(ticket, Call{&series, label}).second);
    ++series.open;
}

void Caller::take(ph_core* core, const ph_event& event, bool is_undelivered) {
    if (event.kind == PH_ANSWER) {
        calls_.at(event.ticket).answer = event.message == nullptr ? "" : data_of(*event.message);
        ph_free(event.message);
        end(event.ticket, event.error, is_undelivered);
        return;
    }
    const auto found = calls_.find(event.ticket);
    if (found == calls_.end() || found->second.series->kind == "endless") {
        return;
    }
    Call& call = found->second;
    for (ph_message* part = nullptr;; part = nullptr) {
        const ph_error error = ph_core_next_part(core, event.ticket, &part, now_us());
        if (error == PH_PENDING) {
            return;
        }
        if (const Time before = std::exchange(call.part_at, now());
            before != 0 && now() - before > kSecond) {
            Process::running().say("paused " + call.label + ' ' + seconds_of(now() - before));
        }
        const bool is_last = error != PH_OK || part == nullptr;
        call.answer += is_last ? "" : data_of(*part);
        ph_free(part);
        if (is_last) {
            end(event.ticket, error, false);
            return;
        }
    }
}

void Caller::end(std::uint64_t ticket, ph_error error, bool is_undelivered) {
    const Call call = std::move(calls_.extract(ticket).mapped());
    --call.series->open;
    std::string outcome;
    if (error == PH_OK) {
        outcome = call.series->kind.ends_with("send") || call.answer == payload_of(call.label)
                      ? "ok"
                      : "damaged";
    } else {
        outcome = is_undelivered || !ph_may_have_arrived(error) ? "undelivered " : "failed ";
        outcome += ph_error_text(error);
    }
    Process::running().say("done " + call.label + ' ' + outcome);
}

}  // namespace posthaste::sim
