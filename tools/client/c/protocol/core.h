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

/* Nothing can be sent or answered any more. */
void core_ended(ph_core* core);
