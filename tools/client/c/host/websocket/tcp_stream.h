/* SPDX-License-Identifier: BSD-3-Clause */
/* The bytes of a TCP connection, plain or in TLS. No function waits or raises SIGPIPE. A stream
 * must not be moved in memory. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TLS_RECORD_BYTES = 16384 };

enum stream_end {
    STREAM_OPEN,
    STREAM_LOST,   /* the peer has closed it, or the network has failed */
    STREAM_NO_TLS, /* one side has refused the other's certificate, or does not speak TLS 1.3 */
    STREAM_BROKEN, /* the peer has broken a rule of HTTP or WebSocket */
};

struct tcp_stream {
    int fd;
    void* tls; /* an SSL; NULL: plain */
    enum stream_end end;
    char cause[160];   /* text that explains `end` */
    size_t round_left; /* bytes that this round may still take from the socket */
    bool has_heard;    /* set when bytes arrive; the stream's user clears it */
    uint8_t* queue;    /* unsent bytes, from `first` to `last`; already encrypted with TLS */
    size_t queue_size, first, last;
};

/* Takes ownership of a non-blocking socket. */
void tcp_open(struct tcp_stream* stream, int fd);
void tcp_close(struct tcp_stream* stream);
/* Records why the stream ended. Does nothing if it has already ended. */
__attribute__((format(printf, 3, 4))) void tcp_end(struct tcp_stream* stream,
                                                   enum stream_end end,
                                                   const char* format,
                                                   ...);
/* Takes ownership of an SSL that is set up as client or server. All further bytes pass through
 * it. */
void tcp_begin_tls(struct tcp_stream* stream, void* tls);
/* Goes on with the handshake of TLS. True: it is complete, or the stream is plain. */
bool tcp_handshake(struct tcp_stream* stream);
/* Starts a round of reading; call it when the socket is readable. A round reads about 256 KiB at
 * most, so that other connections are not starved. */
void tcp_begin_round(struct tcp_stream* stream);
/* Returns the bytes read; 0 ends the round. Read until then, because data that TLS has buffered
 * does not make the socket readable. */
size_t tcp_read(struct tcp_stream* stream, void* to, size_t bytes);
/* Adds to the queue, which has no limit of its own. */
void tcp_write(struct tcp_stream* stream, const void* data, size_t bytes);
/* Gives the socket as much of the queue as it takes. */
void tcp_flush(struct tcp_stream* stream);
/* Queues the TLS close_notify alert. */
void tcp_finish(struct tcp_stream* stream);
/* Frees the memory of the queue if it is empty. */
void tcp_trim(struct tcp_stream* stream);

static inline size_t tcp_queued(const struct tcp_stream* stream) {
    return stream->last - stream->first;
}
