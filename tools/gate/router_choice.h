/* SPDX-License-Identifier: BSD-3-Clause */
/* Decides which router a gate uses, and when it releases its clients. It is pure C, so that the
 * client simulation runs it too.
 *
 * Time is the sum of the probe intervals. A gate that was paused therefore does not mistake the
 * pause for its router's silence. */
#pragma once

#include "tools/client/c/protocol/state/router_condition.h"

#ifdef __cplusplus
extern "C" {
#endif

enum { CHOICE_ROUTERS_MAX = 16 };

/* All zero: a router that has not been probed. */
struct router_health {
    bool has_answered;
    enum condition condition; /* in its last response to a probe */
    uint64_t heard_ms;
    uint64_t better_for_ms; /* than the current router, without interruption */
    uint64_t avoided_until_ms;
};

struct router_choice {
    unsigned count, current;
    unsigned interval_ms; /* until the next call of choice_tick() */
    bool probes_all;      /* otherwise only the current router gets a probe */
    uint64_t now_ms;
    uint64_t healthy_ms; /* when the current router last gave no reason to probe the others */
    struct router_health routers[CHOICE_ROUTERS_MAX];
};

enum choice_status {
    CHOICE_READY,
    CHOICE_DRAINING, /* the router shuts down, and there is no other */
    CHOICE_SILENT,   /* clients stay, since the router may only be restarting */
    CHOICE_NO_ROUTER /* clients must go to another gate */
};

#pragma GCC visibility push(default)
/* Call it before each round of probes. True: `current` has changed. */
bool choice_tick(struct router_choice* choice);
void choice_probe_answered(struct router_choice* choice, unsigned router, enum condition condition);
/* The current router has responded to a client. */
void choice_client_answered(struct router_choice* choice);
enum condition choice_condition(const struct router_choice* choice, unsigned router);
enum choice_status choice_status_of(const struct router_choice* choice);
#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif
