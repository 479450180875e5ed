// SPDX-License-Identifier: BSD-3-Clause
// Session: the owners of claims, and questions about the holder of an id.
#include <algorithm>
#include <utility>

#include "gossip/claims/session.h"

namespace posthaste::gossip::claims {

std::vector<std::uint8_t> Session::owners_frame(std::span<const Entry> entries) const {
    if (std::ranges::all_of(entries,
                            [](const Entry& entry) { return entry.body.owner.is_none(); })) {
        return {};
    }
    Owners owners;
    for (const Entry& entry : entries) {
        owners.keys.push_back(entry.body.owner);
    }
    return encode(owners, state_.cluster);
}

void Session::send_owners(std::span<const std::uint8_t> frame) {
    if (!frame.empty()) {
        send_frame(MessageKind::owners, frame);
    }
}

void Session::take(const Owners& owners, std::uint64_t /*now_ms*/) {
    owners_ = owners.keys;
}

void Session::add_owners(Message& message) {
    const std::vector<routing::Fingerprint> keys = std::exchange(owners_, {});
    std::span<Entry> entries;
    if (auto* const update = std::get_if<Push>(&message)) {
        entries = update->entries;
    } else if (auto* const chunk = std::get_if<RangeChunk>(&message)) {
        entries = chunk->entries;
    }
    if (entries.size() == keys.size()) {
        for (std::size_t i = 0; i < keys.size(); ++i) {
            entries[i].body.owner = keys[i];
        }
    }
}

void Session::take(const HolderQuestion& question, std::uint64_t /*now_ms*/) {
    state_.note_holder_message({peer_, question});
}

void Session::take(const HolderAnswer& answer, std::uint64_t /*now_ms*/) {
    state_.note_holder_message({peer_, answer});
}

}  // namespace posthaste::gossip::claims
