/* SPDX-License-Identifier: BSD-3-Clause */
/* The life of acknowledged messages and requests: their start, their order, and their end. */
#include <stdlib.h>

#include "protocol/batches.h"
#include "protocol/delivery.h"
#include "protocol/internal.h"
#include "protocol/verdicts.h"

static const uint64_t kStall = 500 * MS; /* by which a timer is late if the process stood still */
static const uint64_t kAfterStall = 1000 * MS; /* until silent agents have had their timeouts */
/* To the router; then a second round trip for the name is too slow. */
static const uint64_t kNameAtOnce = 50 * MS;
/* Then a request with PH_IF_SILENT goes to another provider. */
static const uint64_t kSilence = 2000 * MS;

struct delivery* delivery_new(enum role role,
                              const ph_address* to,
                              const void* data,
                              size_t bytes,
                              const ph_header* headers) {
    const size_t header_bytes = headers != NULL ? headers_bytes(headers) : 0;
    struct delivery* const delivery = memory_take(sizeof *delivery + bytes + header_bytes);
    if (delivery == NULL) {
        return NULL;
    }
    *delivery = (struct delivery){.role = role,
                                  .to = *to,
                                  .flags = ACKNOWLEDGE | EXTENDED,
                                  .records = 1,
                                  .again_at = NEVER,
                                  .bytes = bytes,
                                  .header_bytes = header_bytes};
    undivide(delivery);
    if (bytes != 0) {
        memcpy(delivery->data, data, bytes);
    }
    if (header_bytes != 0) {
        write_headers(headers, delivery->data + bytes);
    }
    return delivery;
}

void delivery_delete(struct delivery* delivery) {
    undivide(delivery);
    job_release(delivery->job);
    memory_return(delivery);
}

static uint64_t hash_ids(const ph_core* core, uint64_t conversation, uint64_t number) {
    return hash_add(hash_add(core->seed, conversation), number);
}

struct delivery* delivery_find(ph_core* core,
                               uint64_t conversation,
                               uint64_t number,
                               const struct delivery* previous) {
    const uint64_t hash = hash_ids(core, conversation, number);
    const struct entry* at = previous != NULL ? &previous->by_ids : NULL;
    while ((at = table_find(&core->deliveries.by_ids, hash, at)) != NULL) {
        struct delivery* const delivery = OWNER(at, struct delivery, by_ids);
        if (delivery->conversation == conversation && delivery->number == number) {
            return delivery;
        }
    }
    return NULL;
}

/* --- the way out --- */

static bool falls_below(size_t* sum, size_t less, size_t mark) {
    *sum -= less;
    return *sum <= mark && *sum + less > mark;
}

void count_unreported(ph_core* core, const struct delivery* delivery, bool unreported) {
    struct deliveries* const all = &core->deliveries;
    const size_t bytes = is_probe(delivery) ? 0 : delivery->bytes + HEADER;
    if (unreported) {
        all->bytes += bytes;
        delivery->origin->bytes += bytes;
    } else {
        all->has_room |= falls_below(&all->bytes, bytes, ALL_ON_THE_WAY_MAX / 2);
        all->has_room |= falls_below(&delivery->origin->bytes, bytes, ON_THE_WAY_MAX / 2);
    }
}

static void set_timer(ph_core* core, struct delivery* delivery, uint64_t now) {
    const uint64_t look_at = delivery->repeat == PH_IF_SILENT ? now + kSilence / 4 : NEVER;
    timer_set(&core->deliveries.timers,
              &delivery->timer,
              earlier(earlier(delivery->deadline, delivery->again_at), look_at));
}

bool delivery_enter(ph_core* core, struct delivery* delivery, uint64_t now) {
    struct deliveries* const all = &core->deliveries;
    delivery->origin = path_get(core, &delivery->to.id);
    if (delivery->origin == NULL || !timer_open(&all->timers, &delivery->timer)) {
        delivery_delete(delivery);
        return false;
    }
    ++delivery->origin->users;
    table_add(
        &all->by_ids, &delivery->by_ids, hash_ids(core, delivery->conversation, delivery->number));
    if (delivery->role == A_REQUEST) {
        table_add(&all->by_ticket, &delivery->by_ticket, hash_add(0, delivery->number));
    }
    list_append(&all->open, &delivery->in_core);
    count_unreported(core, delivery, true);
    set_timer(core, delivery, now);
    if (delivery->sequence != NULL) {
        ++delivery->sequence->users;
    }
    return true;
}

