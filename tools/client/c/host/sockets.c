/* SPDX-License-Identifier: BSD-3-Clause */
/* The sockets of an agent, and which datagram leaves by which. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/udp.h>
#include <stdlib.h>

#include "api/agent.h"

enum {
    BATCH = 64,                    /* datagrams or trains of one system call */
    BATCH_BYTES = 8 * TRAIN_BYTES, /* what the socket does not take is tagged again */
    /* What the kernel counts for a datagram of an Ethernet frame, besides its bytes. */
    OVERHEAD_ALONE = 852,
    OVERHEAD_IN_TRAIN = 148,
};

/* A kernel without GRO refuses that option, and delivers each datagram by itself. */
static int new_socket(int family) {
    const int fd = socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const int bytes = (int)setting("POSTHASTE_SOCKET_BUFFER", 1, SOCKET_BYTES), yes = 1;
    if (fd >= 0) {
        setsockopt(fd, SOL_SOCKET, SO_TIMESTAMP, &yes, sizeof yes);
        setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes);
        setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
        setsockopt(fd, SOL_UDP, UDP_GRO, &yes, sizeof yes);
    }
    return fd;
}

bool sockets_open(struct sockets* sockets) {
    *sockets = (struct sockets){.fd = {new_socket(AF_INET), new_socket(AF_INET)},
                                .family = {AF_INET, AF_INET},
                                .moves = ~0U};
    if (sockets->fd[0] < 0 || sockets->fd[1] < 0) {
        return false;
    }
    int granted = 0;
    getsockopt(sockets->fd[0], SOL_SOCKET, SO_RCVBUF, &granted, &(socklen_t){sizeof granted});
    sockets->buffer_bytes = (size_t)granted;
    return true;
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
        polling_remove(agent, index);
        const bool replaced = other >= 0 && dup3(other, fd, O_CLOEXEC) >= 0;
        close_fd(&other);
        if (!polling_add(agent, index) || !replaced) {
            return; /* the router seems silent, and the next one is asked */
        }
        agent->sockets.family[index] = family;
        polling_rouse(agent); /* the caller may be polling the previous socket */
    }
    connect(fd, &router->any, family == AF_INET ? sizeof router->v4 : sizeof router->v6);
}

static void follow_registration(ph_agent* agent) {
    struct sockets* const sockets = &agent->sockets;
    const struct registration* const r = &agent->core->registration;
    if (sockets->moving && sockets->joins != r->joins) {
        sockets->joined ^= 1;
        sockets->trains = (struct trains){0};
        polling_rouse(agent);
    }
    sockets->joins = r->joins;
    sockets->moving = r->moving;
    if (sockets->moves != r->moves) {
        sockets->moves = r->moves;
        connect_to_router(agent, sockets->joined ^ sockets->moving);
    }
}

/* --- sending --- */

struct segment_size {
    _Alignas(struct cmsghdr) uint8_t room[CMSG_SPACE(sizeof(uint16_t))];
};

struct batch {
    unsigned count;
    struct train train[BATCH];
};

static struct msghdr message_of(const struct train* train,
                                struct iovec* part,
                                struct segment_size* control) {
    *part = (struct iovec){(void*)train->first, train->bytes};
    if (train->count == 1) {
        return (struct msghdr){.msg_iov = part, .msg_iovlen = 1};
    }
    const uint16_t each = (uint16_t)train->each;
    const struct msghdr message = {.msg_iov = part,
                                   .msg_iovlen = 1,
                                   .msg_control = control,
                                   .msg_controllen = sizeof *control};
    struct cmsghdr* const header = memset(control, 0, sizeof *control);
    header->cmsg_len = CMSG_LEN(sizeof each);
    header->cmsg_level = SOL_UDP;
    header->cmsg_type = UDP_SEGMENT;
    memcpy(CMSG_DATA(header), &each, sizeof each);
    return message;
}

/* The kernel has no GSO, the device no checksum offload, or the path takes only shorter ones. */
static bool refuses_trains(int error) {
    return error == EIO || error == EINVAL || error == EMSGSIZE || error == ENOPROTOOPT ||
           error == EOPNOTSUPP;
}

