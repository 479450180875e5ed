/* SPDX-License-Identifier: BSD-3-Clause */
/* Reads a socket's datagrams, and passes them to the core. With UDP GRO, one read may return a 64
 * KiB batch of datagrams. Buffers of that size are too large to keep per agent, so the process
 * pools them, and an agent borrows one only while it reads. */
#include <stdlib.h>
#include <sys/time.h>

#include "frames/cutting.h"
#include "host/transport.h"

enum {
    SLOTS = 32, /* datagrams or GSO batches per system call */
    /* Batches per system call while the GSO batches are large; more would not fit the CPU cache. */
    GSO_BATCH_SLOTS = 4,
    /* Buffer size for one datagram or GSO batch. The 192 extra bytes keep consecutive buffers from
     * mapping to the same CPU cache sets. */
    SLOT_BYTES = (64 << 10) + 192,
    SPARE_BUFFERS = 8,
};

struct slot {
    struct iovec part;
    struct socket_address source;
    alignas(struct cmsghdr) uint8_t control[64]; /* timestamp and GRO segment size */
};

/* Receive buffers for one system call. Only the pages that datagrams have touched use physical
 * memory. */
struct buffer {
    struct system_message message[SLOTS];
    bool wants_source;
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
        buffer->wants_source = false;
        struct slot* const slot = &buffer->slot[i];
        slot->part = (struct iovec){buffer->bytes[i], SLOT_BYTES};
        buffer->message[i].header = (struct msghdr){.msg_iov = &slot->part,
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

void receive_buffers_free(void) {
    for (unsigned i = 0; i < SPARE_BUFFERS; ++i) {
        free(atomic_exchange(&spare[i], NULL));
    }
}

/* What the control messages (cmsg) of a received datagram or GSO batch say. */
struct notes {
    uint64_t came_at; /* arrival time in us of CLOCK_REALTIME; NEVER if unknown */
    size_t each;      /* GRO segment size in bytes; the last datagram may be shorter */
};

static struct notes notes_of(struct system_message* message) {
    struct notes notes = {.came_at = NEVER, .each = message->bytes};
    for (struct cmsghdr* at = CMSG_FIRSTHDR(&message->header); at != NULL;
         at = CMSG_NXTHDR(&message->header, at)) {
        if (at->cmsg_level == SOL_SOCKET && at->cmsg_type == SCM_TIMESTAMP) {
            struct timeval time;
            memcpy(&time, CMSG_DATA(at), sizeof time);
            notes.came_at = (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
        } else if (system_gso_batch_length(at) != 0) {
            notes.each = system_gso_batch_length(at);
        }
    }
    return notes;
}

/* --- a host that is short of processors --- */

/* The host counts as short of CPU time after this many late reads (see kBusyWait), each within
 * kBusyFor of the previous one. A single stall is not enough. */
enum { BUSY_READS = 16 };

static const uint64_t kBusyWait = 10 * MS; /* a read is late if a datagram waited this long */
static const uint64_t kBusyFor = 250 * MS;
/* Minimum first RTO on paths with few frames in flight, while the host is short of CPU time. */
static const uint64_t kBusyTimeout = 200 * MS;

/* When a read last found a datagram that had waited kBusyWait, and the number of such reads in the
 * current series. Process-wide; an update that is lost in a race does no harm. */
static _Atomic uint64_t late_at;
static atomic_uint late_reads;

/* Detects a host that is short of CPU time from how long datagrams `waited` in the socket (in
 * microseconds), and then raises the RTO. Peers on the same host are then slow to ACK too, and
 * retransmissions would only add load. */
static void note_wait(ph_core* core, uint64_t waited, uint64_t now) {
    unsigned count = now < late_at + kBusyFor ? late_reads : 0;
    if (waited >= kBusyWait) {
        late_reads = count = (unsigned)min_u64(count + 1, BUSY_READS);
        late_at = now;
    }
    core->deliveries.busy_timeout = count == BUSY_READS ? kBusyTimeout : 0;
}

/* --- reading --- */

/* Sets whether reads return the source address. A connected socket does not need it, which saves
 * the kernel a copy. */
static void ask_for_source(struct buffer* buffer, bool wanted) {
    for (unsigned i = 0; wanted != buffer->wants_source && i < SLOTS; ++i) {
        buffer->message[i].header.msg_name = wanted ? &buffer->slot[i].source.any : NULL;
        buffer->message[i].header.msg_namelen = wanted ? sizeof buffer->slot[i].source.v6 : 0;
    }
    buffer->wants_source = wanted;
}

static bool is_router(const struct transport* transport, const struct socket_address* source) {
    const struct router_address address = router_address_of(source);
    bool found = same_host_and_port(&address, &transport->channel[0].router) ||
                 same_host_and_port(&address, &transport->channel[1].router);
    for (unsigned i = 0; !found && i < transport->routers.entry_count; ++i) {
        found = same_host_and_port(&address, &transport->routers.entries[i].address);
    }
    return found;
}

/* A number for the channel's current local port. It is never 0: that is the source of frames from
 * gates, which check their own UDP ports. */
static uint64_t port_number(const struct transport* transport, unsigned index) {
    const unsigned socket = transport->connected ? index : 0;
    return (uint64_t)transport->channel[socket].port_changes * 2 + socket + 1;
}

/* The `source` for ph_core_input_from(). `sender` is NULL for a connected socket. */
static uint64_t source_of(uint64_t port, const struct socket_address* sender) {
    if (sender == NULL) {
        return port;
    }
    const struct router_address router = router_address_of(sender);
    uint64_t hash = hash_add(0, port);
    for (size_t at = 0; at < sizeof router.bytes; at += sizeof hash) {
        hash = hash_add(hash, read64(router.bytes + at));
    }
    return hash;
}

/* Passes the frames of a datagram or GSO batch to the core. Returns the frames' total length in
 * bytes, without padding. */
static size_t give_to_core(struct transport* transport,
                           struct datagrams all,
                           uint64_t source,
                           uint64_t came_at,
                           uint64_t now) {
    const uint8_t* frame;
    struct datagrams ahead = all;
    for (next_frame(&ahead, &frame); has_frames(&ahead);) {
        const size_t bytes = next_frame(&ahead, &frame);
        seen_prefetch(transport->core, frame, bytes);
    }
    size_t frame_bytes = 0;
    do {
        const size_t bytes = next_frame(&all, &frame);
        transport->malformed +=
            !ph_core_input_from(transport->core, frame, bytes, source, came_at, now);
        ++transport->datagrams;
        frame_bytes += bytes;
    } while (has_frames(&all));
    return frame_bytes;
}

/* Records a heartbeat's RTT, minus the time that the response lay unread in the socket.
 * `real_arrival` is the kernel's receive timestamp, in microseconds of CLOCK_REALTIME. */
static void take_rtt(struct transport* transport, uint64_t asked_at, uint64_t real_arrival) {
    if (!is_loopback(&transport->channel[transport->joined].router)) {
        const uint64_t real_now = clock_us(CLOCK_REALTIME), now = now_us();
        const uint64_t total = now - asked_at, unread = real_now - min_u64(real_now, real_arrival);
        link_speed_take_rtt(&transport->speed, unread <= total ? total - unread : total, now);
    }
}

static uint64_t read_socket(struct transport* transport, unsigned index, struct buffer* buffer) {
    ask_for_source(buffer, !transport->connected);
    const int slots = transport->long_gso_batches ? GSO_BATCH_SLOTS : SLOTS;
    const int count =
        system_receive(transport->channel[index].fd, buffer->message, (unsigned)slots);
    const uint64_t now = now_us();
    const uint64_t real_now = now > transport->empty_at + kBusyWait ? clock_us(CLOCK_REALTIME) : 0;
    const struct registration* const r = &transport->core->registration;
    size_t sum = 0;
    /* Processing a frame may send output, and thereby change the port. */
    const uint64_t port = port_number(transport, index);
    uint64_t longest_wait = 0;
    for (int i = 0; i < count; ++i) {
        struct system_message* const message = &buffer->message[i];
        const struct notes notes = notes_of(message);
        const uint64_t late =
            min_u64(real_now - min_u64(real_now, notes.came_at), now - transport->empty_at);
        if (transport->connected || is_router(transport, &buffer->slot[i].source)) {
            longest_wait = max_u64(longest_wait, late);
            const uint64_t asked_at = r->asked == TYPE_HEARTBEAT ? r->schedule.asked_at : NEVER;
            const size_t frame_bytes =
                give_to_core(transport,
                             datagrams_of(buffer->bytes[i], message->bytes, notes.each),
                             source_of(port, transport->connected ? NULL : &buffer->slot[i].source),
                             now - late,
                             now);
            transport->speed.padding += message->bytes - frame_bytes;
            if (asked_at <= now &&
                r->schedule.asked_at != asked_at) { /* the heartbeat got its response */
                take_rtt(transport, asked_at, notes.came_at);
            }
        } else {
            transport->foreign += notes.each != 0 ? (message->bytes - 1) / notes.each + 1 : 1;
        }
        message->header.msg_controllen = sizeof buffer->slot[i].control;
        message->header.msg_namelen = buffer->wants_source ? sizeof buffer->slot[i].source.v6 : 0;
        sum += message->bytes;
    }
    if (count > 0) {
        transport->long_gso_batches = sum / (size_t)count > SLOT_BYTES / 4;
    }
    transport->drained = count < slots;
    transport->empty_at = transport->drained ? now : transport->empty_at;
    note_wait(transport->core, longest_wait, now);
    return now;
}

/* Reads the WebSocket connections to gates. Returns whether the UDP socket is readable too. */
static bool read_gates(struct transport* transport, struct buffer* buffer) {
    struct gates* const gates = transport->gates;
    const int before = hold_cancel();
    const bool has_datagrams = gates_read(gates, buffer->bytes[0], SLOT_BYTES);
    allow_cancel(before);
    transport->datagrams += gates->frames;
    transport->malformed += gates->malformed;
    transport->drained = gates->frames == 0;
    return has_datagrams;
}

uint64_t transport_read_channel(struct transport* transport, unsigned index) {
    const int fd = transport->channel[index].fd;
    struct buffer* const buffer = buffer_take();
    if (buffer == NULL) {
        /* Out of memory: discard one datagram, or the caller's poll() loop would spin. */
        transport->drained = recv(fd, &(char){0}, 1, 0) < 0;
        return now_us();
    }
    const bool reads_socket = transport->gates == NULL || read_gates(transport, buffer);
    const uint64_t now = reads_socket ? read_socket(transport, index, buffer) : now_us();
    buffer_return(buffer);
    return now;
}

void transport_watch(struct transport* transport, bool reads_messages) {
    assert(transport->has_poller);
    for (unsigned i = 0; i < (transport->connected ? 2 : 1); ++i) {
        const bool joined = i == transport->joined || !transport->connected;
        const short events = (short)((reads_messages || !joined ? POLLIN : 0) |
                                     (joined && transport->awaits_room ? POLLOUT : 0));
        if (events != transport->poller.socket[i].events) {
            poller_change(&transport->poller, i, events);
        }
    }
}

void transport_read_ready(struct transport* transport, unsigned readable) {
    for (unsigned i = 0; i < 2; ++i) {
        if ((readable >> i & 1) != 0) {
            transport_read_channel(transport, i);
        }
    }
}
