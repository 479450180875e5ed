/* SPDX-License-Identifier: BSD-3-Clause */
/* Maintains the lists of offers, writes the TLVs of registers and heartbeats, and finds the offer
 * that a received frame is for. */
#include <stdlib.h>

#include "protocol/common/common.h"
#include "protocol/registration/registration.h"
#include "protocol/stats/stats.h"

enum { TLV_AGENT_NAME = 32, TLV_LOAD = 35, TLV_OFFER, TLV_PATTERN, TLV_SESSION = 41, GLOB = 0 };

/* The size of the cache that maps capability ids to names, which is needed to match frames against
 * pattern offers. After an eviction, the sender is asked for the name again. */
enum { ASKED_NAMES = 1024 };

enum { TLV_ANNOUNCED = 71, ANNOUNCED_MAX = 63 };

/* It marks the preceding offer. A router that skips it sees the least preferred provider. */
enum { TLV_SUBSCRIPTION = 76, SUBSCRIPTION_PRIORITY = 0, SUBSCRIPTION_WEIGHT = 1 };

enum { WITHDRAWN_MAX = 256 };

struct asked_name {
    ph_id id;
    char name[NAME_MAX_BYTES + 1];
};

struct offer* offers_find(const struct offer_list* list, const char* name) {
    for (size_t i = 0; i < list->count; ++i) {
        if (strcmp(list->each[i].name, name) == 0) {
            return &list->each[i];
        }
    }
    return NULL;
}

bool offer_covers(const struct offer* offer, const char* name) {
    return offer->pattern ? pattern_matches(offer->name, name) : strcmp(offer->name, name) == 0;
}

bool offers_cover(const struct offer_list* list, const char* name) {
    for (size_t i = 0; i < list->count; ++i) {
        if (offer_covers(&list->each[i], name)) {
            return true;
        }
    }
    return false;
}

bool offers_serve(const struct offer_list* list, const char* name) {
    for (size_t i = 0; i < list->count; ++i) {
        if (list->each[i].serves && offer_covers(&list->each[i], name)) {
            return true;
        }
    }
    return false;
}

bool offers_reserve(struct offer_list* list, size_t capacity) {
    if (capacity > list->capacity) {
        struct offer* const grown = realloc(list->each, capacity * sizeof *grown);
        if (grown == NULL) {
            return false;
        }
        list->each = grown;
        list->capacity = capacity;
    }
    return true;
}

bool offers_insert(struct offer_list* list, const struct offer* offer) {
    struct offer* place = offers_find(list, offer->name);
    const uint64_t accepted_at = place != NULL ? place->accepted_at : 0;
    if (place == NULL) {
        if (!offers_reserve(list, list->count + 1)) {
            return false;
        }
        place = &list->each[list->count++];
    }
    *place = *offer;
    place->accepted_at = accepted_at;
    return true;
}

bool offers_put(struct offers* offers, struct offer* offer) {
    const struct offer* const held = offers_find(&offers->wanted, offer->name);
    if (held != NULL) {
        const bool subscribes = offer->subscribes || held->subscribes;
        *offer = offer->serves ? *offer : *held;
        offer->subscribes = subscribes;
    }
    offers->has_subscribed |= offer->subscribes;
    if (offer->pattern && offers->asked == NULL) {
        offers->asked = calloc(ASKED_NAMES, sizeof *offers->asked);
        if (offers->asked == NULL) {
            return false;
        }
    }
    return offers_insert(&offers->wanted, offer);
}

void offers_remove(struct offer_list* list, const char* name) {
    struct offer* const found = offers_find(list, name);
    if (found != NULL) {
        --list->count;
        memmove(found, found + 1, (size_t)(list->each + list->count - found) * sizeof *found);
    }
}

bool offers_withdraw(struct offers* offers, const struct offer* offer) {
    if (offers->withdrawn.count == WITHDRAWN_MAX) {
        offers_remove(&offers->withdrawn, offers->withdrawn.each->name);
    }
    if (!offers_insert(&offers->withdrawn, offer)) {
        return false;
    }
    offers_remove(&offers->wanted, offer->name);
    return true;
}

