/* SPDX-License-Identifier: BSD-3-Clause */
/* Reads the datagrams of a socket into the core. With UDP GRO one of them may be a train of 64 KiB.
 * So the buffers belong to the process, and an agent has one only while it reads. */
#include <netinet/udp.h>
#include <stdlib.h>

#include "api/agent.h"

enum {
    SLOTS = 32,      /* datagrams or trains of one system call */
    TRAIN_SLOTS = 4, /* while long trains come: more would not stay in the processor's cache */
    SLOT_BYTES = (64 << 10) + 192, /* the excess spreads the slots over the sets of the cache */
    SPARE_BUFFERS = 8,
};

struct slot {
    struct iovec part;
    _Alignas(struct cmsghdr)
        uint8_t control[CMSG_SPACE(sizeof(struct timeval)) + CMSG_SPACE(sizeof(int))];
};

/* Only the pages that datagrams have touched take memory. */
struct buffer {
    struct mmsghdr message[SLOTS];
    struct slot slot[SLOTS];
    uint8_t bytes[SLOTS][SLOT_BYTES];
};

static struct buffer* _Atomic spare[SPARE_BUFFERS];

static struct buffer* buffer_take(void) {
    for (unsigned i = 0; i < SPARE_BUFFERS; ++i) {
        struct buffer* const buffer = atomic_exchange(&spare[i], NULL);
        if (buffer != NULL) {
            return buffer;
        }
    }
    struct buffer* const buffer = malloc(sizeof *buffer);
    for (unsigned i = 0; buffer != NULL && i < SLOTS; ++i) {
        struct slot* const slot = &buffer->slot[i];
        slot->part = (struct iovec){buffer->bytes[i], SLOT_BYTES};
        buffer->message[i].msg_hdr = (struct msghdr){.msg_iov = &slot->part,
                                                     .msg_iovlen = 1,
                                                     .msg_control = slot->control,
                                                     .msg_controllen = sizeof slot->control};
    }
    return buffer;
}

static void buffer_return(struct buffer* buffer) {
    for (unsigned i = 0; i < SPARE_BUFFERS && buffer != NULL; ++i) {
        buffer = atomic_exchange(&spare[i], buffer);
    }
    free(buffer);
}

void buffers_release(void) {
    for (unsigned i = 0; i < SPARE_BUFFERS; ++i) {
        free(atomic_exchange(&spare[i], NULL));
    }
}

/* What the kernel has noted about a datagram. */
struct notes {
    uint64_t came_at; /* by CLOCK_REALTIME */
    size_t each;      /* bytes of each datagram of a train, but for the last one */
};

static struct notes notes_of(struct mmsghdr* message) {
    struct notes notes = {.came_at = NEVER, .each = message->msg_len};
    for (struct cmsghdr* at = CMSG_FIRSTHDR(&message->msg_hdr); at != NULL;
         at = CMSG_NXTHDR(&message->msg_hdr, at)) {
        if (at->cmsg_level == SOL_SOCKET && at->cmsg_type == SCM_TIMESTAMP) {
            struct timeval time;
            memcpy(&time, CMSG_DATA(at), sizeof time);
            notes.came_at = (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
        } else if (at->cmsg_level == SOL_UDP && at->cmsg_type == UDP_GRO) {
            int each;
            memcpy(&each, CMSG_DATA(at), sizeof each);
            notes.each = each > 0 ? (size_t)each : notes.each;
        }
    }
    return notes;
}

/* --- a host that is short of processors --- */

enum {
    BUSY_READS = 16
}; /* late ones, each within kBusyFor of the previous; one stall is no sign */

static const uint64_t kBusyWait = 10 * MS; /* of a datagram in its socket makes a read late */
static const uint64_t kBusyFor = 250 * MS;
static const uint64_t kBusyTimeout = 200 * MS;

/* Of all agents of the process. An update that is lost in a race does no harm. */
static _Atomic uint64_t late_at;
static atomic_uint late_reads;

/* Other agents on such a host are late too. Repetitions would only take more of their time. */
static void note_wait(ph_core* core, uint64_t waited, uint64_t now) {
    unsigned count = now < late_at + kBusyFor ? late_reads : 0;
    if (waited >= kBusyWait) {
        late_reads = count = (unsigned)earlier(count + 1, BUSY_READS);
        late_at = now;
    }
    core->deliveries.busy_timeout = count == BUSY_READS ? kBusyTimeout : 0;
}

uint64_t read_socket(ph_agent* agent, unsigned index) {
    struct sockets* const sockets = &agent->sockets;
    struct buffer* const buffer = buffer_take();
    if (buffer == NULL) {
        recv(sockets->fd[index], NULL, 0, MSG_DONTWAIT); /* it is lost, or the reader would spin */
        return now_us();
    }
    const int slots = sockets->long_trains ? TRAIN_SLOTS : SLOTS;
    const int count =
        recvmmsg(sockets->fd[index], buffer->message, (unsigned)slots, MSG_DONTWAIT, NULL);
    const uint64_t now = now_us();
    const uint64_t real_now = now > sockets->empty_at + kBusyWait ? clock_us(CLOCK_REALTIME) : 0;
    size_t sum = 0;
    uint64_t longest_wait = 0;
    for (int i = 0; i < count; ++i) {
        const size_t bytes = buffer->message[i].msg_len;
        const struct notes notes = notes_of(&buffer->message[i]);
        const uint64_t late =
            earlier(real_now - earlier(real_now, notes.came_at), now - sockets->empty_at);
        longest_wait = latest(longest_wait, late);
        for (size_t at = notes.each; at < bytes; at += notes.each) {
            seen_prefetch(agent->core, buffer->bytes[i] + at, earlier(notes.each, bytes - at));
        }
        for (size_t at = 0; at < bytes; at += notes.each) {
            ph_core_input_late(agent->core,
                               buffer->bytes[i] + at,
                               earlier(notes.each, bytes - at),
                               now - late,
                               now);
        }
        buffer->message[i].msg_hdr.msg_controllen = sizeof buffer->slot[i].control;
        sum += bytes;
    }
    sockets->long_trains = count > 0 ? sum / (size_t)count > SLOT_BYTES / 4 : sockets->long_trains;
    sockets->empty_at = count < slots ? now : sockets->empty_at;
    note_wait(agent->core, longest_wait, now);
    buffer_return(buffer);
    return now;
}
