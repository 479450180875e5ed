/* SPDX-License-Identifier: BSD-3-Clause */
/* The events of the core, as batches of records for a binding. */
#include <math.h>
#include <stdlib.h>
#ifndef __wasm__ /* in WebAssembly, JavaScript resolves host names and stores lookup errors */
#include <netdb.h>
#endif

#include "api/binding.h"

enum {
    RECORDS_MAX = 128,
    /* Longer message data are not copied into a batch, but fetched with ph_binding_long_data(). */
    SHORT_BYTES_MAX = 4096,
    BATCH_BYTES = 16 << 10, /* no record is added once a batch has this many bytes */
    /* Upper bound on the bytes that one record adds to a batch, including name and headers. */
    RECORD_BYTES_MAX = SHORT_BYTES_MAX + 65536 + 512,
};

struct event_batch {
    struct binding* binding;
    uint64_t now;
    uint32_t used, count;
    uint32_t last_name;
    struct binding_record record[RECORDS_MAX];
    uint8_t bytes[BATCH_BYTES + RECORD_BYTES_MAX + RECORDS_MAX * sizeof(struct binding_record)];
};

static uint32_t append(struct event_batch* batch, const void* data, size_t bytes) {
    const uint32_t at = batch->used;
    if (bytes != 0) {
        memcpy(batch->bytes + at, data, bytes);
    }
    batch->used += (uint32_t)bytes;
    return at;
}

static bool has_room(const struct event_batch* batch) {
    return batch->count < RECORDS_MAX && batch->used < BATCH_BYTES;
}

static struct binding_record* add_record(struct event_batch* batch, enum binding_kind kind) {
    struct binding_record* const record = &batch->record[batch->count++];
    *record = (struct binding_record){.kind = (uint8_t)kind};
    return record;
}

static void add_name(struct event_batch* batch, struct binding_record* record, const char* name) {
    if (name[0] == 0) {
        return;
    }
    if (batch->last_name == 0 || strcmp((char*)batch->bytes + batch->last_name, name) != 0) {
        batch->last_name = append(batch, name, strlen(name) + 1);
    }
    record->name = batch->last_name;
}

/* Takes ownership of the message. */
static void add_data(struct event_batch* batch,
                     struct binding_record* record,
                     ph_message* message) {
    struct binding* const binding = batch->binding;
    if (message->bytes <= SHORT_BYTES_MAX) {
        record->start = append(batch, message->data, message->bytes);
        record->end = batch->used;
        ph_free(message);
        return;
    }
    struct stored* const stored = CONTAINER_OF(message, struct stored, message);
    stored->next = NULL;
    stored_append(&binding->long_data, &(struct stored_list){stored, stored});
    record->flags |= RECORD_LONG;
    message->number = record->start = ++binding->long_count;
}

/* Takes ownership of the message. */
static void add_message(struct event_batch* batch,
                        struct binding_record* record,
                        ph_message* message) {
    const struct block* const block = block_of(message);
    write_key(&(struct key){message->from, message->conversation, message->number}, record->key);
    record->flags |= (uint8_t)(priority_bits(block->priority) << BINDING_PRIORITY_SHIFT);
    if (block->trace.present || block->header_bytes != 0 || block->missed != 0) {
        struct binding_extra extra = {.missed = ph_missed(message),
                                      .header_bytes = (uint32_t)block->header_bytes};
        ph_traceparent(message, extra.traceparent);
        record->extra = append(batch, &extra, sizeof extra);
        append(batch, message->data + message->bytes, block->header_bytes);
    }
    add_data(batch, record, message);
}

static void add_location(struct event_batch* batch,
                         struct binding_record* record,
                         const struct event_detail* detail) {
    write_key(&detail->key, record->key);
    add_name(batch, record, detail->capability);
}

/* Adds the result of a call, or EVENT_LOST. Takes ownership of the event's message. */
static void add_result(struct event_batch* batch, const struct queued* result) {
    const ph_event* const event = &result->event;
    const bool is_message = event->error == PH_OK || event->error == PH_FAILED;
    struct binding_record* const record =
        add_record(batch,
                   event->kind == EVENT_LOST                         ? RECORD_LOST
                   : event->error == PH_OK && event->message == NULL ? RECORD_DONE
                                                                     : RECORD_ANSWER);
    record->ticket = event->ticket;
    record->error = (uint16_t)event->error;
    if (event->error != PH_OK) {
        static const uint8_t kFlags[] = {
            [DELIVERED_NO] = RECORD_UNDELIVERED, [DELIVERED_YES] = RECORD_DELIVERED};
        record->flags = kFlags[delivered_of(result)];
        add_location(batch, record, &result->detail);
    }
    if (!is_message) {
        const ph_message* const lost = event->kind == EVENT_LOST ? event->message : NULL;
        const struct binding_extra extra = {
            .header_bytes = lost != NULL ? (uint32_t)block_of(lost)->header_bytes : 0,
            .code = (uint8_t)result->detail.code,
            .cause = (uint8_t)result->detail.cause};
        record->extra = append(batch, &extra, sizeof extra);
        append(batch, lost != NULL ? lost->data + lost->bytes : NULL, extra.header_bytes);
    }
    if (event->message != NULL) {
        (is_message ? add_message : add_data)(batch, record, event->message);
    }
}

