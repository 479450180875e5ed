/* SPDX-License-Identifier: BSD-3-Clause */
/* What the core and its hosts need of the files that have the program's calls. */
#pragma once

#include "protocol/state/core.h"

/* --- query.c --- */
/* False: the frame answers no query. */
bool query_answer(ph_core* core, const struct frame* frame, uint64_t now);
void query_forget(ph_core* core, uint64_t ticket);
/* With the time NEVER it ends all, since the agent is closed. */
uint64_t queries_due(ph_core* core, uint64_t now);

/* --- offers.c --- */
/* As ph_core_withdraw(), but it holds at once, and also if the router refuses the register. */
ph_error core_withdraw_for_good(ph_core* core, const char* capability, uint64_t now);

/* --- datagrams.c --- */
/* False: the frame is no datagram, or the program takes none. */
bool datagrams_frame(ph_core* core, const struct frame* frame);
void datagrams_error(ph_core* core, const struct frame* error, uint64_t now);

/* --- send.c --- */
/* Sends the packs that are due; with the time NEVER all. */
uint64_t packs_due(ph_core* core, uint64_t until, uint64_t now);
/* So that a message in a frame of its own does not overtake them. */
void packs_send_to(ph_core* core, const ph_id* agent, uint64_t now);

/* --- request.c --- */
/* What is wrong with a request before it is sent. */
ph_error request_error(const ph_address* to, size_t bytes, const ph_context* context);
/* Tells the providers of all open requests that nobody will wait for the answers. */
void requests_cancel(ph_core* core, uint64_t now);