bool offers_open(struct offers* offers, const char* const* capabilities) {
    offers->requests = malloc(sizeof *offers->requests);
    if (offers->requests == NULL) {
        return false;
    }
    atomic_init(&offers->requests->holders, 1);
    for (const char* const* at = capabilities; at != NULL && *at != NULL; ++at) {
        struct offer offer;
        if (!offer_or_subscription_from_text(&offer, *at) || !offers_put(offers, &offer)) {
            return false;
        }
    }
    return offers_reserve(&offers->sent, offers->wanted.count);
}

void offers_close(struct offers* offers) {
    free(offers->wanted.each);
    free(offers->sent.each);
    free(offers->changes.log);
    free(offers->accepted.each);
    free(offers->withdrawn.each);
    free(offers->handed_over.each);
    free(offers->asked);
    request_count_release(offers->requests);
}

uint64_t offered_time(const ph_core* core, uint64_t now) {
    const struct registration* const r = &core->registration;
    const bool changing = r->state != PH_REGISTERED || r->returning || r->retry_after.waits ||
                          r->asked == TYPE_REGISTER || r->asked == TYPE_DEREGISTER;
    return changing ? 0 : now - r->registered_at;
}

uint64_t offers_age(const struct offers* offers, const char* name, uint64_t now) {
    uint64_t since = now;
    for (size_t i = 0; i < offers->wanted.count; ++i) {
        const struct offer* const offer = &offers->wanted.each[i];
        if (offer->accepted_at != 0 && offer->accepted_at < since && offer_covers(offer, name)) {
            since = offer->accepted_at;
        }
    }
    return now - since;
}

static void mark_accepted(struct offer* offer, uint64_t now) {
    if (offer != NULL) {
        offer->accepted_at = offer->accepted_at != 0 ? offer->accepted_at : max_u64(now, 1);
    }
}

void offers_accepted(struct offers* offers, size_t count, uint64_t now) {
    for (size_t i = 0; i < count; ++i) {
        mark_accepted(&offers->sent.each[i], now);
        mark_accepted(offers_find(&offers->wanted, offers->sent.each[i].name), now);
    }
}

/* --- TLVs --- */

size_t announcement_bytes(const struct offer_list* list, size_t first) {
    return first < list->count ? 2 + 4 * (size_t)min_u64(list->count - first, ANNOUNCED_MAX) : 0;
}

uint8_t* write_announcement(const struct offer_list* list, size_t first, uint8_t* at, size_t room) {
    const size_t bytes = min_u64(announcement_bytes(list, first), room);
    if (bytes < 2 + 4) {
        return at;
    }
    const size_t count = (bytes - 2) / 4;
    at = begin_tlv(at, TLV_ANNOUNCED, 4 * count);
    for (size_t i = first; i < first + count; ++i) {
        uint32_t hash = 2166136261U; /* FNV-1a */
        for (const char* letter = list->each[i].name; *letter != 0; ++letter) {
            hash = (hash ^ (uint8_t)*letter) * 16777619U;
        }
        at = write32(at, hash);
    }
    return at;
}

size_t offer_tlv_bytes(const struct offer* offer) {
    return (offer->pattern ? 7 : 6) + strlen(offer->name) + (offer->serves ? 0 : 2);
}

uint8_t* write_offer(const struct offer* offer, uint8_t* at) {
    const size_t length = strlen(offer->name);
    at = begin_tlv(at, offer->pattern ? TLV_PATTERN : TLV_OFFER, (offer->pattern ? 5 : 4) + length);
    if (offer->pattern) {
        *at++ = GLOB;
    }
    at = write16(at, offer->serves ? offer->priority : SUBSCRIPTION_PRIORITY);
    at = write16(at, offer->serves ? offer->weight : SUBSCRIPTION_WEIGHT);
    at = write_bytes(at, offer->name, length);
    return offer->serves ? at : begin_tlv(at, TLV_SUBSCRIPTION, 0);
}

