// SPDX-License-Identifier: BSD-3-Clause
// EventLog: events about agents, ports, members and routes, for operators. Control thread only;
// pure.
//
// It is a ring of kEventsKept events. Each watcher reads at its own pace. One that is too slow
// loses the oldest events and learns how many. Events about single agents can be many, so they
// are created only while there is a watcher. The cost of a call does not depend on the number of
// watchers.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "routing/base/agent_id.h"

namespace posthaste::controlplane {

enum class EventTopic : std::uint8_t { agents, ports, members, routes };

inline constexpr std::array<std::string_view, 4> kTopicNames = {
    "agents", "ports", "members", "routes"};

enum class NotedKind : std::uint8_t {
    // agents
    agent_attached,
    agent_changed,
    agent_moved,
    agent_gone,
    id_conflict,
    agent_refused,
    // ports
    port_up,
    port_down,
    shared_address_moved,
    // members
    member_joined,
    member_updated,
    member_suspected,
    member_recovered,
    member_failed,
    member_leaving,
    member_left,
    member_reaped,
    name_conflict,
    lost_name,
    user_event,
    keys_changed,
    // routes
    session_up,
    session_down,
    superseded,
    frozen,
    renewed,
    conflict,
    inconsistent,
    damaged_records,
    repaired,
    discovered,
    generations_spent,
    path_up,
    path_down,
    detour_begun,
    detour_ended,
    path_mtu_changed,
    count,
};

inline constexpr std::size_t kNotedKinds = static_cast<std::size_t>(NotedKind::count);

[[nodiscard]] std::string_view name_of(NotedKind kind) noexcept;
[[nodiscard]] EventTopic topic_of(NotedKind kind) noexcept;
// nullopt: there is no such topic.
[[nodiscard]] std::optional<EventTopic> topic_from_text(std::string_view text) noexcept;

struct NotedEvent {
    NotedKind kind = NotedKind::agent_attached;
    std::uint64_t at_ms = 0;  // wall clock
    std::optional<routing::AgentId> agent{};
    std::string name{};    // of the port, member or router; cut to kTextBytesMax
    std::string detail{};  // cut to kTextBytesMax
};

class EventLog {
  public:
    static constexpr std::size_t kEventsKept = 4'096;
    static constexpr std::size_t kLastKept = 32;  // of each kind
    static constexpr std::size_t kTextBytesMax = 256;

    EventLog() = default;
    EventLog(const EventLog&) = delete;
    EventLog& operator=(const EventLog&) = delete;

    // Whether events of this topic are recorded now.
    [[nodiscard]] bool wants(EventTopic topic) const noexcept {
        return topic != EventTopic::agents || watchers_ > 0;
    }

    // Records the event if wants() its topic.
    void note(NotedEvent event);

    // A reader. The log must outlive it.
    class Watcher {
      public:
        // Reads events that are recorded from now on, of one topic or all.
        Watcher(EventLog& log, std::optional<EventTopic> topic);
        ~Watcher();
        Watcher(const Watcher&) = delete;
        Watcher& operator=(const Watcher&) = delete;

        // The next event, valid until the next note(); null: none yet. Checks at most
        // kEventsKept events.
        [[nodiscard]] const NotedEvent* next();
        // The number of events, of any topic, that were overwritten before this watcher read
        // them, since the last call.
        [[nodiscard]] std::uint64_t take_lost() noexcept;

      private:
        EventLog& log_;
        std::optional<EventTopic> topic_;
        std::uint64_t at_;
        std::uint64_t lost_ = 0;
    };

    // Number of events recorded since the start, including overwritten ones.
    [[nodiscard]] std::uint64_t noted() const noexcept { return noted_; }

    [[nodiscard]] const std::array<std::uint64_t, kNotedKinds>& counts() const noexcept {
        return counts_;
    }

    [[nodiscard]] unsigned watchers() const noexcept { return watchers_; }

    // The latest events of these kinds, newest first, at most `most`. The log keeps the last
    // kLastKept of each kind, however many others follow. Events about single agents are not
    // kept here.
    [[nodiscard]] std::vector<NotedEvent> last(std::uint64_t kinds, std::size_t most) const;

  private:
    struct Last {
        std::uint64_t number = 0;
        NotedEvent event{};
    };

    std::vector<NotedEvent> ring_;  // grows up to kEventsKept
    std::array<std::deque<Last>, kNotedKinds> last_;
    std::uint64_t noted_ = 0;
    std::array<std::uint64_t, kNotedKinds> counts_{};
    unsigned watchers_ = 0;
};

// The bit of a kind, for EventLog::last().
[[nodiscard]] constexpr std::uint64_t bit_of(NotedKind kind) noexcept {
    return std::uint64_t{1} << static_cast<unsigned>(kind);
}

static_assert(kNotedKinds <= 64);

}  // namespace posthaste::controlplane
