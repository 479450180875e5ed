/* SPDX-License-Identifier: BSD-3-Clause */
/* Translates the calls of a language binding into calls of the core. */
#include <stdlib.h>

#include "api/binding.h"
#include "protocol/pool/pool.h"

/* A binding_call with its traceparent and headers parsed. */
struct arguments {
    enum binding_verb verb;
    unsigned flags;
    const void* target;
    const void* data;
    size_t bytes;
    struct call call;
    uint64_t now;
};

static int64_t result_of(ph_error error) {
    return -(int64_t)error;
}

static int64_t ask(ph_core* core, const ph_address* to, const struct arguments* given) {
    const ph_error error =
        core->ended ? PH_CLOSED : request_error(to, given->bytes, &given->call.context);
    if (error != PH_OK) {
        return result_of(error);
    }
    const uint64_t ticket =
        given->verb == VERB_GATHER
            ? gather_start(core, to, given->data, given->bytes, &given->call, given->now)
            : request_start(core, to, given->data, given->bytes, &given->call, given->now);
    return ticket != 0 ? (int64_t)ticket : result_of(PH_NO_MEMORY);
}

static int64_t not_now(struct connection* connection, uint64_t now) {
    connection->wants_room = true;
    return result_of(throttle_is_recent(connection->core, now) ? PH_RATE_LIMITED : PH_PENDING);
}

static int64_t send_message(struct connection* connection,
                            const ph_address* to,
                            struct arguments* given) {
    ph_core* const core = connection->core;
    const ph_flags flags = given->verb != VERB_SEND                    ? PH_ACKNOWLEDGE
                           : (given->flags & CALL_UNACKNOWLEDGED) != 0 ? PH_UNACKNOWLEDGED
                                                                       : PH_ONCE;
    core->now = given->now;
    if (given->verb != VERB_SEND_AWAITED && !core->ended && !has_room_to_send(core, to, flags)) {
        connection_flush(connection, given->now);
        if (!has_room_to_send(core, to, flags)) {
            return not_now(connection, given->now);
        }
    }
    struct outgoing message = outgoing_of(to, given->data, given->bytes, flags);
    given->call.receipt = given->verb == VERB_SEND   ? NO_RECEIPT
                          : given->verb == VERB_POST ? RECEIPT
                                                     : AWAITED_RECEIPT;
    const ph_error error = send_start(core, &message, &given->call, given->now);
    return error != PH_OK ? result_of(error) : (int64_t)message.ticket;
}

/* Returns the provider's record (job) of the received request with this key. Returns NULL if the
 * request has been replied to, its caller has stopped waiting, or the core has ended. */
static struct job* wanted_job(ph_core* core, const uint8_t* key_bytes, uint64_t now) {
    const struct key key = read_key(key_bytes);
    struct job* const job = job_find(core, &key.from, key.conversation, key.number);
    return job != NULL && is_wanted(job, now) && !core->ended ? job : NULL;
}

static ph_error send_reply(ph_core* core, const struct arguments* given) {
    const struct key key = read_key(given->target);
    const ph_message request = {
        .from = key.from, .conversation = key.conversation, .number = key.number};
    const ph_header* const headers = given->call.context.headers;
    if (given->verb == VERB_RETURN) {
        request_return(core, &request, given->bytes != 0, given->now);
        return PH_OK;
    }
    if (given->verb != VERB_REPLY_PART) {
        const uint8_t performative = given->verb == VERB_FAIL ? FAILURE : INFORM;
        return reply_start(
            core, &request, given->data, given->bytes, headers, performative, given->now);
    }
    struct job* const job = wanted_job(core, given->target, given->now);
    if (job == NULL) {
        return core->ended ? PH_CLOSED : PH_OK;
    }
    const ph_error error = part_start(core, job, given->data, given->bytes, headers, given->now);
    return error != PH_CANCELLED ? error : PH_OK;
}