uint8_t* write_settings(const ph_core* core, uint8_t* at) {
    const struct registration* const r = &core->registration;
    if (r->name != NULL && r->name[0] != 0) {
        const size_t length = text_length(r->name, 255);
        at = write_bytes(begin_tlv(at, TLV_AGENT_NAME, length), r->name, length);
    }
    if (core->offers.wanted.count != 0) {
        at = begin_tlv(at, TLV_OUTAGES, 0);
    }
    if (core->offers.wanted.count + core->offers.withdrawn.count != 0) {
        at = begin_tlv(at, TLV_STATS_TOKEN, 0);
    }
    if (r->lease_ms != 0) {
        at = write32(begin_tlv(at, TLV_LEASE, 4), r->lease_ms);
    }
    if (r->drain == DRAIN_ANNOUNCED) {
        at = begin_tlv(at, TLV_STATE, 1);
        *at++ = STATE_DRAINING;
    }
    if (r->epoch != 0) {
        at = write32(begin_tlv(at, TLV_SESSION, 5), r->epoch);
        *at++ = 0;
    }
    return at;
}

uint8_t* write_load(const ph_core* core, uint8_t* at) {
    const struct offers* const offers = &core->offers;
    if (offers->wanted.count == 0) {
        return at;
    }
    const unsigned requests = (unsigned)unfinished_work(core);
    at = begin_tlv(at, TLV_LOAD, 6);
    if (offers->load_set) {
        return write32(write16(at, offers->load), offers->queued);
    }
    /* Report a higher load while handlers fail immediately. Such a provider always looks idle, and
     * would attract requests away from all other providers. */
    const unsigned penalty = core->now < core->health.penalty_until ? LOAD_MAX / 2 : 0;
    return write32(write16(at, (uint16_t)min_u64(requests + penalty, LOAD_MAX)), requests);
}

/* --- names --- */

static const char* offered_name(const struct offer_list* list, const ph_id* id) {
    for (size_t i = 0; i < list->count; ++i) {
        if (!list->each[i].pattern && same_id(&list->each[i].id, id)) {
            return list->each[i].name;
        }
    }
    return NULL;
}

bool offers_refuse(const struct offers* offers, const char* name, bool is_acknowledged) {
    const bool is_known = offers_cover(&offers->wanted, name) ||
                          (is_acknowledged && offers_cover(&offers->withdrawn, name));
    return is_known && !offers_serve(&offers->wanted, name) &&
           !(has_pending_changes(offers) &&
             (offers_serve(&offers->accepted, name) || offers_serve(&offers->sent, name)));
}

/* For a frame addressed to the agent's id, returns the capability name in its TLV_NAME. Returns ""
 * if there is none, and NULL if the name is malformed or not offered. */
static const char* name_said(struct offers* offers, const struct frame* frame) {
    size_t length = 0;
    const char* const said =
        (const char*)tlv_find(frame->tlvs, frame->tlv_bytes, TLV_NAME, &length);
    if (said == NULL || (frame->flags & EXTENDED) == 0) {
        return "";
    }
    if (!is_name(said, length)) {
        return NULL;
    }
    *write_bytes(offers->said, said, length) = 0;
    return offers_serve(&offers->wanted, offers->said) ||
                   offers_serve(&offers->handed_over, offers->said)
               ? offers->said
               : NULL;
}

ph_id offers_id_of(const ph_core* core, const char* name) {
    const struct offer* const offer = offers_find(&core->offers.wanted, name);
    return offer != NULL ? offer->id : ph_to_all(name).id;
}

const char* offers_name_of(ph_core* core, const struct frame* frame) {
    const struct offers* const offers = &core->offers;
    if (same_id(&frame->to, &core->id)) {
        return frame->tlv_bytes != 0 ? name_said(&core->offers, frame) : "";
    }
    const char* name = offered_name(&offers->wanted, &frame->to);
    if (name == NULL) { /* the offer may just have been withdrawn */
        name = offered_name(&offers->withdrawn, &frame->to);
    }
    if (name != NULL || offers->asked == NULL) {
        return name != NULL ? name : "";
    }
    struct asked_name* const asked =
        &offers->asked[(hash_id(&frame->to, core->seed) >> 32) % ASKED_NAMES];
    size_t length = 0;
    const char* const said =
        (const char*)tlv_find(frame->tlvs, frame->tlv_bytes, TLV_NAME, &length);
    if (!same_id(&asked->id, &frame->to) && said != NULL && is_name(said, length)) {
        /* Cache the name under the id that is derived from it. The name is then accepted only if
         * that id is the frame's destination, by which routers apply their policies. */
        *write_bytes(asked->name, said, length) = 0;
        asked->id = ph_to_all(asked->name).id;
    }
    return same_id(&asked->id, &frame->to) ? asked->name : NULL;
}
