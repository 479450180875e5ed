/* SPDX-License-Identifier: BSD-3-Clause */
/* One attempt to connect to a gate (the WebSocket proxy in front of a router): TCP, an optional
 * HTTP proxy tunnel, TLS, and the upgrade to a WebSocket. */
#pragma once

#include "host/addresses.h"
#include "host/gate_url.h"
#include "host/websocket/websocket.h"

enum dial_step { DIAL_NONE, DIAL_TCP, DIAL_PROXY, DIAL_TLS, DIAL_UPGRADE, DIAL_OPEN };

/* One connection attempt. After a failure, socket.tcp has the end state and the cause. */
struct dial {
    enum dial_step step;
    bool is_busy; /* the HTTP status was 429 or 503 (overloaded) */
    struct websocket socket;
    char key[WEBSOCKET_KEY_BYTES + 1];
};

/* Starts connecting to `address`: the gate's address, or the HTTP proxy's if one is used. */
void dial_begin(struct dial* dial,
                const struct gate_url* url,
                const struct router_address* address);
/* Advances towards DIAL_OPEN as far as possible without blocking. */
void dial_advance(struct dial* dial, const struct gate_url* url);
void dial_close(struct dial* dial);
