/* SPDX-License-Identifier: BSD-3-Clause */
/* What the tests read or set in a core, beyond its public interface. */
#pragma once

#include "tools/client/c/posthaste.h"

#ifdef __cplusplus
extern "C" {
#endif
#pragma GCC visibility push(default)
bool has_ended(const ph_core* core);
size_t leftovers_of(const ph_core* core);
size_t pubsub_entries_of(const ph_core* core);
void set_inbox_bytes(ph_core* core, size_t bytes);
void set_jumbo_bytes(ph_core* core, unsigned bytes);
void set_burst_frames(ph_core* core, unsigned frames);
double window_after_loss(double least_trip, double recent_trip);
void return_request(ph_core* core, const ph_message* request, uint64_t now);
ph_error withdraw_for_good(ph_core* core, const char* capability, uint64_t now);
unsigned first_train_of(const uint8_t* datagrams, size_t bytes);
size_t first_shared_train_of(const uint8_t* frames, size_t bytes, bool pads, unsigned counts[2]);
size_t indexed_deliveries_of(const ph_core* core);
void offer_sharing(ph_core* core);
void serve_a_binding(ph_core* core);
uint64_t send_with_receipt(ph_core* core,
                           const ph_address* to,
                           const void* data,
                           size_t bytes,
                           const ph_context* context,
                           uint64_t timeout,
                           uint64_t now);
void set_new_id(ph_core* core);
bool can_send(ph_core* core, const ph_address* to, uint64_t now);
uint32_t begin_plain_flush(ph_core* core, uint64_t now);
bool is_flushing_plain(ph_core* core, uint32_t flush);
void begin_flush(ph_core* core, uint64_t now);
bool next_event_is_undelivered(const ph_core* core);
/* These return the `enum delivered` that a binding would report for an error. */
int next_event_delivered(const ph_core* core);
int stream_delivered(const ph_core* core, uint64_t ticket);
/* Also does what ph_core_next_gathered() does. -1: there is no result. */
int next_gathered(ph_core* core, uint64_t ticket, ph_gathered* result);
/* Return a field of `struct copies` or `struct presence` by its name; -1: no such message or peer.
 */
int64_t copies_field(ph_core* core, uint64_t conversation, uint64_t number, const char* name);
int64_t presence_field(ph_core* core, const ph_id* peer, const char* name);
uint64_t siphash_of(const uint64_t key[2], uint64_t word);
/* The functions of protocol/redial.h. `redial` has 128 bytes. */
int connection_step(void* redial, ph_core* core, unsigned router, uint64_t* due);
void connection_used(void* redial, const uint8_t* frame, uint64_t now);
void connection_heard(void* redial);
/* `failure` is an enum redial_failure, or negative if the connection has opened. */
void connection_changed(void* redial, ph_core* core, unsigned router, int failure, uint64_t now);
#pragma GCC visibility pop
#ifdef __cplusplus
}
#endif
