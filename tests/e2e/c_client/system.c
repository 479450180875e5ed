/* SPDX-License-Identifier: BSD-3-Clause */
/* What systems other than Linux demand of the library, for test_c_posix.py. The program replaces
 * two socket calls by ones that behave like a BSD kernel's. */
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "tests/e2e/c_client/steps.h"

enum { BUFFER_MAX = 1 << 20, BURST = 40 };

static atomic_int granted;
static atomic_uint sent;

int setsockopt(int fd, int level, int name, const void* value, socklen_t bytes) {
    if (level == SOL_SOCKET && name == SO_RCVBUF) {
        if (*(const int*)value > BUFFER_MAX) {
            errno = ENOBUFS;
            return -1;
        }
        granted = *(const int*)value;
    }
    return (int)syscall(SYS_setsockopt, fd, level, name, value, bytes);
}

/* The device's queue is full for every third datagram. */
ssize_t sendmsg(int fd, const struct msghdr* message, int flags) {
    if (++sent % 3 == 0) {
        errno = ENOBUFS;
        return -1;
    }
    return syscall(SYS_sendmsg, fd, message, flags);
}

/* Nothing would repeat these messages. */
static void send_to_itself(ph_agent* agent) {
    for (int i = 0; i < BURST; ++i) {
        const char data[1000] = {(char)i};
        CHECK(
            ph_send(agent, ph_to_agent(ph_agent_id(agent)), data, sizeof data, PH_UNACKNOWLEDGED) ==
            PH_OK);
    }
    for (int i = 0; i < BURST; ++i) {
        ph_message* const message = ph_receive(agent, 10000);
        CHECK(message != NULL && message->data[0] == i);
        ph_free(message);
    }
    CHECK(ph_receive(agent, 5) == NULL && errno == ETIMEDOUT);
}

static void small_buffers_and_a_full_device(void) {
    ph_agent* const agent = open_agent();
    send_to_itself(agent);
    CHECK(granted > BUFFER_MAX / 2 && sent > BURST);
    ph_close(agent);
}

/* The agent's descriptors are too high for select(). Later the process has none left. */
static void many_files(void) {
    CHECK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){FD_SETSIZE + 50, FD_SETSIZE + 50}) == 0);
    int last = 0;
    while (last < FD_SETSIZE) {
        CHECK((last = dup(STDIN_FILENO)) >= 0);
    }
    ph_agent* const agent = open_agent();
    send_to_itself(agent);
    while (dup(STDIN_FILENO) >= 0) {
    }
    send_to_itself(agent);
    ph_close(agent);
    close(last);
}

static uint64_t now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
}

static ph_event next_event(ph_sockets* sockets) {
    struct pollfd ready = {.fd = ph_sockets_fd(sockets), .events = POLLIN};
    CHECK(fcntl(ready.fd, F_GETFD) == FD_CLOEXEC);
    while (true) {
        const uint64_t due = ph_sockets_work(sockets), at = now();
        ph_event event;
        if (ph_core_event(ph_sockets_core(sockets), &event)) {
            return event;
        }
        if (poll(&ready, 1, due == UINT64_MAX ? -1 : due > at ? (int)((due - at) / 1000) + 1 : 0)) {
            ph_sockets_read(sockets);
        }
    }
}

static void event_loop(void) {
    static const char kLong[100000];
    ph_sockets* const sockets = ph_sockets_open(routers, &options, NULL, NULL);
    CHECK(sockets != NULL && next_event(sockets).state == PH_REGISTERED);
    ph_core* const core = ph_sockets_core(sockets);
    const ph_address itself = ph_to_agent(ph_core_id(core));
    CHECK(ph_core_send(core, &itself, kLong, sizeof kLong, PH_ACKNOWLEDGE, now()) == PH_OK);
    const ph_event event = next_event(sockets);
    CHECK(event.kind == PH_MESSAGE && event.message->bytes == sizeof kLong);
    ph_free(event.message);
    ph_core_end(core, now());
    CHECK(next_event(sockets).state == PH_ENDED);
    ph_sockets_close(sockets);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, small_buffers_and_a_full_device);
    RUN(words, many_files);
    RUN(words, event_loop);
    return 0;
}
