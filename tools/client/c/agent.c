/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent with a socket. A thread serves it, so that the registration lasts while the program does
 * something else. */
#include "agent.h"

#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

static void take_events(ph_agent* agent) {
    struct stored_list* const arrived = &agent->core->messages;
    if (arrived->first != NULL) {
        if (agent->inbox.first == NULL) {
            signal_fd(agent->ready);
            waiters_wake(agent, FOR_MESSAGE);
        }
        stored_append(&agent->inbox, arrived);
    }
    ph_event event;
    while (ph_core_event(agent->core, &event)) {
        if (event.kind == PH_STATE) {
            agent->state = event.state;
            agent->cause = event.error;
            atomic_store(&agent->ended, event.state >= PH_REFUSED);
            waiters_wake(agent, FOR_MESSAGE);
            waiters_wake(agent, FOR_ROOM);
            waiters_wake(agent, FOR_CHANGE);
            observer_tell(agent);
        } else {
            waiters_answer(agent, &event);
        }
    }
}

/* Does what is due, with the lock. Returns when to do it again. */
static uint64_t work(ph_agent* agent, uint64_t now) {
    const struct output* const out = &agent->core->out;
    const bool was_blocked = out->blocked;
    if (!agent->routers.started) {
        const uint64_t start_at = routers_due(agent, now);
        if (!agent->routers.started) {
            return earlier(start_at, waiters_due(agent, now));
        }
    }
    const uint64_t due = ph_core_due(agent->core, now);
    sockets_send(agent);
    routers_due(agent, now); /* after the sockets have followed the core's index of the router */
    if (out->blocked && !was_blocked) {
        signal_fd(agent->wake); /* the thread must watch for room in the socket */
    }
    take_events(agent);
    const size_t on_the_way = ph_core_unreported(agent->core);
    if (all_sent(agent)) {
        waiters_wake(agent, FOR_CHANGE);
    }
    atomic_store_explicit(
        &agent->full, on_the_way > ON_THE_WAY_MAX || out->blocked, memory_order_relaxed);
    if (agent->core->deliveries.has_room || (was_blocked && !out->blocked)) {
        agent->core->deliveries.has_room = false;
        waiters_wake(agent, FOR_ROOM);
    }
    return earlier(due, waiters_due(agent, now));
}

void wake_at(ph_agent* agent, uint64_t at) {
    if (at < agent->next) {
        agent->next = at;
        signal_fd(agent->wake);
    }
}

void settle(ph_agent* agent, uint64_t now) {
    wake_at(agent, work(agent, now));
}

ph_error unstage(ph_agent* agent) {
    struct stage* const stage = &agent->stage;
    ph_error error = PH_OK;
    if (stage->used == 0) {
        return PH_OK;
    }
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    for (size_t at = 0; at < stage->used;) {
        uint32_t bytes;
        memcpy(&bytes, stage->bytes + at, sizeof bytes);
        at += sizeof bytes;
        const ph_error refusal =
            ph_core_send(agent->core, &stage->to, stage->bytes + at, bytes, stage->flags, now);
        if (refusal != PH_OK && stage->flags == PH_ACKNOWLEDGE) {
            deliveries_lost(agent->core, 1, refusal);
        }
        error = error != PH_OK ? error : refusal;
        at += bytes;
    }
    stage->used = 0;
    settle(agent, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

/* For how long a datagram has been in the socket, by the time that the kernel has noted. */
static uint64_t waited(const struct msghdr* message, uint64_t real_now) {
    const struct cmsghdr* const noted = CMSG_FIRSTHDR(message);
    struct timeval at;
    if (noted == NULL || noted->cmsg_level != SOL_SOCKET || noted->cmsg_type != SCM_TIMESTAMP) {
        return 0;
    }
    memcpy(&at, CMSG_DATA(noted), sizeof at);
    return real_now - earlier(real_now, (uint64_t)at.tv_sec * 1000000 + (uint64_t)at.tv_usec);
}

static void receive_all(ph_agent* agent, int socket) {
    uint8_t(*const buffer)[DATAGRAM_MAX] = agent->buffer;
    struct mmsghdr message[BATCH];
    struct iovec part[BATCH];
    _Alignas(struct cmsghdr) uint8_t control[BATCH][CMSG_SPACE(sizeof(struct timeval))];
    const bool stale = now_us() > agent->empty_at + STALE_MS * MS;
    for (unsigned i = 0; i < BATCH; ++i) {
        part[i] = (struct iovec){buffer[i], DATAGRAM_MAX};
        message[i] = (struct mmsghdr){.msg_hdr = {.msg_iov = &part[i],
                                                  .msg_iovlen = 1,
                                                  .msg_control = stale ? control[i] : NULL,
                                                  .msg_controllen = stale ? sizeof *control : 0}};
    }
    const int count = recvmmsg(socket, message, BATCH, MSG_DONTWAIT, NULL);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us(), real_now = stale ? clock_us(CLOCK_REALTIME) : 0;
    for (int i = 0; i < count; ++i) {
        const uint64_t late = earlier(waited(&message[i].msg_hdr, real_now), now - agent->empty_at);
        ph_core_input_late(agent->core, buffer[i], message[i].msg_len, now - late, now);
    }
    agent->empty_at = count < BATCH ? now : agent->empty_at;
    settle(agent, now);
    pthread_mutex_unlock(&agent->lock);
}

void* serve(void* argument) {
    ph_agent* const agent = argument;
    struct pollfd ready[] = {{.fd = agent->sockets.fd[0], .events = POLLIN},
                             {.fd = agent->sockets.fd[1], .events = POLLIN},
                             {.fd = agent->wake, .events = POLLIN}};
    bool staged = false; /* another thread has the stage now: it is looked at soon */
    pthread_mutex_lock(&agent->lock);
    while (!agent->closing) {
        agent->next = 0; /* the thread is awake: nobody needs to wake it */
        uint64_t due = work(agent, now_us());
        agent->next = due;
        for (unsigned i = 0; i < 2; ++i) {
            const bool full = agent->core->out.blocked && i == agent->sockets.joined;
            ready[i].events = full ? POLLIN | POLLOUT : POLLIN;
        }
        pthread_mutex_unlock(&agent->lock);
        const uint64_t now = now_us();
        due = staged && due > now + STAGE_US ? now + STAGE_US : due;
        const struct timespec wait = time_of(due > now ? due - now : 0);
        ppoll(ready, 3, due == NEVER ? NULL : &wait, NULL);
        if (ready[2].revents != 0) {
            clear_fd(agent->wake);
        }
        for (unsigned i = 0; i < 2; ++i) {
            if ((ready[i].revents & ~POLLOUT) != 0) {
                receive_all(agent, ready[i].fd);
            }
        }
        staged = pthread_mutex_trylock(&agent->staging) != 0;
        if (!staged) {
            unstage(agent);
            pthread_mutex_unlock(&agent->staging);
        }
        pthread_mutex_lock(&agent->lock);
    }
    pthread_mutex_unlock(&agent->lock);
    return NULL;
}

void unstage_all(ph_agent* agent) {
    pthread_mutex_lock(&agent->staging);
    unstage(agent);
    pthread_mutex_unlock(&agent->staging);
}
