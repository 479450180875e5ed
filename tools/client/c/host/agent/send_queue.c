/* SPDX-License-Identifier: BSD-3-Clause */
/* Collects the messages of ph_send() that closely follow each other. */
#include <stdlib.h>

#include "host/agent/agent.h"

ph_error queue_flush_locked(ph_agent* agent) {
    struct send_queue* const queue = &agent->queue;
    ph_error error = PH_OK;
    if (queue->used == 0) {
        return PH_OK;
    }
    pthread_mutex_lock(&agent->lock);
    /* A queue that is over half full means continuous sending. The sending thread then reads the
     * ACKs from the socket itself. */
    const bool streams = queue->used > QUEUE_BYTES / 2 && ph_core_unreported(agent->core) != 0;
    const uint64_t now = streams ? agent_read(agent) : now_us();
    for (size_t at = 0; at < queue->used;) {
        uint32_t bytes;
        memcpy(&bytes, queue->bytes + at, sizeof bytes);
        at += sizeof bytes;
        const ph_error refusal =
            ph_core_send(agent->core, &queue->to, queue->bytes + at, bytes, queue->flags, now);
        if (refusal != PH_OK && queue->flags == PH_ACKNOWLEDGE) {
            deliveries_lost(agent->core, 1, refusal);
        }
        error = error != PH_OK ? error : refusal;
        at += bytes;
        assert(at <= queue->used);
    }
    /* If the queue was at most half full, sending is not continuous. Send the core's partial
     * batches now, instead of delaying these messages a second time. */
    if (queue->used <= QUEUE_BYTES / 2) {
        batches_due(agent->core, NEVER, now);
    }
    queue->used = 0;
    agent->polling.flush_at = NEVER;
    agent_work(agent, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

void queue_flush(ph_agent* agent) {
    pthread_mutex_lock(&agent->queue_lock);
    queue_flush_locked(agent);
    pthread_mutex_unlock(&agent->queue_lock);
}

/* Makes the agent's thread flush the queue after `wait` microseconds. */
static void wake_soon(ph_agent* agent, uint64_t wait, uint64_t now) {
    pthread_mutex_lock(&agent->lock);
    agent->polling.flush_at = now + wait;
    atomic_store_explicit(&agent->holds_back, true, memory_order_relaxed);
    alarm_update(agent, now);
    pthread_mutex_unlock(&agent->lock);
}

/* Appends a message. Returns false if the queue is full, has other flags or another destination, or
 * if the message must go to the core directly. */
static bool enqueue(struct send_queue* queue,
                    const ph_address* to,
                    const void* data,
                    size_t bytes,
                    ph_flags flags) {
    const uint32_t length = (uint32_t)bytes;
    /* A message that the core may refuse is not queued, so that the caller gets the error. */
    if ((addressing_in(to) == TO_PUBSUB && flags != PH_ONCE) || message_error(to, bytes) != PH_OK ||
        to->addressing != queue->to.addressing || is_for_offer(to) || is_for_offer(&queue->to) ||
        bytes > QUEUE_BYTES / 4 || queue->used + sizeof length + bytes > QUEUE_BYTES ||
        flags != queue->flags || !same_id(&to->id, &queue->to.id)) {
        return false;
    }
    if (queue->bytes == NULL && (queue->bytes = malloc(QUEUE_BYTES)) == NULL) {
        return false;
    }
    memcpy(queue->bytes + queue->used, &length, sizeof length);
    if (bytes != 0) {
        memcpy(queue->bytes + queue->used + sizeof length, data, bytes);
    }
    queue->used += sizeof length + bytes;
    return true;
}

ph_error queue_send(
    ph_agent* agent, const ph_address* to, const void* data, size_t bytes, ph_flags flags) {
    struct send_queue* const queue = &agent->queue;
    pthread_mutex_lock(&agent->queue_lock);
    const bool open = is_open(agent);
    if (!open || (queue->used != 0 && enqueue(queue, to, data, bytes, flags))) {
        pthread_mutex_unlock(&agent->queue_lock);
        return open ? PH_OK : PH_CLOSED;
    }
    const bool streams = queue->used > QUEUE_BYTES / 2;
    ph_error error = queue_flush_locked(agent);
    const uint64_t now = now_us();
    const bool follows = streams || now - queue->called_at < FOLLOWS_US;
    queue->to = *to;
    queue->flags = flags;
    /* Queue only a message that closely follows another; an isolated one leaves at once. */
    if (error == PH_OK && follows && enqueue(queue, to, data, bytes, flags)) {
        wake_soon(agent, streams ? LINGER_US : FIRST_LINGER_US, now);
    } else if (error == PH_OK) {
        pthread_mutex_lock(&agent->lock);
        error = ph_core_send(agent->core, to, data, bytes, flags, now);
        if (!follows) {
            batches_due(agent->core, NEVER, now);
        }
        agent_work(agent, now);
        pthread_mutex_unlock(&agent->lock);
    }
    queue->called_at = now_us();
    pthread_mutex_unlock(&agent->queue_lock);
    return error;
}

void send_held_back(ph_agent* agent) {
    pthread_mutex_lock(&agent->queue_lock);
    agent->queue.called_at = 0;
    if (atomic_load_explicit(&agent->holds_back, memory_order_relaxed)) {
        queue_flush_locked(agent);
        pthread_mutex_lock(&agent->lock);
        const uint64_t now = now_us();
        batches_due(agent->core, NEVER, now);
        agent_work(agent, now);
        pthread_mutex_unlock(&agent->lock);
    }
    pthread_mutex_unlock(&agent->queue_lock);
}
