/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent with a socket. A thread serves it, so that the registration lasts while the program does
 * something else. */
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

#include "internal.h"

enum {
    ROUTERS_MAX = 16,
    BATCH = 64, /* datagrams of one system call */
    DATAGRAM_MAX = 9216,
    ON_THE_WAY_MAX = 4 << 20, /* bytes; then ph_send() waits until half has arrived */
    SOCKET_BYTES = 4 << 20,   /* asked for; the system may grant less */
    STAGE_BYTES = 16 << 10,
    STAGE_US = 200, /* a message that follows another one sooner waits for others */
    OPEN_MS = 10000,
    CLOSE_MS = 1000,
};

/* A thread that waits for an answer. */
struct waiter {
    struct waiter* next;
    uint64_t ticket;
    bool done;
    ph_error error;
    ph_message* answer;
};

/* Messages that the core has not got yet. With them, ph_send() seldom takes the lock that the
 * thread needs for each datagram. */
struct stage {
    ph_address to;
    ph_flags flags;
    uint64_t sent_at;
    size_t used;
    uint8_t bytes[STAGE_BYTES]; /* the length of each, and its data */
};

struct ph_agent {
    ph_core* core;
    int socket;
    int wake;  /* for the thread */
    int ready; /* readable while messages wait */
    struct sockaddr_storage address[ROUTERS_MAX];
    socklen_t address_bytes;
    unsigned moves; /* as in the registration, when the socket was connected */
    unsigned routers;
    pthread_t thread;
    pthread_mutex_t staging; /* taken before `lock` */
    struct stage stage;
    pthread_mutex_t lock;   /* of everything below, and of the core */
    pthread_cond_t changed; /* an answer, the state, or nothing is on its way any more */
    pthread_cond_t arrived;
    pthread_cond_t room;
    atomic_bool full; /* very much is on its way */
    atomic_bool ended;
    atomic_bool has_taken;    /* there are messages in `taken` */
    struct stored_list inbox; /* messages for the program */
    pthread_mutex_t taking;   /* of `taken`, so that receiving threads seldom take the other lock */
    struct stored_list taken; /* from the inbox, all at once */
    struct waiter* waiters;
    uint64_t next; /* when the thread wakes up */
    ph_state state;
    ph_error cause; /* of the state */
    bool closing;
};