static bool is_behind(ph_core* core, const struct arguments* given) {
    const struct job* const job = wanted_job(core, given->target, given->now);
    const bool behind =
        job != NULL && job->caller->tenant->sums.held[REPLY_BYTES] > 2 * (size_t)PART_BYTES_MAX;
    core->quotas.contended |= behind && job->caller->tenant->sums.holders[REPLY_BYTES] > 1;
    return behind;
}

static ph_error watch_job(struct connection* connection, const struct arguments* given) {
    ph_core* const core = connection->core;
    struct job* const job = wanted_job(core, given->target, given->now);
    if (job == NULL || (given->verb == VERB_PARTS_ROOM && job_has_room(core, job))) {
        return PH_OK;
    }
    job->watched = true;
    if (given->verb == VERB_PARTS_ROOM) {
        job_block(core, job, (given->flags & CALL_HOLDS_UP) != 0);
        connection_called(connection, true, given->now);
    }
    return PH_PENDING;
}

static int64_t query(ph_core* core, const struct arguments* given) {
    if (core->ended) {
        return result_of(PH_CLOSED);
    }
    const uint64_t timeout = given->call.timeout;
    const uint8_t flags = given->verb == VERB_ALL_PROVIDERS ? ALL_STATES : 0;
    const uint64_t ticket =
        given->verb == VERB_TENANT
            ? ph_core_tenant_of(core, *(const ph_id*)given->target, timeout, given->now)
            : providers_start(core, given->target, flags, timeout, given->now);
    return ticket != 0 ? (int64_t)ticket : result_of(PH_NO_MEMORY);
}

static int64_t change(ph_core* core, const struct arguments* given) {
    const ph_error error =
        given->verb == VERB_OFFER       ? ph_core_offer(core, given->target, given->now)
        : given->verb == VERB_WITHDRAW  ? core_withdraw_for_good(core, given->target, given->now)
        : given->verb == VERB_HAND_OVER ? ph_core_hand_over(core, given->now)
                                        : ph_core_drain(core, given->now);
    if (error == PH_UNKNOWN_CAPABILITY) {
        return 0; /* nothing to withdraw: a router has refused the offer */
    }
    return error != PH_OK ? result_of(error) : (int64_t)core->offers.changes.made;
}

/* Handles the verbs for flushing, closing and agent state. Most also send all delayed output. */
static int64_t control(struct connection* connection, const struct arguments* given) {
    ph_core* const core = connection->core;
    int64_t result = 0;
    if (given->verb == VERB_ALL_SENT) {
        feeds_hurry(core, given->now);
        retained_replies_hurry(core, given->now);
    } else if (given->verb == VERB_FLUSH_FEEDS) {
        feeds_hurry(core, given->now);
        batches_due(core, NEVER, given->now);
        result = plain_begin_flush(core);
    } else if (given->verb == VERB_REFUSE_NEW) {
        core->leaving = true;
    } else if (given->verb == VERB_UNREAD) {
        const struct binding* const binding = CONTAINER_OF(connection, struct binding, connection);
        return (int64_t)(ph_core_unread(core) + count_acknowledged(binding->taken.first));
    } else if (given->verb == VERB_SERVE_ID || given->verb == VERB_LEAVE_ID) {
        core->inbox.serves_id = given->verb == VERB_SERVE_ID;
    } else if (given->verb == VERB_BEGIN_CLOSING) {
        closing_begin(core);
    } else if (given->verb == VERB_FINISH && connection->transport.routers.state == ROUTERS_READY) {
        closing_deliver(core, given->call.timeout, WHILE_PROGRESS, given->now);
    } else if (given->verb == VERB_FINISH || given->verb == VERB_CLOSE) {
        core_abort(core, given->now);
    } else if (given->verb == VERB_ABANDON) {
        core_ended(core);
    } else if (given->verb == VERB_REGISTERS) {
        return core->registration.joins;
    } else if (given->verb == VERB_OPENING_REFUSAL) {
        const struct registration* const r = &core->registration;
        return r->retry_after.refusal != PH_OK ? r->retry_after.refusal : r->refusal;
#ifndef __wasm__
    } else if (given->verb == VERB_LOOKUP_ERROR) {
        const struct transport* const transport = &connection->transport;
        return transport_awaits_names(transport) ? (uint32_t)transport->lookup_error : 0;
#endif
    }
    connection_flush(connection, given->now);
    if (connection->counters.held == 0 && core->events.first != NULL) {
        connection->counters.held = 1;
    }
    if (given->verb == VERB_PUBLISHED) {
        return plain_is_flushing(core, (uint32_t)given->call.context.conversation) ||
                       feeds_are_flushing(core)
                   ? not_now(connection, given->now)
                   : (int64_t)feeds_take_failure(core);
    }
    return given->verb == VERB_ALL_SENT && !all_sent(core) ? not_now(connection, given->now)
                                                           : result;
}

