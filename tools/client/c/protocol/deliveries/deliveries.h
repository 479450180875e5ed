/* SPDX-License-Identifier: BSD-3-Clause */
/* The life cycle of acknowledged messages, requests and replies. Times are in microseconds unless
 * their names say otherwise. */
#pragma once

#include "protocol/state/core.h"

/* --- binding.c --- */
void join_path(struct delivery* delivery, struct path* path);
/* Starts sending the delivery to `receiver`; NULL: to its capability. A batch must already be cut
 * to suit that receiver. */
void delivery_send(ph_core* core, struct delivery* delivery, const ph_id* receiver);
/* Like delivery_send(), for a request whose provider is expected to have an idle handler (a free
 * slot). If that provider declines, the router selects another. */
void request_send_to_slot(ph_core* core, struct delivery* request, const ph_id* provider);
/* Takes ownership of the probe and sends it. False: no memory. */
bool probe_start(ph_core* core, struct delivery* probe);
/* Takes ownership of a discovery probe and starts it. `delivery` waits until the probe ends. */
void delivery_await(ph_core* core, struct delivery* delivery, struct delivery* discovery_probe);
void status_probes_end(ph_core* core, struct link* status_probes);
void search_history_end(ph_core* core, struct delivery* delivery);
/* Frees the search and ends its probes. */
void search_end(ph_core* core, struct search* search);
/* Removes the delivery from its path. Its frames stay in flight. */
void leave_path(ph_core* core, struct delivery* delivery);
/* Removes the delivery from its path, forgets its frames in flight, and ends its probes. */
void delivery_unbind(ph_core* core, struct delivery* delivery);
/* Ends the delivery without notifying anyone. delivery_finish() also handles the consequences. */
void delivery_close(ph_core* core, struct delivery* delivery, bool arrived);

/* --- providers.c --- */
/* Makes `peer` the provider of the delivery's conversation, if that has none yet. */
void keep_provider(const struct delivery* delivery, const struct path* peer);
/* Addresses the delivery's further frames to this provider. */
void delivery_bind(ph_core* core, struct delivery* delivery, struct path* peer);
/* Returns the delivery to WAITING, so that it can be sent anew. If it may have arrived, this uses
 * up a retry. */
void delivery_reset(ph_core* core, struct delivery* delivery);
/* Holds back a queued message until a probe has found a live provider for it. */
void provider_select(ph_core* core, struct delivery* delivery);
/* Counts a request that the provider has accepted. The provider is pinged while it holds any. */
void provider_watch(ph_core* core, struct path* peer);
void provider_watch_due(ph_core* core, struct path* peer);
/* Pings a provider. An error from a router shows that the provider is gone; the provider's ACK
 * shows whether it has restarted. */
void provider_ping(ph_core* core, struct path* peer);
/* Like provider_ping(), from a provider to its caller. Access rules treat this ping as a reply. */
void caller_ping(ph_core* core, struct path* peer);
/* Tells `agent` to drop its fragments of a message that it will never get in full. NULL: the
 * provider of the message's conversation. */
void release_fragments(ph_core* core, const struct delivery* delivery, const ph_id* agent);

/* --- last_retries.c --- */
/* Whether this is the request's last retry, and its capability's providers have queues. */
bool last_retry_must_wait(const ph_core* core, const struct delivery* request);
/* Holds the request until a provider has an idle handler, or until the request's timer fires. Call
 * it after delivery_reset(). */
void last_retry_wait(ph_core* core, struct delivery* request);
/* Ends the wait and sends the request to `provider`; NULL: the router selects one. */
void last_retry_send(ph_core* core, struct delivery* request, const ph_id* provider);
/* Sends those of the pool's waiting last retries that must fail if the capability has no provider.
 * The router selects their provider. */
void last_retries_give_up(ph_core* core, struct pool* pool);

/* --- batch_cutting.c --- */
/* How long batching pauses after a provider or a policy has not accepted a batch. */
enum { ALONE_MS = 10000 };

bool takes_batches(const struct path* peer);
/* Whether a batch for the agent may carry this trace context. Releases before 1.4.0 can lose it. */
bool keeps_batch_trace(const struct path* peer, const struct trace* trace);
void pause_batches(struct path* capability, uint64_t time, uint64_t now);
/* The payload bytes available to a batch on this path. */
size_t batch_room(const ph_core* core,
                  const struct path* path,
                  const ph_address* to,
                  const struct trace* trace);
/* Cuts a batch, if necessary, before it is sent to `receiver`; NULL: to the capability. True: the
 * batch has ended, and its pieces have replaced it. */
bool batch_group_cut(ph_core* core, struct delivery* batch, const ph_id* receiver);
/* Ends the batch and sends each message individually to `receiver`; NULL: to the capability. */
void batch_group_send_singly(ph_core* core, struct delivery* batch, const ph_id* receiver);
/* Unlinks a batch group's first message (its lead) from the rest (its followers). `delivery` is
 * either of the two. Returns the other, or NULL if there is none. */
