/* SPDX-License-Identifier: BSD-3-Clause */
/* The inbox: messages that wait for the application. Tenants are served round robin, and so are the
 * senders of a tenant. The application takes batches that it can process in under a millisecond, so
 * any backlog remains in the inbox. */
#include "protocol/common/common.h"

enum {
    BATCH_BYTES_MAX = 512 << 10,
    BATCH_REQUESTS_MAX = 32,
    /* Once this many senders have queued messages, the router is asked for their tenants. The
     * senders may all belong to one tenant, which must not get a turn for each. */
    MANY_SENDERS = 8,
    BATCH_US = 500, /* target time for the application to process one batch */
    /* If the previous batch emptied the inbox, the time until the next batch may be idle time
     * rather than processing time. The batch size then shrinks only if that time exceeds this. */
    PAUSE_US = 10000,
};

void inbox_open(struct inbox* inbox) {
    inbox->messages_max = inbox->handlers_max = SIZE_MAX;
    inbox->bytes_max = PH_INBOX_MAX;
    for (unsigned account = 0; account < ACCOUNTS; ++account) {
        list_clear(&inbox->account[account].round_robin.members);
        inbox->account[account].batch = 1;
    }
}

/* Returns the inbox queue (account) for a message. `capability` is empty for a message to the
 * agent's id. If no handler serves such messages, they go to FOR_RECEIVE, which has its own limits,
 * so that they block no handlers while they are unread. */
static unsigned account_of(const struct inbox* inbox, const char* capability) {
    return inbox->handlers_max != SIZE_MAX && !inbox->serves_id && capability[0] == 0
               ? FOR_RECEIVE
               : FOR_HANDLERS;
}

bool inbox_admits(ph_core* core,
                  const struct sender* sender,
                  const char* capability,
                  size_t bytes) {
    const struct inbox* const inbox = &core->inbox;
    const unsigned account = account_of(inbox, capability);
    return quota_admits(core, sender, INBOX_MESSAGES + account, 1, inbox->messages_max) &&
           quota_admits(
               core, sender, INBOX_BYTES + account, bytes + sizeof(struct block), inbox->bytes_max);
}

/* --- turns --- */

static void join_round(ph_core* core, struct sender* sender, unsigned account) {
    struct account* const all = &core->inbox.account[account];
    struct tenant* const tenant = sender->tenant;
    if (sender->waiting[account].first == NULL || is_listed(&sender->in_round[account])) {
        return;
    }
    list_append(&tenant->round_robin[account].members, &sender->in_round[account]);
    if (!is_listed(&tenant->in_round[account])) {
        list_append(&all->round_robin.members, &tenant->in_round[account]);
    }
    core->quotas.contended |= ++all->senders >= MANY_SENDERS;
}

/* Removes a sender or tenant from a round robin. `served`, the entry served last, is cleared only
 * if it is the removed entry; otherwise in_order() must still move it to the end of the list. */
static void leave_round_robin(struct round_robin* round_robin, struct link* member) {
    list_remove(member);
    round_robin->served = round_robin->served != member ? round_robin->served : NULL;
}

static void step_out(ph_core* core, struct sender* sender, unsigned account) {
    struct account* const all = &core->inbox.account[account];
    struct round_robin* const round_robin = &sender->tenant->round_robin[account];
    if (!is_listed(&sender->in_round[account])) {
        return;
    }
    --all->senders;
    leave_round_robin(round_robin, &sender->in_round[account]);
    if (list_is_empty(&round_robin->members)) {
        leave_round_robin(&all->round_robin, &sender->tenant->in_round[account]);
    }
}

void inbox_set_tenant(ph_core* core, struct sender* sender, const char* name, size_t bytes) {
    if (sender->tenant == &core->quotas.unknown) {
        step_out(core, sender, FOR_HANDLERS);
        step_out(core, sender, FOR_RECEIVE);
        sender_join(core, sender, name, bytes);
        join_round(core, sender, FOR_HANDLERS);
        join_round(core, sender, FOR_RECEIVE);
    }
}

void inbox_add(ph_core* core, struct sender* sender, struct stored_list* messages, size_t count) {
    if (count == 0) {
        return;
    }
    struct block* const block = messages->first->block;
    const unsigned account = account_of(&core->inbox, block->capability);
    const bool has_no_gap = messages->last == &block->stored[count - 1];
    block->was_served = core->inbox.serves_id;
    block->in_a_row = has_no_gap && block->requests == NULL ? count : 0;
    block->weight += block->job != NULL ? sizeof *block->job : 0;
    block->weight = count > 1 ? block->weight / count + 1 : block->weight;
    quota_take(core, sender, INBOX_MESSAGES + account, count);
    quota_take(core, sender, INBOX_BYTES + account, count * block->weight);
    if (block->job != NULL) {
        block->job->account = (uint8_t)account;
        block->job->predecessor = sender->waiting[account].last;
        job_set_stage(core, block->job, JOB_QUEUED);
    }
    stored_append(&sender->waiting[account], messages);
    join_round(core, sender, account);
}

