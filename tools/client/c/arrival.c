/* SPDX-License-Identifier: BSD-3-Clause */
/* Messages from other agents: fragments are put together, repetitions left out, and what has
 * arrived is reported to the sender. */
#include <stdlib.h>

#include "internal.h"

enum {
    OPEN_BYTES_MAX = 64 << 20, /* of messages that are not complete */
    GRANTED = 64,              /* fragments on their way at a time, of all messages */
    GAP_AGE = 3,               /* later fragments that make a gap a loss */
    GAPS_MAX = 32,             /* in one report */
    REPORTS_MAX = 48,          /* that wait */
    REPORT_BYTES = 22,
    REPORT_ROOM = DATAGRAM_SMALL - HEADER - TAG_ROOM,
    TRANSFERS_MAX = 1024, /* messages that are not complete */
};

static const uint64_t kAskAgain = 10 * MS, kAskMax = 1000 * MS, kGiveUp = 30000 * MS;
static const uint64_t kReportWait = 5 * MS; /* an answer within this time makes a report needless */

struct transfer {
    struct transfer* next;
    struct frame first; /* without its data; later ones may go to the agent, not the capability */
    unsigned count, received, highest, held, granted;
    unsigned gap; /* the first missing fragment that was not asked for yet */
    size_t fragment_bytes, bytes;
    uint64_t asked_at, progress_at, wait;
    ph_message* message;
    uint8_t* data;
    bool has[];
};

/* --- reports --- */

void arrivals_report(ph_core* core, struct peer* peer) {
    if (peer->report_bytes == 0) {
        return;
    }
    const struct frame frame = {.to = peer->id,
                                .from = core->id,
                                .flags = REPORT,
                                .type = TYPE_MESSAGE,
                                .bytes = peer->report_bytes};
    uint8_t* const data = output_frame(core, &frame);
    if (data != NULL) {
        memcpy(data, peer->reports, peer->report_bytes);
    }
    peer->report_bytes = 0;
}

/* Adds a report. It leaves at `at`, with others, or earlier. Returns where its gaps go. */
static uint8_t* report(ph_core* core,
                       const struct frame* frame,
                       unsigned received,
                       unsigned granted,
                       unsigned code,
                       unsigned gaps,
                       uint64_t at) {
    struct peer* const peer = peer_get(&core->peers, &frame->from);
    if (peer == NULL) {
        return NULL;
    }
    if (peer->reports == NULL) {
        peer->reports = malloc(REPORT_ROOM);
        if (peer->reports == NULL) {
            return NULL;
        }
    }
    const size_t bytes = REPORT_BYTES + 4 * (size_t)gaps;
    if (peer->report_bytes + bytes > REPORT_ROOM) {
        arrivals_report(core, peer);
    }
    if (peer->report_bytes == 0 || at < peer->report_at) {
        peer->report_at = at;
    }
    uint8_t* to = peer->reports + peer->report_bytes;
    peer->report_bytes += bytes;
    to = write16(
        write16(write64(write64(to, frame->conversation), frame->number), (uint16_t)received),
        (uint16_t)granted);
    *to++ = (uint8_t)code;
    *to++ = (uint8_t)gaps;
    if (peer->report_bytes >= REPORTS_MAX * REPORT_BYTES) {
        peer->report_at = 0;
    }
    peer_wait(&core->peers, peer);
    return to;
}

void arrivals_replied(ph_core* core, const ph_message* request) {
    struct peer* const peer = peer_find(&core->peers, &request->from);
    for (size_t at = 0; peer != NULL && at < peer->report_bytes;) {
        uint8_t* const one = peer->reports + at;
        const size_t bytes = REPORT_BYTES + 4 * (size_t)one[21];
        if (read64(one) == request->conversation && read64(one + 8) == request->number) {
            peer->report_bytes -= bytes;
            memmove(one, one + bytes, peer->report_bytes - at);
            return;
        }
        at += bytes;
    }
}

/* --- messages --- */

/* Reads the record at `at`: where its data begins, and how long it is. False: it is malformed. */
static bool read_record(const struct frame* frame, size_t* at, size_t* bytes, const uint8_t** ids) {
    if (*at + 2 > frame->bytes) {
        return false;
    }
    const unsigned length = read16(frame->data + *at);
    *at += 2;
    *ids = NULL;
    if ((length & 0x8000) != 0) {
        *ids = frame->data + *at;
        *at += 17;
    }
    *bytes = length & 0x7fff;
    return *at + *bytes <= frame->bytes;
}

