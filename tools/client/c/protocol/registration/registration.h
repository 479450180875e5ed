/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent's registration at a router, and its offers. */
#pragma once

#include "protocol/state/core.h"

/* Whether the agent is registered at the router that it asks, so a register is only an update. */
static inline bool has_session(const struct registration* registration) {
    return registration->state == PH_REGISTERED && !registration->returning;
}

static inline bool has_pending_changes(const struct offers* offers) {
    return offers->changes.resolved != offers->changes.made;
}

/* --- refusals.c --- */
/* Gives the text of a router's error to the program. */
void tell_reason(ph_core* core, ph_error what, const struct frame* frame);
bool is_taken(const struct frame* frame);       /* another process holds the id */
bool is_holder_down(const struct frame* frame); /* at a router that is down, so it may be dead */
bool is_for_a_while(ph_error refusal);          /* it ends by itself */

/* --- offer_list.c --- */
enum { LOAD_MAX = 1000 };

/* False: one is malformed, or there is no memory. */
bool offers_open(struct offers* offers, const char* const* capabilities);
void offers_close(struct offers* offers);
struct offer* offers_find(const struct offer_list* list, const char* name);
bool offer_covers(const struct offer* offer, const char* name);
/* Whether one of them is the name, or a pattern that matches it. */
bool offers_cover(const struct offer_list* list, const char* name);
/* Does nothing if the list has no offer with this name. */
void offers_remove(struct offer_list* list, const char* name);
/* Moves a wanted offer to the withdrawn ones. False: no memory. */
bool offers_withdraw(struct offers* offers, const struct offer* offer);
bool offers_reserve(struct offer_list* list, size_t capacity);
/* Adds the offer, or replaces the one with its name. False: no memory. */
bool offers_insert(struct offer_list* list, const struct offer* offer);
/* The same for the wanted offers. */
bool offers_put(struct offers* offers, const struct offer* offer);
size_t offer_tlv_bytes(const struct offer* offer);
uint8_t* write_offer(const struct offer* offer, uint8_t* at);
/* The TLVs of a register before its offers: name, lease, state and session. */
uint8_t* write_settings(const ph_core* core, uint8_t* at);
/* Writes the load as a TLV, if the agent has offers. */
uint8_t* write_load(const ph_core* core, uint8_t* at);
/* For how long the router has had the agent's offers without a change. */
uint64_t offered_time(const ph_core* core, uint64_t now);
/* For how long the agent has subscribed to a name, at whichever routers. */
uint64_t offers_age(const struct offers* offers, const char* name, uint64_t now);
/* A router has acknowledged the first `count` offers that were sent. */
void offers_accepted(struct offers* offers, size_t count, uint64_t now);
/* The length of a TLV that announces the offers from `first` on, so that a router keeps them. */
size_t announcement_bytes(const struct offer_list* list, size_t first);
/* Announces as many of them as fit. */
uint8_t* write_announcement(const struct offer_list* list, size_t first, uint8_t* at, size_t room);
/* The name of the capability that a frame is for; empty if there is none. NULL: only a pattern can
 * cover it, and the sender must say the name; or it names one that the agent does not offer. */
const char* offers_name_of(ph_core* core, const struct frame* frame);
/* Whether the router has acknowledged that the capability with this name is withdrawn. */
bool offers_withdrawn(const struct offers* offers, const char* name);
ph_id offers_id_of(const ph_core* core, const char* name);

/* --- offer_changes.c --- */

/* Call it before changing the wanted offers. It reserves memory, so that no later step can fail. */
bool changes_prepare(struct offers* offers);
void changes_add(struct offer_changes* changes, const struct offer_change* change);
/* Makes a withdrawal final: no refusal restores the offer. */
void changes_forget_offer(ph_core* core, const char* name);
/* Withdraws the offers that cover the name, but still accepts messages for them that are addressed
 * to the agent's id. False: there was none. */
bool changes_hand_over(ph_core* core, const char* name);
/* Whether the pending changes only append offers to those that the router has. */
bool changes_only_add(const struct offers* offers);
/* Sets the offers that a registration sends. */
void changes_select(struct offers* offers);
void changes_accepted(ph_core* core);
/* False: the registration had no changes, so the router refuses the agent itself. */
bool changes_refused(ph_core* core, const struct frame* error, uint64_t now);
/* Undoes all pending changes, and reports the error. */
void changes_fail(ph_core* core, ph_error error);

/* --- heartbeat_schedule.c --- */

void schedule_open(struct heartbeat_schedule* schedule);
/* Returns when the next request leaves at the latest. */
uint64_t schedule_note_work(struct heartbeat_schedule* schedule, uint64_t now);
bool schedule_is_idle(const struct heartbeat_schedule* schedule, uint64_t now);