struct delivery* batch_group_separate(struct delivery* delivery);
/* Sends the followers of overdue leads individually. */
void leads_due(ph_core* core);

/* --- sequences.c --- */
/* Like delivery_send(), but it cuts a batch first. */
void delivery_dispatch(ph_core* core, struct delivery* delivery, const ph_id* receiver);
/* Detaches `lead`, the first message of a batch group, because a policy redirects it. The group's
 * other messages are dispatched with a new first message. */
void batch_group_dismiss_lead(ph_core* core, struct delivery* lead);
/* Takes ownership of the delivery, and sends it or queues it in its sequence. False: no memory. */
bool delivery_start(ph_core* core, struct delivery* delivery);
/* Whether the sequence's provider is gone, and holds no request that the next message would
 * overtake. */
bool sequence_may_leave(const struct sequence* sequence, const struct path* provider);
/* Sends the sequence's waiting messages, as far as ordering allows. */
void sequence_advance(ph_core* core, struct sequence* sequence);
void leave_sequence(ph_core* core, struct delivery* delivery, bool arrived);
/* Removes the delivery from its sequence, if it has one, and makes it unordered. */
void sequence_detach(ph_core* core, struct delivery* delivery);
/* Whether the request may move away from a silent provider now. The requests of a conversation move
 * one at a time. */
bool sequence_may_depart(const struct delivery* request);
void sequence_depart(ph_core* core, struct delivery* request);
/* Lets the conversation's later messages proceed after sequence_depart(): another provider has
 * accepted `request`, or `request` has ended. */
void sequence_end_departure(ph_core* core, struct delivery* request);
/* Records that the provider has acknowledged the request, so only the reply is outstanding. */
void mark_accepted(ph_core* core, struct delivery* request);

/* --- batch_groups.c --- */
/* Adds the message to a batch group. False: it must be sent individually. */
bool batch_group_add(ph_core* core, struct outgoing* message);
void batch_groups_send_to(ph_core* core, const ph_id* capability);
/* Sends the batch groups that are due by `until`. Returns when to call it next. */
uint64_t batch_groups_due(ph_core* core, uint64_t until);

/* --- replies.c --- */
/* Takes ownership of the reply and starts it; a NULL reply gives PH_NO_MEMORY. Without a `job`, the
 * reply keeps its own deadline, if it has one. */
ph_error reply_delivery_start(ph_core* core,
                              const struct key* request,
                              struct job* job,
                              struct delivery* reply);

/* --- suspects.c --- */
enum { PROBE_WINDOW = 32 }; /* a search with more providers to ask paces its probes */

enum { LISTING_MS = 2000 }; /* timeout of a query for providers */

/* Queries the capability's providers while a message has no ACK. A provider that has started the
 * message may stall until its lease expires, and an older or restarted router then no longer lists
 * that provider. */
void search_note(ph_core* core, struct delivery* delivery);
/* Abandons the query of search_note(), whose list exceeds one page. The router's record of former
 * providers replaces that list. */
void search_skip_note(ph_core* core, const ph_address* to);
/* Handles the provider list that search_note() has asked for. */
void search_noted(ph_core* core, const ph_id* capability, const struct listing* listing);
/* Finds the message's search history, or starts one. NULL: no memory. */
struct search_history* search_history_of(ph_core* core, struct delivery* delivery);
/* Whether the provider may have the message. False if it has denied that, or has announced its
 * deregistration. */
bool is_suspect(ph_core* core, const struct delivery* delivery, const ph_id* provider);
/* Records that the receiver of a status probe does not have the message. */
void suspect_clear(ph_core* core, const struct delivery* status_probe);
/* Iterates over the providers that may have the message and are no longer listed. `*at` starts at
 * 0. NULL: there are no more. */
const ph_id* next_vanished(ph_core* core,
                           const struct delivery* delivery,
                           const struct listing* listing,
                           size_t* at);

/* --- departures.c --- */
/* Whether this provider may hold a message, and the router can tell whether the provider is
 * gone. */
bool departure_matters(const ph_core* core, const struct path* peer);
/* Asks the router whether the provider is gone, if departure_matters() and a query is due. */
void departure_ask(ph_core* core, struct path* peer);
void departure_told(ph_core* core, struct path* peer, const struct frame* reply);
/* The router's verdict on a missing provider; PEER_MAY_RUN if there is no recent one. */
enum departure_verdict departure_of(const ph_core* core, const struct path* peer);

/* --- search.c --- */
/* Starts a search for the provider that has the message. If no provider has it, the message goes to
 * `candidate`, which may be NULL. `offered`: how long the candidate's registration has been
 * unchanged. */
void search_start(ph_core* core,
                  struct delivery* delivery,
                  const ph_id* candidate,
                  uint64_t offered);
