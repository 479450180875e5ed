/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages that have come before their turn, and which one is next in each conversation. */
#include <stdlib.h>

#include "protocol/arrivals/arrivals.h"
#include "protocol/common/common.h"

enum {
    ORDERS_MAX = 65536, /* then the one that has been idle for the longest time is forgotten */
    EARLY_BYTES_MAX = 32 << 20,
};

struct early {
    struct entry entry;
    struct link link;
    struct arrival arrival;
    size_t weight; /* with the messages that a pack will become */
};

static uint64_t hash_turn(const struct order* order, uint32_t turn) {
    return hash_add(order->entry.hash, turn);
}

static struct early* find_early(ph_core* core, const struct order* order, uint32_t turn) {
    struct entry* at = NULL;
    while ((at = table_find(&core->arrivals.early, hash_turn(order, turn), at)) != NULL) {
        struct early* const early = CONTAINER_OF(at, struct early, entry);
        if (early->arrival.order == order && early->arrival.turn == turn) {
            return early;
        }
    }
    return NULL;
}

static struct arrival take(ph_core* core, struct early* early) {
    const struct arrival arrival = early->arrival;
    table_remove(&core->arrivals.early, &early->entry);
    list_remove(&early->link);
    if (list_is_empty(&arrival.order->early)) {
        list_remove(&arrival.order->holding);
    }
    share_return(core, arrival.sender, EARLY_BYTES, early->weight);
    free(early);
    return arrival;
}

void order_drop(ph_core* core, struct order* order) {
    for (struct link* at; (at = list_take(&order->early)) != NULL;) {
        ph_free(take(core, CONTAINER_OF(at, struct early, link)).message);
    }
}

static void delete_oldest(ph_core* core) {
    struct arrivals* const all = &core->arrivals;
    struct order* const order = CONTAINER_OF(list_take(&all->orders_by_age), struct order, by_age);
    order_drop(core, order);
    while (!list_is_empty(&order->jobs)) {
        job_leave_order(CONTAINER_OF(order->jobs.next, struct job, in_order));
    }
    table_remove(&all->orders, &order->entry);
    free(order);
}

static struct order* find_or_add(ph_core* core, const struct key* key, uint32_t floor) {
    struct arrivals* const all = &core->arrivals;
    const uint64_t hash = hash_key(core, &key->from, key->conversation, key->number);
    struct entry* at = NULL;
    while ((at = table_find(&all->orders, hash, at)) != NULL) {
        if (memcmp(&CONTAINER_OF(at, struct order, entry)->key, key, sizeof *key) == 0) {
            return CONTAINER_OF(at, struct order, entry);
        }
    }
    if (all->orders.count >= ORDERS_MAX) {
        delete_oldest(core);
    }
    struct order* const order = malloc(sizeof *order);
    if (order != NULL) {
        *order = (struct order){.key = *key, .next = floor};
        list_clear(&order->early);
        list_clear(&order->jobs);
        table_add(&all->orders, &order->entry, hash);
    }
    return order;
}

struct order* order_get(ph_core* core, const struct frame* frame, uint32_t run, uint32_t floor) {
    struct arrivals* const all = &core->arrivals;
    struct order* const order =
        find_or_add(core, &(struct key){frame->from, frame->conversation, run}, floor);
    if (order == NULL) {
        return NULL;
    }
    list_append(&all->orders_by_age, &order->by_age);
    order->heard_at = core->now;
    if (precedes(order->next, floor)) {
        order->next = floor;
        for (struct link *at = order->early.next, *next; at != &order->early; at = next) {
            struct early* const early = CONTAINER_OF(at, struct early, link);
            next = at->next;
            if (precedes(early->arrival.turn, floor)) {
                ph_free(take(core, early).message);
            }
        }
    }
    return order;
}

bool order_holds(ph_core* core, const struct order* order, uint32_t turn) {
    return !list_is_empty(&order->early) && find_early(core, order, turn) != NULL;
}

void orders_drop_silent(ph_core* core, uint64_t silence) {
    const struct link* const holding = &core->arrivals.holding;
    for (struct link *at = holding->next, *next; at != holding; at = next) {
        struct order* const order = CONTAINER_OF(at, struct order, holding);
        next = at->next;
        if (core->now >= order->heard_at + silence) {
            order_drop(core, order);
        }
    }
}

static bool has_share(ph_core* core, const struct arrival* arrival) {
    return share_admits(
        core, arrival->sender, EARLY_BYTES, arrival_bytes(arrival), EARLY_BYTES_MAX);
}

bool orders_have_room(ph_core* core, const struct arrival* arrival) {
    struct arrivals* const all = &core->arrivals;
    if (!has_share(core, arrival) && core->now >= all->early_tidy_at) {
        all->early_tidy_at = core->now + STALLED_MS * MS / 8;
        orders_drop_silent(core, STALLED_MS * MS);
    }
    return has_share(core, arrival);
}

bool order_hold(ph_core* core, const struct arrival* arrival) {
    struct arrivals* const all = &core->arrivals;
    struct early* const early = malloc(sizeof *early);
    if (early == NULL) {
        ph_free(arrival->message);
        return false;
    }
    const size_t records =
        (arrival->frame.flags & PACKED) != 0 ? count_records(&arrival->frame) : 0;
    *early = (struct early){.arrival = *arrival,
                            .weight = sizeof *early + block_of(arrival->message)->weight +
                                      records * sizeof(struct stored)};
    table_add(&all->early, &early->entry, hash_turn(arrival->order, arrival->turn));
    list_append(&arrival->order->early, &early->link);
    list_append(&all->holding, &arrival->order->holding);
    share_take(core, arrival->sender, EARLY_BYTES, early->weight);
    return true;
}

bool order_take(ph_core* core, struct order* order, struct arrival* arrival) {
    struct early* const early =
        list_is_empty(&order->early) ? NULL : find_early(core, order, order->next);
    if (early != NULL) {
        *arrival = take(core, early);
    }
    return early != NULL;
}

void orders_close(ph_core* core) {
    while (core->arrivals.orders.count != 0) {
        delete_oldest(core);
    }
    free(core->arrivals.orders.buckets);
    free(core->arrivals.early.buckets);
}