static void deliver_packed(ph_core* core,
                           const struct frame* frame,
                           const char* name,
                           uint64_t now) {
    const uint8_t* ids = NULL;
    unsigned count = 0;
    for (size_t at = 0, bytes = 0; read_record(frame, &at, &bytes, &ids); at += bytes) {
        ++count;
    }
    struct block* const block = count != 0 ? block_new(count, frame->bytes) : NULL;
    if (block == NULL) {
        return;
    }
    uint8_t* const data = block_data(block);
    memcpy(data, frame->data, frame->bytes);
    block_name(block, name);
    struct frame one = *frame;
    unsigned index = 0;
    for (size_t at = 0, bytes = 0; index < count && read_record(frame, &at, &bytes, &ids);
         at += bytes) {
        one.performative = ids != NULL ? ids[0] : frame->performative;
        one.conversation = ids != NULL ? read64(ids + 1) : frame->conversation;
        one.number = ids != NULL ? read64(ids + 9) : frame->number + index;
        message_in(block, index++, &one, data + at, bytes);
    }
    for (index = 0; index < count; ++index) {
        message_arrived(core, &block->stored[index].message, now);
    }
}

static void deliver(ph_core* core, const struct frame* frame, const char* name, uint64_t now) {
    if ((frame->flags & PACKED) != 0) {
        deliver_packed(core, frame, name, now);
        return;
    }
    struct block* const block = block_new(1, frame->bytes);
    if (block != NULL) {
        uint8_t* const data = block_data(block);
        if (frame->bytes != 0) {
            memcpy(data, frame->data, frame->bytes);
        }
        block_name(block, name);
        message_arrived(core, message_in(block, 0, frame, data, frame->bytes), now);
    }
}

/* Without room for a message nothing is reported, and the sender tries again. Answers are always
 * taken, since requests wait for them. */
static bool has_room(const ph_core* core, const struct frame* frame) {
    return (core->inbox_bytes < INBOX_MAX && !core->closing) || is_answer(frame->performative);
}

/* The name of the frame's capability. NULL: the sender is asked for it. */
static const char* name_or_ask(ph_core* core, const struct frame* frame, uint64_t now) {
    const char* const name = offers_name_of(core, frame);
    if (name == NULL && (frame->flags & (FRAGMENT | ACKNOWLEDGE)) != 0) {
        report(core, frame, 0, 0, PH_UNKNOWN_CAPABILITY, 0, now);
    }
    return name;
}

/* --- fragments --- */

static void transfer_end(ph_core* core, struct transfer* transfer) {
    struct transfer** at = &core->arrivals.transfers;
    while (*at != transfer) {
        at = &(*at)->next;
    }
    *at = transfer->next;
    --core->arrivals.transfer_count;
    core->arrivals.open_bytes -= transfer->bytes;
    ph_free(transfer->message);
    free(transfer);
}

static struct transfer* transfer_find(ph_core* core, const struct frame* frame) {
    struct transfer* at = core->arrivals.transfers;
    while (at != NULL &&
           (at->first.number != frame->number || at->first.conversation != frame->conversation ||
            !same_id(&at->first.from, &frame->from))) {
        at = at->next;
    }
    return at;
}

static struct transfer* transfer_new(
    ph_core* core, const struct frame* frame, const char* name, unsigned count, uint64_t now) {
    const size_t bytes = frame->bytes * count;
    const size_t room = bytes + count;
    if (core->arrivals.open_bytes + room > OPEN_BYTES_MAX ||
        core->arrivals.transfer_count >= TRANSFERS_MAX || !has_room(core, frame)) {
        return NULL;
    }
    struct transfer* const transfer = calloc(1, sizeof *transfer + count);
    struct block* const block = block_new(1, bytes);
    if (transfer == NULL || block == NULL) {
        free(transfer);
        free(block);
        return NULL;
    }
    block_name(block, name);
    transfer->first = *frame;
    transfer->first.tlv_bytes = 0; /* they lie in the datagram */
    transfer->count = count;
    transfer->granted = FIRST_FRAGMENTS < count ? FIRST_FRAGMENTS : count;
    transfer->gap = count;
    transfer->fragment_bytes = frame->bytes;
    transfer->bytes = room;
    transfer->asked_at = transfer->progress_at = now;
    transfer->wait = kAskAgain;
    transfer->data = block_data(block);
    transfer->message = message_in(block, 0, frame, transfer->data, bytes);
    transfer->next = core->arrivals.transfers;
    core->arrivals.transfers = transfer;
    core->arrivals.open_bytes += room;
    ++core->arrivals.transfer_count;
    return transfer;
}

