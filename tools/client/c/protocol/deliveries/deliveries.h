/* SPDX-License-Identifier: BSD-3-Clause */
/* The life of acknowledged messages, requests and answers. */
#pragma once

#include "protocol/state/core.h"

/* --- binding.c --- */
void join_path(struct delivery* delivery, struct path* path);
/* Begins to send it to an agent; NULL: to its capability. A batch must fit that agent. */
void delivery_send(ph_core* core, struct delivery* delivery, const ph_id* receiver);
/* The same for a request whose provider is expected to have a free slot. That provider may decline
 * it, and then the router selects another. */
void request_send_to_slot(ph_core* core, struct delivery* request, const ph_id* provider);
/* Takes over the probe. False: no memory. */
bool probe_start(ph_core* core, struct delivery* probe);
/* Starts a ROLE_DISCOVERY_PROBE and takes it over. The message waits for it. */
void delivery_await(ph_core* core, struct delivery* delivery, struct delivery* discovery_probe);
void status_probes_end(ph_core* core, struct link* status_probes);
void search_history_end(ph_core* core, struct delivery* delivery);
/* Also ends its probes. */
void search_end(ph_core* core, struct search* search);
/* Its frames stay in flight. */
void leave_path(ph_core* core, struct delivery* delivery);
/* Takes it off its path, and ends the probes that it waits for. */
void delivery_unbind(ph_core* core, struct delivery* delivery);
/* Ends it, and tells nobody. delivery_finish() also does what follows from the end. */
void delivery_close(ph_core* core, struct delivery* delivery, bool arrived);

/* --- providers.c --- */
/* The rest of its conversation goes to this provider, too. */
void keep_provider(const struct delivery* delivery, const struct path* peer);
/* Its frames go to this provider from now on. */
void delivery_bind(ph_core* core, struct delivery* delivery, struct path* peer);
/* Takes it off its path, so that it can be sent anew. */
void delivery_reset(ph_core* core, struct delivery* delivery);
/* Holds back a queued message until a probe has found a live provider for it. */
void provider_select(ph_core* core, struct delivery* delivery);
/* Pings the provider after a while; and on, while it has requests in hand. */
void provider_watch(ph_core* core, struct path* peer);
void provider_watch_due(ph_core* core, struct path* peer);
/* A router's error tells if the agent is gone, and its report if it has restarted. */
void provider_ping(ph_core* core, struct path* peer);
/* The same for an agent whose requests this one has. Access rules treat it as a reply. */
void caller_ping(ph_core* core, struct path* peer);
/* Has a receiver drop the fragments of a message that it will not get. NULL: the provider of its
 * conversation. */
void release_fragments(ph_core* core, const struct delivery* delivery, const ph_id* agent);

/* --- last_retries.c --- */
/* Whether the request has no further retry, and its capability's providers have queues. */
bool last_retry_must_wait(const ph_core* core, const struct delivery* request);
/* Call it after delivery_reset(). The request's timer ends the wait. */
void last_retry_wait(ph_core* core, struct delivery* request);
/* Ends the wait. NULL: the router selects the provider. */
void last_retry_send(ph_core* core, struct delivery* request, const ph_id* provider);
/* Sends the requests that must fail if their capability has no provider. */
void last_retries_give_up(ph_core* core, struct pool* pool);

/* --- batch_cutting.c --- */
enum { ALONE_MS = 10000 }; /* without packs, after a provider or a policy has taken none */

bool takes_batches(const struct path* peer);
/* Whether a batch for the agent may carry this context. Releases before 1.4.0 can lose it. */
bool keeps_batch_trace(const struct path* peer, const struct trace* trace);
void pause_batches(struct path* capability, uint64_t time, uint64_t now);
/* The payload of a pack on this path. */
size_t batch_room(const ph_core* core,
                  const struct path* path,
                  const ph_address* to,
                  const struct trace* trace);
/* Called before a batch is sent to a provider; NULL: to the capability. True: it has ended, and
 * its pieces have taken its place. */
