/* SPDX-License-Identifier: BSD-3-Clause */
/* The internal interface of the files that implement the application's calls, for the core and its
 * hosts. Times are in microseconds. */
#pragma once

#include "protocol/state/core.h"

/* --- query.c --- */
/* Handles a router's response to a query. Returns false if the frame belongs to no query. */
bool query_take_response(ph_core* core, const struct frame* frame);
/* Starts a query for the providers of the capability `to`. The router receives `flags` in
 * TLV_FLAGS. Returns the query's ticket, or 0 if memory runs out. */
uint64_t providers_start(
    ph_core* core, const ph_address* to, uint8_t flags, uint64_t timeout, uint64_t now);
/* Asks the router to which tenant each sender belongs, for the senders that use a quota and whose
 * tenant is still unknown. */
void tenants_due(ph_core* core);
void query_forget(ph_core* core, uint64_t ticket);
/* Sends and expires queries, and returns when to call it next. If `now` is NEVER, all queries end
 * with PH_CLOSED. */
uint64_t queries_due(ph_core* core, uint64_t now);

/* --- offers.c --- */
/* Like ph_core_withdraw(), but takes effect at once, and the offer is not restored if a router
 * refuses the change. */
ph_error core_withdraw_for_good(ph_core* core, const char* capability, uint64_t now);

/* --- datagrams.c --- */
/* Passes a datagram to the application. Returns false if the frame is not a datagram, or the
 * application accepts none. */
bool datagrams_frame(ph_core* core, const struct frame* frame);
void datagrams_error(ph_core* core, const struct frame* error);

/* --- send.c --- */
/* Sends a one-way message, which outgoing_of() has made. If `call` asks for a receipt (an event
 * with the outcome), message->ticket is set. Only a message with PH_ACKNOWLEDGE can have one. */
ph_error send_start(ph_core* core, struct outgoing* message, const struct call* call, uint64_t now);

/* Whether a message of this length may need fragmentation even at the full datagram size. */
static inline bool may_exceed_mtu(const ph_core* core, size_t bytes) {
    return HEADER + TAG_ROOM + TLVS_MAX + bytes > core->deliveries.datagram_bytes;
}

/* Backpressure: whether the application may send more to this destination. */
bool has_room_for(ph_core* core, const ph_address* to);
/* The same for a message with these flags. */
bool has_room_to_send(ph_core* core, const ph_address* to, ph_flags flags);
/* Sends the batches of small messages that are due by the time `until`, or all batches if `until`
 * is NEVER. Returns when the next batch is due. */
uint64_t batches_due(ph_core* core, uint64_t until, uint64_t now);
/* Sends the pending batches for a destination, so that an unbatched message cannot overtake
 * them. */
void batches_send_to(ph_core* core, const ph_id* agent);

/* --- request.c --- */
/* Validates a request before it is sent. Returns PH_OK or the error. */
ph_error request_error(const ph_address* to, size_t bytes, const ph_context* context);
/* Starts a request, and returns its ticket. Returns 0 if request_error() rejects the request, or if
 * memory runs out. */
uint64_t request_start(ph_core* core,
                       const ph_address* to,
                       const void* data,
                       size_t bytes,
                       const struct call* call,
                       uint64_t now);
/* Takes the next part of a streamed reply, or its end. Returns false if neither has arrived yet. */
bool stream_take(ph_core* core, uint64_t ticket, struct queued* taken, uint64_t now);
/* ph_core_forget() for a request, a stream or a query. */
void request_forget(ph_core* core, uint64_t ticket);
/* Ends all requests with PH_CLOSED, and sends cancellations to their providers. */
void requests_end(ph_core* core);

/* --- replying.c --- */
/* Sends the final reply or failure for a request. Only the ids of `request` are read. */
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

/* Gives an unstarted request back to its caller, because the agent is closing and will start no
 * more requests. Only the ids of `request` are read. If `is_for_capability`, another provider may
 * take the request; otherwise the request fails. */
void request_return(ph_core* core, const ph_message* request, bool is_for_capability, uint64_t now);

/* --- gather.c --- */
/* ph_core_gather() for a request that is known to be valid. */
uint64_t gather_start(ph_core* core,
                      const ph_address* to,
                      const void* data,
                      size_t bytes,
                      const struct call* call,
                      uint64_t now);
/* The number of providers to which a gathering (scatter-gather call) has sent its request; 0 for an
 * unknown ticket. */
size_t gather_count(const ph_core* core, uint64_t ticket);
/* Like ph_core_next_gathered(). The provider's id is in result->detail.key.from. */
bool gather_take(ph_core* core, uint64_t ticket, struct queued* result);
/* Processes the replies that have arrived for scatter-gather calls. Returns whether there were
 * any. */
bool gatherings_due(ph_core* core);
void gatherings_close(ph_core* core);

/* --- closing.c --- */
/* Whether all outgoing messages have arrived or failed, and the socket has accepted all output. A
 * draining or closing agent also waits while callers may still move its queued requests to other
 * providers. */
bool all_sent(const ph_core* core);
/* Starts closing: from now on, the agent accepts only replies. */
void closing_begin(ph_core* core);
/* Like closing_begin(). In addition, closing_due() will deregister the agent once all messages are
 * sent, or after `timeout`. `wait` selects whether a lack of progress also ends the delivery. */
void closing_deliver(ph_core* core, uint64_t timeout, enum closing_wait wait, uint64_t now);
/* Stops delivering: ends all of the application's outstanding calls, and deregisters the agent. */
void closing_give_up(ph_core* core, uint64_t now);
uint64_t closing_due(ph_core* core);
/* Fails all outstanding messages, queries and offer changes, once nothing more can be sent. */
void core_ended(ph_core* core);
