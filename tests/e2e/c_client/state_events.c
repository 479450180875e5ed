/* SPDX-License-Identifier: BSD-3-Clause */
/* Each event of `struct copies` and `struct presence`: the state before, the event, and the whole
 * state after it. Prints the rows that fail. */
#include <stdio.h>

#include "tools/client/c/protocol/state/copies.h"
#include "tools/client/c/protocol/state/presence.h"

#define LIST(...) \
    { __VA_ARGS__ }
#define ROW(type, before, event, after)                                       \
    do {                                                                      \
        static struct type state = LIST before, expected = LIST after;        \
        struct type* const it = &state;                                       \
        const bool has_result = (event);                                      \
        check(has_result&& memcmp(it, &expected, sizeof *it) == 0, __LINE__); \
    } while (0)
/* The objects are static, so that their padding is zero. */
#define COPIES(before, event, after) ROW(copies, before, (event, true), after)
#define PEER(before, event, after) ROW(presence, before, (event, true), after)
#define HOLDS(type, state, predicate)                           \
    do {                                                        \
        const struct type* const it = &(struct type)LIST state; \
        check(predicate, __LINE__);                             \
    } while (0)

enum { NOW = 60000000, EARLIER = NOW - 1000, SECOND = 1000000 };

static int failures;

static void check(bool holds, int line) {
    if (!holds) {
        printf("line %d\n", line);
        ++failures;
    }
}

/* clang-format off */
static void copies_of_the_sender(void) {
    COPIES((0), copies_sent_first(it, true, false, 7, NOW),
           (.named = true, .attempt = 1, .open = 2, .first_at = NOW, .first_number = 7));
    COPIES((.named = true, .attempt = 1, .open = 2, .first_at = 5),
           copies_sent_first(it, false, false, 7, NOW),
           (.named = true, .attempt = 2, .open = 6, .first_at = 5));
    COPIES((.attempt = ATTEMPT_MAX, .open = 4), copies_sent_first(it, false, false, 7, NOW),
           (.attempt = 2, .open = 5));
    COPIES((0), copies_sent_first(it, false, true, 0, 0),
           (.only_repeated = true, .attempt = 1, .open = 2));
    COPIES((.attempt = 1, .open = 2), copies_sent_first(it, false, true, 0, 0),
           (.attempt = 2, .open = 6));
    COPIES((.only_repeated = true, .attempt = 1, .open = 2),
           copies_sent_first(it, false, false, 0, 0), (.attempt = 2, .open = 6));
    COPIES((0), copies_sent_last(it), (.is_whole = true));
    COPIES((.is_whole = true, .open = 6), copies_renumbered(it), (.is_whole = true, .open = 1));
    COPIES((.open = 6), copies_renumbered(it), (0));
    COPIES((.is_whole = true, .open = 2), copies_left_receiver(it),
           (.is_whole = true, .open = 2, .maybe_elsewhere = true));
    COPIES((.open = 2), copies_left_receiver(it), (.open = 2));
    COPIES((.maybe_elsewhere = true), copies_left_receiver(it), (.maybe_elsewhere = true));
    COPIES((.is_whole = true, .open = 2, .attempt = 1, .maybe_elsewhere = true),
           copies_restarted(it), (.attempt = 1, .maybe_elsewhere = true));
    COPIES((0), copies_split(it, &(struct copies){.is_whole = true, .open = 2}),
           (.maybe_elsewhere = true));
    COPIES((0), copies_split(it, &(struct copies){.maybe_elsewhere = true}),
           (.maybe_elsewhere = true));
    COPIES((0), copies_split(it, &(struct copies){.is_whole = true}), (0));
    COPIES((0), copies_continued(it, 3), (.attempt = 3));
    COPIES((.first_at = 5), copies_wait_restarted(it, NOW), (.first_at = NOW));
}

