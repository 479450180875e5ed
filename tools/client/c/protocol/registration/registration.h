/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent's registration at a router, and its offers. */
#pragma once

#include "protocol/state/core.h"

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
/* Whether one of them is the name, or a pattern that matches it. */
bool offers_cover(const struct offer_list* list, const char* name);
/* Does nothing if the list has no offer with this name. */
void offers_remove(struct offer_list* list, const char* name);
/* Moves a wanted offer to the withdrawn ones. False: no memory. */
bool offers_withdraw(struct offers* offers, const struct offer* offer);
/* Adds the offer, or replaces the one with its name. False: no memory. */
bool offers_put(struct offers* offers, const struct offer* offer);
size_t offer_tlv_bytes(const struct offer* offer);
uint8_t* write_offer(const struct offer* offer, uint8_t* at);
/* The TLVs of a register before its offers: name, lease, state and session. */
uint8_t* write_settings(const ph_core* core, uint8_t* at);
/* Writes the load as a TLV, if the agent has offers. */
uint8_t* write_load(const ph_core* core, uint8_t* at);
/* For how long the router has had the agent's offers without a change. */
uint64_t offered_time(const ph_core* core, uint64_t now);
/* Tells the program how its changes went. After an error they are undone. */
void offers_answered(ph_core* core, ph_error error);
/* The name of the capability that a frame is for; empty if there is none. NULL: only a pattern can
 * cover it, and the sender must say the name; or it names one that the agent does not offer. */
const char* offers_name_of(ph_core* core, const struct frame* frame);
/* Whether the router has acknowledged that the capability with this name is withdrawn. */
bool offers_withdrawn(const struct offers* offers, const char* name);
ph_id offers_id_of(const ph_core* core, const char* name);

/* --- registration.c --- */
void registration_start(ph_core* core, uint64_t now);
/* These two may end the registration. Their caller then ends all calls, and tells the program. */
void registration_answer(ph_core* core, const struct frame* frame, uint64_t now);
uint64_t registration_due(ph_core* core, uint64_t now);
/* Another endpoint claims the id. */
void registration_conflict(ph_core* core, const struct frame* frame, uint64_t now);
/* Sends a heartbeat now, if no other request is open. */
void registration_check(ph_core* core, uint64_t now);
void registration_check_routes(ph_core* core, uint64_t now);
/* Deregisters. */
void registration_end(ph_core* core, uint64_t now);
/* Waits no longer for the router's answer to that. The caller tells the program. */
void registration_abort(ph_core* core);
/* Whether the router may just have started. Newer routers say so themselves. */
bool is_unsettled(const ph_core* core, uint64_t now);