/* An application without a handler limit that has found ph_fd() readable must still find a message,
 * so the inbox's last message is not removed. The exception is a handover of conversations to other
 * providers: an application that starts one expects its queued messages to disappear. */
bool inbox_may_remove(const ph_core* core, const struct job* job) {
    const struct inbox* const inbox = &core->inbox;
    return !inbox->is_polled || inbox->handlers_max != SIZE_MAX || core->handover.is_active ||
           inbox->account[job->account].senders > 1 ||
           job->caller->waiting[job->account].first->next != NULL;
}

void inbox_remove(ph_core* core, struct job* job) {
    struct sender* const sender = job->caller;
    struct stored_list* const waiting = &sender->waiting[job->account];
    struct stored** const place =
        waiting->first->block->job == job ? &waiting->first : &job->predecessor->next;
    struct stored* const removed = *place;
    assert(removed->block->job == job);
    *place = removed->next;
    if (removed->next == NULL) {
        waiting->last = job->predecessor;
    } else if (removed->next->block->job != NULL) {
        removed->next->block->job->predecessor = job->predecessor;
    }
    if (waiting->first == NULL) {
        step_out(core, sender, job->account);
    }
    quota_return(core, sender, INBOX_MESSAGES + job->account, 1);
    quota_return(core, sender, INBOX_BYTES + job->account, removed->block->weight);
    ph_free(&removed->message);
}

static bool asks_for_parts(const struct stored* stored) {
    return stored->block->job != NULL && stored->block->job->takes_parts;
}

static bool is_removed(const ph_core* core, const struct sender* caller) {
    return is_removed_caller(&path_of(caller)->presence, core->now) &&
           !list_is_empty(&caller->awaiting_reply);
}

/* Whether the sender's next message may start. The round robin skips a sender while it has used up
 * its quota of handlers or of reply bytes. */
static bool may_begin(ph_core* core, const struct sender* sender, unsigned account) {
    const struct stored* const next = sender->waiting[account].first;
    if (core->closing || core->leaving) {
        return true;
    }
    if (account == FOR_HANDLERS &&
        !quota_admits(core, sender, HANDLERS, 1, core->inbox.handlers_max)) {
        return false;
    }
    return next->message.performative != REQUEST ||
           (may_reply(core, sender, asks_for_parts(next)) && !is_removed(core, sender)) ||
           !is_wanted(next->block->job, core->now);
}

static const struct link* in_order(struct round_robin* round_robin) {
    if (round_robin->served != NULL && round_robin->served != round_robin->members.previous) {
        list_append(&round_robin->members, round_robin->served);
    }
    return &round_robin->members;
}

/* The next sender, other than `but`, with a message that may start. NULL if there is none. */
static struct sender* next_sender(ph_core* core, unsigned account, const struct sender* but) {
    const struct link* const tenants = in_order(&core->inbox.account[account].round_robin);
    for (struct link* tenant = tenants->next; tenant != tenants; tenant = tenant->next) {
        const struct link* const senders = in_order(
            &CONTAINER_OF(tenant - account, struct tenant, in_round)->round_robin[account]);
        for (struct link* at = senders->next; at != senders; at = at->next) {
            struct sender* const sender = CONTAINER_OF(at - account, struct sender, in_round);
            if (sender != but && may_begin(core, sender, account)) {
                return sender;
            }
        }
    }
    return NULL;
}

static bool is_stopped(const ph_core* core, unsigned account) {
    return core->inbox.account[account].senders == 0 ||
           (account == FOR_HANDLERS && !core->closing && all_handlers_run(core));
}

bool inbox_has_next(ph_core* core, unsigned account) {
    return !is_stopped(core, account) && next_sender(core, account, NULL) != NULL;
}

bool inbox_has_others(ph_core* core, const struct sender* but) {
    return next_sender(core, FOR_HANDLERS, but) != NULL;
}

/* --- batches --- */

void inbox_settle(ph_core* core, unsigned account) {
    struct account* const all = &core->inbox.account[account];
    while (all->loans != 0) {
        const struct loan* const loan = &all->loan[--all->loans];
        quota_return(core, loan->sender, INBOX_MESSAGES + account, loan->messages);
        quota_return(core, loan->sender, INBOX_BYTES + account, loan->bytes);
    }
}

/* Returns the batch size in messages, adapted so that a batch takes about BATCH_US. Near the limit
 * on handlers or reply bytes the size is 1, so that each message is counted before the next
 * starts. */
