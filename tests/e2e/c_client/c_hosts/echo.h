/* SPDX-License-Identifier: BSD-3-Clause */
/* The provider that each host runs until its standard input is readable. */
#pragma once

#include "tests/e2e/c_client/steps.h"

static inline ph_agent* open_provider(void) {
    ph_agent* const agent = open_agent();
    CHECK(ph_offer(agent, "echo", PATIENCE_MS) == PH_OK);
    puts("ready");
    return agent;
}

static inline void answer_pending(ph_agent* agent) {
    for (ph_message* request; (request = ph_receive(agent, 0)) != NULL; ph_free(request)) {
        CHECK(ph_reply(agent, request, request->data, request->bytes) == PH_OK);
    }
}
