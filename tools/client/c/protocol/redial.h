/* SPDX-License-Identifier: BSD-3-Clause */
/* Decides when to connect to a gate (the WebSocket proxy in front of a router), to ping it, and to
 * give the connection up. The host, which does the I/O, owns the connection and passes its events
 * to these functions. A connection is kept when the core moves on to another router, because
 * opening it may take longer than the core waits for one router. */
#pragma once

#include "protocol/core.h"

enum redial_state { NOT_CONNECTED, CONNECTING, CONNECTED };

/* Why an attempt to connect to a gate has failed. */
enum redial_failure {
    GATE_UNCLEAR, /* GATE_REFUSES or GATE_ABSENT; a browser or a proxy may hide which */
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
    /* The pause between attempts in microseconds, before backoff and jitter. It doubles with each
     * failure, up to kPauseMax. */
    uint64_t pause;
    uint64_t used_at; /* when the core last used the gate; 0: never */
    /* When the first request to the router was sent since the gate last sent any bytes; 0 if none
     * was. */
    uint64_t asked_at;
    /* Since when connection attempts have been failing, for the backoff; 0 if they have not. */
    uint64_t failing_since;
    bool has_pinged;
    uint64_t told; /* hash of the last failure cause given to the application */
};

enum redial_step {
    REDIAL_WAIT,
    REDIAL_CONNECT, /* open a connection, then call redial_opened() or redial_ended() */
    REDIAL_PING,    /* ping the gate, if the host can */
    REDIAL_GIVE_UP, /* the gate is silent; close the connection, and call redial_ended() */
    REDIAL_CLOSE,   /* the connection is no longer needed; close it without redial_ended() */
};

/* Returns what the host must do now with the connection to one gate. `router` is the gate's index
 * in the core's list of routers, or UINT_MAX if it is no longer listed. With REDIAL_WAIT, lowers
 * `*due` to the time of the next call. */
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
