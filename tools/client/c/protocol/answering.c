/* SPDX-License-Identifier: BSD-3-Clause */
/* Answers and their parts on the way to the caller. */
#include <stdio.h>
#include <stdlib.h>

#include "protocol/internal.h"

static ph_error send_answer(ph_core* core,
                            const ph_message* request,
                            struct job* job,
                            struct delivery* answer,
                            uint64_t now) {
    if (answer == NULL) {
        return PH_NO_MEMORY;
    }
    const bool last = answer->role == AN_ANSWER;
    const size_t bytes = answer->bytes;
    answer->conversation = request->conversation;
    answer->number = last ? request->number : next_ticket(core);
    answer->flags |= last ? 0 : PART;
    answer->job = job_hold(job);
    answer->sequence = job != NULL ? job->sequence : NULL;
    answer->deadline = job != NULL ? job->deadline : NEVER;
    if (answer->deadline == NEVER) {
        answer->patience = PATIENCE_MS * MS;
        answer->deadline = now + answer->patience;
    }
    if (!delivery_start(core, answer, now)) {
        return PH_NO_MEMORY;
    }
    core->deliveries.answer_bytes += bytes;
    if (!last) {
        ++job->parts;
        job->part_bytes += bytes;
    } else if (answer->sent != 0) {
        report_withdraw(core, &request->from, request->conversation, request->number);
    }
    return PH_OK;
}

static ph_error collect(struct job* job, const void* data, size_t bytes) {
    const size_t wanted = job->collected_bytes + bytes;
    if (wanted > MESSAGE_MAX) {
        return PH_TOO_LARGE;
    }
    if (wanted > job->collected_size) {
        uint8_t* const grown = realloc(job->collected, 2 * wanted);
        if (grown == NULL) {
            return PH_NO_MEMORY;
        }
        job->collected = grown;
        job->collected_size = 2 * wanted;
    }
    if (bytes != 0) {
        memcpy(job->collected + job->collected_bytes, data, bytes);
    }
    job->collected_bytes = wanted;
    return PH_OK;
}

static ph_error answer_error(const ph_core* core, size_t bytes, const ph_header* headers) {
    if (core->ended) {
        return PH_CLOSED;
    }
    if (!headers_are_valid(headers)) {
        return PH_INVALID;
    }
    return bytes > MESSAGE_MAX ? PH_TOO_LARGE : PH_OK;
}

/* The program may have kept only a copy of the request, so the job is found by its ids. */
static ph_error reply(ph_core* core,
                      const ph_message* request,
                      const void* data,
                      size_t bytes,
                      const ph_header* headers,
                      uint8_t performative,
                      uint64_t now) {
    ph_error error = answer_error(core, bytes, headers);
    if (error != PH_OK) {
        return error;
    }
    struct job* const job = job_find(core, &request->from, request->conversation, request->number);
    if (!is_wanted(job, now)) {
        job_forget(core, job);
        return PH_OK;
    }
    if (job != NULL && job->collected_bytes != 0 && performative == INFORM) {
        if ((error = collect(job, data, bytes)) != PH_OK) {
            return error;
        }
        data = job->collected;
        bytes = job->collected_bytes;
    }
    const ph_address to = ph_to_agent(request->from);
    struct delivery* const answer =
        delivery_new(AN_ANSWER, &to, data, bytes, job != NULL && job->extended ? headers : NULL);
    if (answer != NULL) {
        answer->performative = performative;
    }
    return send_answer(core, request, job, answer, now);
}

ph_error ph_core_reply(ph_core* core,
                       const ph_message* request,
                       const void* data,
                       size_t bytes,
                       bool failed,
                       uint64_t now) {
    return reply(core, request, data, bytes, NULL, failed ? FAILURE : INFORM, now);
}

ph_error ph_core_reply_with(ph_core* core,
                            const ph_message* request,
                            const void* data,
                            size_t bytes,
                            const ph_header* headers,
                            uint64_t now) {
    return reply(core, request, data, bytes, headers, INFORM, now);
}

