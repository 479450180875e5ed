// SPDX-License-Identifier: BSD-3-Clause
// MtuProbes: finds the MTU of each path on the fabric with padded path tests (RFC 8899). Control
// thread only; pure.
//
// Probes leave in rounds, the longest first. A round ends with a short probe. When that is
// answered, the unanswered ones count as lost; so a dead path or a pause says nothing about the
// MTU. Once a second a round confirms the MTU, and tries a larger one. If its result differs, a
// search follows. The MTU changes when the search has ended: one byte more was lost in kLostMin
// rounds in a row.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

namespace posthaste::controlplane {

class MtuProbes {
  public:
    static constexpr std::uint16_t kMtuMin = 576;  // is taken to pass
    static constexpr std::uint32_t kConfirmMs = 1'000;
    static constexpr std::uint32_t kSearchMs = 10;  // from the end of a round to the next
    static constexpr std::uint32_t kLostMin = 6;
    static constexpr std::uint32_t kSteps = 8;  // a round divides the range so often

    // A path that is up.
    struct Path {
        std::uint16_t adjacency = 0;
        std::uint16_t port_mtu = 0;
    };

    struct Probe {
        std::uint16_t adjacency = 0;
        std::uint16_t round = 0;
        std::uint16_t bytes = 0;  // of the IP packet; 0: the short one
    };

    struct Change {
        std::uint16_t adjacency = 0;
        std::uint16_t mtu = 0;
        std::uint16_t port_mtu = 0;
    };

    // Replaces the list of paths. What is known of the remaining ones is kept. True: mtu_of()
    // may have changed.
    bool set_paths(std::span<const Path> paths, std::uint64_t now_ms);
    // Whole rounds, as long as fewer than `room` probes are taken. The other rounds stay due.
    [[nodiscard]] std::vector<Probe> take_due(std::uint64_t now_ms, std::size_t room = SIZE_MAX);
    void take_answer(const Probe& probe, std::uint64_t now_ms);
    // Brings the next round forward, since the MTU may have changed.
    void check_soon(std::uint16_t adjacency);
    [[nodiscard]] std::vector<Change> take_changes();

    // nullopt: the path is not in the list.
    [[nodiscard]] std::optional<std::uint16_t> mtu_of(std::uint16_t adjacency) const;

  private:
    struct Search {
        std::uint16_t passes = 0;   // the longest probe that was answered
        std::uint16_t fails = 0;    // the next longer one that was tried
        std::uint32_t settled = 0;  // rounds in a row with fails == passes + 1
    };

    struct State {
        std::uint16_t port_mtu = 0;
        std::uint16_t mtu = 0;
        std::optional<Search> search{};
        std::uint16_t round = 0;
        std::vector<std::uint16_t> sizes{};  // of the round, descending; empty: it has ended
        std::uint16_t longest_answered = 0;  // in the round
        std::uint64_t sent_ms = 0;
        std::uint64_t due_ms = 0;
    };

    [[nodiscard]] static std::vector<std::uint16_t> sizes_of_round(const State& path);
    void end_round(std::uint16_t adjacency, State& path);
    void plan(State& path, std::uint64_t due_ms);

    std::map<std::uint16_t, State> paths_;  // by adjacency
    std::uint64_t next_due_ms_ = 0;
    std::vector<Change> changes_;
};

}  // namespace posthaste::controlplane
