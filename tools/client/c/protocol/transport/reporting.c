/* SPDX-License-Identifier: BSD-3-Clause */
/* The reports that wait to be sent. All for one agent leave together, so that it can take a frame
 * that is missing from them for lost. */
#include <stdlib.h>

#include "protocol/common/common.h"
#include "protocol/transport/transport.h"

enum {
    REPORT_ROOM = DATAGRAM_SMALL - HEADER - TAG_ROOM,
    REPORTS_MAX = REPORT_ROOM / REPORT_BYTES,
    REPORTS_URGENT = 16, /* so many wait for no timer */
};

/* For one agent. */
struct reports {
    bool extended, urgent;
    unsigned count;
    size_t used;
    uint16_t offset[REPORTS_MAX + 1]; /* of each, and of the end */
    uint64_t at[REPORTS_MAX];         /* when its frame came */
    uint8_t bytes[REPORT_ROOM];
};

static void send_reports(ph_core* core, struct path* peer) {
    struct reports* const all = peer->reports;
    list_remove(&peer->reporting);
    for (unsigned i = 0; all->extended && i < all->count; ++i) {
        write16(all->bytes + all->offset[i] + 18,
                (uint16_t)earlier((core->now - earlier(core->now, all->at[i])) / DELAY_UNIT,
                                  UINT16_MAX));
    }
    const uint16_t extended = REPORT | EXTENDED | (peer->flow.has_led ? PACKED : 0);
    const struct frame frame = {.to = peer->id,
                                .conversation = all->extended ? core->incarnation : 0,
                                .flags = all->extended ? extended : REPORT,
                                .type = TYPE_MESSAGE,
                                .data = all->bytes,
                                .bytes = all->used};
    if (all->count != 0) {
        output_frame(core, &frame);
    }
    all->used = all->count = 0;
    all->urgent = false;
}

/* NULL: there is none about this message. */
static const uint8_t* find(const struct reports* all,
                           uint64_t conversation,
                           uint64_t number,
                           unsigned* index) {
    for (*index = all != NULL ? all->count : 0; (*index)-- != 0;) {
        const uint8_t* const one = all->bytes + all->offset[*index];
        if (read64(one + 8) == number && read64(one) == conversation) {
            return one;
        }
    }
    return NULL;
}

static void remove_at(struct reports* all, unsigned index) {
    const size_t from = all->offset[index], to = all->offset[index + 1];
    memmove(all->bytes + from, all->bytes + to, all->used - to);
    all->used -= to - from;
    for (unsigned i = index; i < all->count; ++i) {
        all->offset[i] = (uint16_t)(all->offset[i + 1] - (to - from));
        all->at[i] = i + 1 < all->count ? all->at[i + 1] : 0;
    }
    --all->count;
}

void report_withdraw(ph_core* core, const ph_id* to, uint64_t conversation, uint64_t number) {
    const struct path* const peer = path_find(core, to);
    unsigned index = 0;
    if (peer != NULL && find(peer->reports, conversation, number, &index) != NULL) {
        remove_at(peer->reports, index);
    }
}

/* Adds a report of so many bytes; returns where the part after its ids goes, or NULL. */
static uint8_t* add(
    ph_core* core, struct path* peer, const struct frame* frame, size_t bytes, uint64_t wait) {
    struct arrivals* const arrivals = &core->arrivals;
    if (peer == NULL ||
        (peer->reports == NULL && (peer->reports = calloc(1, sizeof *peer->reports)) == NULL)) {
        return NULL;
    }
    struct reports* const all = peer->reports;
    const bool extended = (frame->flags & EXTENDED) != 0;
    if (all->used + bytes > REPORT_ROOM || all->extended != extended) {
        send_reports(core, peer);
    }
    assert(all->used + bytes <= REPORT_ROOM && all->count < REPORTS_MAX);
    uint8_t* const one = all->bytes + all->used;
    all->extended = extended;
    all->at[all->count] = core->now;
    all->offset[all->count] = (uint16_t)all->used;
    all->used += bytes;
    all->offset[++all->count] = (uint16_t)all->used;
    if (!all->urgent) {
        all->urgent = wait == 0 || all->count >= REPORTS_URGENT;
        list_append(all->urgent ? &arrivals->urgent : &arrivals->reporting, &peer->reporting);
        arrivals->report_at = earlier(arrivals->report_at, all->urgent ? NEVER : core->now + wait);
    }
    return write64(write64(one, frame->conversation), frame->number);
}

void report_basic(ph_core* core,
                  const struct frame* frame,
                  const struct basic_report* what,
                  uint64_t wait) {
    const size_t bytes = 4 * what->gap_count;
    uint8_t* at = add(core, path_get(core, &frame->from), frame, REPORT_BYTES + bytes, wait);
    if (at != NULL) {
        at = write16(write16(at, (uint16_t)what->received), (uint16_t)what->granted);
        *at++ = (uint8_t)what->code;
        *at++ = (uint8_t)what->gap_count;
        write_bytes(at, what->gaps, bytes);
    }
}

void report(ph_core* core,
            const struct frame* frame,
            unsigned state,
            const uint8_t* details,
            size_t bytes,
            uint64_t wait) {
    if ((frame->flags & EXTENDED) == 0) {
        report_basic(core, frame, &(struct basic_report){.received = 1, .granted = 1}, wait);
        return;
    }
    struct path* const peer = path_get(core, &frame->from);
    unsigned index = 0;
    const uint8_t* const before =
        peer != NULL && (frame->flags & FRAGMENT) != 0
            ? find(peer->reports, frame->conversation, frame->number, &index)
            : NULL;
    if (before != NULL) {
        if (attempt_of(frame) == 0 && state >= PARTIAL && state <= NOT_SEEN &&
            (before[16] == REFUSED || before[16] == NOT_SEEN)) {
            return; /* that of the first fragment tells more */
        }
        remove_at(peer->reports, index);
    }
    uint8_t* at = add(core, peer, frame, REPORT_BYTES + bytes, wait);
    if (at != NULL) {
        *at++ = (uint8_t)state;
        *at++ = (uint8_t)attempt_of(frame);
        write_bytes(write16(at + 2, (uint16_t)bytes), details, bytes);
    }
}

static void send_list(ph_core* core, const struct link* list) {
    while (!list_is_empty(list)) {
        send_reports(core, OWNER(list->next, struct path, reporting));
    }
}

uint64_t reports_due(ph_core* core) {
    struct arrivals* const all = &core->arrivals;
    send_list(core, &all->urgent);
    if (core->now >= all->report_at) {
        send_list(core, &all->reporting);
        all->report_at = NEVER;
    }
    return all->report_at;
}

void reports_flush(ph_core* core, uint64_t now) {
    core->now = now;
    core->arrivals.report_at = now;
    reports_due(core);
}
