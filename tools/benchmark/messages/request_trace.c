/* SPDX-License-Identifier: BSD-3-Clause */
/* Preloaded into clients by request_trace.py. Logs each message frame that they send or receive to
 * the file in REQUEST_TRACE, which all processes map. */
#include <fcntl.h>
#include <netinet/udp.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "tools/client/c/frames/cutting.h"
#include "tools/client/c/frames/frame.h"

/* Times are microseconds. request_trace.py has the same layout. */
struct event {
    uint64_t at;
    uint64_t arrived_at; /* the kernel's timestamp; 0 for a frame that is sent */
    uint64_t run_queue;  /* how long the thread has waited for a core since it started */
    uint64_t message;
    uint32_t thread;
    uint16_t flags, performative;
};

static struct log {
    _Atomic uint64_t count;
    struct event events[];
} * trace;

static size_t capacity;

__attribute__((constructor)) static void open_trace(void) {
    const char* const path = getenv("REQUEST_TRACE");
    const int fd = path != NULL ? open(path, O_RDWR) : -1;
    const size_t bytes = (size_t)lseek(fd, 0, SEEK_END);
    trace = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE, fd, 0);
    if (trace == MAP_FAILED) {
        abort();
    }
    capacity = (bytes - sizeof *trace) / sizeof(struct event);
    /* Growing the descriptor table later would block all threads that open their schedstat. */
    close(fcntl(fd, F_DUPFD, 4000));
    close(fd);
}

static struct event event_now(void) {
    static _Thread_local int thread, schedstat;
    if (thread == 0) {
        thread = gettid();
        schedstat = open("/proc/thread-self/schedstat", O_RDONLY);
    }
    char text[64] = {0};
    const char* const wait =
        pread(schedstat, text, sizeof text - 1, 0) > 0 ? strchr(text, ' ') : NULL;
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (struct event){.at = (uint64_t)(now.tv_sec * 1000000 + now.tv_nsec / 1000),
                          .run_queue = wait != NULL ? strtoull(wait, NULL, 10) / 1000 : 0,
                          .thread = (uint32_t)thread};
}

static void log_frames(struct event event, struct datagrams all) {
    while (has_frames(&all)) {
        const uint8_t* bytes;
        const size_t length = next_frame(&all, &bytes);
        struct frame frame;
        if (frame_read(&frame, bytes, length) && frame.type == TYPE_MESSAGE) {
            event.message = frame.number;
            event.flags = frame.flags;
            event.performative = frame.performative;
            trace->events[trace->count++ % capacity] = event;
        }
    }
}

static void log_message(struct event event, struct msghdr* header, const void* data, size_t bytes) {
    size_t each = bytes;
    for (struct cmsghdr* at = CMSG_FIRSTHDR(header); at != NULL; at = CMSG_NXTHDR(header, at)) {
        union {
            struct timeval time;
            int gro;
            uint16_t gso;
        } value = {0};

        memcpy(&value, CMSG_DATA(at), earlier(sizeof value, at->cmsg_len - CMSG_LEN(0)));
        if (at->cmsg_level == SOL_SOCKET && at->cmsg_type == SCM_TIMESTAMP) {
            event.arrived_at = (uint64_t)(value.time.tv_sec * 1000000 + value.time.tv_usec);
        } else if (at->cmsg_level == SOL_UDP) {
            each = at->cmsg_type == UDP_GRO ? (size_t)value.gro : value.gso;
        }
    }
    log_frames(event, datagrams_of(data, bytes, each));
}

int recvmmsg(int fd, struct mmsghdr* all, unsigned most, int flags, struct timespec* timeout) {
    const int count = (int)syscall(SYS_recvmmsg, fd, all, most, flags, timeout);
    const struct event event = count > 0 ? event_now() : (struct event){0};
    for (int i = 0; i < count; ++i) {
        log_message(event, &all[i].msg_hdr, all[i].msg_hdr.msg_iov->iov_base, all[i].msg_len);
    }
    return count;
}

int sendmmsg(int fd, struct mmsghdr* all, unsigned count, int flags) {
    const struct event event = event_now();
    for (unsigned i = 0; i < count; ++i) {
        struct msghdr* const header = &all[i].msg_hdr;
        uint8_t data[1 << 16];
        size_t bytes = 0;
        for (size_t k = 0; k < header->msg_iovlen; ++k) {
            const size_t part = earlier(header->msg_iov[k].iov_len, sizeof data - bytes);
            memcpy(data + bytes, header->msg_iov[k].iov_base, part);
            bytes += part;
        }
        log_message(event, header, data, bytes);
    }
    return (int)syscall(SYS_sendmmsg, fd, all, count, flags);
}
