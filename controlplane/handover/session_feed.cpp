// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/handover/session_feed.h"

#include <utility>

namespace posthaste::controlplane {

namespace {

// Both bound a slice that has few bytes.
constexpr unsigned kWalksPerSlice = 256;
constexpr unsigned kChangesPerSlice = 1'024;

}  // namespace

SessionFeed::SessionFeed(const routing::Rib& rib, const StoreMark& store)
    : rib_(rib), writer_(rib) {
    writer_.put(store);
}

void SessionFeed::include_keys(KeySender keys) {
    writer_.put(keys_.emplace(std::move(keys)).exchange_secret());
}

void SessionFeed::put_session(const routing::AgentRecord& session,
                              std::span<const SavedPort> ports) {
    writer_.put(session, ports, keys_ ? keys_->take(session) : std::nullopt);
}

void SessionFeed::note_changed(const routing::AgentId& agent) {
    if (bucket_ && (changed_.empty() || changed_.back() != agent)) {
        changed_.push_back(agent);
    }
}

void SessionFeed::close(Unwritten unwritten) {
    closes_ = true;
    if (bucket_) {
        unwritten_ = std::move(unwritten);
    }
}

bool SessionFeed::has_more() const noexcept {
    return writer_.size() > 0 || (bucket_ && !walked_) || !changed_.empty() ||
           !unwritten_.awaited.empty() || !unwritten_.deferred.empty();
}

void SessionFeed::put_change(const routing::AgentId& agent, std::span<const SavedPort> ports) {
    const routing::AgentRecord* const session = rib_.find_agent(agent);
    if (session != nullptr && session->registration.origin == routing::Origin::registered) {
        put_session(*session, ports);
    } else {
        writer_.put(SessionItem::gone, agent);
    }
    if (closes_) {
        writer_.put(SessionItem::unsaved, agent);
    }
}

std::string SessionFeed::next(std::span<const SavedPort> ports) {
    const auto has_room = [this] { return writer_.size() < kSliceBytes; };
    for (unsigned i = 0; i < kWalksPerSlice && bucket_ && !walked_ && has_room(); ++i) {
        bucket_ = walk_sessions(rib_, *bucket_, [&](const routing::AgentRecord& session) {
            put_session(session, ports);
        });
        walked_ = *bucket_ >= rib_.agents().bucket_count();
        if (walked_) {
            writer_.put(SessionItem::all_sent);
        }
    }
    for (unsigned i = 0; i < kChangesPerSlice && !changed_.empty() && has_room(); ++i) {
        put_change(changed_.front(), ports);
        changed_.pop_front();
    }
    for (; !unwritten_.awaited.empty() && has_room(); unwritten_.awaited.pop_front()) {
        writer_.put(SessionItem::unsaved, unwritten_.awaited.front());
    }
    for (; !unwritten_.deferred.empty() && has_room(); unwritten_.deferred.pop_front()) {
        writer_.put(SessionItem::deferred, unwritten_.deferred.front());
    }
    return writer_.take();
}

std::string SessionFeed::end() {
    writer_.put(SessionItem::end);
    return writer_.take();
}

std::string SessionFeed::last_keys() {
    if (keys_) {
        keys_->put_changed_keys(writer_);
    }
    return writer_.take();
}

}  // namespace posthaste::controlplane
