// SPDX-License-Identifier: BSD-3-Clause
// BasicMessages: what a worker remembers of recent messages of basic senders, which say too little
// in their frames. It outlasts reloads. A message may displace another, so no guarantee rests on
// it.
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
        routing::AgentId capability;  // of a long message; its later fragments do not name it
        bool has_capability = false;
        std::uint8_t copies = 0;  // of a message in one frame, that were redirected
    };

    // Null: nothing is known of it.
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
