/* SPDX-License-Identifier: BSD-3-Clause */
/* Calls ph_identity.notify outside the agent's locks. Without that callback, prints the warnings.
 *
 * The core raises notices under the lock. A callback that ran there and took an application lock,
 * such as a logger's, would deadlock with a thread that calls the library under that lock. Notices
 * are therefore queued for a separate thread, which starts with the first one. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "host/agent/agent.h"

enum { QUEUED_NOTICES_MAX = 64 };

struct queued_notice {
    struct link link;
    ph_error what;
    char text[];
};

static struct queued_notice* take_oldest(struct notifier* notifier) {
    --notifier->queued;
    return CONTAINER_OF(list_take(&notifier->queue), struct queued_notice, link);
}

void notifier_flush(ph_agent* agent) {
    struct notifier* const notifier = &agent->notifier;
    const int cancel_state = hold_cancel();
    while (notifier->queued != 0 || notifier->in_callback) {
        if (notifier->in_callback) {
            pthread_cond_wait(&notifier->changed, &agent->lock);
            continue;
        }
        struct queued_notice* const notice = take_oldest(notifier);
        notifier->in_callback = true;
        pthread_mutex_unlock(&agent->lock);
        notifier->notify(notifier->context, notice->what, notice->text);
        free(notice);
        pthread_mutex_lock(&agent->lock);
        notifier->in_callback = false;
        pthread_cond_broadcast(&notifier->changed);
    }
    agent_publish_deferred_state(agent);
    allow_cancel(cancel_state);
}

static void* run_notifier(void* argument) {
    ph_agent* const agent = argument;
    pthread_mutex_lock(&agent->lock);
    for (notifier_flush(agent); !agent->notifier.stopping; notifier_flush(agent)) {
        pthread_cond_wait(&agent->notifier.changed, &agent->lock);
    }
    pthread_mutex_unlock(&agent->lock);
    return NULL;
}

static void queue_notice(void* context, ph_error what, const char* text) {
    ph_agent* const agent = context;
    struct notifier* const notifier = &agent->notifier;
    if (agent->core == NULL) { /* agent_start() is creating the core, and holds no lock */
        notifier->notify(notifier->context, what, text);
        return;
    }
    const size_t bytes = strlen(text) + 1;
    struct queued_notice* const notice = calloc(1, sizeof *notice + bytes);
    if (notice == NULL) {
        return;
    }
    notice->what = what;
    memcpy(notice->text, text, bytes);
    list_append(&notifier->queue, &notice->link);
    if (++notifier->queued > QUEUED_NOTICES_MAX) {
        free(take_oldest(notifier));
    }
    /* If the thread cannot start, the notice stays queued. The next notice retries the start, and
     * notifier_flush() delivers the queue in any case. */
    if (!notifier->has_thread) {
        notifier->has_thread = start_thread(&notifier->thread, run_notifier, agent) == 0;
    }
    pthread_cond_broadcast(&notifier->changed);
}

/* It bypasses the stream `stderr`, whose lock a thread that waits for this call may hold. */
static void print_warning(void*, ph_error, const char* text) {
    dprintf(STDERR_FILENO, "posthaste: %s\n", text);
}

ph_identity notifier_open(ph_agent* agent, const ph_identity* identity) {
    struct notifier* const notifier = &agent->notifier;
    ph_identity wrapped = identity != NULL ? *identity : (ph_identity){0};
    notifier->notify = wrapped.notify != NULL ? wrapped.notify : print_warning;
    notifier->context = wrapped.context;
    list_clear(&notifier->queue);
    pthread_cond_init(&notifier->changed, NULL);
    wrapped.notify = wrapped.notify != NULL ? queue_notice : NULL;
    wrapped.context = agent;
    return wrapped;
}

void notifier_attach(ph_agent* agent) {
    agent->core->identity.log = queue_notice;
    agent->core->identity.log_context = agent;
}

void notifier_close(ph_agent* agent) {
    struct notifier* const notifier = &agent->notifier;
    pthread_mutex_lock(&agent->lock);
    notifier_flush(agent);
    notifier->stopping = true;
    pthread_cond_broadcast(&notifier->changed);
    pthread_mutex_unlock(&agent->lock);
    if (notifier->has_thread) {
        pthread_join(notifier->thread, NULL);
    }
    pthread_cond_destroy(&notifier->changed);
}