static size_t batch_size(ph_core* core, unsigned account, uint64_t now) {
    struct account* const all = &core->inbox.account[account];
    const size_t* const held = core->quotas.sums.held;
    const uint64_t time = now - min_u64(now, all->taken_at);
    if (time > (all->had_more ? BATCH_US : PAUSE_US)) {
        all->batch = max_u64(1, all->last_batch * BATCH_US / time);
    } else if (time < BATCH_US / 2 && all->last_batch >= all->batch) {
        all->batch *= 2;
    }
    const bool is_near = held[REPLY_BYTES] > REPLY_BYTES_MAX / 4 ||
                         held[HANDLERS] + all->batch > core->inbox.handlers_max / 2;
    return is_near ? 1 : all->batch;
}

/* Returns how many messages, starting at `first`, are adjacent in their block's array and can be
 * taken from the inbox together without inspecting each. At least 1. */
static size_t row_from(const struct stored* first) {
    const size_t place = (size_t)(first - first->block->stored);
    return place < first->block->in_a_row ? first->block->in_a_row - place : 1;
}

/* Marks the request as started, and returns whether it must end the batch that the application is
 * taking. A request in a batch can no longer move to another provider, so it must not wait behind a
 * slow handler, or behind the handler of a streamed reply, which may block. */
static bool start_request(ph_core* core, const struct stored* request, uint64_t now) {
    struct job* const job = request->block->job;
    if (job == NULL || job->stage != JOB_QUEUED) {
        return false;
    }
    job_set_stage(core, job, JOB_STARTED);
    job->started_at = now;
    count_running(job, true, now);
    ++core->backlog.started;
    return job->takes_parts || (!core->slots.are_fast && core->inbox.handlers_max == SIZE_MAX);
}

struct stored_list inbox_take(ph_core* core, unsigned account, size_t most, uint64_t now) {
    struct account* const all = &core->inbox.account[account];
    struct stored_list batch = {NULL, NULL};
    core->slots.is_stalled = false;
    inbox_settle(core, account);
    if (is_stopped(core, account)) {
        return batch;
    }
    most = min_u64(most, batch_size(core, account, now));
    size_t count = 0, bytes = 0, requests = 0;
    bool is_full = false;
    for (struct sender* sender; !is_full && all->senders != 0 && all->loans < LOANS_MAX &&
                                (sender = next_sender(core, account, NULL)) != NULL;) {
        const size_t in_round = all->senders == 1 ? most : most / LOANS_MAX + 1;
        struct stored_list* const waiting = &sender->waiting[account];
        struct stored_list taken = {waiting->first, NULL};
        struct loan loan = {.sender = sender};
        do {
            const size_t row =
                min_u64(row_from(waiting->first), min_u64(in_round - loan.messages, most - count));
            taken.last = waiting->first + row - 1;
            waiting->first = taken.last->next;
            loan.bytes += row * taken.last->block->weight;
            loan.messages += row;
            count += row;
            is_full =
                (taken.last->message.performative == REQUEST &&
                 (start_request(core, taken.last, now) || ++requests == BATCH_REQUESTS_MAX)) ||
                count == most || bytes + loan.bytes >= BATCH_BYTES_MAX;
        } while (loan.messages < in_round && !is_full && waiting->first != NULL);
        taken.last->next = NULL;
        stored_append(&batch, &taken);
        bytes += loan.bytes;
        all->loan[all->loans++] = loan;
        all->round_robin.served = &sender->tenant->in_round[account];
        sender->tenant->round_robin[account].served = &sender->in_round[account];
        if (waiting->first == NULL) {
            step_out(core, sender, account);
        }
    }
    if (count != 0) {
        all->last_batch = count;
        all->had_more = all->senders != 0;
        all->taken_at = now;
    }
    return batch;
}

size_t ph_core_unread(const ph_core* core) {
    size_t count = 0;
    const struct link* const paths = &core->deliveries.paths_by_age;
    for (const struct link* at = paths->next; at != paths; at = at->next) {
        const struct sender* const sender = &CONTAINER_OF(at, struct path, by_age)->sender;
        for (unsigned account = 0; account < ACCOUNTS; ++account) {
            count += count_acknowledged(sender->waiting[account].first);
        }
    }
    return count;
}

struct stored_list inbox_take_all(ph_core* core) {
    assert(core->closing);
    struct stored_list all = {NULL, NULL};
    for (unsigned account = 0; account < ACCOUNTS; ++account) {
        for (struct stored_list more;
             (more = inbox_take(core, account, SIZE_MAX, core->now)).first != NULL;) {
            stored_append(&all, &more);
        }
    }
    return all;
}
