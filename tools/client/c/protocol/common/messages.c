/* SPDX-License-Identifier: BSD-3-Clause */
/* Allocation and accessors of the messages that the application receives. */
#include <stdlib.h>

#include "protocol/base/memory.h"
#include "protocol/common/common.h"

struct block* block_new(unsigned messages, size_t bytes) {
    const size_t size = sizeof(struct block) + messages * sizeof(struct stored) + bytes;
    struct block* const block = memory_take(size);
    if (block != NULL) {
        block->weight = memory_size(block);
        atomic_init(&block->messages, messages);
        block->requests = NULL;
        block->job = NULL;
        block->stats = NULL;
        block->header_bytes = 0;
        block->missed = 0;
        block->capability[0] = 0;
    }
    return block;
}

uint8_t* block_data(struct block* block) {
    return (uint8_t*)(block->stored + atomic_load_explicit(&block->messages, memory_order_relaxed));
}

void block_name(struct block* block, const char* capability) {
    memcpy(block->capability, capability, strlen(capability) + 1);
}

ph_message* message_in(struct block* block,
                       unsigned index,
                       const struct frame* frame,
                       const uint8_t* data,
                       size_t bytes) {
    struct stored* const stored = &block->stored[index];
    stored->next = NULL;
    stored->block = block;
    if (index == 0) {
        trace_from_frame(&block->trace, frame);
        block->priority = frame_priority(frame);
        block->is_publication = frame->addressing == TO_PUBSUB;
        block->is_acknowledged = block->is_publication || (frame->flags & ACKNOWLEDGE) != 0;
    }
    stored->message = (ph_message){.from = frame->from,
                                   .to = frame->to,
                                   .conversation = frame->conversation,
                                   .number = frame->number,
                                   .performative = frame->performative,
                                   .bytes = bytes,
                                   .data = data};
    return &stored->message;
}

ph_message* message_new(const struct frame* frame, const char* capability, size_t bytes) {
    struct block* const block = block_new(1, bytes);
    if (block == NULL) {
        return NULL;
    }
    block_name(block, capability);
    return message_in(block, 0, frame, block_data(block), bytes);
}

ph_message* message_copy(const struct frame* frame, const char* capability) {
    ph_message* const message = message_new(frame, capability, frame->bytes);
    if (message != NULL) {
        write_bytes((uint8_t*)message->data, frame->data, frame->bytes);
    }
    return message;
}

ph_message* message_of_text(const char* capability, const void* data, size_t bytes) {
    return message_copy(&(struct frame){.data = data, .bytes = bytes}, capability);
}

size_t count_acknowledged(const struct stored* first) {
    size_t count = 0;
    for (; first != NULL; first = first->next) {
        count += is_acknowledged(&first->message) ? 1 : 0;
    }
    return count;
}

struct job* job_hold(struct job* job) {
    if (job != NULL) {
        atomic_fetch_add_explicit(&job->holders, 1, memory_order_relaxed);
    }
    return job;
}

void job_release(struct job* job) {
    if (job != NULL && atomic_fetch_sub_explicit(&job->holders, 1, memory_order_acq_rel) == 1) {
        free(job->sequence);
        free(job->collected);
        free(job);
    }
}

void request_count_release(struct request_count* requests) {
    if (requests != NULL &&
        atomic_fetch_sub_explicit(&requests->holders, 1, memory_order_acq_rel) == 1) {
        free(requests);
    }
}

void ph_free(ph_message* message) {
    if (message != NULL) {
        struct block* const block = block_of(message);
        if (atomic_fetch_sub_explicit(&block->messages, 1, memory_order_acq_rel) == 1) {
            request_count_release(block->requests);
            job_release(block->job);
            memory_return(block);
        }
    }
}

bool ph_is_publication(const ph_message* message) {
    return block_of(message)->is_publication;
}

bool ph_wants_reply(const ph_message* message) {
    return message->performative == REQUEST;
}

const char* ph_capability(const ph_message* message) {
    return block_of(message)->capability;
}

ph_message_priority ph_priority_of(const ph_message* message) {
    return block_of(message)->priority;
}

bool ph_next_header(const ph_message* message, ph_header* header) {
    const char* const first = (const char*)message->data + message->bytes;
    const char* const at = header->name == NULL ? first : strchr(header->value, 0) + 1;
    if ((size_t)(at - first) >= block_of(message)->header_bytes) {
        return false;
    }
    *header = (ph_header){at, strchr(at, 0) + 1};
    return true;
}

const char* ph_header_value(const ph_message* message, const char* name) {
    for (ph_header header = {0}; ph_next_header(message, &header);) {
        if (strcmp(header.name, name) == 0) {
            return header.value;
        }
    }
    return NULL;
}

void message_remove_header(ph_message* message, const char* name) {
    const char* const value = ph_header_value(message, name);
    if (value != NULL) {
        size_t* const header_bytes = &block_of(message)->header_bytes;
        const char* const end = (const char*)message->data + message->bytes + *header_bytes;
        const char* const next = strchr(value, 0) + 1;
        char* const first = (char*)value - strlen(name) - 1;
        memmove(first, next, (size_t)(end - next));
        *header_bytes -= (size_t)(next - first);
    }
}

bool ph_traceparent(const ph_message* message, char text[PH_TRACEPARENT_BYTES]) {
    return trace_to_text(&block_of(message)->trace, text);
}

ph_error message_error(const ph_address* to, size_t bytes) {
    const unsigned addressing = addressing_in(to);
    const bool has_strategy = (addressing & 15) == TO_ANY && addressing >> 4 <= PH_LEAST_LOADED;
    if (addressing > TO_PUBSUB && !has_strategy) {
        return PH_INVALID;
    }
    return bytes > MESSAGE_MAX ? PH_TOO_LARGE : PH_OK;
}
