/* SPDX-License-Identifier: BSD-3-Clause */
/* Decides when a draining provider gives up a conversation: once the router lists another provider,
 * and the earlier messages of the conversation no longer need this agent. */
#include <stdlib.h>

#include "protocol/pool/pool.h"
#include "protocol/registration/registration.h"

/* Maximum number of capabilities whose providers this agent queries at a time. These queries count
 * against the router's rate limit for registrations. */
enum { CAPABILITIES_MAX = 32 };

/* Delay before the first query for other providers, so that providers that are stopped together do
 * not hand their conversations over to each other. */
static const uint64_t kFirstList = 100 * MS;
/* Pause between queries for a capability's providers, and the timeout of each. */
static const uint64_t kListAgain = 250 * MS, kListTimeout = 1000 * MS;
/* How long a draining provider waits for the retry of a message that it refused because the list of
 * other providers had not arrived yet. The retry arrives within this time. */
static const uint64_t kRetry = 500 * MS;
/* Queries for a capability's providers stop once their result has been unused for this long, which
 * exceeds a caller's retry backoff. */
static const uint64_t kUnused = 2000 * MS;

static struct successors* find(const struct handover* handover, const ph_id* capability) {
    const struct link* const all = &handover->capabilities;
    for (struct link* at = all->next; at != all; at = at->next) {
        if (same_id(&CONTAINER_OF(at, struct successors, link)->capability.id, capability)) {
            return CONTAINER_OF(at, struct successors, link);
        }
    }
    return NULL;
}

/* Finds or creates the record of a capability's other providers. Returns NULL at CAPABILITIES_MAX
 * or without memory; this agent then keeps serving the capability. */
static const struct successors* successors_of(ph_core* core, const char* capability) {
    struct handover* const handover = &core->handover;
    const ph_id id = offers_id_of(core, capability);
    struct successors* found = find(handover, &id);
    if (found == NULL) {
        if (handover->capability_count == CAPABILITIES_MAX ||
            (found = malloc(sizeof *found)) == NULL) {
            return NULL;
        }
        *found = (struct successors){.capability = ph_to_all(capability),
                                     .list_at = handover->begun_at + kFirstList};
        list_append(&handover->capabilities, &found->link);
        ++handover->capability_count;
    }
    found->used_at = core->now;
    return found;
}

/* Whether another provider could take over the conversations of `caller`. The caller itself does
 * not count, because a router never selects a message's sender as its receiver. */
static bool can_serve(const struct successors* successors, const ph_id* caller) {
    return successors != NULL && successors->count > (same_id(&successors->first, caller) ? 1 : 0);
}

bool handover_has_successor(ph_core* core, const char* capability, const ph_id* caller) {
    return can_serve(successors_of(core, capability), caller);
}

/* Whether one-way messages from `caller` may still have to run on this agent. They cannot move to
 * another provider, since the sender keeps no copy. They are not tracked by conversation, so those
 * of any conversation count. */
static bool has_unhandled_messages(const ph_core* core, const struct sender* caller) {
    const size_t running =
        core->for_binding && !core->handover.is_serial ? caller->held[HANDLERS] : 0;
    return caller->held[INBOX_MESSAGES + FOR_HANDLERS] >
           caller->queue.counts[FOR_HANDLERS] + running;
}

static bool blocks_later_seqs(const ph_core* core, const struct job* job) {
    const struct account* const inbox = &core->inbox.account[FOR_HANDLERS];
    if (job->stage == JOB_RECALLED) {
        return core->now < job->deadline;
    }
    if (!is_running(job)) {
        return is_wanted(job, core->now);
    }
    if (inbox->loans != 0 && job->started_at == inbox->taken_at) {
        return true; /* the application took the job in its last batch, and may not have run it */
    }
    /* If handlers run one at a time, wait even for an expired request while any handler of this
     * caller is running: it may be this request's. */
    return core->handover.is_serial &&
           (is_wanted(job, core->now) || job->caller->held[HANDLERS] != 0);
}

bool handover_must_wait(const ph_core* core,
                        const struct sender* caller,
                        const struct order* order,
                        const struct job* until) {
    for (const struct link* at = order->jobs.next; at != &order->jobs; at = at->next) {
        const struct job* const job = CONTAINER_OF(at, struct job, in_order);
        if (job == until) {
            break;
        }
        if (blocks_later_seqs(core, job)) {
            return true;
        }
    }
    return order->has_one_way && !core->closing && has_unhandled_messages(core, caller);
}

ph_error handover_refusal(ph_core* core, const struct arrival* arrival) {
    const struct frame* const frame = &arrival->frame;
    struct order* const order = arrival->order;
    if (is_reply(frame->performative) || (frame->flags & REPEATED) != 0) {
        return PH_OK;
    }
    if (!order->is_handed_over) {
        const char* const name =
            same_id(&frame->to, &core->id) ? offers_name_of(core, frame) : NULL;
        const struct successors* const successors =
            name != NULL && name[0] != 0 ? successors_of(core, name) : NULL;
        if (successors != NULL && !successors->is_known) {
            core->handover.retries_until = core->now + kRetry;
            return OVERLOADED;
        }
        if (!can_serve(successors, &frame->from)) {
            return PH_OK;
        }
    }
    /* Have the sender retry later if an earlier message of the conversation still has to run here,
     * or has not arrived yet. That message may be unable to move to another provider. */
    if (handover_must_wait(core, arrival->sender, order, NULL) ||
        (!order->is_handed_over && arrival->seq != order->next)) {
        return OVERLOADED;
    }
    order->is_handed_over = true;
    return DRAINING;
}

void handover_listed(ph_core* core, const ph_id* capability, const struct listing* listing) {
    struct successors* const found = find(&core->handover, capability);
    if (found == NULL) {
        return;
    }
    found->is_known = true;
    found->list_at = core->now + kListAgain;
    found->count = 0;
    for (size_t i = 0; i < listing->count && !listing->failed; ++i) {
        const ph_id* const provider = &listing->providers[i].id;
        if (!same_id(provider, &core->id) && found->count++ == 0) {
            found->first = *provider;
        }
    }
    /* Another provider exists, so stop offering the capability. Until then, routers keep sending
     * existing conversations to this agent, even while it drains. */
    if (found->count != 0 && core->registration.leave_by == 0 && !core->ended &&
        changes_hand_over(core, found->capability.capability)) {
        registration_start(core, core->now);
    }
}

uint64_t handover_due(ph_core* core) {
    const struct link* const all = &core->handover.capabilities;
    uint64_t first = NEVER;
    for (struct link *at = all->next, *next; at != all && !core->ended; at = next) {
        struct successors* const each = CONTAINER_OF(at, struct successors, link);
        next = at->next;
        if (core->now >= each->list_at && core->now >= each->used_at + kUnused) {
            list_remove(at);
            free(each);
            --core->handover.capability_count;
            continue;
        }
        if (core->now >= each->list_at) {
            each->list_at = core->now + kListTimeout + kListAgain;
            query_new(core, FOR_HANDOVER, &each->capability, core->now + kListTimeout);
        }
        first = min_u64(first, each->list_at);
    }
    return first;
}

void handover_close(ph_core* core) {
    for (struct link* at; (at = list_take(&core->handover.capabilities)) != NULL;) {
        free(CONTAINER_OF(at, struct successors, link));
    }
}
