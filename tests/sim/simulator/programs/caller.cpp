// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/programs/caller.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <format>
#include <span>

#include "routing/base/check.h"
#include "tests/sim/clients/inspection.h"
#include "tests/sim/simulator/kernel/process.h"
#include "tests/sim/simulator/programs/plain_sends.h"

namespace posthaste::sim {

namespace {

template <typename Value>
Value any_of(const std::vector<Value>& values) {
    return values[dice().word() % values.size()];
}

std::string seconds_of(Time span) {
    return std::to_string(span / kMillisecond) + "e-3";
}

ph_address address_of(const Traffic& traffic, const char* text) {
    ph_address to = ph_to(text);
    const bool is_agent = to.capability[0] == 0;
    if (traffic.kind == "all") {
        to = ph_to_all(text);
    } else if (is_agent && !traffic.capability.empty()) {
        to = ph_to_provider(to.id, traffic.capability.c_str());
    } else if (!is_agent && traffic.strategy != PH_STICKY) {
        to = ph_to_any(text, traffic.strategy);
    }
    to = traffic.waits ? ph_wait_for(to) : to;
    return traffic.priority == PH_MESSAGE_NORMAL ? to : ph_with_priority(to, traffic.priority);
}

// The end of a `call` line. It is empty if the caller allows no retry.
std::string retry_policy_of(const Traffic& traffic) {
    const unsigned retries = traffic.retries.value_or(traffic.repeat == PH_REPEAT_DEFAULT ? 0 : 2);
    if (retries == 0 || traffic.repeat == PH_NEVER || traffic.kind.ends_with("send")) {
        return "";
    }
    return ' ' + std::to_string(retries) + (traffic.repeat == PH_IF_SILENT ? " if-silent" : "");
}

// An item of the outcome `listed`: a space, and the last group of digits of the id.
std::string item_of(const ph_id& provider) {
    std::string item = " ";
    for (const std::uint8_t byte : std::span(provider.bytes).last(6)) {
        item += std::format("{:02x}", byte);
    }
    return item;
}

std::string outcome_of_providers(std::string_view array) {
    std::string outcome = "listed";
    for (; !array.empty(); array.remove_prefix(sizeof(ph_provider))) {
        ph_provider provider;
        std::memcpy(&provider, array.data(), sizeof provider);
        outcome += item_of(provider.id);
    }
    return outcome;
}

std::string outcome_of_gather(ph_core* core, std::uint64_t ticket, const std::string& label) {
    std::string outcome = "listed";
    bool is_intact = true;
    for (ph_gathered each; ph_core_next_gathered(core, ticket, &each); ph_free(each.answer)) {
        is_intact &= each.error != PH_OK || data_of(*each.answer) == payload_of(label);
        outcome += item_of(each.provider);
        outcome += each.error == PH_OK || each.error == PH_FAILED ? "" : "?";
    }
    return is_intact ? outcome : "damaged";
}

std::string outcome_of_failure(ph_error error, bool is_undelivered) {
    return (is_undelivered || !ph_may_have_arrived(error) ? "undelivered " : "failed ") +
           std::string(ph_error_text(error));
}

void record_loss(const ph_event& event, bool is_undelivered) {
    for (std::string_view rest = data_of(*event.message); !rest.empty();) {
        std::uint32_t bytes = 0;
        std::memcpy(&bytes, rest.data(), sizeof bytes);
        const std::string_view data = rest.substr(sizeof bytes, std::byteswap(bytes));
        Process::running().say("done " + std::string(data.substr(0, data.find(' '))) + ' ' +
                               outcome_of_failure(event.error, is_undelivered));
        rest.remove_prefix(sizeof bytes + data.size());
    }
    ph_free(event.message);
}

}  // namespace

void Caller::add(Traffic traffic) {
    Series& added = series_.emplace_back(Series{std::move(traffic)});
    for (const auto& [name, address] : added.to) {
        added.addresses.push_back(address_of(added, address.c_str()));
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
                ph_core_send(core, &to, ping.data(), ping.size(), PH_UNACKNOWLEDGED, now_us());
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
        if (series.cancels > 0 && dice().chance(series.cancels)) {
            cancel(core, series.last_ticket);
        }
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
    context.repeat =
        series.retries ? ph_repeat_up_to(series.repeat, *series.retries) : series.repeat;
    context.traceparent = series.traceparent.empty() ? nullptr : series.traceparent.c_str();
    const std::string label = process.name() + ':' + kind + ':' + series.to[destination].first +
                              ':' + std::to_string(context.conversation) + ':' +
                              std::to_string(next_number_++) + ':' +
                              std::to_string(any_of(series.sizes));
    const std::string data = payload_of(label);
    process.say("call " + label + ' ' + seconds_of(series.timeout) + retry_policy_of(series));
    if (kind == "all") {
        const ph_error error = ph_core_send_traced(
            core, to, data.data(), data.size(), context.traceparent, PH_ONCE, now_us());
        process.say("done " + label + (error == PH_OK ? " sent" : " failed"));
        return;
    }
    const std::string header =
        series.header_bytes == 0 ? "" : label + std::string(series.header_bytes, 'h');
    const std::array<ph_header, 2> headers{{{kEchoHeader, header.c_str()}}};
    context.headers = header.empty() ? nullptr : headers.data();
    const std::uint64_t timeout = series.timeout / kMicrosecond;
    if (kind == "plain-send" || kind == "bare-send") {
        const ph_flags flags = kind == "bare-send" ? PH_UNACKNOWLEDGED : PH_ONCE;
        CHECK(send_with_timeout(
                  core, to, data.data(), data.size(), &context, flags, timeout, now_us()) == PH_OK);
        process.say("done " + label + " accepted");
        return;
    }
    const bool has_parts = kind == "stream" || kind == "paced" || kind == "endless";
    const auto start = kind.ends_with("send") ? send_with_receipt
                       : has_parts            ? ph_core_stream
                                              : ph_core_request_in;
    const char* const name = to->capability;
    const std::uint64_t ticket =
        kind == "providers" ? ph_core_providers(core, name, timeout, now_us())
        : kind == "gather"
            ? ph_core_gather(core, name, data.data(), data.size(), &context, timeout, now_us())
            : start(core, to, data.data(), data.size(), &context, timeout, now_us());
    CHECK(ticket != 0 &&
          calls_.emplace(ticket, Call{.series = &series, .label = label, .header = header}).second);
    ++series.open;
    series.last_ticket = ticket;
}

void Caller::cancel(ph_core* core, std::uint64_t ticket) {
    if (const auto call = calls_.extract(ticket)) {
        ph_core_forget(core, ticket, now_us());
        --call.mapped().series->open;
        Process::running().say("done " + call.mapped().label + " cancelled");
    }
}

void Caller::Call::add(ph_message* message, ph_error error) {
    if (error != PH_OK) {
        answer.clear();
    }
    if (message != nullptr) {
        answer += data_of(*message);
        echo += echo_header_of(*message);
        ph_free(message);
    }
}

void Caller::take(ph_core* core, const ph_event& event, bool is_undelivered) {
    if (is_loss(&event)) {
        record_loss(event, is_undelivered);
        return;
    }
    if (event.kind == PH_ANSWER) {
        calls_.at(event.ticket).add(event.message, event.error);
        end(core, event.ticket, event.error, is_undelivered);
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
        call.add(part, error);
        if (is_last) {
            end(core, event.ticket, error, false);
            return;
        }
    }
}

void Caller::end(ph_core* core, std::uint64_t ticket, ph_error error, bool is_undelivered) {
    const Call call = std::move(calls_.extract(ticket).mapped());
    --call.series->open;
    std::string outcome;
    if (error == PH_OK && call.series->kind == "providers") {
        outcome = outcome_of_providers(call.answer);
    } else if (error == PH_OK && call.series->kind == "gather") {
        outcome = outcome_of_gather(core, ticket, call.label);
    } else if (error == PH_OK) {
        const bool is_intact = call.series->kind.ends_with("send") ||
                               (call.answer == payload_of(call.label) && call.echo == call.header);
        outcome = is_intact ? "ok" : "damaged";
    } else if (error == PH_FAILED && call.answer == call.label) {
        outcome = "ok the handler failed";
    } else {
        outcome = outcome_of_failure(error, is_undelivered);
    }
    Process::running().say("done " + call.label + ' ' + outcome);
}

}  // namespace posthaste::sim
