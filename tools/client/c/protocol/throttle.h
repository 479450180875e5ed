/* SPDX-License-Identifier: BSD-3-Clause */
/* The pause that an agent makes after its router has answered a message with rate-limited. A limit
 * is for the whole agent, so all its windows and feeds pause. */
#pragma once

#include "protocol/delivery.h"

void throttle_pause(ph_core* core, const struct frame* error, uint64_t now);
/* Whether the limit may explain a loss or a timeout. */
bool throttle_is_recent(const ph_core* core, uint64_t now);
/* A frame of the message was refused. It is sent again after the pause. */
void throttle_retry(ph_core* core, struct delivery* delivery, uint64_t now);
/* Whether the limit is why the message has not arrived by its deadline. */
bool throttle_explains(const ph_core* core,
                       const struct delivery* delivery,
                       const struct path* path,
                       uint64_t now);
