/* SPDX-License-Identifier: BSD-3-Clause */
/* How a receiver learns the tenant of a sender. posthaste.h includes this file.
 *
 * The router knows an agent's tenant from the token of its registration, so no sender can influence
 * the answer. Each call is a round trip to the router. */
#pragma once

#include <stdint.h>

#include "posthaste.h"

#ifdef __cplusplus
extern "C" {
#endif

#define PH_TENANT_BYTES 256

/* Writes the name of the agent's tenant, with a NUL; "" if it has none. PH_UNKNOWN_AGENT: it is not
 * registered now. A router that is too old gives the error 6, malformed. */
ph_error ph_tenant_of(ph_agent* agent, ph_id of, int timeout_ms, char name[PH_TENANT_BYTES]);
/* Returns a ticket like ph_core_request(). The data of the answer are the name, without a NUL. */
uint64_t ph_core_tenant_of(ph_core* core, ph_id of, uint64_t timeout, uint64_t now);

#ifdef __cplusplus
}
#endif