static uint64_t now_us(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static struct timespec time_of(uint64_t us) {
    return (struct timespec){.tv_sec = (time_t)(us / 1000000),
                             .tv_nsec = (long)(us % 1000000) * 1000};
}

static uint64_t deadline_in(int timeout_ms) {
    return timeout_ms < 0 ? NEVER : later(now_us(), (uint64_t)timeout_ms * MS);
}

/* Waits for a condition until the deadline. False: it has passed. */
static bool await(ph_agent* agent, pthread_cond_t* condition, uint64_t deadline) {
    if (deadline == NEVER) {
        return pthread_cond_wait(condition, &agent->lock) == 0;
    }
    const struct timespec until = time_of(deadline);
    return pthread_cond_timedwait(condition, &agent->lock, &until) == 0;
}

static void signal_fd(int fd) {
    const uint64_t one = 1;
    if (write(fd, &one, sizeof one) < 0) {
        return; /* it is readable already */
    }
}

static void clear_fd(int fd) {
    uint64_t count;
    if (read(fd, &count, sizeof count) < 0) {
        return; /* it was not readable */
    }
}

/* Connects the socket to the router. The kernel then finds the way, and the address of this host,
 * once and not for each datagram. */
static void connect_to_router(ph_agent* agent) {
    const struct sockaddr nowhere = {.sa_family = AF_UNSPEC};
    agent->moves = agent->core->registration.moves;
    connect(agent->socket, &nowhere, sizeof nowhere);
    connect(agent->socket,
            (const struct sockaddr*)&agent->address[ph_core_router(agent->core)],
            agent->address_bytes);
}

/* Sends the datagrams of the core. */
static void leave(ph_agent* agent) {
    if (agent->moves != agent->core->registration.moves) {
        connect_to_router(agent);
    }
    struct mmsghdr message[BATCH];
    struct iovec part[BATCH];
    const uint8_t* datagram;
    unsigned count = 0;
    for (size_t bytes; (bytes = ph_core_output(agent->core, &datagram)) != 0 || count != 0;) {
        if (bytes != 0) {
            part[count] = (struct iovec){(void*)datagram, bytes};
            message[count] =
                (struct mmsghdr){.msg_hdr = {.msg_iov = &part[count], .msg_iovlen = 1}};
            if (++count < BATCH) {
                continue;
            }
        }
        for (unsigned sent = 0; sent < count;) {
            const int done = sendmmsg(agent->socket, message + sent, count - sent, 0);
            if (done > 0) {
                sent += (unsigned)done;
            } else if (errno == EAGAIN || errno == ENOBUFS) {
                poll(&(struct pollfd){.fd = agent->socket, .events = POLLOUT}, 1, 10);
            } else if (errno != EINTR) {
                ++sent; /* no route now, or an ICMP error: what matters is sent again */
            }
        }
        count = 0;
        if (bytes == 0) {
            break;
        }
    }
}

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
    leave(agent);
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

/* After every use of the core by a thread of the program. */
static void settle(ph_agent* agent, uint64_t now) {
    const uint64_t due = work(agent, now);
    if (due < agent->next) {
        agent->next = due;
        signal_fd(agent->wake);
    }
}

/* Waits while very much is on its way. Without any lock, so that all else goes on. */
static void await_room(ph_agent* agent) {
    if (atomic_load(&agent->full)) {
        pthread_mutex_lock(&agent->lock);
        while (atomic_load(&agent->full) && !atomic_load(&agent->ended)) {
            await(agent, &agent->room, NEVER);
        }
        pthread_mutex_unlock(&agent->lock);
    }
}

/* Sends the messages of the stage. With the lock `staging`. */
static ph_error unstage(ph_agent* agent) {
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

static void receive_all(ph_agent* agent, uint8_t (*buffer)[DATAGRAM_MAX]) {
    struct mmsghdr message[BATCH];
    struct iovec part[BATCH];
    for (unsigned i = 0; i < BATCH; ++i) {
        part[i] = (struct iovec){buffer[i], DATAGRAM_MAX};
        message[i] = (struct mmsghdr){.msg_hdr = {.msg_iov = &part[i], .msg_iovlen = 1}};
    }
    const int count = recvmmsg(agent->socket, message, BATCH, MSG_DONTWAIT, NULL);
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
    struct pollfd ready[] = {{.fd = agent->socket, .events = POLLIN},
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
        ppoll(ready, 2, due == NEVER ? NULL : &wait, NULL);
        if (ready[1].revents != 0) {
            clear_fd(agent->wake);
        }
        if (ready[0].revents != 0) {
            receive_all(agent, buffer);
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

/* Before other messages, so that all keep their order. */
static void unstage_all(ph_agent* agent) {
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
    const int fds[] = {agent->socket, agent->wake, agent->ready};
    for (unsigned i = 0; i < 3; ++i) {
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
    agent->socket = family == 0 ? -1 : socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    agent->core = family == 0 ? NULL : ph_core_new_as(options, identity, agent->routers, now_us());
    int error = agent->core == NULL ? EINVAL : errno;
    if (agent->core != NULL && agent->socket >= 0 && agent->wake >= 0 && agent->ready >= 0) {
        const int bytes = SOCKET_BYTES;
        setsockopt(agent->socket, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes);
        setsockopt(agent->socket, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
        connect_to_router(agent);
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

/* --- messages --- */

ph_error ph_request(ph_agent* agent,
                    ph_address to,
                    const void* data,
                    size_t bytes,
                    int timeout_ms,
                    ph_message** answer) {
    return ph_request_traced(agent, to, data, bytes, NULL, timeout_ms, answer);
}

ph_error ph_request_traced(ph_agent* agent,
                           ph_address to,
                           const void* data,
                           size_t bytes,
                           const char* traceparent,
                           int timeout_ms,
                           ph_message** answer) {
    *answer = NULL;
    struct trace trace;
    if (!trace_from_text(&trace, traceparent)) {
        return PH_INVALID;
    }
    if (message_error(&to, bytes) != PH_OK || to.addressing == TO_ALL) {
        return to.addressing == TO_ALL ? PH_INVALID : message_error(&to, bytes);
    }
    unstage_all(agent);
    const uint64_t timeout = timeout_ms < 0 ? NEVER : (uint64_t)timeout_ms * MS;
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    struct waiter waiter = {
        .next = agent->waiters,
        .ticket = ph_core_request_traced(agent->core, &to, data, bytes, traceparent, timeout, now),
    };
    if (waiter.ticket == 0) {
        pthread_mutex_unlock(&agent->lock);
        return PH_NO_MEMORY;
    }
    agent->waiters = &waiter;
    settle(agent, now);
    while (!waiter.done) { /* the core ends each request in time */
        await(agent, &agent->changed, NEVER);
    }
    struct waiter** at = &agent->waiters;
    while (*at != &waiter) {
        at = &(*at)->next;
    }
    *at = waiter.next;
    pthread_mutex_unlock(&agent->lock);
    *answer = waiter.answer;
    return waiter.error;
}

/* The thread sends what is left in the stage soon. */
static void wake_soon(ph_agent* agent, uint64_t now) {
    pthread_mutex_lock(&agent->lock);
    if (agent->next > now + STAGE_US) {
        agent->next = now + STAGE_US;
        signal_fd(agent->wake);
    }
    pthread_mutex_unlock(&agent->lock);
}

/* Adds a message to the stage. False: there is no room, or the stage is for others. */
static bool put_on_stage(
    struct stage* stage, const ph_address* to, const void* data, size_t bytes, ph_flags flags) {
    const uint32_t length = (uint32_t)bytes;
    /* What may be refused goes to the core at once. */
    if (to->addressing != TO_AGENT || bytes > STAGE_BYTES / 8 ||
        stage->used + sizeof length + bytes > STAGE_BYTES || flags != stage->flags ||
        !same_id(&to->id, &stage->to.id)) {
        return false;
    }
    memcpy(stage->bytes + stage->used, &length, sizeof length);
    if (bytes != 0) {
        memcpy(stage->bytes + stage->used + sizeof length, data, bytes);
    }
    stage->used += sizeof length + bytes;
    return true;
}

ph_error ph_send(ph_agent* agent, ph_address to, const void* data, size_t bytes, ph_flags flags) {
    struct stage* const stage = &agent->stage;
    if (atomic_load(&agent->ended)) {
        return PH_CLOSED;
    }
    await_room(agent);
    pthread_mutex_lock(&agent->staging);
    if (stage->used != 0 && put_on_stage(stage, &to, data, bytes, flags)) {
        pthread_mutex_unlock(&agent->staging);
        return PH_OK;
    }
    const uint64_t now = now_us();
    ph_error error = unstage(agent);
    stage->to = to;
    stage->flags = flags;
    /* A single message does not wait. */
    if (error == PH_OK && now - stage->sent_at < STAGE_US &&
        put_on_stage(stage, &to, data, bytes, flags)) {
        wake_soon(agent, now);
    } else if (error == PH_OK) {
        pthread_mutex_lock(&agent->lock);
        error = ph_core_send(agent->core, &to, data, bytes, flags, now);
        settle(agent, now);
        pthread_mutex_unlock(&agent->lock);
    }
    stage->sent_at = now;
    pthread_mutex_unlock(&agent->staging);
    return error;
}

ph_error ph_send_traced(ph_agent* agent,
                        ph_address to,
                        const void* data,
                        size_t bytes,
                        const char* traceparent,
                        ph_flags flags) {
    if (atomic_load(&agent->ended)) {
        return PH_CLOSED;
    }
    await_room(agent);
    unstage_all(agent);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    const ph_error error =
        ph_core_send_traced(agent->core, &to, data, bytes, traceparent, flags, now);
    settle(agent, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

ph_error ph_flush(ph_agent* agent, int timeout_ms) {
    unstage_all(agent);
    const uint64_t deadline = deadline_in(timeout_ms);
    pthread_mutex_lock(&agent->lock);
    bool in_time = true;
    while (in_time && ph_core_unreported(agent->core) != 0) {
        in_time = await(agent, &agent->changed, deadline);
    }
    const ph_error error = ph_core_failure(agent->core);
    pthread_mutex_unlock(&agent->lock);
    return error != PH_OK || in_time ? error : PH_NO_ANSWER;
}

/* A message that has come. */
static ph_message* take(ph_agent* agent) {
    pthread_mutex_lock(&agent->taking);
    if (agent->taken.first == NULL) {
        pthread_mutex_lock(&agent->lock);
        stored_append(&agent->taken, &agent->inbox);
        agent->core->inbox_bytes = 0;
        atomic_store(&agent->has_taken, agent->taken.first != NULL);
        pthread_mutex_unlock(&agent->lock);
    }
    ph_message* const message = stored_take(&agent->taken);
    if (message != NULL && agent->taken.first == NULL) {
        atomic_store(&agent->has_taken, false);
        pthread_mutex_lock(&agent->lock);
        if (agent->inbox.first == NULL) {
            clear_fd(agent->ready);
        }
        pthread_mutex_unlock(&agent->lock);
    }
    pthread_mutex_unlock(&agent->taking);
    return message;
}

ph_message* ph_receive(ph_agent* agent, int timeout_ms) {
    ph_message* message = take(agent);
    const uint64_t deadline = message == NULL ? deadline_in(timeout_ms) : 0;
    bool goes_on = timeout_ms != 0;
    while (message == NULL && goes_on) {
        pthread_mutex_lock(&agent->lock);
        while (agent->inbox.first == NULL && !atomic_load(&agent->has_taken) && goes_on) {
            goes_on = agent->state < PH_REFUSED && await(agent, &agent->arrived, deadline);
        }
        pthread_mutex_unlock(&agent->lock);
        message = take(agent);
    }
    if (message == NULL) {
        errno = atomic_load(&agent->ended) ? ESHUTDOWN : ETIMEDOUT;
    }
    return message;
}

static ph_error answer(
    ph_agent* agent, const ph_message* request, const void* data, size_t bytes, bool failed) {
    unstage_all(agent);
    pthread_mutex_lock(&agent->lock);
    const uint64_t now = now_us();
    const ph_error error = ph_core_reply(agent->core, request, data, bytes, failed, now);
    settle(agent, now);
    pthread_mutex_unlock(&agent->lock);
    return error;
}

ph_error ph_reply(ph_agent* agent, const ph_message* request, const void* data, size_t bytes) {
    return answer(agent, request, data, bytes, false);
}

ph_error ph_fail(ph_agent* agent, const ph_message* request, const char* reason) {
    return answer(agent, request, reason, strlen(reason), true);
}
