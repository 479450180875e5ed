/* SPDX-License-Identifier: BSD-3-Clause */
/* The protocol of an agent, for the layers above it. */
#pragma once

#include "protocol/arrivals/arrivals.h"
#include "protocol/base/memory.h"
#include "protocol/calls/calls.h"
#include "protocol/common/common.h"
#include "protocol/deliveries/deliveries.h"
#include "protocol/feeds/feeds.h"
#include "protocol/registration/registration.h"
#include "protocol/transport/transport.h"

/* ph_core_new_as() with a key in place of the key file. `key` may be NULL. */
ph_core* core_new(const ph_options* options,
                  const ph_identity* identity,
                  const ph_key* key,
                  unsigned routers,
                  uint64_t now);
/* Nothing can be sent or answered any more. */
void core_ended(ph_core* core);
