/* SPDX-License-Identifier: BSD-3-Clause */
/* Finds the offer (a registered capability name or pattern) in whose statistics a request is
 * counted. Also records the end of requests that get no reply. */
#include <stdlib.h>

#include "protocol/common/common.h"
#include "protocol/stats/stats.h"

enum {
    CACHE_ENTRIES = 128,
    /* Counters are kept for this many offers beyond the current ones, so that withdrawn offers can
     * still be reported. At the limit, requests for an offer without counters are not counted. */
    PREVIOUS_OFFERS_MAX = 512,
};

struct cached_offer {
    ph_id capability;
    struct offer_stats* stats;
};

/* The offer that covers the capability `name`, or NULL. An offer of the exact name takes precedence
 * over the first matching pattern. */
static const struct offer* best_match(const struct offer_list* list, const char* name) {
    const struct offer* match = NULL;
    for (size_t i = 0; i < list->count; ++i) {
        const struct offer* const offer = &list->each[i];
        if (!offer->pattern && strcmp(offer->name, name) == 0) {
            return offer;
        }
        if (offer->pattern && match == NULL && pattern_matches(offer->name, name)) {
            match = offer;
        }
    }
    return match;
}

static const struct offer* offer_for(const struct offers* offers, const char* name) {
    if (offers->wanted.count == 1 && offers->withdrawn.count == 0) {
        return offers->wanted.each;
    }
    const struct offer* const offer = best_match(&offers->wanted, name);
    return offer != NULL ? offer : best_match(&offers->withdrawn, name);
}

static struct offer_stats* find_or_add(ph_core* core, const struct offer* offer) {
    struct stats* const all = &core->stats;
    for (struct link* at = all->offers.next; at != &all->offers; at = at->next) {
        struct offer_stats* const each = CONTAINER_OF(at, struct offer_stats, link);
        if (strcmp(each->name, offer->name) == 0) {
            return each;
        }
    }
    if (all->offer_count >= core->offers.wanted.count + PREVIOUS_OFFERS_MAX) {
        return NULL;
    }
    const size_t name_bytes = strlen(offer->name) + 1;
    struct offer_stats* const added = calloc(1, sizeof *added + name_bytes);
    if (added != NULL) {
        added->is_pattern = offer->pattern;
        memcpy(added->name, offer->name, name_bytes);
        list_append(&all->offers, &added->link);
        ++all->offer_count;
    }
    return added;
}

static struct offer_stats* look_up(ph_core* core, const ph_id* capability, const char* name) {
    struct stats* const all = &core->stats;
    if (all->cache == NULL && (all->cache = calloc(CACHE_ENTRIES, sizeof *all->cache)) == NULL) {
        return NULL;
    }
    struct cached_offer* const cached = &all->cache[capability->bytes[0] % CACHE_ENTRIES];
    if (cached->stats == NULL || !same_id(&cached->capability, capability)) {
        const struct offer* const offer = offer_for(&core->offers, name);
        cached->capability = *capability;
        cached->stats = offer != NULL ? find_or_add(core, offer) : NULL;
    }
    return cached->stats;
}

void stats_add_request(ph_core* core, const ph_message* request) {
    struct block* const block = block_of(request);
    /* True for the first request of a batch. The others reuse its offer, since a batch is for one
     * capability. */
    const bool is_first = block->requests == NULL;
    if (is_first && block->capability[0] != 0) {
        block->stats = look_up(core, &request->to, block->capability);
    }
    if (block->stats == NULL) {
        return;
    }
    ++block->stats->gauges.queued;
    if (block->job != NULL) {
        block->job->count.offer = block->stats;
    } else {
        ++core->stats.jobless;
    }
}

void stats_clear_cache(struct stats* stats) {
    free(stats->cache);
    stats->cache = NULL;
}

void stats_remove_offer(struct stats* stats, struct offer_stats* offer) {
    stats_clear_cache(stats);
    list_remove(&offer->link);
    --stats->offer_count;
    free(offer);
}

void stats_end_abandoned(ph_core* core) {
    const struct link* const jobs = &core->arrivals.jobs_by_age;
    for (struct link* at = jobs->next; at != jobs; at = at->next) {
        struct job* const job = CONTAINER_OF(at, struct job, by_age);
        if (job->count.offer == NULL) {
            continue;
        }
        if (!is_wanted(job, core->now)) {
            count_overdue(core, job);
        } else if (job_is_dropped(core, job) && unfinished_work(core) == 0) {
            /* The application has dropped the request without a reply. A request without the
             * EXTENDED flag has no deadline that would end it, so count it as failed now. */
            count_end(job, true, core->now);
        }
    }
}

void stats_fail_running(ph_core* core) {
    const struct link* const jobs = &core->arrivals.jobs_by_age;
    for (struct link* at = jobs->next; at != jobs; at = at->next) {
        struct job* const job = CONTAINER_OF(at, struct job, by_age);
        if (job->count.is_running) {
            count_end(job, true, core->now);
        }
    }
}