/* Returns how many are done with. If not all are, errno is EAGAIN or refuses the next train. */
static unsigned send_batch(int fd, const struct train* train, unsigned count) {
    struct mmsghdr message[BATCH];
    struct iovec part[BATCH];
    struct segment_size control[BATCH];
    for (unsigned i = 0; i < count; ++i) {
        message[i].msg_hdr = message_of(&train[i], &part[i], &control[i]);
    }
    unsigned sent = 0;
    while (sent < count) {
        const int done = sendmmsg(fd, message + sent, count - sent, 0);
        if (done < 0 && (errno == EAGAIN || (train[sent].count > 1 && refuses_trains(errno)))) {
            break;
        }
        /* No route now, or an ICMP error: what matters is sent again. */
        sent += done > 0 ? (unsigned)done : 1;
    }
    return sent;
}

/* False: it has not left. */
static bool send_probe(struct sockets* sockets, const uint8_t* beat, size_t bytes, uint64_t now) {
    uint8_t twice[2 * DATAGRAM_SMALL];
    memcpy(twice, beat, bytes);
    memcpy(twice + bytes, beat, bytes);
    const struct train train = {twice, bytes, 2 * bytes, 2};
    if (send_batch(sockets->fd[sockets->joined], &train, 1) == 1) {
        return true;
    }
    if (errno == EAGAIN) {
        sockets->trains.probing = false;
        sockets->trains.used = true;
    } else {
        trains_failed(&sockets->trains, now);
    }
    return false;
}

/* Takes datagrams from the core until the batch is full. Some leave at once, ahead of it. */
static void fill(ph_agent* agent, struct batch* batch, uint64_t now) {
    struct sockets* const sockets = &agent->sockets;
    const struct output* const out = &agent->core->out;
    const size_t end = earlier(out->used, out->taken + BATCH_BYTES);
    batch->count = 0;
    while (batch->count < BATCH && out->taken < end) {
        const uint8_t* datagram;
        const size_t bytes = ph_core_output(agent->core, &datagram);
        if (sockets->moving && !output_is_for_old_router(agent->core, datagram)) {
            send(sockets->fd[sockets->joined ^ 1], datagram, bytes, 0);
        } else if (sockets->trains.pass && batch->count != 0 &&
                   train_add(&batch->train[batch->count - 1], datagram, bytes)) {
            sockets->trains.used = true;
        } else if (datagram[3] != TYPE_HEARTBEAT ||
                   !trains_take_heartbeat(&sockets->trains, agent->core) ||
                   !send_probe(sockets, datagram, bytes, now)) {
            batch->train[batch->count++] = (struct train){datagram, bytes, bytes, 1};
        }
    }
}

static void send_output(ph_agent* agent, uint64_t now) {
    struct sockets* const sockets = &agent->sockets;
    struct output* const out = &agent->core->out;
    struct batch batch;
    out->blocked = false;
    while (out->taken < out->used) {
        fill(agent, &batch, now);
        const unsigned sent = send_batch(sockets->fd[sockets->joined], batch.train, batch.count);
        if (sent < batch.count && errno != EAGAIN) {
            trains_failed(&sockets->trains, now);
            output_put_back(agent->core, batch.train[sent].first);
        } else if (sent < batch.count && !sockets->moving) {
            /* During a move the rest is dropped, so that registers do not wait behind it. */
            output_put_back(agent->core, batch.train[sent].first);
            out->blocked = true;
            return;
        }
    }
    out->taken = out->used = 0;
}

/* The heartbeat leaves ahead of the output, which might fill a queue on the way. */
static void probe_for_trains(ph_agent* agent, uint64_t now) {
    struct output* const out = &agent->core->out;
    const struct output waiting = *out;
    *out = (struct output){0};
    registration_check(agent->core, now);
    agent->sockets.trains.used = out->used != 0;
    send_output(agent, now);
    free(out->bytes);
    *out = waiting;
}

void sockets_send(ph_agent* agent, uint64_t now) {
    struct sockets* const sockets = &agent->sockets;
    struct deliveries* const all = &agent->core->deliveries;
    const int before = hold_cancel();
    follow_registration(agent);
    trains_follow(&sockets->trains, agent->core, now);
    if (trains_want_probe(&sockets->trains, agent->core, now)) {
        probe_for_trains(agent, now);
    }
    send_output(agent, now);
    allow_cancel(before);
    agent->core->out.in_trains = sockets->trains.pass;
    /* The kernel gives back what was read in steps of a quarter of the buffer. */
    const size_t each =
        all->datagram_bytes + (sockets->trains.pass ? OVERHEAD_IN_TRAIN : OVERHEAD_ALONE);
    all->burst_frames = (unsigned)latest(WINDOW_MIN, sockets->buffer_bytes / 4 * 3 / each);
}