void schedule_renewed(struct heartbeat_schedule* schedule, uint64_t now);
bool schedule_may_have_lapsed(const struct heartbeat_schedule* schedule, uint64_t now);
/* From the ack of a register, and from that of a heartbeat. */
void schedule_take_lease(struct heartbeat_schedule* schedule, const struct frame* router_ack);
void schedule_take_interval(struct heartbeat_schedule* schedule, const struct frame* router_ack);
/* After an ack. These three return the time of the next heartbeat. */
uint64_t schedule_plan_beat(ph_core* core, bool may_idle, uint64_t now);
uint64_t schedule_next_beat(ph_core* core, uint64_t now);
/* The router has said that it shuts down. */
uint64_t schedule_plan_restart(ph_core* core, uint64_t now);

/* Of a register that the router may hold for 1.5 s, while it asks the id's holder. */
unsigned schedule_held_tries(const ph_core* core);
/* A request leaves for the `tries`-th time. Returns when its answer is overdue. */
uint64_t schedule_plan_try(ph_core* core, unsigned tries, bool held, uint64_t now);
/* After a refusal that ends by itself, and names no time. */
uint64_t schedule_plan_refused(ph_core* core, uint64_t now);
/* `held`: the router may have kept the request for a while. Returns whether the answer seems to
 * be for a retransmission, so that the earlier copies were lost. */
bool schedule_take_response(struct heartbeat_schedule* schedule, bool held, uint64_t now);

/* Whether this conflict gets a heartbeat, and whether the program is told of it. */
bool schedule_responds_to_conflict(struct heartbeat_schedule* schedule, uint64_t now);
bool schedule_tells_conflict(struct heartbeat_schedule* schedule, uint64_t now);

/* --- retry_after.c --- */

/* A longer wait would delay the notice of a dead router. */
bool is_long_wait(uint64_t at, uint64_t now);

/* False: the wait is long, and another router has named an earlier time. */
bool retry_after_take(
    struct retry_after* retry_after, unsigned router, uint64_t at, ph_error refusal, uint64_t now);
/* Whether a register to this router must wait. */
bool retry_after_holds_back(struct retry_after* retry_after, unsigned router, uint64_t now);
bool retry_after_asks_others(struct retry_after* retry_after, uint64_t now);
/* This router is silent. If it starts anew, its time means nothing. */
void retry_after_cancel(struct retry_after* retry_after, unsigned router);
/* When the router wants to be asked again. 0: its answer names no time. */
uint64_t retry_at_of(ph_core* core, const struct frame* frame, uint64_t now);

/* --- reachability.c --- */
/* Call it before the ACK changes the registration. `asked`: the type that it acknowledges. */
void reachability_take_router_ack(ph_core* core,
                                  const struct frame* router_ack,
                                  uint8_t asked,
                                  uint64_t now);
/* False: the error is not an outage notice. */
bool reachability_take_notice(ph_core* core, const struct frame* error, uint64_t now);
uint64_t reachability_due(ph_core* core, uint64_t now);

/* --- slow_link.c --- */

/* For the ACK of a heartbeat: whether the agent's own traffic overflows a queue on its way. */
bool slow_link_explains_loss(struct registration* registration, uint64_t now);
/* When the overdue heartbeat is sent again between its regular retries, or NEVER. */
uint64_t slow_link_copy_at(const struct registration* registration, uint64_t now);
/* A request of a registered agent is overdue. Returns whether its router may only be slow. */
bool slow_link_suspect(ph_core* core, uint64_t now);
/* Whether no message has come since that request. False if none is overdue. */
bool slow_link_is_silent(const struct registration* registration);
/* Whether a new source port would interrupt a transfer that is probably still running. */
bool slow_link_needs_port(const struct registration* registration, uint64_t now);
/* If the frame acknowledges the overdue heartbeat, cancels the failover and reopens that request.
 */
bool slow_link_take_router_ack(struct registration* registration, const struct frame* frame);

/* --- router_checks.c --- */

enum { TLV_CONDITION = 49 };

/* After the ack of a heartbeat. `urgent`: the router knows of a better one. Returns the router to
 * ask, or the agent's own one. */
unsigned router_check_choose(ph_core* core, enum condition condition, bool urgent, uint64_t now);
/* For the answer of the router that was asked. */
bool router_check_is_better(const struct router_checks* router_checks, enum condition condition);
/* For the answer to a hello: whether a queue has drained since the first one. The loss at the
 * agent's router may then have come from congestion that is over. */
