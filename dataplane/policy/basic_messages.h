// SPDX-License-Identifier: BSD-3-Clause
// BasicMessages: a worker's cache of facts about recent messages from basic clients (those that do
// not set the `extended` flag). Their frames lack some of the information that content policies
// need. The cache survives configuration reloads. Entries can be evicted, so no guarantee depends
// on it.
#pragma once

#include <array>
#include <cstdint>

#include "routing/base/mix.h"
#include "routing/frame/message.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

class BasicMessages {
  public:
    struct Note {
        std::uint64_t hash = 0;
        routing::AgentId capability;  // target of a fragmented message; later fragments omit it
        bool has_capability = false;
        std::uint8_t copies = 0;  // times that this single-frame message arrived and was redirected
    };

    // Returns the cache entry for the message with this header; null if there is none.
    [[nodiscard]] const Note* find(const routing::WireHeader& header) const noexcept {
        const std::uint64_t hash = hash_of(header);
        return notes_[hash % kNotes].hash == hash ? &notes_[hash % kNotes] : nullptr;
    }

    [[nodiscard]] Note& of(const routing::WireHeader& header) noexcept {
        const std::uint64_t hash = hash_of(header);
        Note& note = notes_[hash % kNotes];
        if (note.hash != hash) {
            note = Note();
            note.hash = hash;
        }
        return note;
    }

  private:
    static constexpr std::size_t kNotes = 2'048;

    [[nodiscard]] static std::uint64_t hash_of(const routing::WireHeader& header) noexcept {
        const auto source = routing::outer::load<std::uint64_t>(&header.source.bytes[8]);
        return routing::mix(routing::mix(routing::mix(source) + header.conversation) +
                            header.message) |
               std::uint64_t{1} << 63;
    }

    std::array<Note, kNotes> notes_{};
};

}  // namespace posthaste::dataplane