static void add_state(struct event_batch* batch, const struct queued* queued) {
    const ph_event* const event = &queued->event;
    const struct binding_extra extra = {
        .code = (uint8_t)batch->binding->connection.core->registration.last_code};
    struct binding_record* const record =
        add_record(batch, event->kind == PH_STATE ? RECORD_STATE : RECORD_CHANGED);
    record->flags = (uint8_t)event->state;
    record->error = (uint16_t)event->error;
    record->extra = append(batch, &extra, sizeof extra);
    record->ticket = event->ticket;
#ifndef __wasm__
    if (event->kind == PH_STATE && event->error == PH_INVALID) {
        const struct transport* const transport = &batch->binding->connection.transport;
        const int error = transport->lookup_error != 0 ? transport->lookup_error : EAI_NONAME;
        record->ticket = (uint32_t)error;
        record->start = append(batch, gai_strerror(error), strlen(gai_strerror(error)));
        record->end = batch->used;
    }
#endif
}

static enum binding_kind kind_of(const ph_event* event) {
    switch ((int)event->kind) {
        case EVENT_NOTICE:
            return RECORD_NOTICE;
        case EVENT_MISSED:
            return RECORD_MISSED;
        case EVENT_JOB:
            return RECORD_JOB;
        case EVENT_ROOM:
            return RECORD_ROOM;
        case EVENT_UNSENT:
            return RECORD_UNSENT;
        default:
            return RECORD_PARTS;
    }
}

/* Takes ownership of the event's message. */
static void add_event(struct event_batch* batch, const struct queued* queued) {
    const ph_event* const event = &queued->event;
    if (event->kind == PH_ANSWER || event->kind == EVENT_LOST) {
        add_result(batch, queued);
    } else if (event->kind == PH_STATE || event->kind == PH_CHANGED) {
        add_state(batch, queued);
    } else {
        struct binding_record* const record = add_record(batch, kind_of(event));
        record->ticket = event->ticket;
        record->error = (uint16_t)event->error;
        write_key(&queued->detail.key, record->key);
        if (event->message != NULL) {
            add_name(batch, record, ph_capability(event->message));
            add_data(batch, record, event->message);
        }
    }
}

/* Takes ownership of the message. */
static void add_arrival(struct event_batch* batch, ph_message* message) {
    ph_core* const core = batch->binding->connection.core;
    const struct block* const block = block_of(message);
    struct job* job = block->job;
    /* Requests from basic clients, which lack the protocol's extensions, have no job yet. */
    if (ph_wants_reply(message) && job == NULL) {
        job = job_add(core, path_get(core, &message->from), message, NEVER);
        count_basic_start(core, block, job, batch->now);
    }
    if (ph_wants_reply(message) && (job == NULL || !is_wanted(job, batch->now))) {
        count_discard(job, batch->now);
        ph_free(message);
        return;
    }
    struct binding_record* const record = add_record(batch, RECORD_MESSAGE);
    record->flags = batch->binding->taken_account == FOR_RECEIVE ? RECORD_FOR_ID : 0;
    record->flags |= block->is_publication ? RECORD_IS_PUBLICATION : 0;
    if (block->was_served && !core->inbox.serves_id && block->capability[0] == 0) {
        record->flags |= RECORD_WITHDRAWN;
    }
    if (job != NULL) {
        record->flags |= RECORD_WANTS_REPLY;
        record->remaining =
            job->deadline == NEVER ? INFINITY : (double)(job->deadline - batch->now) / 1e6;
    }
    add_name(batch, record, block->capability);
    add_message(batch, record, message);
}

/* One unused batch that the process keeps for reuse, since a batch is too large for the stack. */
static struct event_batch* _Atomic spare;

/* Starts a batch of events and takes the connection's lock, which end_batch() releases. Returns
 * NULL if memory runs out, or in the child of a fork. */
static struct event_batch* begin_batch(struct binding* binding) {
    if (binding->connection.transport.forked) {
        return NULL;
    }
    struct event_batch* batch = atomic_exchange(&spare, NULL);
    if (batch == NULL && (batch = malloc(sizeof *batch)) == NULL) {
        return NULL;
    }
    pthread_mutex_lock(&binding->connection.lock);
    batch->binding = binding;
    batch->used = sizeof(struct binding_batch);
    batch->count = batch->last_name = 0;
    return batch;
}