bool batch_group_cut(ph_core* core, struct delivery* batch, const ph_id* receiver);
/* Ends the batch, and sends each message alone: to a provider, or else to the capability. */
void batch_group_send_singly(ph_core* core, struct delivery* batch, const ph_id* receiver);
/* Returns the followers of a lead, or the lead of followers. NULL: it has none. */
struct delivery* batch_group_separate(struct delivery* delivery);
/* Releases the messages that wait for a silent lead. */
void leads_due(ph_core* core);

/* --- sequences.c --- */
/* Like delivery_send(), but it cuts a batch first. */
void delivery_dispatch(ph_core* core, struct delivery* delivery, const ph_id* receiver);
/* A policy redirects the message, so its followers need another lead. */
void batch_group_dismiss_lead(ph_core* core, struct delivery* lead);
/* Takes over the delivery. False: no memory. */
bool delivery_start(ph_core* core, struct delivery* delivery);
/* Whether its provider is gone, and holds no request that the next message would overtake. */
bool sequence_may_leave(const struct sequence* sequence, const struct path* provider);
/* Sends the messages whose turn it is. */
void sequence_advance(ph_core* core, struct sequence* sequence);
void leave_sequence(ph_core* core, struct delivery* delivery, bool arrived);
/* Takes it out of its conversation's order. */
void sequence_detach(ph_core* core, struct delivery* delivery);
/* Whether it may leave a silent provider now. The turns of a conversation do so one at a time. */
bool sequence_may_depart(const struct delivery* request);
void sequence_depart(ph_core* core, struct delivery* request);
/* Another provider has the request, or it has ended. */
void sequence_end_departure(ph_core* core, struct delivery* request);
/* Its provider has reported it, and will answer. */
void mark_accepted(ph_core* core, struct delivery* request);

/* --- batch_groups.c --- */
/* False: the message goes alone. */
bool batch_group_add(ph_core* core, struct outgoing* message);
void batch_groups_send_to(ph_core* core, const ph_id* capability);
/* Starts the batches that are due by `until`. Returns when to call it next. */
uint64_t batch_groups_due(ph_core* core, uint64_t until);

/* --- replies.c --- */
/* Takes over the answer. If that is NULL, there was no memory for it. Without a `job`, the answer
 * keeps its own deadline, if it has one. */
ph_error reply_delivery_start(ph_core* core,
                              const struct key* request,
                              struct job* job,
                              struct delivery* reply);

/* --- suspects.c --- */
enum { PROBE_WINDOW = 32 }; /* a search with more providers to ask paces its probes */

enum { LISTING_MS = 2000 }; /* the timeout of a query for providers */

/* Notes the providers while a message gets no report. One that has begun it may stand still until
 * its lease ends, and then an older or restarted router does not list it. */
void search_note(ph_core* core, struct delivery* delivery);
/* The list exceeds one page. The router's record of former providers stands in for it. */
void search_skip_note(ph_core* core, const ph_address* to);
/* The result of search_note(). */
void search_noted(ph_core* core, const ph_id* capability, const struct listing* listing);
/* Finds the message's inquiry, or starts one. NULL: no memory. */
struct search_history* search_history_of(ph_core* core, struct delivery* delivery);
/* False: the provider has said that it does not have the message, or that it deregisters. */
bool is_suspect(ph_core* core, const struct delivery* delivery, const ph_id* provider);
/* The receiver of a ROLE_STATUS_PROBE does not have the message. */
void suspect_clear(ph_core* core, const struct delivery* status_probe);
/* Iterates over the providers that may have the message and are no longer listed. `*at` starts at
 * 0. NULL: there are no more. */
const ph_id* next_vanished(ph_core* core,
                           const struct delivery* delivery,
                           const struct listing* listing,
                           size_t* at);

/* --- departures.c --- */
/* Whether this provider may hold a message or request, and the router can tell if it is gone. */
bool departure_matters(const ph_core* core, const struct path* peer);
/* Queries the router, if that matters and is due. */
void departure_ask(ph_core* core, struct path* peer);
void departure_told(ph_core* core, struct path* peer, const struct frame* reply);
/* PEER_MAY_RUN until the router has said otherwise. */
enum departure_verdict departure_of(const ph_core* core, const struct path* peer);

