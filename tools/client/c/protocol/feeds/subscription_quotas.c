/* SPDX-License-Identifier: BSD-3-Clause */
/* Tracks how many of a subscriber's subscription entries and buffered bytes each publisher uses,
 * and selects the publisher to evict from when they run out. */
#include <stdlib.h>

#include "protocol/feeds/feeds.h"

static struct publisher* publisher_find(const ph_core* core, const ph_id* id) {
    const uint64_t hash = hash_id(id, core->seed);
    for (struct entry* at = NULL;
         (at = table_find(&core->subscriptions.publishers, hash, at)) != NULL;) {
        if (same_id(&CONTAINER_OF(at, struct publisher, entry)->id, id)) {
            return CONTAINER_OF(at, struct publisher, entry);
        }
    }
    return NULL;
}

bool publisher_join(ph_core* core, struct subscription* subscription, const ph_id* id) {
    struct publisher* publisher = publisher_find(core, id);
    if (publisher == NULL) {
        if ((publisher = calloc(1, sizeof *publisher)) == NULL) {
            return false;
        }
        publisher->id = *id;
        for (unsigned i = 0; i < FEED_STOCKS; ++i) {
            list_clear(&publisher->has[i].subscriptions);
        }
        table_add(&core->subscriptions.publishers, &publisher->entry, hash_id(id, core->seed));
    }
    subscription->publisher = publisher;
    stock_use(core, subscription, FEED_PLACES, 1);
    return true;
}

void publisher_leave(ph_core* core, struct subscription* subscription) {
    struct publisher* const publisher = subscription->publisher;
    stock_use(core, subscription, FEED_PLACES, 0);
    if (publisher->has[FEED_PLACES].amount == 0) {
        table_remove(&core->subscriptions.publishers, &publisher->entry);
        free(publisher);
    }
}

static unsigned rank_of(size_t amount) {
    unsigned rank = 0;
    while ((amount /= 2) != 0 && rank + 1 < STOCK_RANKS) {
        ++rank;
    }
    return rank;
}

void stock_use(ph_core* core,
               struct subscription* subscription,
               enum feed_stock kind,
               size_t amount) {
    struct stock* const stock = &core->subscriptions.stocks[kind];
    struct stock_quota* const quota = &subscription->publisher->has[kind];
    struct stock_part* const part = &subscription->uses[kind];
    assert(stock->used >= quota->amount && quota->amount >= part->amount);
    stock->used = stock->used - part->amount + amount;
    quota->amount = quota->amount - part->amount + amount;
    part->amount = amount;
    list_remove(&part->link);
    list_remove(&quota->link);
    if (amount != 0) {
        list_append(&quota->subscriptions, &part->link);
    }
    if (quota->amount != 0) {
        list_append(&stock->ranks[rank_of(quota->amount)], &quota->link);
    }
}

struct subscription* stock_loser(const ph_core* core, enum feed_stock kind, size_t beyond) {
    const struct link* const ranks = core->subscriptions.stocks[kind].ranks;
    for (unsigned rank = STOCK_RANKS; rank-- > 0;) {
        if (!list_is_empty(&ranks[rank])) {
            const struct stock_quota* const quota =
                CONTAINER_OF(ranks[rank].next, struct stock_quota, link);
            struct stock_part* const part =
                CONTAINER_OF(quota->subscriptions.next, struct stock_part, link);
            return quota->amount > beyond ? CONTAINER_OF(part - kind, struct subscription, uses)
                                          : NULL;
        }
    }
    return NULL;
}
