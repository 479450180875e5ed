/* SPDX-License-Identifier: BSD-3-Clause */
/* Request statistics for each offered capability or pattern, and their reports to the router.
 * common/job_counts.c updates the counts. */
#pragma once

#include "protocol/state/core.h"

enum { TLV_STATS_TOKEN = 56, TLV_OFFER_STATS, TLV_ABANDONED_REQUESTS = 59 };

/* --- offer_stats.c --- */

/* Counts a new request as queued, if it is for a capability that the agent offers or has
 * withdrawn. */
void stats_add_request(ph_core* core, const ph_message* request);
void stats_clear_cache(struct stats* stats);
void stats_remove_offer(struct stats* stats, struct offer_stats* offer);
/* Counts running requests as completed if their callers have stopped waiting, or the application
 * has dropped them. */
void stats_end_abandoned(ph_core* core);
/* Counts all running requests as failed, because the agent is closing. */
void stats_fail_running(ph_core* core);

/* --- stats_reports.c --- */

void stats_open(struct stats* stats);
void stats_close(struct stats* stats);
/* Reads the stats token from the router's `ack` frame for a registration or a report. Each report
 * must carry this token; without one, the router accepts no reports. */
void stats_take_token(ph_core* core, const struct frame* router_ack);
/* Processes a router's response to a stats report. False if the frame is about something else. */
bool stats_take_response(ph_core* core, const struct frame* frame);
uint64_t stats_due(ph_core* core);
/* Sends or retransmits the final stats reports while the agent closes. Returns when to call it
 * again, or 0 if the agent may deregister. */
uint64_t stats_finish(ph_core* core);
/* Sends the remaining counts and all unacknowledged reports, just before a deregister. */
void stats_flush(ph_core* core);