static void copies_of_routers_and_receivers(void) {
    COPIES((.open = 2), copies_arrived(it), (.is_whole = true, .open = 3));
    COPIES((.is_whole = true, .open = 2), copies_incomplete(it, NOW), (.open = 2, .first_at = NOW));
    ROW(copies, (.open = 7), copies_refused(it, 2), (.open = 3));
    ROW(copies, (.open = 7), copies_refused(it, 0), (.open = 5));
    ROW(copies, (.open = 3), !copies_refused(it, 2), (.open = 3));
    ROW(copies, (.open = 1), !copies_refused(it, 0), (.open = 1));
    COPIES((0), copies_rate_limited(it), (.limited = true));
    COPIES((.is_whole = true, .open = 7), copies_ruled_out(it), (.is_whole = true));
    COPIES((.open = 7), copies_not_found(it), (.maybe_elsewhere = true));
    HOLDS(copies, (.is_whole = true, .open = 1), !copies_are_undelivered(it));
    HOLDS(copies, (.maybe_elsewhere = true), !copies_are_undelivered(it));
    HOLDS(copies, (.open = 2), copies_are_undelivered(it));
    HOLDS(copies, (.is_whole = true), copies_are_undelivered(it));
}

static void events_of_the_peer(void) {
    PEER((.gone = true, .incarnation = 1), presence_frame(it, false, NOW),
         (.frame_at = NOW, .incarnation = 1));
    PEER((.incarnation = 1), presence_frame(it, true, NOW), (.frame_at = NOW));
    PEER((0), presence_ack(it, NOW), (.heard_at = NOW));
    PEER((.code = PH_NO_PROVIDER), presence_reached(it), (0));
    ROW(presence, (0), presence_incarnation(it, 1, NOW) == PROCESS_FIRST,
        (.incarnation = 1, .incarnation_at = NOW, .known_since = NOW));
    ROW(presence, (.incarnation = 1, .closed_at = 5),
        presence_incarnation(it, 1, NOW) == PROCESS_SAME,
        (.incarnation = 1, .closed_at = 5, .incarnation_at = NOW));
    ROW(presence, (.incarnation = 1, .closed_at = 5, .is_closing = true),
        presence_incarnation(it, 2, NOW) == PROCESS_RESTARTED,
        (.incarnation = 2, .previous_incarnation = 1, .incarnation_at = NOW, .known_since = NOW,
         .took_over_at = NOW));
    ROW(presence, (.incarnation = 2, .previous_incarnation = 1),
        presence_incarnation(it, 1, NOW) == PROCESS_INVALID,
        (.incarnation = 2, .previous_incarnation = 1));
    ROW(presence, (.incarnation = 2, .previous_incarnation = 1),
        presence_incarnation(it, 0, NOW) == PROCESS_INVALID,
        (.incarnation = 2, .previous_incarnation = 1));
    PEER((0), presence_judged(it, true, NOW), (.gone = true, .gone_since = NOW));
    PEER((.gone = true, .gone_since = 5), presence_judged(it, true, NOW),
         (.gone = true, .gone_since = 5));
    PEER((.gone = true, .gone_since = 5), presence_judged(it, false, NOW), (.gone_since = 5));
    PEER((0), presence_closing_ping(it, NOW),
         (.gone = true, .gone_since = NOW, .is_closing = true));
    PEER((.is_closing = true), presence_drain_stated(it, false), (0));
    PEER((.is_closing = true), presence_drain_stated(it, true), (.is_closing = true));
    PEER((0), presence_drain_stated(it, true), (0));
    PEER((0), presence_closing_notice(it, NOW),
         (.gone = true, .gone_since = NOW, .closed_at = NOW));
    PEER((0), presence_trouble(it, NOW), (.troubled_at = NOW));
    PEER((0), presence_age(it, 1000, NOW), (.took_over_at = EARLIER));
    PEER((.took_over_at = 5), presence_age(it, 1000, NOW), (.took_over_at = 5));
    PEER((0), presence_age(it, NOW, NOW), (.took_over_at = 1));
}

#define ERROR(...) \
    presence_router_error(it, &(struct absence){.code = PH_UNKNOWN_AGENT, __VA_ARGS__}, NOW)
#define MISSING .code = PH_UNKNOWN_AGENT, .code_at = NOW