void delivery_rewrite(ph_core* core, struct delivery* pack, size_t bytes, unsigned records) {
    struct table* const by_ids = &core->deliveries.by_ids;
    table_remove(by_ids, &pack->by_ids);
    pack->number = next_ticket(core);
    for (unsigned i = 1; i < records; ++i) {
        next_ticket(core);
    }
    table_add(by_ids, &pack->by_ids, hash_ids(core, pack->conversation, pack->number));
    count_unreported(core, pack, false);
    pack->bytes = pack->payload_bytes = bytes;
    count_unreported(core, pack, true);
    undivide(pack);
    pack->records = records;
    pack->fragment_bytes = 0;
    pack->open = may_have_arrived(pack) ? 1 : 0;
}

bool delivery_start(ph_core* core, struct delivery* delivery, uint64_t now) {
    struct sequence* const sequence = delivery->sequence;
    if (!delivery_enter(core, delivery, now)) {
        return false;
    }
    if (sequence == NULL) {
        launch(core, delivery, is_for_any(delivery) ? NULL : &delivery->to.id, now);
    } else {
        list_append(&sequence->waiting, &delivery->in_sequence);
        admit(core, sequence, now);
    }
    return true;
}

/* One message after the other gets into the window, so that other conversations get their turns.
 * All wait until the first one has found a provider. */
static bool may_send_next(const struct sequence* sequence) {
    const struct delivery* const first = first_open(sequence);
    return first == NULL || ((sequence->held || sequence->basic) && first->state != RESTING &&
                             OWNER(sequence->open.previous, struct delivery, in_sequence)->whole &&
                             list_is_empty(&sequence->parked));
}

void admit(ph_core* core, struct sequence* sequence, uint64_t now) {
    while (!list_is_empty(&sequence->waiting) && may_send_next(sequence)) {
        struct delivery* const delivery =
            OWNER(list_take(&sequence->waiting), struct delivery, in_sequence);
        const struct path* const peer = sequence->held ? path_find(core, &sequence->holder) : NULL;
        if (peer != NULL) {
            sequence->basic = peer->basic;
            sequence->held = !is_for_any(delivery) ||
                             !(peer->basic || (peer->gone && first_open(sequence) == NULL));
        }
        if (is_batch(delivery) &&
            batch_cut(core, delivery, sequence->held ? &sequence->holder : NULL, now)) {
            continue;
        }
        if (!sequence->basic) {
            delivery->numbered = true;
            delivery->turn = sequence->next_turn++;
            list_append(&sequence->open, &delivery->in_sequence);
        }
        launch(core, delivery, sequence->held ? &sequence->holder : NULL, now);
    }
}

void join_path(struct delivery* delivery, struct path* path) {
    delivery->path = path;
    list_append(&path->deliveries, &delivery->in_path);
    ++path->delivery_count;
}

/* Without memory for a path or a probe, the message waits until its deadline. */
void launch(ph_core* core, struct delivery* delivery, const ph_id* holder, uint64_t now) {
    if (is_batch(delivery) && delivery->sequence == NULL &&
        batch_cut(core, delivery, holder, now)) {
        return;
    }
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
        struct delivery* const probe = probe_new(core, MEETS, delivery, holder, 0);
        if (probe != NULL) {
            probe->probe = delivery;
            delivery->probe = delivery_start(core, probe, now) ? probe : NULL;
        }
        return;
    }
    delivery->payload_bytes = delivery->bytes + delivery->header_bytes;
    delivery->flags |= delivery->header_bytes != 0 ? HEADERS : 0;
    transmit_first(core, delivery, now);
}

/* --- the end --- */

void leave_path(ph_core* core, struct delivery* delivery, uint64_t now) {
    struct path* const path = delivery->path;
    list_remove(&delivery->in_path);
    list_remove(&delivery->ready);
    --path->delivery_count;
    path->in_hand -= delivery->state == IN_HAND ? 1 : 0;
    if (path->scout == delivery) {
        path->scout = NULL;
        stir(core, path);
    }
    if (delivery->search != NULL && !is_probe(delivery)) {
        search_end(core, delivery->search, now);
    }
    delivery->path = NULL;
}

void unbind(ph_core* core, struct delivery* delivery, uint64_t now) {
    ground(core, delivery);
    delivery->grounded = false;
    if (delivery->path != NULL) {
        leave_path(core, delivery, now);
    }
    if (delivery->probe != NULL && !is_probe(delivery)) {
        struct delivery* const probe = delivery->probe;
        delivery->probe = probe->probe = NULL;
        delivery_finish(core, probe, PH_CLOSED, NULL, now);
    }
}

