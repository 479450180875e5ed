/* SPDX-License-Identifier: BSD-3-Clause */
/* The protocol of an agent, for the layers above it. */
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

/* Ends at once. It sends one deregister, and awaits no answer. */
void core_abort(ph_core* core, uint64_t now);
/* See registration_no_connection(). */
void core_no_connection(ph_core* core, unsigned router, bool is_refusal);
