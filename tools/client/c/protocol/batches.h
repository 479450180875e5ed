/* SPDX-License-Identifier: BSD-3-Clause */
/* Streams of small messages to a capability. They are collected in batches. The first message of a
 * batch, its lead, goes to the capability alone. The others follow it to the provider that the
 * router has chosen, in packs. */
#pragma once

#include "protocol/delivery.h"

enum { RECORD_HEAD = 19 }; /* each record of a batch has its length and its own ids */

/* Whether it has several messages to a capability. */
static inline bool is_batch(const struct delivery* delivery) {
    return (delivery->flags & PACKED) != 0 && (delivery->to.addressing & 15) == TO_ANY;
}

/* Whether the messages to a capability may be packed now. */
static inline bool may_pack(const struct path* capability, uint64_t now) {
    return capability->flow.overdue == 0 && now >= capability->flow.alone_until;
}

/* --- batches.c --- */
/* The payload of a pack on this path. */
size_t batch_room(const ph_core* core, const struct path* path, const ph_address* to);
/* False: the message goes alone. `conversation` 0: it is one of its own. */
bool batch_add(ph_core* core,
               const ph_address* to,
               const void* data,
               size_t bytes,
               uint64_t conversation,
               bool acknowledge,
               uint64_t now);
void batches_send_to(ph_core* core, const ph_id* capability, uint64_t now);
/* Starts the batches that are due by `until`. Returns when to call it next. */
uint64_t batches_due(ph_core* core, uint64_t until, uint64_t now);

/* --- batch_cutting.c --- */
/* Called before a batch is sent to a provider; NULL: to the capability. True: it has ended, and
 * its pieces have taken its place. */
bool batch_cut(ph_core* core, struct delivery* batch, const ph_id* holder, uint64_t now);
/* A delivery has ended that is or was part of a batch. `peer` has reported it, if any has. */
void batch_ended(
    ph_core* core, struct delivery* delivery, struct path* peer, ph_error error, uint64_t now);
/* A policy redirects the message, so its followers need another lead. */
void batch_dismiss_lead(ph_core* core, struct delivery* lead, uint64_t now);
/* A router of an earlier release calls a pack malformed, or does not say on which of its messages a
 * policy acts. Alone, each message gets its own verdict. */
void batch_unpack(ph_core* core,
                  struct delivery* delivery,
                  const struct frame* error,
                  uint64_t now);
/* Releases the messages that wait for a silent lead. */
void leads_due(ph_core* core, uint64_t now);
