/* SPDX-License-Identifier: BSD-3-Clause */
/* Moves messages and conversations away from a provider that routers cannot reach. */
#include "protocol/deliveries/deliveries.h"
#include "protocol/registration/registration.h"
#include "protocol/transport/transport.h"

/* How long after a copy of a message was sent a router's error for it may still arrive. */
static const uint64_t kErrorDelay = 1500 * MS;

static bool has_selected_provider(const struct delivery* delivery) {
    return is_direct(delivery) && is_for_any(delivery) && !is_redirected(delivery) &&
           !is_probe(delivery);
}

static bool leads_conversation(const struct delivery* delivery) {
    return has_selected_provider(delivery) && is_numbered(delivery) &&
           first_open(delivery->sequence) == delivery;
}

/* Asks the router for the capability's providers, to find an alternative to the unreachable `peer`.
 * The result also shows whether `peer` has been unreachable for long, which a caller that was idle
 * cannot know: the router omits a provider that has been unreachable for UNREACHABLE_MS. */
static void list_alternatives(ph_core* core, const struct path* peer, const ph_address* to) {
    for (const struct query* each = core->queries; each != NULL; each = each->next) {
        if (same_id(&each->unreachable, &peer->id) && same_id(&each->to.id, &to->id)) {
            return;
        }
    }
    struct query* const query = query_new(core, FOR_UNREACHABLE, to, core->now + LISTING_MS * MS);
    if (query != NULL) {
        query->unreachable = peer->id;
        query->flags = ALL_STATES;
        query->since = core->now - UNREACHABLE_MS * MS;
    }
}

void unreachable_leave(ph_core* core, struct path* peer) {
    const bool is_long_silent = core->now >= peer->presence.frame_at + UNREACHABLE_MS * MS;
    struct link moved;
    list_clear(&moved);
    for (struct link* at = peer->deliveries.next; at != &peer->deliveries; at = at->next) {
        struct delivery* const each = CONTAINER_OF(at, struct delivery, route.in_path);
        if (has_selected_provider(each) && each->sequence == NULL && !may_have_arrived(each) &&
            (is_long_silent || !has_acked_fragments(each))) {
            ++each->retry.bounces;
            list_append(&moved, &each->picked);
        } else if (is_long_silent && leads_conversation(each)) {
            list_alternatives(core, peer, &each->to);
        }
    }
    deliveries_move(core, &moved, peer, peer->presence.code, false);
}

/* Whether to move the conversation away from its unreachable provider now. Moving fails the
 * messages that may have arrived (except PH_IF_SILENT requests), so it must help at least one other
 * message. It also waits while a router's error may still prove that such a message did not
 * arrive. */
static bool is_worth_moving(const ph_core* core, const struct sequence* sequence) {
    bool helps = !list_is_empty(&sequence->waiting);
    for (const struct link* at = sequence->open.next; at != &sequence->open; at = at->next) {
        const struct delivery* const each = CONTAINER_OF(at, struct delivery, place.link);
        if (may_have_arrived(each) && core->now < each->copies.first_at + kErrorDelay) {
            return false;
        }
        helps |= !may_have_arrived(each);
    }
    return helps;
}

void unreachable_listed(ph_core* core,
                        const ph_id* provider,
                        const ph_id* capability,
                        const struct listing* listing) {
    struct path* const peer = path_find(core, provider);
    if (listing->failed || peer == NULL || !is_missing(&peer->presence)) {
        return;
    }
    bool is_omitted = !listing->unsettled, has_another = false;
    for (size_t i = 0; i < listing->count; ++i) {
        const ph_id* const id = &listing->providers[i].id;
        is_omitted &= !same_id(id, provider);
        has_another |= !same_id(id, provider) && !same_id(id, &core->id);
    }
    if (!has_another ||
        (!is_omitted && core->now < peer->presence.absent_at + UNREACHABLE_MS * MS)) {
        return;
    }
    struct link moved;
    list_clear(&moved);
    for (struct link* at = peer->deliveries.next; at != &peer->deliveries; at = at->next) {
        const struct delivery* const each = CONTAINER_OF(at, struct delivery, route.in_path);
        if (leads_conversation(each) && same_id(&each->to.id, capability) &&
            is_worth_moving(core, each->sequence)) {
            pick_open(&moved, each->sequence);
        }
    }
    /* The provider may be alive, so messages that it may have received fail instead of moving. */
    for (struct link* at = moved.next; at != &moved; at = at->next) {
        struct delivery* const each = CONTAINER_OF(at, struct delivery, picked);
        if (may_have_arrived(each) && each->retry_policy != PH_IF_SILENT) {
            each->retry_policy = PH_NEVER;
        }
    }
    deliveries_move(core, &moved, peer, peer->presence.code, false);
}
