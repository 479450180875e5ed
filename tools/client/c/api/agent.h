/* SPDX-License-Identifier: BSD-3-Clause */
/* What the files with the calls of ph_agent share. */
#pragma once

#include "host/agent/agent.h"

enum {
    OPEN_MS = 10000,
    ADDRESS_MS = 1250, /* a silent router is left after 1 s */
    DEREGISTER_MS = 2000,
};

static inline uint64_t timeout_of(int timeout_ms) {
    return timeout_ms < 0 ? NEVER : (uint64_t)timeout_ms * MS;
}

static inline uint64_t deadline_in(int timeout_ms) {
    return timeout_ms < 0 ? NEVER : later(now_us(), (uint64_t)timeout_ms * MS);
}

/* --- agent_messages.c --- */
/* Why a request cannot be made. Else it sends the messages that must leave before it. */
ph_error prepare_request(ph_agent* agent,
                         const ph_address* to,
                         size_t bytes,
                         const ph_context* context);
/* With the lock. The core ends each request in time. The ticket 0 means that memory is short. */
ph_error await_answer(ph_agent* agent, uint64_t ticket, uint64_t now, ph_message** answer);
/* Answers the requests that the program has not received with an error. */
void refuse_requests(ph_agent* agent);