static void events_of_the_routers(void) {
    PEER((.denied_at = NEVER, .verdict_at = 5, .ask_at = 5, .lapsed = true),
         ERROR(.is_for_agent = true), (MISSING, .absent_at = NOW, .denied_at = NOW));
    PEER((.denied_at = NEVER), ERROR(.is_for_agent = true, .was_silent = true),
         (MISSING, .absent_at = NOW, .denied_at = NOW, .lapsed = true));
    PEER((.code = PH_NO_PROVIDER, .code_at = EARLIER, .absent_at = 5, .denied_at = 5, .ask_at = 5),
         ERROR(.is_for_agent = true, .was_silent = true),
         (MISSING, .absent_at = 5, .denied_at = 5, .ask_at = 5));
    PEER((.code = PH_NO_PROVIDER, .code_at = 5, .absent_at = 5, .denied_at = 5),
         ERROR(.is_new_test = true), (MISSING, .absent_at = NOW, .denied_at = NOW));
    PEER((.denied_at = 5), ERROR(.is_for_agent = true, .is_uncertain = true, .unreachable = true),
         (MISSING, .absent_at = NOW, .denied_at = NEVER, .troubled_at = NOW, .lapsed = true,
          .unreachable = true));
    PEER((.absent_at = EARLIER), presence_departure_asked(it, NOW),
         (.absent_at = EARLIER, .ask_at = NOW + 50500));
    PEER((0), presence_departure_asked(it, NOW), (.ask_at = NOW + SECOND));
    PEER((0), presence_departure_told(it, PEER_GONE, 1000, NOW),
         (.verdict = PEER_GONE, .verdict_at = NOW, .departed_at = EARLIER));
    PEER((0), presence_departure_told(it, PEER_GONE, NEVER, NOW),
         (.verdict = PEER_GONE, .verdict_at = NOW));
}

#define DEPARTED .verdict = PEER_GONE, .verdict_at = NOW, .departed_at = NOW - SECOND

static void predicates_of_presence(void) {
    HOLDS(presence, (MISSING), is_missing(it) && !is_leaving(it));
    HOLDS(presence, (.is_closing = true), is_leaving(it) && !is_missing(it));
    HOLDS(presence, (.frame_at = EARLIER, .denied_at = 5), outlives_errors(it, NOW));
    HOLDS(presence, (.frame_at = 6, .denied_at = 5), !outlives_errors(it, NOW));
    HOLDS(presence, (.denied_at = 5), believed_stopped_at(it) == 800000);
    HOLDS(presence, (.frame_at = 6, .denied_at = 5), believed_stopped_at(it) == 2500006);
    HOLDS(presence, (MISSING, .frame_at = NOW - SECOND, .denied_at = NOW),
          is_removed_caller(it, NOW) && !is_dead_caller(it, NOW));
    HOLDS(presence, (MISSING, .frame_at = EARLIER, .denied_at = NOW), !is_removed_caller(it, NOW));
    HOLDS(presence, (MISSING, .denied_at = NOW), is_dead_caller(it, NOW));
    HOLDS(presence, (MISSING, .denied_at = NEVER), !is_dead_caller(it, NOW));
    HOLDS(presence, (MISSING, .denied_at = NOW, .unreachable = true), !is_dead_caller(it, NOW));
    HOLDS(presence, (.code = PH_NO_PROVIDER, .gone = true, .frame_at = NOW - SECOND,
                     .denied_at = NOW), is_dead_caller(it, NOW));
    HOLDS(presence, (DEPARTED), has_departed(it, NOW) && !has_departed(it, NOW + 3 * SECOND));
    HOLDS(presence, (DEPARTED, .frame_at = EARLIER), !has_departed(it, NOW));
    HOLDS(presence, (DEPARTED, .lapsed = true), has_deregistered(it, true, true, NOW));
    HOLDS(presence, (.closed_at = EARLIER, .lapsed = true), has_deregistered(it, true, true, NOW));
    HOLDS(presence, (0), has_deregistered(it, false, true, NOW));
    HOLDS(presence, (0), !has_deregistered(it, true, true, NOW));
    HOLDS(presence, (.lapsed = true), !has_deregistered(it, false, true, NOW));
    HOLDS(presence, (.verdict = PEER_BEHIND_STATIC_ROUTE, .verdict_at = NOW),
          has_deregistered(it, true, false, NOW) && !has_deregistered(it, true, true, NOW));
}

/* clang-format on */

int main(void) {
    copies_of_the_sender();
    copies_of_routers_and_receivers();
    events_of_the_peer();
    events_of_the_routers();
    predicates_of_presence();
    return failures != 0;
}
