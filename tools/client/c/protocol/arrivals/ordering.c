/* SPDX-License-Identifier: BSD-3-Clause */
/* Tracks the next sequence number of each incoming sequence, and buffers out-of-order messages. */
#include <stdlib.h>

#include "protocol/arrivals/arrivals.h"
#include "protocol/common/common.h"

enum {
    /* Limit on tracked message sequences. Beyond it, the sequence that has been idle longest is
     * forgotten. */
    ORDERS_MAX = 65536,
    OUT_OF_ORDER_BYTES_MAX = 32 << 20,
};

struct out_of_order_message {
    struct entry entry;
    struct link link;
    struct arrival arrival;
    /* Bytes charged to the sender's quota, including the cost of unpacking a batch. */
    size_t weight;
};

static uint64_t hash_seq(const struct order* order, uint32_t seq) {
    return hash_add(order->entry.hash, seq);
}

static struct out_of_order_message* find_out_of_order(ph_core* core,
                                                      const struct order* order,
                                                      uint32_t seq) {
    struct entry* at = NULL;
    while ((at = table_find(&core->arrivals.out_of_order, hash_seq(order, seq), at)) != NULL) {
        struct out_of_order_message* const out_of_order =
            CONTAINER_OF(at, struct out_of_order_message, entry);
        if (out_of_order->arrival.order == order && out_of_order->arrival.seq == seq) {
            return out_of_order;
        }
    }
    return NULL;
}

static struct arrival take(ph_core* core, struct out_of_order_message* out_of_order) {
    const struct arrival arrival = out_of_order->arrival;
    table_remove(&core->arrivals.out_of_order, &out_of_order->entry);
    list_remove(&out_of_order->link);
    if (list_is_empty(&arrival.order->out_of_order)) {
        list_remove(&arrival.order->holding);
    }
    quota_return(core, arrival.sender, OUT_OF_ORDER_BYTES, out_of_order->weight);
    free(out_of_order);
    return arrival;
}

void order_drop(ph_core* core, struct order* order) {
    for (struct link* at; (at = list_take(&order->out_of_order)) != NULL;) {
        ph_free(take(core, CONTAINER_OF(at, struct out_of_order_message, link)).message);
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
        list_clear(&order->out_of_order);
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
        for (struct link *at = order->out_of_order.next, *next; at != &order->out_of_order;
             at = next) {
            struct out_of_order_message* const out_of_order =
                CONTAINER_OF(at, struct out_of_order_message, link);
            next = at->next;
            if (precedes(out_of_order->arrival.seq, floor)) {
                ph_free(take(core, out_of_order).message);
            }
        }
    }
    return order;
}

bool order_holds(ph_core* core, const struct order* order, uint32_t seq) {
    return !list_is_empty(&order->out_of_order) && find_out_of_order(core, order, seq) != NULL;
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

static bool has_quota(ph_core* core, const struct arrival* arrival) {
    return quota_admits(
        core, arrival->sender, OUT_OF_ORDER_BYTES, arrival_bytes(arrival), OUT_OF_ORDER_BYTES_MAX);
}

bool orders_have_room(ph_core* core, const struct arrival* arrival) {
    struct arrivals* const all = &core->arrivals;
    if (!has_quota(core, arrival) && core->now >= all->out_of_order_tidy_at) {
        all->out_of_order_tidy_at = core->now + STALLED_MS * MS / 8;
        orders_drop_silent(core, STALLED_MS * MS);
    }
    return has_quota(core, arrival);
}

bool order_hold(ph_core* core, const struct arrival* arrival) {
    struct arrivals* const all = &core->arrivals;
    struct out_of_order_message* const out_of_order = malloc(sizeof *out_of_order);
    if (out_of_order == NULL) {
        ph_free(arrival->message);
        return false;
    }
    const size_t records =
        (arrival->frame.flags & PACKED) != 0 ? count_records(&arrival->frame) : 0;
    *out_of_order = (struct out_of_order_message){.arrival = *arrival,
                                                  .weight = sizeof *out_of_order +
                                                            block_of(arrival->message)->weight +
                                                            records * sizeof(struct stored)};
    table_add(&all->out_of_order, &out_of_order->entry, hash_seq(arrival->order, arrival->seq));
    list_append(&arrival->order->out_of_order, &out_of_order->link);
    list_append(&all->holding, &arrival->order->holding);
    quota_take(core, arrival->sender, OUT_OF_ORDER_BYTES, out_of_order->weight);
    return true;
}

bool order_take(ph_core* core, struct order* order, struct arrival* arrival) {
    struct out_of_order_message* const out_of_order =
        list_is_empty(&order->out_of_order) ? NULL : find_out_of_order(core, order, order->next);
    if (out_of_order != NULL) {
        *arrival = take(core, out_of_order);
    }
    return out_of_order != NULL;
}

void orders_close(ph_core* core) {
    while (core->arrivals.orders.count != 0) {
        delete_oldest(core);
    }
    free(core->arrivals.orders.buckets);
    free(core->arrivals.out_of_order.buckets);
}
