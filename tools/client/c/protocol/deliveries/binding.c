/* SPDX-License-Identifier: BSD-3-Clause */
/* Puts a delivery on the path to its receiver, and takes it off again. */
#include <stdlib.h>

#include "protocol/deliveries/deliveries.h"
#include "protocol/transport/transport.h"

/* To the router; then a second round trip for the name is too slow. */
static const uint64_t kNameAtOnce = 50 * MS;

void join_path(struct delivery* delivery, struct path* path) {
    delivery->path = path;
    list_append(&path->deliveries, &delivery->in_path);
    ++path->delivery_count;
}

/* Without memory for a path or a probe, the message waits until its deadline. */
void delivery_send(ph_core* core, struct delivery* delivery, const ph_id* holder, uint64_t now) {
    if (delivery->follows) { /* only a router may choose the provider of the policy's capability */
        delivery->follows = false;
        holder = is_for_any(delivery) ? NULL : &delivery->to.id;
    }
    struct path* const path =
        holder != NULL && is_for_any(delivery) ? path_get(core, holder) : delivery->origin;
    if (path == NULL) {
        return;
    }
    delivery->held = holder != NULL;
    join_path(delivery, path);
    path->named |= holder == NULL && core->registration.pace.round_trip > kNameAtOnce;
    if (delivery->careful && (holder == NULL || path->incarnation == 0)) {
        struct delivery* const probe = probe_new(core, FINDER, delivery, holder, 0);
        if (probe != NULL) {
            probe->probe = delivery;
            delivery->probe = probe_start(core, probe, now) ? probe : NULL;
        }
        return;
    }
    delivery->payload_bytes = delivery->bytes + delivery->header_bytes;
    delivery->flags |= delivery->header_bytes != 0 ? HEADERS : 0;
    transmit_first(core, delivery, now);
}

bool probe_start(ph_core* core, struct delivery* probe, uint64_t now) {
    if (!delivery_enter(core, probe, now)) {
        return false;
    }
    delivery_send(core, probe, is_for_any(probe) ? NULL : &probe->to.id, now);
    return true;
}

void search_end(ph_core* core, struct search* search) {
    search->delivery->search = NULL;
    list_remove(&search->link);
    for (struct link* at; (at = list_take(&search->probes)) != NULL;) {
        struct delivery* const probe = OWNER(at, struct delivery, in_search);
        probe->search = NULL;
        delivery_close(core, probe, false);
    }
    free(search);
}

void leave_path(ph_core* core, struct delivery* delivery) {
    struct path* const path = delivery->path;
    list_remove(&delivery->in_path);
    list_remove(&delivery->ready);
    --path->delivery_count;
    path->in_hand -= delivery->state == IN_HAND ? 1 : 0;
    if (path->retried == delivery) {
        path->retried = NULL;
        path_schedule(core, path);
    }
    if (delivery->search != NULL && !is_probe(delivery)) {
        search_end(core, delivery->search);
    }
    delivery->path = NULL;
}

void delivery_unbind(ph_core* core, struct delivery* delivery) {
    flight_discard(core, delivery);
    delivery->grounded = false;
    if (delivery->path != NULL) {
        leave_path(core, delivery);
    }
    if (delivery->probe != NULL && !is_probe(delivery)) {
        struct delivery* const probe = delivery->probe;
        delivery->probe = probe->probe = NULL;
        delivery_close(core, probe, false);
    }
}

void delivery_close(ph_core* core, struct delivery* delivery, bool arrived) {
    struct deliveries* const all = &core->deliveries;
    table_remove(&all->by_ids, &delivery->by_ids);
    if (delivery->role == A_REQUEST) {
        table_remove(&all->by_ticket, &delivery->by_ticket);
    }
    delivery_unbind(core, delivery);
    timer_close(&all->timers, &delivery->timer);
    list_append(&all->ended, &delivery->in_core);
    if (delivery->state != IN_HAND) {
        count_unreported(core, delivery, false);
        all->progress += arrived && !is_probe(delivery) ? 1 : 0;
    }
    delivery->state = ENDED;
    --delivery->origin->users;
}