static int64_t obey(struct connection* connection, struct arguments* given) {
    ph_core* const core = connection->core;
    int64_t result = 0;
    if (given->verb <= VERB_SEND_AWAITED) {
        const ph_address* const named = given->target;
        ph_address to =
            (given->flags & CALL_WAITS_FOR_PROVIDER) != 0 ? ph_wait_for(*named) : *named;
        to.addressing |= (uint8_t)(given->flags >> BINDING_PRIORITY_SHIFT << PRIORITY_SHIFT);
        result = given->verb <= VERB_GATHER ? ask(core, &to, given)
                                            : send_message(connection, &to, given);
    } else if (given->verb <= VERB_REPLY_PART) {
        result = result_of(send_reply(core, given));
        result = result == 0 && given->verb == VERB_REPLY_PART ? is_behind(core, given) : result;
    } else if (given->verb <= VERB_WATCH) {
        return result_of(watch_job(connection, given));
    } else if (given->verb <= VERB_TENANT) {
        result = query(core, given);
    } else if (given->verb <= VERB_DRAIN) {
        result = change(core, given);
    } else if (given->verb == VERB_HAND_OVER) {
        core->handover.is_serial = given->call.context.conversation != 0;
        result = change(core, given);
    } else if (given->verb == VERB_SET_SLOTS) {
        core->slots.count = (size_t)given->call.context.conversation;
        core->slots.is_stalled = false;
        return 0;
    } else if (given->verb == VERB_PROGRESS) {
        const struct delivery* const request = request_find(core, given->call.context.conversation);
        return request != NULL ? request_progress(core, request) : NOT_ACKED;
    } else if (given->verb == VERB_FORGET) {
        ph_core_forget(core, given->call.context.conversation, given->now);
    } else {
        return control(connection, given);
    }
    connection_called(connection, given->verb != VERB_SEND, given->now);
    return result;
}

/* Parses NUL-terminated header names and values into an array that the caller must free(). Returns
 * NULL if memory runs out. */
static ph_header* read_headers(const char* texts) {
    size_t count = 0;
    for (const char* at = texts; *at != 0; ++count) {
        at = strchr(strchr(at, 0) + 1, 0) + 1;
    }
    ph_header* const headers = calloc(count + 1, sizeof *headers);
    for (size_t i = 0; headers != NULL && i < count; ++i) {
        headers[i] = (ph_header){texts, strchr(texts, 0) + 1};
        texts = strchr(headers[i].value, 0) + 1;
    }
    return headers;
}

