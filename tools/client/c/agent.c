/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent with a socket. A thread serves it, so that the registration lasts while the program does
 * something else. */
#include "agent.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

static void take_events(ph_agent* agent) {
    struct stored_list* const arrived = &agent->core->messages;
    if (arrived->first != NULL) {
        if (agent->inbox.first == NULL) {
            signal_fd(agent->ready);
            pthread_cond_broadcast(&agent->arrived);
        }
        stored_append(&agent->inbox, arrived);
    }
    ph_event event;
    while (ph_core_event(agent->core, &event)) {
        if (event.kind == PH_STATE) {
            agent->state = event.state;
            agent->cause = event.error;
            atomic_store(&agent->ended, event.state >= PH_REFUSED);
            pthread_cond_broadcast(&agent->arrived);
            pthread_cond_broadcast(&agent->room);
        } else {
            struct waiter* at = agent->waiters;
            while (at != NULL && at->ticket != event.ticket) {
                at = at->next;
            }
            if (at == NULL) {
                ph_free(event.message);
            } else {
                at->done = true;
                at->error = event.error;
                at->answer = event.message;
            }
        }
        pthread_cond_broadcast(&agent->changed);
    }
}

/* Does what is due, with the lock. Returns when to do it again. */
static uint64_t work(ph_agent* agent, uint64_t now) {
    const uint64_t due = ph_core_due(agent->core, now);
    sockets_send(agent);
    take_events(agent);
    const size_t on_the_way = ph_core_unreported(agent->core);
    if (on_the_way == 0) {
        pthread_cond_broadcast(&agent->changed);
    }
    if (on_the_way > ON_THE_WAY_MAX) {
        atomic_store(&agent->full, true);
    } else if (on_the_way <= ON_THE_WAY_MAX / 2 && atomic_load(&agent->full)) {
        atomic_store(&agent->full, false);
        pthread_cond_broadcast(&agent->room);
    }
    return due;
}

void settle(ph_agent* agent, uint64_t now) {
    const uint64_t due = work(agent, now);
    if (due < agent->next) {
        agent->next = due;
        signal_fd(agent->wake);
    }
}