/* Looks for another provider for a request whose provider is silent. */
void search_replacement(ph_core* core, struct delivery* request);
/* Handles the end of a status probe: its provider has not seen the message, or is gone. */
void search_probe_responded(ph_core* core, struct delivery* probe, ph_error error);
/* Starts the queries that searches wait for. */
void searches_due(ph_core* core);
/* Handles a provider list that exceeds one page. Searches that can ask for a shorter list, or have
 * already done so, stop waiting for this query and start another. */
void searches_meet_long_list(ph_core* core, struct link* searches);
void paced_probes_send(ph_core* core);
uint64_t paced_probes_due(const ph_core* core);
/* Continues the searches whose provider query has ended. */
void searches_listed(ph_core* core, struct link* searches, const struct listing* listing);

/* --- ending.c --- */
/* Ends the delivery, and notifies whatever waits for it. Takes ownership of `reply`, which may be
 * NULL. */
void delivery_finish(ph_core* core, struct delivery* delivery, ph_error error, ph_message* reply);
/* Fails a delivery with `code`, or with PH_GONE if the code would wrongly imply that the message
 * was not delivered. */
void delivery_fail(ph_core* core, struct delivery* delivery, ph_error code);
/* Fails the status probes to an agent that is gone, so that searches do not wait for it. */
void status_probes_fail(ph_core* core, const struct path* peer);
/* Cancels the job, which may be NULL, and ends the deliveries of its reply and parts. */
void job_abandon(ph_core* core, struct job* job);
/* Like job_abandon(), and sends the caller a failure. `attempt`: the last attempt number of the
 * job's reply, or 0. */
void job_fail(
    ph_core* core, struct job* job, const char* text, const ph_header* headers, unsigned attempt);
/* Fails the caller's jobs that arrived before `before` and have no reply yet, since no reply would
 * reach the caller. */
void fail_jobs(ph_core* core, struct sender* caller, uint64_t before, ph_error cause);
/* Sends failures for the replies that were abandoned while the caller was absent. Call it when the
 * caller pings, which shows that it may still wait for those replies. */
void fail_given_up(ph_core* core, const ph_id* caller);
/* Ends all deliveries with PH_CLOSED. */
void deliveries_end(ph_core* core);

/* --- callers.c --- */

/* The longest gap between frames from a live peer that gets no ACKs and therefore backs off. */
enum { STOPPED_BUT_HEARD_MS = 2500 };

void callers_open(struct callers* all);
/* Whether the caller's frames still arrive although routers report it as gone. They may not have
 * learned of its new process yet. */
bool caller_outlives_errors(const ph_core* core, const struct path* caller);
void caller_restarted(ph_core* core, struct sender* caller);
/* Fails unread replies until `weight` more bytes fit in REPLY_BYTES_MAX. False: they do not fit. */
bool replies_make_room(ph_core* core, size_t weight);
uint64_t callers_due(ph_core* core);

/* --- moving.c --- */
/* Sends the picked messages anew: to the agent `gone` again if `same` is set, or else to their
 * capabilities. Messages that cannot be retried fail with `code`. If a message is in a sequence,
 * all open messages of that sequence must be picked, in order. */
void deliveries_move(
    ph_core* core, struct link* picked, struct path* gone, ph_error code, bool same);
/* Sends an accepted request and the later requests of its conversation anew, because their provider
 * has said that it will not start them. */
void request_take_back(ph_core* core, struct delivery* request, struct path* peer);

/* --- unreachable.c --- */
/* A conversation leaves a provider that is unreachable for this long: the default lease. */
enum { UNREACHABLE_MS = 30000 };

/* Moves messages and conversations away from an agent that routers cannot reach, where that is
 * safe. The agent may still be alive. */
void unreachable_leave(ph_core* core, struct path* peer);
/* Handles the result of the query that unreachable_leave() has started. */
void unreachable_listed(ph_core* core,
                        const ph_id* provider,
                        const ph_id* capability,
                        const struct listing* listing);

/* --- timing.c --- */
enum { STALL_MS = 500 }; /* a timer this late shows that the process has stalled */

/* Whether this process has just stalled, so that its paths have counted too few expired RTOs. */
static inline bool has_stalled(const ph_core* core) {
    return core->now > add_saturating(core->deliveries.due_at, STALL_MS * MS) ||
           core->now < core->deliveries.stalled_until;
}

uint64_t deliveries_due(ph_core* core);
void deliveries_close(ph_core* core);

/* --- closing_pings.c --- */

/* Pings the callers that may have sent a request to this provider's id. */
void closing_pings_send(ph_core* core);
bool closing_pings_are_pending(const ph_core* core);
/* Handles a closing ping at the caller. False: it must not be acknowledged yet. */
bool closing_ping_accept(struct path* provider, uint64_t now);
