/* SPDX-License-Identifier: BSD-3-Clause */
/* Decides when a host connects to a gate, pings it, and gives the connection up. The host owns the
 * connection, and passes its events to these functions. A connection is kept when the core moves on
 * to another router, because opening it may take longer than the core waits for one router. */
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

/* The connection state for one gate. All zero means that the gate has not been needed yet. */
struct redial {
    enum redial_state state;
    /* NOT_CONNECTED: when the next attempt starts. CONNECTING: when the attempt times out.
     * CONNECTED: when the connection opened. */
    uint64_t at;
    uint64_t pause;    /* pause after the last failure */
    uint64_t used_at;  /* when the core last used the gate; 0: never */
    uint64_t asked_at; /* time of the first request to the router since bytes arrived; 0 if none */
    uint64_t failing_since; /* start of the failures that count for the backoff; 0 if none */
    bool has_pinged;
    uint64_t told; /* hash of the last failure cause given to the application */
};

enum redial_step {
    REDIAL_WAIT,
    REDIAL_CONNECT, /* redial_opened() or redial_ended() follows */
    REDIAL_PING,    /* ping the gate, if the host can */
    REDIAL_GIVE_UP, /* the gate is silent; close the connection, and call redial_ended() */
    REDIAL_CLOSE,   /* the connection is no longer needed; close it without redial_ended() */
};

/* Returns what to do now for the gate with index `router`, which is UINT_MAX if the core no longer
 * knows the gate. Lowers `*due` to the time of the next call. */
enum redial_step redial_next(struct redial* redial, ph_core* core, unsigned router, uint64_t* due);
/* Call this for each frame that the core sends to the gate, even if the host drops the frame for
 * lack of a connection. */
void redial_note_frame(struct redial* redial, const uint8_t* frame, uint64_t now);
/* Call this when bytes arrive from the gate. */
void redial_heard(struct redial* redial);
void redial_opened(struct redial* redial, ph_core* core, unsigned router);
/* Call this when an attempt fails or a connection ends. After a failed attempt, the application is
 * told `cause`, unless it is the same as last time. */
void redial_ended(struct redial* redial,
                  ph_core* core,
                  unsigned router,
                  enum redial_failure failure,
                  const char* cause);
