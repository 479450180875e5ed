/* SPDX-License-Identifier: BSD-3-Clause */
/* When a host connects to a gate, tests the connection, and gives it up. The host has the
 * connection itself, and tells what happens to it.
 *
 * A connection outlasts the core's tries at its router, since its opening may take longer. */
#pragma once

#include "protocol/core.h"

enum redial_state { NOT_CONNECTED, CONNECTING, CONNECTED };

/* Why an attempt has failed. */
enum redial_failure {
    GATE_UNCLEAR, /* refused or absent: a browser cannot tell, and a proxy may hide it */
    GATE_REFUSES, /* another attempt would fail too, as with a wrong certificate */
    GATE_BUSY,    /* HTTP 429 or 503 */
    GATE_ABSENT,  /* no TCP connection, so the attempt has cost the server nothing */
};

/* All zero: the gate was never wanted. */
struct redial {
    enum redial_state state;
    uint64_t at;            /* of the next attempt, or of the end of the one that runs */
    uint64_t pause;         /* after the last failure */
    uint64_t used_at;       /* when the core last used the gate; 0: never */
    uint64_t asked_at;      /* of the first request to the router since bytes have come; 0: none */
    uint64_t failing_since; /* 0: the last attempt does not count for the backoff */
    bool has_pinged;
    uint64_t told; /* the hash of the last cause that the program has got */
};

enum redial_step {
    REDIAL_WAIT,
    REDIAL_CONNECT, /* redial_opened() or redial_ended() follows */
    REDIAL_PING,    /* where the host can */
    REDIAL_GIVE_UP, /* the gate is silent; close the connection, and call redial_ended() */
    REDIAL_CLOSE,   /* the core needs it no longer; close it, and call nothing */
};

/* What to do now for the gate that the core knows by this index, or no longer knows (UINT_MAX).
 * Lowers `*due` to the time of the next call. */
enum redial_step redial_next(struct redial* redial, ph_core* core, unsigned router, uint64_t* due);
/* The core has a frame for the gate. Without a connection, the host drops it. */
void redial_note_frame(struct redial* redial, const uint8_t* frame, uint64_t now);
/* Bytes have come. */
void redial_heard(struct redial* redial);
void redial_opened(struct redial* redial, ph_core* core, unsigned router);
/* The program gets the cause. */
void redial_ended(struct redial* redial,
                  ph_core* core,
                  unsigned router,
                  enum redial_failure failure,
                  const char* cause);