/* Reports how far a message is, and which fragments from `at` to before `end` are missing. */
static void ask(ph_core* core, struct transfer* transfer, unsigned at, unsigned end, uint64_t now) {
    unsigned gaps = 0;
    uint16_t gap[GAPS_MAX][2];
    while (at < end && gaps < GAPS_MAX) {
        const unsigned first = at;
        while (at < end && !transfer->has[at]) {
            ++at;
        }
        if (at != first) {
            gap[gaps][0] = (uint16_t)first;
            gap[gaps++][1] = (uint16_t)(at - first);
        }
        ++at;
    }
    uint8_t* to =
        report(core, &transfer->first, transfer->received, transfer->granted, 0, gaps, now);
    for (unsigned i = 0; to != NULL && i < gaps; ++i) {
        to = write16(write16(to, gap[i][0]), gap[i][1]);
    }
}

/* Gives a whole message to the program, if there is room. */
static void complete(ph_core* core, struct transfer* transfer, uint64_t hash, uint64_t now) {
    struct frame frame = transfer->first;
    if (!has_room(core, &frame)) {
        return;
    }
    ph_message* const message = transfer->message;
    const unsigned count = transfer->count;
    transfer->message = NULL;
    transfer_end(core, transfer);
    seen_add(core, hash, now);
    report(core, &frame, count, count, 0, 0, now);
    if ((frame.flags & PACKED) == 0) {
        message_arrived(core, message, now);
        return;
    }
    frame.data = message->data;
    frame.bytes = message->bytes;
    deliver_packed(core, &frame, ph_capability(message), now);
    ph_free(message);
}

/* Copies a fragment that the transfer does not have yet. */
static void keep_fragment(struct transfer* transfer,
                          const struct frame* frame,
                          unsigned index,
                          uint64_t now) {
    transfer->has[index] = true;
    ++transfer->held;
    memcpy(transfer->data + index * transfer->fragment_bytes, frame->data, frame->bytes);
    if (index + 1 == transfer->count) {
        transfer->message->bytes = index * transfer->fragment_bytes + frame->bytes;
    }
    if (index > transfer->highest + 1 && transfer->highest + 1 < transfer->gap) {
        transfer->gap = transfer->highest + 1;
    }
    transfer->highest = index > transfer->highest ? index : transfer->highest;
    transfer->progress_at = now;
    transfer->wait = kAskAgain;
    while (transfer->received < transfer->count && transfer->has[transfer->received]) {
        ++transfer->received;
    }
}

/* Takes the first fragment that comes. NULL: not now; the sender sends more, or tries again. */
static struct transfer* transfer_begin(
    ph_core* core, struct frame frame, unsigned count, bool last, uint64_t now) {
    const uint64_t hash = seen_hash(core, &frame);
    struct first_address* const early = &core->arrivals.early[(hash >> 32) % EARLY_MAX];
    if (early->hash == hash && same_id(&frame.to, &core->id)) {
        frame.to = early->to;
    }
    const char* const name = name_or_ask(core, &frame, now);
    if (name == NULL) {
        return NULL;
    }
    if (!last || count == 1) {
        return transfer_new(core, &frame, name, count, now);
    }
    if (core->closing && !is_answer(frame.performative)) {
        return NULL; /* a report would bind the sender to this agent */
    }
    /* The last one does not tell how long the others are. All are asked for. */
    const unsigned granted = count < FIRST_FRAGMENTS ? count : FIRST_FRAGMENTS;
    uint8_t* const gap = report(core, &frame, 0, granted, 0, 1, now);
    if (gap != NULL) {
        write16(write16(gap, 0), (uint16_t)granted);
    }
    *early = (struct first_address){hash, frame.to};
    return NULL;
}