/* --- search.c --- */
/* `candidate` gets the message if no other provider has it; it may be NULL. `offered`: for how long
 * it has been a provider. */
void search_start(ph_core* core,
                  struct delivery* delivery,
                  const ph_id* candidate,
                  uint64_t offered);
/* Finds another provider than the silent one. */
void search_replacement(ph_core* core, struct delivery* request);
/* A probe has ended: its provider has not seen the message, or is gone. */
void search_probe_responded(ph_core* core, struct delivery* probe, ph_error error);
/* Starts the queries that searches wait for. */
void searches_due(ph_core* core);
/* The provider list of these searches exceeds one page. Those that can get a shorter one, or have
 * tried to, leave the query. */
void searches_meet_long_list(ph_core* core, struct link* searches);
void paced_probes_send(ph_core* core);
uint64_t paced_probes_due(const ph_core* core);
/* A query has ended. */
void searches_listed(ph_core* core, struct link* searches, const struct listing* listing);

/* --- ending.c --- */
/* Takes over the answer, which may be NULL. */
void delivery_finish(ph_core* core, struct delivery* delivery, ph_error error, ph_message* reply);
/* Ends a message that cannot arrive any more, with the code or PH_GONE. */
void delivery_fail(ph_core* core, struct delivery* delivery, ph_error code);
/* The agent is gone, so searches need not wait for its response. */
void status_probes_fail(ph_core* core, const struct path* peer);
/* Cancels the job, which may be NULL, and ends what is on its way for it. */
void job_abandon(ph_core* core, struct job* job);
/* The same, and its caller gets a failure. `attempt`: the last one of its answer, or 0. */
void job_fail(
    ph_core* core, struct job* job, const char* text, const ph_header* headers, unsigned attempt);
/* Fails a caller's unanswered jobs that have come before a time, since no answer would arrive. */
void fail_jobs(ph_core* core, struct sender* caller, uint64_t before, ph_error cause);
/* The caller pings, so it may still wait for answers that were given up while it was away. */
void fail_given_up(ph_core* core, const ph_id* caller);
/* Ends all, since the agent is closed. */
void deliveries_end(ph_core* core);

/* --- callers.c --- */

/* The longest silence of a live peer that gets no ACKs, and therefore backs off. */
enum { STOPPED_BUT_HEARD_MS = 2500 };

void callers_open(struct callers* all);
/* Routers report the caller as gone, but its frames still arrive: they may not have learned of its
 * new process yet. */
bool caller_outlives_errors(const ph_core* core, const struct path* caller);
void caller_restarted(ph_core* core, struct sender* caller);
/* Ends unread answers until this weight fits. False: it does not. */
bool replies_make_room(ph_core* core, size_t weight);
uint64_t callers_due(ph_core* core);

/* --- moving.c --- */
/* Sends the picked messages anew: to the same agent, or else to their capabilities. With a message
 * of a sequence, all its open ones must be picked, in their order. */
void deliveries_move(
    ph_core* core, struct link* picked, struct path* gone, ph_error code, bool same);
/* The provider will start neither this accepted request nor the later ones of its conversation. */
void request_take_back(ph_core* core, struct delivery* request, struct path* peer);

/* --- unreachable.c --- */
enum { UNREACHABLE_MS = 30000 }; /* then a conversation leaves its provider; the default lease */

/* Routers cannot reach the agent, and do not know whether it is gone. */
void unreachable_leave(ph_core* core, struct path* peer);
/* Takes the result of the query that unreachable_leave() has started. */
void unreachable_listed(ph_core* core,
                        const ph_id* provider,
                        const ph_id* capability,
                        const struct listing* listing);

/* --- timing.c --- */
enum { STALL_MS = 500 }; /* by which a timer is late if the process stood still */

/* Whether this process has just stood still, and so has counted no timeouts. */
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
/* Handles such a ping at the caller. Returns false if it must not be acknowledged yet. */
bool closing_ping_accept(struct path* provider, uint64_t now);
