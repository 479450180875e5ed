/* SPDX-License-Identifier: BSD-3-Clause */
/* Pings that a provider sends to its callers after it has drained, before it exits. A request that
 * must not run twice, or a plain message, can go to another provider only after the first provider
 * has refused it, and that needs the first provider alive. A caller therefore withholds the ping's
 * ACK while it has such a request unacknowledged, and the provider waits for that ACK. */
#include "protocol/deliveries/deliveries.h"
#include "protocol/transport/transport.h"

/* How long a closing provider retransmits its pings to callers, to outlast a router outage. */
static const uint64_t kOutageMax = 15000 * MS;

static bool may_send_request(const ph_core* core, const struct path* peer) {
    const struct sender* const caller = &peer->sender;
    return !peer->presence.gone && !peer->features.basic &&
           (caller->has_conversation ||
            (caller->selected_at != 0 && core->now < caller->selected_at + kOutageMax));
}

void closing_pings_send(ph_core* core) {
    const struct link* const paths = &core->deliveries.paths_by_age;
    for (struct link *at = paths->previous, *previous; at != paths; at = previous) {
        const struct path* const peer = CONTAINER_OF(at, struct path, by_age);
        previous = at->previous; /* saved first: a ping moves `peer` to the end of the list */
        if (!may_send_request(core, peer)) {
            continue;
        }
        const struct delivery about = {.conversation = CLOSING_PING, .priority = peer->priority};
        struct delivery* const ping =
            probe_new(core,
                      &about,
                      (struct probe_draft){.role = ROLE_CONTROL_PROBE,
                                           .agent = &peer->id,
                                           .flags = PART,
                                           .deadline = core->now + kOutageMax});
        if (ping != NULL) {
            probe_start(core, ping);
        }
    }
}

bool closing_pings_are_pending(const ph_core* core) {
    const struct link* const open = &core->deliveries.open;
    for (const struct link* at = open->previous; at != open; at = at->previous) {
        const struct delivery* const each = CONTAINER_OF(at, struct delivery, in_core);
        if (each->role == ROLE_CONTROL_PROBE && (each->flags & PART) != 0 &&
            each->conversation == CLOSING_PING) {
            return true;
        }
    }
    return false;
}

bool closing_ping_accept(struct path* provider, uint64_t now) {
    presence_closing_ping(&provider->presence, now);
    const struct link* const all = &provider->deliveries;
    for (const struct link* at = all->next; at != all; at = at->next) {
        const struct delivery* const each = CONTAINER_OF(at, struct delivery, route.in_path);
        const bool needs_refusal =
            !is_retryable(each) || (each->retry_policy == PH_NEVER && is_for_any(each));
        if (each->role <= ROLE_REQUEST && each->state != ACCEPTED && needs_refusal) {
            return false;
        }
    }
    return true;
}