static void fragment(ph_core* core, const struct frame* frame, uint64_t hash, uint64_t now) {
    size_t length = 0;
    const uint8_t* const tlv = tlv_find(frame->tlvs, frame->tlv_bytes, TLV_FRAGMENT, &length);
    const unsigned index = length == 4 ? read16(tlv) : 0;
    const unsigned count = length == 4 ? read16(tlv + 2) : 0;
    if (index >= count || frame->bytes == 0) {
        return;
    }
    if (seen_before(core, hash)) {
        report(core, frame, count, count, 0, 0, now);
        return;
    }
    if (frame->bytes * (count - 1) > MESSAGE_MAX) {
        report(core, frame, 0, 0, PH_TOO_LARGE, 0, now);
        return;
    }
    struct transfer* transfer = transfer_find(core, frame);
    if (transfer != NULL && transfer->count != count) {
        transfer_end(core, transfer); /* the sender has divided it anew */
        transfer = NULL;
    }
    const bool last = index + 1 == count;
    if (transfer == NULL && (transfer = transfer_begin(core, *frame, count, last, now)) == NULL) {
        return;
    }
    if (last ? frame->bytes > transfer->fragment_bytes : frame->bytes != transfer->fragment_bytes) {
        return;
    }
    if (!transfer->has[index]) {
        keep_fragment(transfer, frame, index, now);
    }
    if (transfer->held == count) {
        complete(core, transfer, hash, now);
        return;
    }
    const unsigned share = GRANTED / core->arrivals.transfer_count;
    const unsigned reach = transfer->received + (share > 8 ? share : 8);
    const unsigned granted = reach < count ? reach : count;
    const bool lost = transfer->highest >= transfer->gap + GAP_AGE;
    if (lost || granted >= transfer->granted + 8 ||
        (granted == count && transfer->granted < count)) {
        transfer->granted = granted > transfer->granted ? granted : transfer->granted;
        ask(core, transfer, lost ? transfer->gap : 0, lost ? transfer->highest : 0, now);
        transfer->gap = lost ? count : transfer->gap;
    }
    if (now + transfer->wait < core->arrivals.check_at) {
        core->arrivals.check_at = now + transfer->wait;
    }
}

void arrivals_frame(ph_core* core, const struct frame* frame, uint64_t now) {
    if ((frame->flags & (FRAGMENT | ACKNOWLEDGE)) == 0) {
        const char* const name = has_room(core, frame) ? name_or_ask(core, frame, now) : NULL;
        if (name != NULL) {
            deliver(core, frame, name, now);
        }
        return;
    }
    const uint64_t hash = seen_hash(core, frame);
    if ((frame->flags & FRAGMENT) != 0) {
        fragment(core, frame, hash, now);
        return;
    }
    const bool again = seen_before(core, hash);
    const char* const name = !again && has_room(core, frame) ? name_or_ask(core, frame, now) : NULL;
    if (!again && name == NULL) {
        return;
    }
    const bool answered_soon = frame->performative == REQUEST || is_answer(frame->performative);
    report(core, frame, 1, 1, 0, 0, again || !answered_soon ? now : now + kReportWait);
    if (!again) {
        seen_add(core, hash, now);
        deliver(core, frame, name, now);
    }
}

uint64_t arrivals_due(ph_core* core, uint64_t now) {
    struct arrivals* const all = &core->arrivals;
    if (all->transfers == NULL || now < all->check_at) {
        return all->transfers == NULL ? NEVER : all->check_at;
    }
    all->check_at = NEVER;
    for (struct transfer *at = all->transfers, *next; at != NULL; at = next) {
        next = at->next;
        if (now - at->progress_at >= kGiveUp) {
            transfer_end(core, at);
            continue;
        }
        uint64_t since = at->asked_at > at->progress_at ? at->asked_at : at->progress_at;
        if (at->held == at->count) { /* it waits for room */
            since = at->progress_at + kGiveUp - at->wait;
        } else if (now - since >= at->wait) {
            at->wait = at->wait * 2 < kAskMax ? at->wait * 2 : kAskMax;
            at->asked_at = since = now;
            ask(core, at, at->received, at->granted, now);
        }
        all->check_at = since + at->wait < all->check_at ? since + at->wait : all->check_at;
    }
    return all->check_at;
}

void arrivals_delete(ph_core* core) {
    while (core->arrivals.transfers != NULL) {
        transfer_end(core, core->arrivals.transfers);
    }
    free(core->arrivals.seen[0].hash);
    free(core->arrivals.seen[1].hash);
}