int64_t ph_binding_call(struct binding* binding,
                        const struct binding_call* call,
                        const void* target,
                        const void* data) {
    struct connection* const connection = &binding->connection;
    if (connection->transport.forked) {
        return call->verb == VERB_FORGET ? 0 : result_of(PH_FORKED);
    }
    const char* const header_texts = strchr(call->texts, 0) + 1;
    ph_header* const headers = *header_texts != 0 ? read_headers(header_texts) : NULL;
    if (*header_texts != 0 && headers == NULL) {
        return result_of(PH_NO_MEMORY);
    }
    struct arguments given = {
        .verb = call->verb,
        .flags = call->flags,
        .target = target,
        .data = data,
        .bytes = call->bytes,
        .call = {.context = {call->number, call->texts, headers, (ph_repeat)call->repeat},
                 .has_conversation = (call->flags & CALL_HAS_CONVERSATION) != 0,
                 .in_parts = call->verb == VERB_STREAM,
                 .timeout = microseconds(call->timeout)}};
    pthread_mutex_lock(&connection->lock);
    given.now = now_us();
    const int64_t result = obey(connection, &given);
    pthread_mutex_unlock(&connection->lock);
    free(headers);
    if (call->verb == VERB_CLOSE || call->verb == VERB_ABANDON) {
        connection_close(connection);
    }
    return result;
}

static int send_short(
    struct binding* binding, const ph_address* to, const void* data, int bytes, ph_flags flags) {
    struct connection* const connection = &binding->connection;
    if (connection->transport.forked || may_exceed_mtu(connection->core, (size_t)bytes)) {
        return 0;
    }
    pthread_mutex_lock(&connection->lock);
    const uint64_t now = now_us();
    const bool is_taken =
        has_room_to_send(connection->core, to, flags) &&
        ph_core_send(connection->core, to, data, (size_t)bytes, flags, now) == PH_OK;
    if (is_taken) {
        connection_called(connection, false, now);
    }
    pthread_mutex_unlock(&connection->lock);
    return is_taken ? 1 + (connection->counters.held == 1) : 0;
}

int ph_binding_send(struct binding* binding, const ph_address* to, const void* data, int bytes) {
    return send_short(binding, to, data, bytes, PH_ONCE);
}

int ph_binding_send_bare(struct binding* binding,
                         const ph_address* to,
                         const void* data,
                         int bytes) {
    return send_short(binding, to, data, bytes, PH_UNACKNOWLEDGED);
}

void ph_binding_hold(struct binding* binding, const uint8_t* key_bytes, int account, int bytes) {
    struct connection* const connection = &binding->connection;
    if (connection->transport.forked) {
        return;
    }
    ph_core* const core = connection->core;
    const size_t handlers = account == FOR_HANDLERS ? 1 : 0;
    const struct key key = read_key(key_bytes);
    pthread_mutex_lock(&connection->lock);
    struct job* const job = job_find(core, &key.from, key.conversation, key.number);
    if (account == HOLD_QUEUED) {
        count_running(job, bytes < 0, now_us());
        queue_timeout_hold(core, job, bytes > 0);
        account = FOR_HANDLERS;
    } else if (account == FOR_HANDLERS && job != NULL) {
        job->is_held = bytes > 0;
    }
    struct path* const path = path_get(core, &key.from);
    const size_t amount = (size_t)abs(bytes);
    if (path != NULL && (bytes > 0 || path->sender.held[INBOX_BYTES + account] >= amount)) {
        void (*const count)(ph_core*, struct sender*, unsigned, size_t) =
            bytes > 0 ? quota_take : quota_return;
        count(core, &path->sender, INBOX_MESSAGES + account, 1);
        count(core, &path->sender, INBOX_BYTES + account, amount);
        count(core, &path->sender, HANDLERS, handlers);
        connection_note_messages(connection);
    }
    pthread_mutex_unlock(&connection->lock);
}

int ph_binding_is_cancelled(struct binding* binding, const uint8_t* key) {
    struct connection* const connection = &binding->connection;
    if (connection->transport.forked) {
        return 0;
    }
    pthread_mutex_lock(&connection->lock);
    const bool cancelled = wanted_job(connection->core, key, now_us()) == NULL;
    pthread_mutex_unlock(&connection->lock);
    return cancelled;
}
