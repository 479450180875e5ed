/* SPDX-License-Identifier: BSD-3-Clause */
/* Changes of the offers, from the application's call until the router's response.
 *
 * Changes are numbered, and a registration includes all changes up to some number. A router's
 * refusal may leave open whether it refuses a change or the agent itself. To find out, the next
 * registration carries no change. If the router accepts that registration, the changes are retried
 * in smaller groups until a single change is refused. */
#include <stdlib.h>

#include "protocol/common/common.h"
#include "protocol/registration/registration.h"

enum { CHANGE_LOG_MAX = 256, ROUTER_OFFERS_MAX = 64 };

static void copy_offers(struct offer_list* to, const struct offer_list* from) {
    assert(from->count <= to->capacity);
    if (from->count != 0) {
        memcpy(to->each, from->each, from->count * sizeof *to->each);
    }
    to->count = from->count;
}

/* Whether the change log holds every pending offer change. If it does not, the changes cannot be
 * retried separately, and succeed or fail together. */
static bool has_complete_log(const struct offer_changes* changes) {
    return changes->logged == changes->made - changes->resolved;
}

static void keep_latest_changes(struct offer_changes* changes, uint64_t count) {
    if (count < changes->logged) {
        const struct offer_change* const first = changes->log + (changes->logged - count);
        changes->logged = (size_t)count;
        memmove(changes->log, first, changes->logged * sizeof *first);
    }
}

/* Sets `list` to the offers that the router has accepted, then applies the pending changes up to
 * the change number `last`. */
static void replay_changes(const struct offers* offers, uint64_t last, struct offer_list* list) {
    copy_offers(list, &offers->accepted);
    for (size_t i = 0; i < last - offers->changes.resolved; ++i) {
        const struct offer_change* const change = &offers->changes.log[i];
        if (change->kind == CHANGE_OFFER) {
            offers_insert(list, &change->offer);
        } else if (change->kind == CHANGE_WITHDRAW) {
            offers_remove(list, change->offer.name);
        }
    }
}

bool changes_prepare(struct offers* offers) {
    struct offer_changes* const changes = &offers->changes;
    struct offer_change* const log = realloc(changes->log, (changes->logged + 1) * sizeof *log);
    if (log == NULL) {
        return false;
    }
    changes->log = log;
    const size_t longest =
        max_u64(offers->wanted.count, max_u64(offers->accepted.count, offers->sent.count));
    const size_t capacity = longest + changes->logged + 1;
    if (!offers_reserve(&offers->wanted, capacity) || !offers_reserve(&offers->sent, capacity) ||
        !offers_reserve(&offers->accepted, capacity)) {
        return false;
    }
    if (!has_pending_changes(offers)) {
        copy_offers(&offers->accepted, &offers->wanted);
    }
    return true;
}

void changes_add(struct offer_changes* changes, const struct offer_change* change) {
    ++changes->made;
    if (changes->has_tickets) {
        changes->log[changes->logged++] = *change;
        keep_latest_changes(changes, CHANGE_LOG_MAX);
    }
}

void changes_forget_offer(ph_core* core, const char* name) {
    struct offers* const offers = &core->offers;
    const struct offer* const sent = offers_find(&offers->sent, name);
    if (sent != NULL && (size_t)(sent - offers->sent.each) < core->registration.offered) {
        --core->registration.offered;
    }
    offers->is_sent_registered = false;
    offers->has_sent_shrunk = true;
    offers_remove(&offers->sent, name);
    offers_remove(&offers->accepted, name);
    for (size_t i = 0; i < offers->changes.logged; ++i) {
        if (strcmp(offers->changes.log[i].offer.name, name) == 0) {
            offers->changes.log[i].kind = CHANGE_FINAL;
        }
    }
}

bool changes_hand_over(ph_core* core, const char* name) {
    struct offers* const offers = &core->offers;
    const size_t before = offers->wanted.count;
    for (size_t i = before; i-- != 0;) {
        const struct offer offer = offers->wanted.each[i];
        if (offer.serves && offer_covers(&offer, name) &&
            offers_insert(&offers->handed_over, &offer) && offers_withdraw(offers, &offer)) {
            changes_forget_offer(core, offer.name);
        }
    }
    return offers->wanted.count != before;
}

