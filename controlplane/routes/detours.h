// SPDX-License-Identifier: BSD-3-Clause
// Detours: finds a router in between for each router whose own paths are silent. Control thread
// only; pure.
//
// Other routers are asked whether they reach the silent one. An offer counts once it has changed:
// its router has then heard the silent one since this router began to ask. So no detour leads to a
// router that has died. The search begins before the detour is needed, and the router in between
// is asked for as long as the detour is in use.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "controlplane/routes/path_tests.h"
#include "routing/frame/path_test.h"

namespace posthaste::controlplane {

// The way to a router through another one.
struct Detour {
    std::uint16_t via = 0;        // slot of the router in between
    std::uint16_t label = 0;      // that router's label for the far one
    std::uint16_t bytes_max = 0;  // of a UDP payload from there on

    friend bool operator==(const Detour&, const Detour&) = default;
};

// What Detours must know of the router in a slot.
struct RouterPaths {
    Silence silence = Silence::none;  // of its best path
    std::uint16_t label = 0;          // another value means another router
    bool may_relay = false;           // it is in use, is reached directly, and knows detours
    bool is_leaving = false;
};

class Detours {
  public:
    static constexpr std::uint32_t kAskMs = 50;
    // After kEagerMs without an offer, the far router is probably dead.
    static constexpr std::uint32_t kEagerMs = 2'000;
    static constexpr std::uint32_t kAskSeldomMs = 200;
    static constexpr std::uint32_t kOfferMs = 1'000;  // an offer that is not repeated ends
    static constexpr std::size_t kAskedAtOnce = 4;    // routers, about one far router
    static constexpr std::size_t kQuestionsMax = 64;  // of one call; the others follow in turn

    // `seed`: random, so that the detours of many routers spread over the others.
    explicit Detours(std::uint64_t seed) : seed_(seed) {}

    struct Question {
        std::uint16_t via = 0;
        std::uint16_t far = 0;
    };

    // Begins and ends detours. `routers` by slot. Returns the questions to send now.
    [[nodiscard]] std::vector<Question> advance(std::span<const RouterPaths> routers,
                                                std::uint64_t now_ms);
    // nullopt: that router does not reach the far one.
    void take_answer(Question question,
                     const std::optional<routing::DetourOffer>& offer,
                     std::uint64_t now_ms);

    [[nodiscard]] std::optional<Detour> detour_to(std::uint16_t router) const;
    // Whether another router hears this one, whose own paths are silent.
    [[nodiscard]] bool is_heard_by_others(std::uint16_t router) const;

  private:
    struct Offer {
        Detour detour;
        std::uint32_t heard = 0;
        bool has_changed = false;
        std::uint64_t made_ms = 0;
    };

    struct Search {
        std::uint16_t label = 0;
        std::optional<Detour> in_use{};
        std::vector<Offer> offers{};  // of other routers, at most kAskedAtOnce
        std::size_t next = 0;         // slot of the next router to ask
        std::uint64_t eager_until_ms = 0;
        std::uint64_t due_ms = 0;
    };

    static void choose(Search& search,
                       Silence silence,
                       std::span<const RouterPaths> routers,
                       std::uint64_t now_ms);
    static void ask(Search& search,
                    std::uint16_t far,
                    std::span<const RouterPaths> routers,
                    std::vector<Question>& questions);

    std::uint64_t seed_;
    std::map<std::uint16_t, Search> searches_;  // by slot of the far router
    std::uint16_t turn_ = 0;                    // the first slot that may ask in the next call
};

}  // namespace posthaste::controlplane
