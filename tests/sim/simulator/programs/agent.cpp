// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/programs/agent.h"

#include <algorithm>
#include <csignal>
#include <ranges>

#include "tests/sim/clients/inspection.h"
#include "tests/sim/simulator/calls/descriptors.h"
#include "tests/sim/simulator/programs/plain_sends.h"

namespace posthaste::sim {

ph_sockets* Agent::open() const {
    const auto texts =
        settings_.offer | std::views::split(' ') | std::ranges::to<std::vector<std::string>>();
    std::vector<const char*> offers(texts.size() + 1);
    std::ranges::transform(texts, offers.begin(), [](const auto& text) { return text.c_str(); });
    ph_options options{};
    options.id = ph_to(settings_.id.c_str()).id;
    options.name = Process::running().name().c_str();
    options.lease_ms = static_cast<std::uint32_t>(settings_.lease / kMillisecond);
    options.mtu = settings_.mtu;
    options.capabilities = offers.data();
    const auto notify = [](void* /*context*/, ph_error what, const char* text) {
        Process::running().say(std::string("state ") + ph_error_text(what) + ": " + text);
    };
    const ph_identity identity{
        settings_.key_file.c_str(),
        settings_.secret_file.empty() ? nullptr : settings_.secret_file.c_str(),
        notify,
        nullptr};
    return ph_sockets_open(settings_.routers.c_str(), &options, &identity, nullptr);
}

int Agent::run() {
    const Process& process = Process::running();
    process.say("opening");
    ph_sockets* const sockets = open();
    CHECK(sockets != nullptr);
    ph_core* const core = ph_sockets_core(sockets);
    if (settings_.has_new_id) {
        set_new_id(core);
    }
    File& input = file_of(ph_sockets_fd(sockets));
    Provider provider(core, settings_.handlers);
    while (state_ < PH_REFUSED) {
        ph_sockets_read(sockets);
        take_events(core, provider);
        if (!process.pending_signals().empty()) {
            shut_down(core, provider);
        }
        const bool was_busy = !provider.is_idle();
        Time due = provider.work();
        if (is_draining_ && was_busy && provider.is_idle()) {
            due = now();
        }
        if (is_open_ && state_ < PH_REFUSED && !closes_at_) {
            due = std::min(due, caller.work(core));
        }
        if (closes_at_ > now()) {
            due = std::min(due, *closes_at_);
        }
        const Time suspended = process.host().suspended_time;
        const std::uint64_t due_us =
            std::min(ph_sockets_work(sockets), (kNever - suspended) / kMicrosecond);
        due = std::min(due, due_us * kMicrosecond + suspended);
        if (!take_events(core, provider) && input.events() == 0 && state_ < PH_REFUSED) {
            input.waiters.join();
            Thread::running->wait(std::max(due, now() + kMicrosecond));
        }
    }
    ph_sockets_close(sockets);
    return state_ == PH_ENDED ? 0 : 1;
}

void Agent::shut_down(ph_core* core, const Provider& provider) {
    if (Process::running().pending_signals().front() == SIGUSR1) {
        if (!closes_at_) {
            Process::running().say("closing");
            closes_at_ = now() + 500 * kMillisecond;
        } else if (now() >= *closes_at_) {
            caller.close(core, 3 * kSecond);
        }
    } else if (settings_.handlers.slots == 0) {
        caller.close(core, 3 * kSecond);
    } else if (!std::exchange(is_draining_, true)) {
        Process::running().say(settings_.hands_over ? "handover" : "state draining");
        const auto drain = settings_.hands_over ? ph_core_hand_over : ph_core_drain;
        CHECK(drain(core, now_us()) == PH_OK);
    } else if (is_drain_acknowledged_ && provider.is_idle()) {
        caller.close(core, 120 * kSecond);  // its replies outlast any outage
    }
}

void Agent::note_end(ph_core* core) {
    if (caller.is_closing() && has_ended(core) && !std::exchange(has_ended_, true)) {
        Process::running().say("unread " + std::to_string(ph_core_unread(core)));
    }
}

bool Agent::take_events(ph_core* core, Provider& provider) {
    caller.record_result(core);
    if (const std::uint64_t missed = ph_core_missed(core); missed != missed_) {
        missed_ = missed;
        Process::running().say("missed " + std::to_string(missed));
    }
    for (; outages_ < ph_core_outages(core); ++outages_) {
        Process::running().say("warned");
    }
    note_end(core);
    if (closes_at_ && !has_ended_) {
        return false;
    }
    for (bool any = false;; any = true) {
        const bool is_undelivered = next_event_is_undelivered(core);
        ph_event event;
        if (!ph_core_event(core, &event)) {
            return any;
        }
        if (event.kind == PH_MESSAGE && closes_at_) {
            ph_free(event.message);
        } else if (event.kind == PH_MESSAGE) {
            provider.take(event.message);
        } else if (event.kind == PH_STATE) {
            take_state(event);
        } else if (event.kind == PH_CHANGED) {
            is_drain_acknowledged_ = is_draining_;
        } else {
            caller.take(core, event, is_undelivered);
        }
    }
}

void Agent::take_state(const ph_event& event) {
    constexpr std::array kLines{
        "state new", "state registered", "state lost", "end refused", "end taken", "killed"};
    const Process& process = Process::running();
    state_ = event.state;
    if (state_ == PH_REGISTERED && !std::exchange(is_open_, true)) {
        process.say("open");
    } else if (event.error == PH_OK || state_ == PH_ENDED) {
        process.say(kLines.at(state_));
    } else {
        process.say(std::string(kLines.at(state_)) + ": " + ph_error_text(event.error));
    }
}

}  // namespace posthaste::sim
