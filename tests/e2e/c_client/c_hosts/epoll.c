/* SPDX-License-Identifier: BSD-3-Clause */
/* A provider in an epoll loop. */
#include <sys/epoll.h>
#include <unistd.h>

#include "tests/e2e/c_client/c_hosts/echo.h"

static void watch(int loop, int fd, uint32_t events) {
    CHECK(epoll_ctl(loop, EPOLL_CTL_ADD, fd, &(struct epoll_event){events, {.fd = fd}}) == 0);
}

static void serve(uint32_t events) {
    ph_agent* const agent = open_provider();
    const int loop = epoll_create1(0);
    watch(loop, ph_fd(agent), events);
    watch(loop, STDIN_FILENO, EPOLLIN);
    for (struct epoll_event event = {.data.fd = -1}; event.data.fd != STDIN_FILENO;) {
        CHECK(epoll_wait(loop, &event, 1, -1) == 1 || errno == EINTR);
        answer_pending(agent);
    }
    close(loop);
    ph_close(agent);
}

static void level_triggered(void) {
    serve(EPOLLIN);
}

static void edge_triggered(void) {
    serve(EPOLLIN | EPOLLET);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, level_triggered);
    RUN(words, edge_triggered);
    return 0;
}