ph_error ph_core_reply_part(ph_core* core,
                            const ph_message* request,
                            const void* data,
                            size_t bytes,
                            const ph_header* headers,
                            uint64_t now) {
    const ph_error error =
        ph_wants_reply(request) ? answer_error(core, bytes, headers) : PH_INVALID;
    if (error != PH_OK || !is_wanted(block_of(request)->job, now)) {
        return error != PH_OK ? error : PH_CANCELLED;
    }
    struct job* job = job_find(core, &request->from, request->conversation, request->number);
    if (job == NULL && (job = job_add(core, request, NEVER, now)) == NULL) {
        return PH_NO_MEMORY;
    }
    if (!job->takes_parts) {
        return collect(job, data, bytes);
    }
    const ph_address to = ph_to_agent(request->from);
    if (job->sequence == NULL) {
        if ((job->sequence = malloc(sizeof *job->sequence)) == NULL) {
            return PH_NO_MEMORY;
        }
        sequence_open(core, job->sequence, &to);
    }
    struct delivery* const part = delivery_new(A_PART, &to, data, bytes, headers);
    if (part != NULL) {
        part->performative = INFORM;
    }
    return send_answer(core, request, job, part, now);
}

static bool is_full(const struct job* job) {
    return job->parts >= PARTS_MAX || job->part_bytes >= PART_BYTES_MAX;
}

bool ph_core_has_room(const ph_core* core, const ph_message* request) {
    const struct job* const job = block_of(request)->job;
    return core->ended || job == NULL || atomic_load(&job->cancelled) || !is_full(job);
}

/* A router does not let the answer pass, so the caller gets a failure instead. */
static void tell_blocked(ph_core* core, const struct delivery* answer, uint64_t now) {
    struct job* const job = answer->job;
    const ph_message request = {
        .from = job->from, .conversation = job->conversation, .number = job->number};
    const ph_address to = ph_to_agent(job->from);
    char text[64];
    snprintf(text, sizeof text, "the answer was not delivered: %s", ph_error_text(answer->code));
    job_abandon(core, job, now);
    struct delivery* const failure = delivery_new(AN_ANSWER, &to, text, strlen(text), NULL);
    if (failure != NULL) {
        failure->performative = FAILURE;
        /* So that late errors for the answer match no open attempt. */
        failure->attempt = answer->role == AN_ANSWER ? answer->attempt : 0;
    }
    send_answer(core, &request, NULL, failure, now);
}

void answer_ended(ph_core* core, const struct delivery* answer, ph_error error, uint64_t now) {
    struct job* const job = answer->job;
    core->deliveries.answer_bytes -= answer->bytes;
    if (job != NULL && !job->abandoned && answer->performative == INFORM &&
        (answer->code == PH_UNAUTHORISED || answer->code == PH_TOO_LARGE)) {
        tell_blocked(core, answer, now);
    }
    if (job != NULL && answer->role == AN_ANSWER) {
        job_forget(core, job);
    } else if (job != NULL) {
        core->deliveries.has_room |= is_full(job);
        --job->parts;
        job->part_bytes -= answer->bytes;
        if (error != PH_OK && !core->ended) { /* the rest must not arrive without it */
            job_abandon(core, job, now);
        }
    }
}

static void end_all(ph_core* core, const struct link* list, uint64_t now) {
    while (!list_is_empty(list)) {
        delivery_finish(
            core, OWNER(list->previous, struct delivery, in_sequence), PH_CLOSED, NULL, now);
    }
}

void job_abandon(ph_core* core, struct job* job, uint64_t now) {
    if (job == NULL || job->abandoned) {
        return;
    }
    job->abandoned = true;
    job_cancel(core, job);
    if (job->sequence != NULL) {
        end_all(core, &job->sequence->waiting, now);
        end_all(core, &job->sequence->open, now);
    }
    struct delivery* answer = NULL;
    while ((answer = delivery_find(core, job->conversation, job->number, answer)) != NULL &&
           answer->job != job) {
    }
    if (answer != NULL) {
        delivery_finish(core, answer, PH_CLOSED, NULL, now);
    }
}
