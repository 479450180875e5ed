/* SPDX-License-Identifier: BSD-3-Clause */
/* How the application's threads wait. One of them reads the socket meanwhile. The others sleep on a
 * semaphore without a timeout, and the thread that reads wakes them at their deadlines. */
#include <errno.h>

#include "host/agent/agent.h"

/* Whether the waiter should read the socket itself. The ph_on_state() thread does not, as it needs
 * no low latency. Neither does the thread that opens the agent, which waits only once. */
static bool wants_datagrams(const struct waiter* waiter) {
    return waiter->topic != FOR_STATE && waiter->agent->state != PH_NEW;
}

static bool may_read(const struct waiter* waiter) {
    const ph_agent* const agent = waiter->agent;
    return agent->polling.reader == NULL && wants_datagrams(waiter) &&
           system_can_wait_for(transport_fd(&agent->transport)) &&
           system_can_wait_for(agent->transport.poller.reader.fd);
}

static void end_wait(struct waiter* waiter) {
    waiter->agent->polling.sleepers -= waiter->counted ? 1 : 0;
    waiter_remove(waiter);
    if (waiter->sleeps) {
        semaphore_close(&waiter->woken);
    }
}

/* Cleanup handler for pthread_cancel(). The waiter is on the cancelled thread's stack, so it must
 * leave agent->waiters. */
static void cancelled(void* argument) {
    struct waiter* const waiter = argument;
    pthread_mutex_lock(&waiter->agent->lock);
    end_wait(waiter);
    pthread_mutex_unlock(&waiter->agent->lock);
    ph_free(waiter->reply);
}

static bool sleep_until_woken(struct waiter* waiter) {
    ph_agent* const agent = waiter->agent;
    bool woken = true;
    semaphore_open(&waiter->woken);
    waiter->sleeps = true;
    waiter->counted = wants_datagrams(waiter);
    if (waiter->counted) {
        ++agent->polling.sleepers;
        end_grace(agent);
    }
    while (woken && waiter->listed) {
        pthread_mutex_unlock(&agent->lock);
        woken = semaphore_wait(&waiter->woken) || waiter->ignores_signals || !agent->interruptible;
        pthread_mutex_lock(&agent->lock);
    }
    return woken;
}

bool waiter_sleep(struct waiter* waiter) {
    volatile bool uninterrupted = true;
    pthread_cleanup_push(cancelled, waiter);
    if (waiter->listed && may_read(waiter)) {
        uninterrupted = read_until_woken(waiter);
    } else if (waiter->has_work) {
        agent_work(waiter->agent, now_us());
    }
    if (uninterrupted && waiter->listed) {
        uninterrupted = sleep_until_woken(waiter);
    }
    pthread_cleanup_pop(0);
    end_wait(waiter);
    if (waiter->topic == FOR_ROUTER && waiter->error != PH_OK && waiter->error != PH_NO_ANSWER) {
        /* Pass the refusal's reason to ph_identity.notify before the call returns the error. */
        notifier_flush(waiter->agent);
    }
    return uninterrupted;
}

static ph_error await_as(ph_agent* agent, struct waiter waiter) {
    if (waiter.deadline != NEVER && now_us() >= waiter.deadline) {
        return PH_NO_ANSWER;
    }
    waiter_add(agent, &waiter);
    if (waiter_sleep(&waiter)) {
        return PH_OK;
    }
    errno = EINTR;
    return PH_INTERRUPTED;
}

ph_error await(ph_agent* agent, enum topic topic, uint64_t deadline) {
    return await_as(agent, (struct waiter){.topic = topic, .deadline = deadline});
}

ph_error await_despite_signals(ph_agent* agent, enum topic topic, uint64_t deadline) {
    return await_as(agent,
                    (struct waiter){.topic = topic, .deadline = deadline, .ignores_signals = true});
}

ph_error await_room(ph_agent* agent, const ph_address* to, ph_flags flags, uint64_t deadline) {
    ph_error error = PH_OK;
    while (error == PH_OK && !has_room_to_send(agent->core, to, flags) && is_open(agent)) {
        error = await(agent, FOR_ROOM, deadline);
    }
    return error;
}
