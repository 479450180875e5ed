/* SPDX-License-Identifier: BSD-3-Clause */
/* The sockets of an agent, and which datagram leaves by which. */
#include <errno.h>
#include <fcntl.h>

#include "agent.h"

static int new_socket(int family) {
    const int fd = socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const int bytes = SOCKET_BYTES, yes = 1;
    if (fd >= 0) {
        setsockopt(fd, SOL_SOCKET, SO_TIMESTAMP, &yes, sizeof yes);
        setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes);
        setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
    }
    return fd;
}

bool sockets_open(struct sockets* sockets) {
    *sockets = (struct sockets){.fd = {new_socket(AF_INET), new_socket(AF_INET)},
                                .family = {AF_INET, AF_INET},
                                .moves = ~0U};
    return sockets->fd[0] >= 0 && sockets->fd[1] >= 0;
}

void sockets_close(struct sockets* sockets) {
    close_fd(&sockets->fd[0]);
    close_fd(&sockets->fd[1]);
}

/* Connects a socket to the router that is asked. The kernel then finds the way, and the address of
 * this host, once and not for each datagram. */
static void connect_to_router(ph_agent* agent, unsigned index) {
    const struct sockaddr nowhere = {.sa_family = AF_UNSPEC};
    const union endpoint* const router =
        routers_address(&agent->routers, ph_core_router(agent->core));
    const int fd = agent->sockets.fd[index], family = router->any.sa_family;
    connect(fd, &nowhere, sizeof nowhere);
    if (family != agent->sockets.family[index]) {
        int other = new_socket(family);
        if (other < 0 || dup3(other, fd, O_CLOEXEC) < 0) {
            close_fd(&other);
            return; /* the router seems silent, and the next one is asked */
        }
        close(other);
        agent->sockets.family[index] = family;
        signal_fd(agent->wake); /* the thread may be polling the previous socket */
    }
    connect(fd, &router->any, family == AF_INET ? sizeof router->v4 : sizeof router->v6);
}

static void follow_registration(ph_agent* agent) {
    struct sockets* const sockets = &agent->sockets;
    const struct registration* const r = &agent->core->registration;
    if (sockets->moving && sockets->joins != r->joins) {
        sockets->joined ^= 1;
    }
    sockets->joins = r->joins;
    sockets->moving = r->moving;
    if (sockets->moves != r->moves) {
        sockets->moves = r->moves;
        connect_to_router(agent, sockets->joined ^ sockets->moving);
    }
}

/* Returns how many datagrams are done with; fewer than `count` if the socket is full. */
static unsigned send_batch(int fd, struct mmsghdr* message, unsigned count) {
    unsigned sent = 0;
    while (sent < count) {
        const int done = sendmmsg(fd, message + sent, count - sent, 0);
        if (done < 0 && errno == EAGAIN) {
            break;
        }
        /* No route now, or an ICMP error: what matters is sent again. */
        sent += done > 0 ? (unsigned)done : 1;
    }
    return sent;
}

void sockets_send(ph_agent* agent) {
    const struct sockets* const sockets = &agent->sockets;
    struct output* const out = &agent->core->out;
    struct mmsghdr message[BATCH];
    struct iovec part[BATCH];
    follow_registration(agent);
    out->blocked = false;
    while (out->taken < out->used) {
        unsigned count = 0;
        while (count < BATCH && out->taken < out->used) {
            const uint8_t* datagram;
            const size_t bytes = ph_core_output(agent->core, &datagram);
            if (sockets->moving && !output_is_for_old_router(agent->core, datagram)) {
                send(sockets->fd[sockets->joined ^ 1], datagram, bytes, 0);
                continue;
            }
            part[count] = (struct iovec){(void*)datagram, bytes};
            message[count] =
                (struct mmsghdr){.msg_hdr = {.msg_iov = &part[count], .msg_iovlen = 1}};
            ++count;
        }
        const unsigned sent = send_batch(sockets->fd[sockets->joined], message, count);
        /* During a move the rest is dropped, so that registers do not wait behind it. */
        if (sent < count && !sockets->moving) {
            output_put_back(agent->core, part[sent].iov_base);
            out->blocked = true;
            return;
        }
    }
    out->taken = out->used = 0;
}
