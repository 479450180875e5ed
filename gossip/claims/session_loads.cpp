// SPDX-License-Identifier: BSD-3-Clause
// Receives loads, and repairs those that a peer has missed. Loads have no version, so digests do
// not show a missed one.
#include <utility>

#include "gossip/claims/session.h"

namespace posthaste::gossip::claims {

void Session::take(const LoadUpdate& update, std::uint64_t /*now_ms*/) {
    for (const auto& [agent, load] : update.loads) {
        state_.store.set_load(peer_, update.generation, agent, load);
    }
    for (Pulling& pull : pulls_) {
        pull.has_missed_loads = pull.has_missed_loads || pull.router == peer_;
    }
}

void Session::take(const LoadsAsk& /*request*/, std::uint64_t /*now_ms*/) {
    resend_loads();
}

// Call this when a range or a part of it has been applied. A third router's loads may be out of
// date. Without a session, the owner resends its loads when the next one starts.
void Session::ask_for_loads(const Pulling& pull) {
    Session* const owner = state_.session_of(pull.router);
    if (owner != nullptr && (owner != this || pull.has_missed_loads)) {
        owner->send(LoadsAsk{});
    }
}

void Session::resend_loads() {
    owes_loads_ = true;
    want_timer();
}

// Sends one slice, and only into an empty buffer, so that a resend never makes the plane skip new
// loads.
void Session::resend_some_loads(std::uint64_t now_ms) {
    if (waiting() > 0 || !streams_.empty()) {
        return;
    }
    ClaimStore& store = state_.store;
    if (!load_reader_) {
        if (!owes_loads_ || now_ms < next_loads_ms_) {
            return;
        }
        owes_loads_ = false;
        load_reader_ = store.open_load_reader();
        loads_to_ = store.row(store.self())->at;
    }
    if (pushed_ < loads_to_) {
        return;  // the load of a silent agent must not overtake its claim
    }
    LoadUpdate update{loads_to_.generation, {}};
    const ReadOutcome outcome =
        store.read_loads(*load_reader_, loads_to_.version, kEntriesMax, update.loads);
    if (outcome != ReadOutcome::more) {
        close_load_reader();  // after a new generation, the peer reads a snapshot
    }
    if (!update.loads.empty()) {
        next_loads_ms_ = now_ms + state_.options.resend_loads_ms;
        send(std::move(update));
    }
}

void Session::close_load_reader() {
    if (const auto reader = std::exchange(load_reader_, std::nullopt)) {
        state_.store.close_reader(*reader);
    }
}

}  // namespace posthaste::gossip::claims
