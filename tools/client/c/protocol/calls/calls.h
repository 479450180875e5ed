/* SPDX-License-Identifier: BSD-3-Clause */
/* What the core and its hosts need of the files that have the program's calls. */
#pragma once

#include "protocol/state/core.h"

/* --- query.c --- */
/* False: the frame answers no query. */
bool query_take_response(ph_core* core, const struct frame* frame);
/* Returns a ticket, or 0 without memory. `flags` are those of the query. */
uint64_t providers_start(
    ph_core* core, const ph_address* to, uint8_t flags, uint64_t timeout, uint64_t now);
/* Asks for the tenants of the senders that compete for a limit. */
void tenants_due(ph_core* core);
void query_forget(ph_core* core, uint64_t ticket);
/* With the time NEVER it ends all, since the agent is closed. */
uint64_t queries_due(ph_core* core, uint64_t now);

/* --- offers.c --- */
/* As ph_core_withdraw(), but it holds at once, and also if the router refuses the register. */
ph_error core_withdraw_for_good(ph_core* core, const char* capability, uint64_t now);

/* --- datagrams.c --- */
/* False: the frame is no datagram, or the program takes none. */
bool datagrams_frame(ph_core* core, const struct frame* frame);
void datagrams_error(ph_core* core, const struct frame* error);

/* --- send.c --- */
/* The caller sets the destination, the data and `acknowledge`. With a receipt in the call, the
 * message gets a ticket, unless it is sent once. */
ph_error send_start(ph_core* core, struct outgoing* message, const struct call* call, uint64_t now);

/* Whether a message of this length may need several frames on a path of full size. */
static inline bool may_exceed_mtu(const ph_core* core, size_t bytes) {
    return HEADER + TAG_ROOM + TLVS_MAX + bytes > core->deliveries.datagram_bytes;
}

/* Whether the program may send more. */
bool has_room_for(ph_core* core, const ph_address* to);
/* Sends the packs that are due; with the time NEVER all. */
uint64_t batches_due(ph_core* core, uint64_t until, uint64_t now);
/* So that a message in a frame of its own does not overtake them. */
void batches_send_to(ph_core* core, const ph_id* agent);

/* --- request.c --- */
/* What is wrong with a request before it is sent. */
ph_error request_error(const ph_address* to, size_t bytes, const ph_context* context);
/* Returns its ticket. 0: request_error() has the cause, or there is no memory. */
uint64_t request_start(ph_core* core,
                       const ph_address* to,
                       const void* data,
                       size_t bytes,
                       const struct call* call,
                       uint64_t now);
/* The next part, or the end. False: it has not come yet. */
bool stream_take(ph_core* core, uint64_t ticket, struct queued* taken, uint64_t now);
/* ph_core_forget() for a request, a stream or a query. */
void request_forget(ph_core* core, uint64_t ticket);
/* Ends all with PH_CLOSED, and tells their providers that nobody will wait for the answers. */
void requests_end(ph_core* core);

/* --- replying.c --- */
/* Only the ids of the request are read. */
ph_error reply_start(ph_core* core,
                     const ph_message* request,
                     const void* data,
                     size_t bytes,
                     const ph_header* headers,
                     uint8_t performative,
                     uint64_t now);
ph_error part_start(ph_core* core,
                    struct job* job,
                    const void* data,
                    size_t bytes,
                    const ph_header* headers,
                    uint64_t now);

/* The agent closes, and its program will begin neither this request nor a later one. Only the ids
 * are read. `is_for_capability`: another provider may take it. */
void request_return(ph_core* core, const ph_message* request, bool is_for_capability, uint64_t now);

/* --- gather.c --- */
/* ph_core_gather() for a request that is known to be valid. */
uint64_t gather_start(ph_core* core,
                      const ph_address* to,
                      const void* data,
                      size_t bytes,
                      const struct call* call,
                      uint64_t now);
/* Of the providers that were asked. */
size_t gather_count(const ph_core* core, uint64_t ticket);
/* As ph_core_next_gathered(). The provider is in the key. */
bool gather_take(ph_core* core, uint64_t ticket, struct queued* result);
/* Takes the answers that have come. Returns whether there were any. */
bool gatherings_due(ph_core* core);
void gatherings_close(ph_core* core);

/* --- closing.c --- */
/* Whether all messages have arrived or failed, the socket has taken all, and no caller is about to
 * take a request from this draining or closing agent. */
bool all_sent(const ph_core* core);
/* From now on the agent takes only answers. */
void closing_begin(ph_core* core);
/* The same; and closing_due() gives up when all is sent, or the wait is over. */
void closing_deliver(ph_core* core, uint64_t timeout, enum closing_wait wait, uint64_t now);
/* Ends all calls, and deregisters. */
void closing_give_up(ph_core* core, uint64_t now);
uint64_t closing_due(ph_core* core);
/* Nothing can be sent or answered any more. */
void core_ended(ph_core* core);
