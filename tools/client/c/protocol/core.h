/* SPDX-License-Identifier: BSD-3-Clause */
/* Internal interface of the protocol core, for the host code and the language bindings. */
#pragma once

#include "protocol/arrivals/arrivals.h"
#include "protocol/base/memory.h"
#include "protocol/calls/calls.h"
#include "protocol/common/common.h"
#include "protocol/deliveries/deliveries.h"
#include "protocol/feeds/feeds.h"
#include "protocol/pool/pool.h"
#include "protocol/registration/registration.h"
#include "protocol/transport/transport.h"

/* Ends the agent at once. Sends one deregister, and awaits no response. */
void core_abort(ph_core* core, uint64_t now);
/* Call this when the host could not connect to the WebSocket gate of the router with this index.
 * With `is_refusal`, the failure is handled like a refusal by the router. */
void core_no_connection(ph_core* core, unsigned router, bool is_refusal);