ph_error unstage(ph_agent* agent) {
    struct stage* const stage = &agent->stage;
    ph_error error = PH_OK;
    if (stage->used == 0) {
        return PH_OK;
    }
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    for (size_t at = 0; at < stage->used && error == PH_OK;) {
        uint32_t bytes;
        memcpy(&bytes, stage->bytes + at, sizeof bytes);
        at += sizeof bytes;
        error = ph_core_send(agent->core, &stage->to, stage->bytes + at, bytes, stage->flags, now);
        at += bytes;
    }
    stage->used = 0;
    settle(agent, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

static void receive_all(ph_agent* agent, int socket, uint8_t (*buffer)[DATAGRAM_MAX]) {
    struct mmsghdr message[BATCH];
    struct iovec part[BATCH];
    for (unsigned i = 0; i < BATCH; ++i) {
        part[i] = (struct iovec){buffer[i], DATAGRAM_MAX};
        message[i] = (struct mmsghdr){.msg_hdr = {.msg_iov = &part[i], .msg_iovlen = 1}};
    }
    const int count = recvmmsg(socket, message, BATCH, MSG_DONTWAIT, NULL);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    for (int i = 0; i < count; ++i) {
        ph_core_input(agent->core, buffer[i], message[i].msg_len, now);
    }
    settle(agent, now);
    pthread_mutex_unlock(&agent->lock);
}

static void* serve(void* argument) {
    ph_agent* const agent = argument;
    uint8_t(*const buffer)[DATAGRAM_MAX] = malloc(BATCH * sizeof *buffer);
    struct pollfd ready[] = {{.fd = agent->sockets.fd[0], .events = POLLIN},
                             {.fd = agent->sockets.fd[1], .events = POLLIN},
                             {.fd = agent->wake, .events = POLLIN}};
    bool staged = false; /* another thread has the stage now: it is looked at soon */
    pthread_mutex_lock(&agent->lock);
    while (!agent->closing && buffer != NULL) {
        agent->next = 0; /* the thread is awake: nobody needs to wake it */
        uint64_t due = work(agent, now_us());
        agent->next = due;
        pthread_mutex_unlock(&agent->lock);
        const uint64_t now = now_us();
        due = staged && due > now + STAGE_US ? now + STAGE_US : due;
        const struct timespec wait = time_of(due > now ? due - now : 0);
        ppoll(ready, 3, due == NEVER ? NULL : &wait, NULL);
        if (ready[2].revents != 0) {
            clear_fd(agent->wake);
        }
        for (unsigned i = 0; i < 2; ++i) {
            if (ready[i].revents != 0) {
                receive_all(agent, ready[i].fd, buffer);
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
    free(buffer);
    return NULL;
}

void unstage_all(ph_agent* agent) {
    pthread_mutex_lock(&agent->staging);
    unstage(agent);
    pthread_mutex_unlock(&agent->staging);
}

/* --- opening and closing --- */

/* Fills in the addresses, which are separated by commas. Returns their family; 0: none was found.
 */
static int find_routers(ph_agent* agent, const char* routers, uint16_t port) {
    int family = 0;
    char service[8];
    char* const text = strdup(routers);
    char* rest = text;
    snprintf(service, sizeof service, "%u", port != 0 ? port : 4747U);
    for (char* one; (one = strsep(&rest, ", ")) != NULL && agent->routers < ROUTERS_MAX;) {
        const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_family = family};
        struct addrinfo* found = NULL;
        if (*one == 0 || getaddrinfo(one, service, &hints, &found) != 0) {
            continue;
        }
        family = found->ai_family;
        agent->address_bytes = found->ai_addrlen;
        memcpy(&agent->address[agent->routers++], found->ai_addr, found->ai_addrlen);
        freeaddrinfo(found);
    }
    free(text);
    return family;
}

static void delete_agent(ph_agent* agent) {
    if (agent->core != NULL) {
        ph_core_delete(agent->core);
    }
    for (ph_message* message; (message = stored_take(&agent->inbox)) != NULL;) {
        ph_free(message);
    }
    for (ph_message* message; (message = stored_take(&agent->taken)) != NULL;) {
        ph_free(message);
    }
    sockets_close(&agent->sockets);
    const int fds[] = {agent->wake, agent->ready};
    for (unsigned i = 0; i < 2; ++i) {
        if (fds[i] >= 0) {
            close(fds[i]);
        }
    }
    pthread_cond_destroy(&agent->changed);
    pthread_cond_destroy(&agent->arrived);
    pthread_cond_destroy(&agent->room);
    pthread_mutex_destroy(&agent->lock);
    pthread_mutex_destroy(&agent->taking);
    pthread_mutex_destroy(&agent->staging);
    free(agent);
}

static void stop(ph_agent* agent) {
    pthread_mutex_lock(&agent->lock);
    agent->closing = true;
    pthread_mutex_unlock(&agent->lock);
    signal_fd(agent->wake);
    pthread_join(agent->thread, NULL);
    delete_agent(agent);
}

ph_agent* ph_open(const char* routers, const ph_options* options) {
    return ph_open_as(routers, options, NULL);
}

ph_agent* ph_open_as(const char* routers, const ph_options* options, const ph_identity* identity) {
    ph_agent* const agent = calloc(1, sizeof *agent);
    if (agent == NULL) {
        return NULL;
    }
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&agent->changed, &monotonic);
    pthread_cond_init(&agent->arrived, &monotonic);
    pthread_cond_init(&agent->room, &monotonic);
    pthread_condattr_destroy(&monotonic);
    pthread_mutex_init(&agent->lock, NULL);
    pthread_mutex_init(&agent->taking, NULL);
    pthread_mutex_init(&agent->staging, NULL);
    const int family = find_routers(agent, routers, options != NULL ? options->port : 0);
    agent->wake = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    agent->ready = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    const bool opened = sockets_open(&agent->sockets, family);
    agent->core = family == 0 ? NULL : ph_core_new_as(options, identity, agent->routers, now_us());
    int error = agent->core == NULL ? EINVAL : errno;
    if (agent->core != NULL && opened && agent->wake >= 0 && agent->ready >= 0) {
        error = pthread_create(&agent->thread, NULL, serve, agent);
    }
    if (error != 0) {
        delete_agent(agent);
        errno = error;
        return NULL;
    }
    const uint64_t deadline = deadline_in(OPEN_MS);
    pthread_mutex_lock(&agent->lock);
    while (agent->state != PH_REGISTERED && agent->state < PH_REFUSED &&
           await(agent, &agent->changed, deadline)) {
    }
    const ph_state state = agent->state;
    const int refusal = agent->cause == PH_ID_IN_USE ? EADDRINUSE : EACCES;
    pthread_mutex_unlock(&agent->lock);
    if (state != PH_REGISTERED) {
        stop(agent);
        errno = state >= PH_REFUSED ? refusal : ETIMEDOUT;
        return NULL;
    }
    return agent;
}

void ph_end(ph_agent* agent) {
    unstage_all(agent);
    const uint64_t deadline = deadline_in(CLOSE_MS);
    pthread_mutex_lock(&agent->lock);
    while (ph_core_unreported(agent->core) != 0 && await(agent, &agent->changed, deadline)) {
    }
    const uint64_t now = now_us();
    ph_core_end(agent->core, now);
    settle(agent, now);
    while (agent->state != PH_ENDED && await(agent, &agent->changed, now + 2 * CLOSE_MS * MS)) {
    }
    pthread_mutex_unlock(&agent->lock);
}

void ph_close(ph_agent* agent) {
    ph_end(agent);
    stop(agent);
}

ph_id ph_agent_id(const ph_agent* agent) {
    return ph_core_id(agent->core);
}

int ph_fd(const ph_agent* agent) {
    return agent->ready;
}
