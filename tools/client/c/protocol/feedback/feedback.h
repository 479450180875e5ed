/* SPDX-License-Identifier: BSD-3-Clause */
/* What the reports of receivers and the errors of routers mean for deliveries. */
#pragma once

#include "protocol/state/core.h"

/* --- refused_batches.c --- */
/* `rejected`: the places of records, as the router's error has them. */
void batch_remove_rejected(ph_core* core,
                           struct delivery* batch,
                           const uint8_t* rejected,
                           size_t bytes);
/* A router of an earlier release calls a pack malformed, or does not say on which of its messages a
 * policy acts. Alone, each message gets its own verdict. */
void batch_send_singly(ph_core* core, struct delivery* batch, const struct frame* error);

/* --- verdicts.c --- */
/* Takes a router's error. False: it is no verdict, and is handled like any other. */
bool verdicts_error(ph_core* core, struct delivery* delivery, const struct frame* error);

/* --- acks.c --- */
void acks_take_frame(ph_core* core, const struct frame* frame, struct path* peer);
/* False: the frame is from a process that has been replaced. */
bool is_current(ph_core* core, struct path* peer, uint32_t incarnation);
/* An answer, or a part of it if that is NULL, tells as much as a report. */
void acks_take_reply(ph_core* core, struct delivery* request, struct path* peer, ph_message* reply);

/* --- router_errors.c --- */
void errors_frame(ph_core* core, const struct frame* frame);
/* Takes the reply to the query that departure_ask() has started. */
void errors_departure(ph_core* core, const ph_id* agent, const struct frame* reply);