static void unpark(ph_core* core, struct sequence* sequence) {
    struct delivery* const first = first_open(sequence);
    if (first != NULL && is_listed(&first->parked)) {
        list_prepend(&sequence->parked, &first->parked);
    }
    for (int i = 0; i < 2 && !list_is_empty(&sequence->parked); ++i) {
        struct delivery* const parked =
            OWNER(list_take(&sequence->parked), struct delivery, parked);
        if (parked->state == RESTING) {
            resend(core, parked, false);
        }
    }
}

void leave_sequence(ph_core* core, struct delivery* delivery, bool arrived, uint64_t now) {
    struct sequence* const sequence = delivery->sequence;
    const bool was_first = first_open(sequence) == delivery;
    list_remove(&delivery->in_sequence);
    list_remove(&delivery->parked);
    delivery->numbered = false;
    if (!arrived && is_answer(delivery->performative)) {
        return; /* the parts behind it must not arrive without it */
    }
    struct delivery* const first = first_open(sequence);
    if (was_first && first != NULL && first->state == EARLY) {
        /* Its report may be lost. Or the receiver must learn that nothing comes before it. */
        call(core, first, EARLY, !arrived || first->turn != delivery->turn + 1, now);
    }
    if (arrived || was_first) {
        unpark(core, sequence);
    }
    admit(core, sequence, now);
}

void detach(ph_core* core, struct delivery* delivery, uint64_t now) {
    if (delivery->sequence != NULL) {
        leave_sequence(core, delivery, false, now);
        --delivery->sequence->users;
        delivery->sequence = NULL;
    }
}

static void reported(ph_core* core, struct delivery* delivery, bool arrived, uint64_t now) {
    count_unreported(core, delivery, false);
    core->deliveries.progress += arrived && !is_probe(delivery) ? 1 : 0;
    if (delivery->sequence != NULL) {
        leave_sequence(core, delivery, arrived, now);
    }
}

void take_in_hand(ph_core* core, struct delivery* request, uint64_t now) {
    list_remove(&request->ready);
    request->state = IN_HAND;
    request->again_at = NEVER;
    request->whole = true;
    request->open |= 1;
    watch(core, request->path, now);
    reported(core, request, true, now);
}

void deliveries_lost(ph_core* core, size_t messages, ph_error error) {
    struct deliveries* const all = &core->deliveries;
    all->lost += messages;
    all->lost_error = all->lost_error != PH_OK ? all->lost_error : error;
    core->failure = core->failure != PH_OK ? core->failure : error;
}

/* Of a message or an answer. */
static void failed(ph_core* core, struct delivery* delivery, ph_error error) {
    delivery->error = error == PH_CLOSED && !is_undelivered(delivery) ? PH_NO_ANSWER : error;
    deliveries_lost(core, delivery->records, delivery->error);
    if (core->deliveries.keeps_failed) {
        list_append(&core->deliveries.failed, &delivery->in_core);
    }
}

/* Whether its caller is known to have left, so that nobody misses an answer. */
static bool has_left(const struct delivery* answer, ph_error error) {
    return error == PH_UNKNOWN_AGENT || error == PH_NO_PROVIDER || error == PH_GONE ||
           error == SUPERSEDED || (answer->job != NULL && atomic_load(&answer->job->cancelled));
}

void delivery_finish(
    ph_core* core, struct delivery* delivery, ph_error error, ph_message* answer, uint64_t now) {
    struct deliveries* const all = &core->deliveries;
    if (delivery->state == ENDED) {
        return;
    }
    struct path* const path = delivery->path;
    const bool in_hand = delivery->state == IN_HAND;
    table_remove(&all->by_ids, &delivery->by_ids);
    unbind(core, delivery, now);
    timer_close(&all->timers, &delivery->timer);
    list_append(&all->ended, &delivery->in_core);
    delivery->state = ENDED;
    if (!in_hand) {
        reported(core, delivery, error == PH_OK, now);
    }
    --delivery->origin->users;
    if (delivery->sequence != NULL) {
        --delivery->sequence->users;
    }
    if (delivery->role == A_REQUEST) {
        table_remove(&all->by_ticket, &delivery->by_ticket);
        request_ended(core, delivery, error, answer);
    } else if (delivery->role == MEETS) {
        met(core, delivery, path, error, now);
    } else if (delivery->role == ASKS) {
        search_answered(core, delivery, error, now);
    } else if (delivery->role == TELLS) {
        delivery->origin->ping = delivery->origin->ping != delivery ? delivery->origin->ping : NULL;
    } else {
        if (error != PH_OK &&
            (delivery->role == FOR_PROGRAM ? !delivery->once : !has_left(delivery, error))) {
            failed(core, delivery, error);
        }
        if (delivery->batched) {
            batch_ended(core, delivery, path, error, now);
        }
        if (delivery->role != FOR_PROGRAM) {
            answer_ended(core, delivery, error, now);
        }
    }
}