bool changes_only_add(const struct offers* offers) {
    const struct offer_list *const sent = &offers->sent, *const wanted = &offers->wanted;
    bool only_adds = offers->is_sent_registered && !offers->draining &&
                     !offers->changes.are_withheld && offers->changes.refused == 0 &&
                     sent->count != 0 && sent->count < wanted->count;
    for (size_t i = 0; only_adds && i < sent->count; ++i) {
        const struct offer *const before = &sent->each[i], *const now = &wanted->each[i];
        only_adds = strcmp(before->name, now->name) == 0 && before->priority == now->priority &&
                    before->weight == now->weight && before->serves == now->serves;
    }
    return only_adds;
}

void changes_select(struct offers* offers) {
    struct offer_changes* const changes = &offers->changes;
    offers->is_sent_registered = offers->has_sent_shrunk = false;
    if (changes->are_withheld) {
        changes->sent = changes->resolved;
    } else if (changes->refused > changes->resolved && has_complete_log(changes)) {
        changes->sent = min_u64(changes->resolved + changes->group, changes->refused);
    } else {
        changes->sent = changes->made;
    }
    if (changes->sent == changes->made) {
        copy_offers(&offers->sent, &offers->wanted);
    } else {
        replay_changes(offers, changes->sent, &offers->sent);
    }
}

static void resolve_changes(ph_core* core, uint64_t last, ph_error error) {
    struct offer_changes* const changes = &core->offers.changes;
    changes->resolved = changes->sent = last;
    keep_latest_changes(changes, changes->made - last);
    const uint64_t ticket = changes->has_tickets ? last : 0;
    core_event(core, &(ph_event){.kind = PH_CHANGED, .error = error, .ticket = ticket});
}

static void undo_changes(ph_core* core, uint64_t last, ph_error error) {
    resolve_changes(core, last, error);
    replay_changes(&core->offers, core->offers.changes.made, &core->offers.wanted);
}

void changes_accepted(ph_core* core) {
    struct offers* const offers = &core->offers;
    struct offer_changes* const changes = &offers->changes;
    changes->are_withheld = false;
    if (changes->sent >= changes->refused) {
        changes->refused = 0;
    }
    if (changes->sent != changes->resolved &&
        (changes->has_tickets || changes->sent == changes->made)) {
        changes->group = 2 * (changes->sent - changes->resolved);
        copy_offers(&offers->accepted, &offers->sent);
        resolve_changes(core, changes->sent, PH_OK);
    }
}

bool changes_refused(ph_core* core, const struct frame* error, uint64_t now) {
    struct offer_changes* const changes = &core->offers.changes;
    const uint64_t count = changes->sent - changes->resolved;
    if (count != 0 && error->performative == PH_UNAUTHORISED && (error->flags & UNSETTLED) != 0) {
        return true; /* the router lost the registration between two frames; no offer was refused */
    }
    if (count == 0) {
        changes->refused = 0;
        changes->are_withheld = false;
        return false;
    }
    const bool is_retry = changes->refused > changes->resolved && has_session(&core->registration);
    /* Decide whether the next register leaves out the pending changes. It does so whenever a
     * heartbeat is due, so that a series of refused changes cannot keep the agent from renewing its
     * lease. */
    changes->are_withheld = !is_retry || now >= core->registration.schedule.beat_at;
    changes->group = (count + 1) / 2;
    const bool may_concern_agent = error->performative == PH_UNAUTHORISED ||
                                   error->performative == SUPERSEDED ||
                                   !has_session(&core->registration);
    if (core->offers.sent.count > ROUTER_OFFERS_MAX ||
        ((is_retry || !may_concern_agent) && (count == 1 || !has_complete_log(changes)))) {
        const bool keeps_later = changes->made - changes->sent <= changes->logged;
        tell_reason(core, error->performative, error);
        undo_changes(core, keeps_later ? changes->sent : changes->made, error->performative);
    } else if (!is_retry) {
        changes->refused = changes->sent;
    }
    return true;
}

void changes_fail(ph_core* core, ph_error error) {
    if (has_pending_changes(&core->offers)) {
        undo_changes(core, core->offers.changes.made, error);
    }
}