static void* end_batch(struct event_batch* batch, bool has_more) {
    struct binding* const binding = batch->binding;
    pthread_mutex_unlock(&binding->connection.lock);
    const struct binding_batch head = {
        append(batch, batch->record, batch->count * sizeof *batch->record), has_more};
    memcpy(batch->bytes, &head, sizeof head);
    void* const made = binding->make_bytes(batch->bytes, batch->count != 0 ? batch->used : 0);
    free(atomic_exchange(&spare, batch));
    return made;
}

/* Returns how many messages to pass to the application in one batch. A request that was passed on
 * can no longer move to another provider, so a thread pool gets only as many as it can start. The
 * exception is a queue that empties quickly (`moves_fast`), which needs the throughput of full
 * batches. */
static size_t messages_max(const ph_core* core) {
    const size_t threads = core->slots.count, running = core->quotas.sums.held[HANDLERS];
    if (threads <= 1 || core->backlog.jobs == 0 || core->backlog.moves_fast || core->closing) {
        return RECORDS_MAX - 1;
    }
    return min_u64(running < threads ? threads - running : 1, RECORDS_MAX - 1);
}

static void take_messages(struct event_batch* batch, unsigned account) {
    struct binding* const binding = batch->binding;
    struct connection* const connection = &binding->connection;
    binding->taken =
        inbox_take(connection->core, account, messages_max(connection->core), batch->now);
    binding->taken_account = account;
    connection->counters.lent[account] = binding->taken.first != NULL;
    connection_note_messages(connection);
}

void* ph_binding_events(struct binding* binding, int what) {
    struct connection* const connection = &binding->connection;
    struct event_batch* const batch = begin_batch(binding);
    if (batch == NULL) {
        return binding->make_bytes("", 0);
    }
    const bool takes_events = (what & TAKE_EVENTS) != 0;
    connection->core->slots.is_stalled = false;
    if (takes_events) {
        connection_attend(connection, (what & READ_SOCKET) != 0);
    } else {
        connection_catch_up(connection, now_us());
    }
    batch->now = now_us();
    for (struct queued event;
         takes_events && has_room(batch) && core_take_event(connection->core, &event);) {
        add_event(batch, &event);
    }
    if (what >= TAKE_MESSAGES && binding->taken.first == NULL) {
        take_messages(batch, (what & TAKE_MESSAGES) != 0 ? FOR_HANDLERS : FOR_RECEIVE);
    }
    while (has_room(batch) && binding->taken.first != NULL) {
        add_arrival(batch, stored_take(&binding->taken));
    }
    if (takes_events) {
        connection_attended(connection);
    } else if (connection->counters.held == 0 &&
               (connection->core->events.first != NULL || connection->has_news)) {
        connection->counters.held = 1;
    }
    return end_batch(batch, !has_room(batch));
}

void* ph_binding_next_result(struct binding* binding, uint64_t ticket) {
    struct connection* const connection = &binding->connection;
    struct event_batch* const batch = begin_batch(binding);
    if (batch == NULL) {
        return binding->make_bytes("", 0);
    }
    ph_core* const core = connection->core;
    const size_t output = core->out.used;
    const uint64_t ack_at = core->arrivals.ack_at, now = now_us();
    struct queued result;
    if (gather_take(core, ticket, &result)) {
        add_result(batch, &result);
        write_key(&result.detail.key, batch->record[0].key);
    } else if (stream_take(core, ticket, &result, now)) {
        add_result(batch, &result);
    } else {
        add_location(batch, add_record(batch, RECORD_PARTS), &result.detail);
    }
    if (core->out.used != output || core->arrivals.ack_at != ack_at ||
        !list_is_empty(&core->arrivals.urgent)) {
        /* Taking a reply part has made an ACK due, which lets the provider send more parts. */
        connection_flush(connection, now);
    }
    return end_batch(batch, false);
}

/* Removes and returns the large message with this number from binding->long_data; NULL if absent.
 * The list is searched because several threads may fetch their messages in any order. */
static ph_message* take_long(struct binding* binding, uint64_t number) {
    struct stored_list* const list = &binding->long_data;
    struct stored *before = NULL, *at = list->first;
    while (at != NULL && at->message.number != number) {
        before = at;
        at = at->next;
    }
    if (at != NULL) {
        *(before != NULL ? &before->next : &list->first) = at->next;
        list->last = list->last == at ? before : list->last;
    }
    return at != NULL ? &at->message : NULL;
}

void* ph_binding_long_data(struct binding* binding, uint64_t number) {
    ph_message* message = NULL;
    if (!binding->connection.transport.forked) {
        pthread_mutex_lock(&binding->connection.lock);
        message = take_long(binding, number);
        pthread_mutex_unlock(&binding->connection.lock);
    }
    void* const made = message != NULL
                           ? binding->make_bytes(message->data, (ptrdiff_t)message->bytes)
                           : binding->make_bytes("", 0);
    ph_free(message);
    return made;
}
