/* SPDX-License-Identifier: BSD-3-Clause */
/* Platform abstraction. system_linux.c implements it with Linux's faster calls. system_posix.c does
 * so for other systems, and for Linux with -DPH_POSIX. The unused file compiles to nothing. */
#pragma once

#include <assert.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

#include "host/process.h"

#if defined(__linux__) && !defined(PH_POSIX)
#include <semaphore.h>
#define SYSTEM_LINUX 1
#else
#include <sys/select.h>
#define SYSTEM_LINUX 0
#endif

enum {
    SYSTEM_HAS_GSO = SYSTEM_LINUX,
    /* An application can wait for a poller like for a socket. */
    SYSTEM_HAS_POLLER_FD = SYSTEM_LINUX,
};

/* Like getenv(), but returns NULL if the process has elevated privileges, as with setuid. */
const char* system_getenv(const char* name);

/* --- UDP sockets --- */

/* A datagram or a GSO batch. */
struct system_message {
    struct msghdr header;
    unsigned bytes; /* number of bytes received */
};

/* Control data with the length of a GSO batch's datagrams. */
struct gso_batch_control {
    _Alignas(struct cmsghdr) uint8_t room[32];
};

/* Opens a UDP socket that is non-blocking and close-on-exec, sends no IP fragments (RFC 8085, 3.2),
 * and uses GRO if available. Returns -1 and sets errno on failure. */
int system_socket(int family, int buffer_bytes);
/* Returns the MTU of a connected socket's route, or 0 if unknown. */
unsigned system_mtu(int fd, int family);
/* Returns the bytes in the socket's send queue; 0 if it is empty or the size is unknown. */
size_t system_unsent(int fd);
/* Makes `fd` a descriptor of the socket `other`. */
bool system_replace_socket(int fd, int other);
/* Both return the number of messages transferred, at least 1, or -1 and set errno. */
int system_receive(int fd, struct system_message* messages, unsigned count);
int system_send(int fd, struct system_message* messages, unsigned count);
#if SYSTEM_LINUX
/* Marks a message as a GSO batch whose datagrams have `each` bytes. */
void system_mark_gso_batch(struct msghdr* header, struct gso_batch_control* control, size_t each);
/* The length of the datagrams of a received GSO batch. 0: the control data are about something
 * else. */
size_t system_gso_batch_length(const struct cmsghdr* control);
#else
#define system_mark_gso_batch(header, control, each) ((void)(control), assert(!"a train"))
#define system_gso_batch_length(control) 0U
#endif

/* --- gates: only on Linux --- */

#if SYSTEM_LINUX
/* Opens a non-blocking, close-on-exec TCP socket. Returns -1 and sets errno on failure. */
int system_tcp_socket(int family);
/* A set of descriptors, which is readable while one of them is ready. -1: see errno. */
int system_set_open(void);
/* Changes the poll() events that the set watches on `fd` from `before` to `events`; 0 is none.
 * False: see errno. */
bool system_set_change(int set, int fd, short before, short events, void* owner);
/* Stores the `owner` of each ready descriptor, and returns their count (at most 8). Never waits. */
unsigned system_set_ready(int set, void* owners[8]);
#else
#define system_tcp_socket(family) (-1)
#define system_set_open() (-1)
#define system_set_change(set, fd, before, events, owner) ((void)(set), (void)(fd), true)
#define system_set_ready(set, owners) 0U
#endif

/* --- waiting --- */

/* A descriptor that is readable from wakeup_set() to wakeup_clear(). Neither blocks or is a
 * cancellation point. Both do nothing while it is closed. */
struct wakeup {
    int fd, write_fd; /* -1: closed */
};

static const struct wakeup kClosedWakeup = {-1, -1};

/* Returns false and sets errno on failure. */
bool wakeup_open(struct wakeup* wakeup);
void wakeup_close(struct wakeup* wakeup);
void wakeup_set(const struct wakeup* wakeup);
void wakeup_clear(const struct wakeup* wakeup);

/* Two sockets and an alarm. One thread waits for them in poller_wait(), while other threads may
 * change them. Every thread must hold the lock that poller_wait() releases during its wait. On
 * Linux a change does not wake the waiting thread. */
struct poller {
    struct pollfd socket[2];
    uint64_t alarm_at;    /* on the clock of now_us(); UINT64_MAX: no alarm */
    struct wakeup reader; /* wakes an application thread that polls the socket in system_wait() */
#if SYSTEM_LINUX
    int set, timer;
#else
    struct wakeup changed;
    bool waits;
    short waits_for[2];
    uint64_t waits_until;
#endif
};

/* False: see errno. poller_close() must follow in any case. */
bool poller_open(struct poller* poller);
void poller_close(struct poller* poller);
/* Watches the socket for POLLIN. False: see errno. */
bool poller_add(struct poller* poller, unsigned index, int fd);
void poller_remove(struct poller* poller, unsigned index);
void poller_change(struct poller* poller, unsigned index, short events);
void poller_set_alarm(struct poller* poller, uint64_t at);
/* Ends poller_wait(). It needs no lock. */
void poller_wake(const struct poller* poller);
/* Releases `lock` and waits for a socket, the alarm or poller_wake(); may return early. If `lock`
 * is NULL, which requires SYSTEM_HAS_POLLER_FD, it does not wait. Returns a mask in which bit i
 * means that socket i should be read. */
unsigned poller_wait(struct poller* poller, pthread_mutex_t* lock);

/* Readable when poller_wait() has something to tell. -1 without SYSTEM_HAS_POLLER_FD. */
static inline int poller_fd(const struct poller* poller) {
#if SYSTEM_LINUX
    return poller->set;
#else
    (void)poller;
    return -1;
#endif
}

/* Two descriptors that a thread of the application waits to read. The caller owns this struct,
 * because AddressSanitizer misjudges a stack frame with local variables that thread cancellation
 * has unwound. */
struct system_wait {
    struct pollfd ready[2];
    struct timespec time;
#if !SYSTEM_LINUX
    fd_set set;
#endif
};

/* Whether system_wait() takes a descriptor with this number. */
bool system_can_wait_for(int fd);
/* Works like ppoll(), and is a cancellation point. `mask` may be NULL. */
int system_wait(struct system_wait* wait, const sigset_t* mask);

/* Lets one thread sleep until another one wakes it. A signal ends the sleep unless its handler has
 * SA_RESTART. A condition variable would ignore signals, and a timed wait would ignore
 * SA_RESTART. */
struct semaphore {
#if SYSTEM_LINUX
    sem_t count;
#else
    struct wakeup pipe;
#endif
};

void semaphore_open(struct semaphore* semaphore);
void semaphore_close(struct semaphore* semaphore);
void semaphore_post(struct semaphore* semaphore);
/* A cancellation point. It may return early. False: a signal came. */
bool semaphore_wait(struct semaphore* semaphore);
