/* SPDX-License-Identifier: BSD-3-Clause */
/* Request counts for each offer, and their reports. common/job_counts.c updates the counts. */
#pragma once

#include "protocol/state/core.h"

enum { TLV_STATS_TOKEN = 56, TLV_OFFER_STATS, TLV_ABANDONED_REQUESTS = 59 };

/* --- offer_stats.c --- */

/* Counts a new request as queued, if it is for an offer. */
void stats_add_request(ph_core* core, const ph_message* request);
void stats_clear_cache(struct stats* stats);
void stats_remove_offer(struct stats* stats, struct offer_stats* offer);
/* Completes the running requests whose replies nobody expects any more. */
void stats_end_abandoned(ph_core* core);
/* Completes all running requests as failed, because the agent is closing. */
void stats_fail_running(ph_core* core);

/* --- stats_reports.c --- */

void stats_open(struct stats* stats);
void stats_close(struct stats* stats);
/* Takes the stats token from the router's `ack` for the first frame of a registration. */
void stats_take_token(ph_core* core, const struct frame* router_ack);
/* Processes a router's response to a stats report. False if the frame is about something else. */
bool stats_take_response(ph_core* core, const struct frame* frame);
uint64_t stats_due(ph_core* core);
/* Sends the final report. Returns when to call it again, or 0 if the agent may deregister. */
uint64_t stats_finish(ph_core* core);
/* Sends the remaining counts and all unacknowledged reports, just before a deregister. */
void stats_flush(ph_core* core);