bool router_check_see_queue_drain(struct registration* registration, uint64_t now);
/* Counts that answer. False: the router must answer another hello. */
bool router_check_take_hello(struct registration* registration, uint64_t now);
/* A heartbeat was answered after `lost` of its copies were not. */
void router_check_note_heartbeat(struct registration* registration, unsigned lost, uint64_t now);
/* When the loss measurement needs the next heartbeat; NEVER: none is running. */
uint64_t router_check_next_sample(const struct router_checks* router_checks, uint64_t now);
/* The agent has registered at another router. `returned`: at one before the last. */
void router_check_moved(struct router_checks* router_checks, bool returned, uint64_t now);
/* A router that seemed better has not taken the agent. */
void router_check_failed(struct router_checks* router_checks, uint64_t now);
/* A router that was asked has named a time. The next round begins then. */
void router_check_postpone(struct router_checks* router_checks, unsigned router, uint64_t at);
enum condition condition_in(const struct frame* frame, enum condition otherwise);

/* --- queries.c --- */

enum { TLV_PROVIDER = 38, TLV_CURSOR, TLV_FLAGS, PROVIDER_BYTES = 24, PROVIDERS_MAX = 100000 };

enum { TLV_ABOUT = 15, TLV_TENANT, TLV_SINCE = 48, TLV_DEPARTURE = 53, TLV_FORMERS };

enum { QUERY_WAIT_FIRST = 250000, QUERY_WAIT_MAX = 1000000 }; /* microseconds, for a reply */

/* Only the program's queries have tickets. They are of the first two kinds. */
enum purpose {
    FOR_PROVIDERS,
    FOR_TENANT /* of the agent `to` */,
    FOR_SEARCHES,
    FOR_RECHECKS,
    FOR_NOTE,
    FOR_DEPARTURE /* of the agent `to` */,
    FOR_UNREACHABLE,
    FOR_HANDOVER,
    FOR_FEED
};

struct query {
    struct query* next;
    enum purpose purpose;
    ph_address to;
    ph_id unreachable; /* the provider that FOR_UNREACHABLE is about */
    uint64_t ticket, conversation;
    uint32_t cursor; /* also the message id, so that a page is taken once */
    uint64_t deadline, again_at, wait;
    ph_provider* providers;
    size_t count;
    uint8_t flags;
    uint64_t since;       /* providers whose router was out of use before are left out */
    struct link searches; /* that wait for it */
    unsigned candidates;  /* at most this many of them name their candidate in it */
    bool unsettled;       /* the list may be incomplete */
    bool incomplete;      /* an unsettled page lacked the flag COMPLETE */
    bool lacks_departed;  /* as in struct listing */
    bool is_narrowed;     /* as in struct listing */
    bool asked_again;     /* after the router had no provider */
    bool small;           /* its pages */
    /* For a feed. Only routers of earlier releases use `cursor` for it. */
    uint32_t feed_id, pages;
    size_t first_page_bytes; /* 0: as many as the others */
    ph_id after;
    struct subscriber* subscribers;
};

static inline uint64_t query_message_id(const struct query* query) {
    return (uint64_t)query->pages << 32 | query->cursor;
}

/* It is sent by the next queries_due(). NULL: no memory. */
struct query* query_new(ph_core* core,
                        enum purpose purpose,
                        const ph_address* to,
                        uint64_t deadline);
/* Asks for its next page, and repeats that after `wait`. */
void query_send(ph_core* core, struct query* query, uint64_t wait, uint64_t now);
/* The list of the searches that wait for a query with these flags, which has not been sent yet.
 * It lists the providers that could be reached `since`. NULL: one is running, or there is no
 * memory. */
struct link* query_for_searches(
    ph_core* core, const ph_address* to, uint8_t flags, uint64_t since, uint64_t deadline);

/* --- registration.c --- */
void registration_start(ph_core* core, uint64_t now);
/* These two may end the registration. Their caller then ends all calls, and tells the program. */
void registration_take_response(ph_core* core, const struct frame* frame, uint64_t now);
uint64_t registration_due(ph_core* core, uint64_t now);
/* Another endpoint claims the id. */
void registration_conflict(ph_core* core, const struct frame* frame, uint64_t now);
/* Sends a heartbeat now, if no other request is open. */
void registration_check(ph_core* core, uint64_t now);
void registration_check_routes(ph_core* core, uint64_t now);
/* The host has a new connection to the gate before this router. */
void registration_connected(ph_core* core, unsigned router, uint64_t now);
/* It has got none. A refusal counts like that of a router. */
void registration_no_connection(ph_core* core, unsigned router, bool is_refusal, uint64_t now);
/* Deregisters. */
void registration_end(ph_core* core, uint64_t now);
/* Waits no longer for the router's answer to that. The caller tells the program. */
void registration_abort(ph_core* core);
/* Whether a router's error or provider list may leave out agents that are alive. */
bool may_lack_agents(const ph_core* core, const struct frame* response);
