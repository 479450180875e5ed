// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/programs/provider.h"

#include <algorithm>
#include <array>

#include "routing/base/check.h"
#include "tests/sim/simulator/kernel/process.h"

namespace posthaste::sim {

Provider::Provider(ph_core* core, const Handlers& handlers) : core_(core), handlers_(handlers) {
    if (handlers.slots != 0) {
        ph_core_set_slots(core, handlers.slots);
    }
    if (handlers.load != 0) {
        CHECK(ph_core_set_load(core, handlers.load, 0) == PH_OK);
    }
}

void Provider::take(ph_message* message) {
    Process& process = Process::running();
    const std::string_view data = data_of(*message);
    const std::string label(data.substr(0, data.find(' ')));
    if (label == "ping") {
        process.say(std::string(data));
    } else {
        const bool is_intact =
            data == payload_of(label) && ph_is_publication(message) == (kind_of(label) == "all");
        process.say("got " + label + (is_intact ? " intact" : " damaged"));
    }
    if (const std::uint64_t missed = ph_missed(message); missed != 0) {
        process.say("gap " + label + ' ' + std::to_string(missed));
    }
    if (kind_of(label) == "poison") {
        process.say("killed");
        process.exit(1);
    }
    if (!ph_wants_reply(message)) {
        ph_free(message);
        return;
    }
    if (handlers_.forges) {
        forge_after(*message);
    }
    CHECK(handlers_.slots == 0 || jobs_.size() < handlers_.slots);
    const Time mean = handlers_.duration;
    jobs_.push_back(
        {message, label, mean == 0 ? 0 : now() + dice().between(mean / 2, mean * 3 / 2)});
}

void Provider::forge_after(ph_message seen) {
    constexpr std::string_view kForged = "forged";
    constexpr unsigned kNeighbours = 3;
    const std::uint64_t own = seen.number;
    for (seen.number = own - kNeighbours; seen.number <= own + kNeighbours; ++seen.number) {
        if (seen.number != own) {
            ph_core_reply(core_, &seen, kForged.data(), kForged.size(), false, now_us());
        }
    }
}

void Provider::reply(const Job& job, std::string_view data) {
    if (handlers_.failures > 0 && dice().chance(handlers_.failures)) {
        const std::string& code = handlers_.failure_code;
        ph_core_fail(
            core_, job.request, job.label.c_str(), code.empty() ? nullptr : code.c_str(), now_us());
        return;
    }
    const char* const echo = ph_header_value(job.request, kEchoHeader);
    const std::array<ph_header, 2> headers{{{kEchoHeader, echo}}};
    ph_core_reply_with(core_,
                       job.request,
                       data.data(),
                       data.size(),
                       echo == nullptr ? nullptr : headers.data(),
                       now_us());
}

bool Provider::advance(Job& job) {
    if (ph_core_deadline(job.request) <= now_us()) {
        Process::running().say("dropped " + job.label);
        slots_free_at_ = handlers_.slots == 0 ? 0 : now() + 50 * kMillisecond;
        return true;
    }
    if (now() < job.ready_at) {
        job.due = job.ready_at;
        return false;
    }
    const std::string_view kind = kind_of(job.label);
    const std::string_view data = data_of(*job.request);
    const std::size_t part = kind == "paced"                         ? 100
                             : kind == "stream" || kind == "endless" ? 1'000
                                                                     : data.size();
    while (data.size() - job.sent > part) {
        if (now() < job.due || !ph_core_has_room(core_, job.request) ||
            ph_core_reply_part(core_, job.request, &data[job.sent], part, nullptr, now_us()) !=
                PH_OK) {
            return false;
        }
        job.sent += kind == "endless" ? 0 : part;
        job.due = kind == "paced" ? now() + 100 * kMillisecond : 0;
    }
    if (kind != "stuck") {
        reply(job, data.substr(job.sent));
    }
    return kind != "stuck";
}

Time Provider::work() {
    Time due = kNever;
    jobs_.remove_if([&](Job& job) {
        if (advance(job)) {
            ph_free(job.request);
            return true;
        }
        due = std::min(due, job.due > now() ? job.due : now() + 100 * kMillisecond);
        return false;
    });
    return now() < slots_free_at_ ? std::min(due, slots_free_at_) : due;
}

}  // namespace posthaste::sim