void delivery_fail(ph_core* core, struct delivery* delivery, ph_error code, uint64_t now) {
    delivery->code = code;
    delivery_finish(core, delivery, is_undelivered(delivery) ? code : PH_GONE, NULL, now);
}

static void expire(ph_core* core, struct delivery* delivery, uint64_t now) {
    const struct sequence* const sequence = delivery->sequence;
    const struct delivery* const first = sequence != NULL ? first_open(sequence) : NULL;
    const struct path* path = delivery->path;
    if (path == NULL) {
        path = first != NULL && first->path != NULL ? first->path : delivery->origin;
    }
    if (delivery->patience != 0 &&
        ((first != NULL && first != delivery) || delivery->attempt == 0)) {
        const uint64_t heard_at = sequence != NULL ? sequence->heard_at : path->heard_at;
        delivery->deadline = latest(delivery->deadline, heard_at + delivery->patience);
        if (delivery->deadline > now) {
            return;
        }
    }
    ph_error error = PH_NO_ANSWER;
    if (is_undelivered(delivery) && path->code != PH_OK) {
        error = path->unreachable ? PH_NOT_DELIVERED : path->code;
    } else if (throttle_explains(core, delivery, path, now)) {
        error = is_undelivered(delivery) ? PH_RATE_LIMITED : PH_LIMITED_NO_ANSWER;
    } else if (is_undelivered(delivery) && delivery->has_context) {
        error = PH_NOT_DELIVERED;
    }
    if (delivery->state != IN_HAND && has_reported_fragments(delivery)) {
        release_fragments(core, delivery, receiver_of(delivery), now);
    }
    if (delivery->job != NULL && delivery->patience == 0) {
        job_cancel(core, delivery->job);
    }
    delivery_finish(core, delivery, error, NULL, now);
}

/* The latest first, so that none is launched. */
void deliveries_end(ph_core* core) {
    struct link* const open = &core->deliveries.open;
    while (!list_is_empty(open)) {
        delivery_finish(
            core, OWNER(open->previous, struct delivery, in_core), PH_CLOSED, NULL, core->now);
    }
}

static void delete_all(struct link* list) {
    for (struct link* at; (at = list_take(list)) != NULL;) {
        delivery_delete(OWNER(at, struct delivery, in_core));
    }
}

void deliveries_close(ph_core* core) {
    struct deliveries* const all = &core->deliveries;
    delete_all(&all->ended);
    delete_all(&all->failed);
    paths_close(core);
    free(all->by_ids.buckets);
    free(all->by_ticket.buckets);
    free(all->timers.heap);
}

/* --- time --- */

static void wake(ph_core* core, struct delivery* delivery, uint64_t now) {
    if (now >= delivery->deadline) {
        expire(core, delivery, now);
    }
    if (delivery->state == ENDED) {
        return;
    }
    if (now >= delivery->again_at && delivery->state == RESTING) {
        resend(core, delivery, true);
    } else if (now >= delivery->again_at) {
        if (delivery->state == CALLING && !delivery->held && !delivery->follows) {
            search_note(core, delivery, now);
        }
        call(core, delivery, delivery->state, true, now);
    }
    if (delivery->repeat == PH_IF_SILENT && is_for_any(delivery) && delivery->path != NULL &&
        delivery->state != RESTING && delivery->first_at != 0 &&
        now >=
            latest(delivery->held ? delivery->path->heard_at : 0, delivery->first_at) + kSilence) {
        search_replacement(core, delivery);
    }
    set_timer(core, delivery, now);
}

bool has_stalled(const ph_core* core, uint64_t now) {
    return now > later(core->deliveries.due_at, kStall) || now < core->deliveries.stalled_until;
}

uint64_t deliveries_due(ph_core* core, uint64_t now) {
    struct deliveries* const all = &core->deliveries;
    if (now > later(all->due_at, kStall)) {
        all->stalled_until = now + kAfterStall;
    }
    leads_due(core, now);
    while (true) {
        struct timer* const timer = timers_take(&all->timers, now);
        if (timer != NULL && timer->of_path) {
            stir(core, OWNER(timer, struct path, timer));
        } else if (timer != NULL) {
            wake(core, OWNER(timer, struct delivery, timer), now);
        } else if (!list_is_empty(&all->stirred)) {
            struct path* const path = OWNER(list_take(&all->stirred), struct path, stirred);
            watch_due(core, path, now);
            transmit(core, path, now);
        } else {
            break;
        }
    }
    delete_all(&all->ended);
    paths_tidy(core);
    all->due_at = earlier(timers_first_at(&all->timers), all->leads_look_at);
    return all->due_at;
}
