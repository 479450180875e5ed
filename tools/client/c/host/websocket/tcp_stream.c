/* SPDX-License-Identifier: BSD-3-Clause */
/* OpenSSL does its socket I/O through a custom BIO that this file defines. OpenSSL's own socket BIO
 * would raise SIGPIPE, and make a system call for each TLS record. */
#include "host/websocket/tcp_stream.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "host/websocket/libraries.h"

enum { READ_BYTES = 64 << 10, ROUND_BYTES = 256 << 10, UNSENT_MAX = 256 << 10 };

/* Constants copied from OpenSSL's headers. */
enum { BIO_CTRL_FLUSH = 11, BIO_RETRY_READ = 0x09, BIO_RETRY_FLAGS = 0x0f, BIO_SINK = 0x400 };

enum { SSL_WANTS_READ = 2, SSL_WAS_CLOSED = 6, SSL_CTRL_MODE = 33, SSL_RELEASES_BUFFERS = 0x10 };

void tcp_open(struct tcp_stream* stream, int fd) {
    *stream = (struct tcp_stream){.fd = fd};
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
#ifdef TCP_NOTSENT_LOWAT /* without this limit, a heartbeat could queue behind megabytes */
    setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){UNSENT_MAX}, sizeof(int));
#endif
}

void tcp_close(struct tcp_stream* stream) {
    if (stream->tls != NULL) {
        openssl.SSL_free(stream->tls);
    }
    if (stream->fd >= 0) {
        close(stream->fd);
    }
    free(stream->queue);
    *stream = (struct tcp_stream){.fd = -1};
}

void tcp_end(struct tcp_stream* stream, enum stream_end end, const char* format, ...) {
    if (stream->end == STREAM_OPEN) {
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(stream->cause, sizeof stream->cause, format, arguments);
        va_end(arguments);
        stream->end = end;
    }
}

/* --- the socket --- */

void tcp_begin_round(struct tcp_stream* stream) {
    stream->round_left = ROUND_BYTES;
    /* Clear errors left by the application's own use of OpenSSL, which SSL_get_error() would
     * attribute to this connection. */
    if (stream->tls != NULL) {
        openssl.ERR_clear_error();
    }
}

static size_t receive(struct tcp_stream* stream, void* to, size_t bytes) {
    if (stream->round_left == 0) {
        return 0;
    }
    const ssize_t got = recv(stream->fd, to, bytes, 0);
    const bool may_have_more = got == (ssize_t)bytes && bytes < stream->round_left;
    stream->round_left = may_have_more ? stream->round_left - bytes : 0;
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
        tcp_end(
            stream, STREAM_LOST, "%s", got == 0 ? "the connection was closed" : strerror(errno));
    }
    stream->has_heard |= got > 0;
    return got > 0 ? (size_t)got : 0;
}

static void enqueue(struct tcp_stream* stream, const void* data, size_t bytes) {
    const size_t queued = tcp_queued(stream);
    if (stream->last + bytes > stream->queue_size && stream->first >= queued &&
        stream->first != 0) {
        memmove(stream->queue, stream->queue + stream->first, queued);
        stream->first = 0;
        stream->last = queued;
    }
    if (stream->last + bytes > stream->queue_size) {
        const size_t size = bytes < TLS_RECORD_BYTES || stream->last >= READ_BYTES
                                ? 2 * stream->last + bytes
                                : stream->last + bytes + READ_BYTES;
        uint8_t* const grown = realloc(stream->queue, size);
        if (grown == NULL) {
            tcp_end(stream, STREAM_LOST, "out of memory");
            return;
        }
        stream->queue = grown;
        stream->queue_size = size;
    }
    memcpy(stream->queue + stream->last, data, bytes);
    stream->last += bytes;
}

void tcp_flush(struct tcp_stream* stream) {
    if (tcp_queued(stream) == 0) {
        return;
    }
    const ssize_t sent =
        send(stream->fd, stream->queue + stream->first, tcp_queued(stream), MSG_NOSIGNAL);
    const bool has_failed = sent < 0 && errno != EAGAIN && errno != EINTR;
    if (has_failed) {
        tcp_end(stream, STREAM_LOST, "%s", strerror(errno));
    }
    stream->first += sent > 0 ? (size_t)sent : 0;
    if (has_failed || tcp_queued(stream) == 0) {
        stream->first = stream->last = 0;
    }
}

void tcp_trim(struct tcp_stream* stream) {
    if (tcp_queued(stream) == 0) {
        free(stream->queue);
        stream->queue = NULL;
        stream->queue_size = 0;
    }
}

/* --- TLS --- */

static void* bio_method;

/* Reports a closed connection as "retry later", so that OpenSSL still returns all buffered data. */
static int bio_read(void* bio, char* to, int bytes) {
    const size_t got = receive(openssl.BIO_get_data(bio), to, (size_t)bytes);
    openssl.BIO_clear_flags(bio, BIO_RETRY_FLAGS);
    if (got == 0) {
        openssl.BIO_set_flags(bio, BIO_RETRY_READ);
    }
    return got != 0 ? (int)got : -1;
}

static int bio_write(void* bio, const char* data, int bytes) {
    enqueue(openssl.BIO_get_data(bio), data, (size_t)bytes);
    return bytes;
}

static long bio_control(void* bio, int command, long number, void* pointer) {
    (void)bio, (void)number, (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static void make_bio_method(void) {
    bio_method = openssl.BIO_meth_new(openssl.BIO_get_new_index() | BIO_SINK, "posthaste");
    if (bio_method != NULL) {
        openssl.BIO_meth_set_read(bio_method, bio_read);
        openssl.BIO_meth_set_write(bio_method, bio_write);
        openssl.BIO_meth_set_ctrl(bio_method, bio_control);
    }
}

void tcp_begin_tls(struct tcp_stream* stream, void* tls) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_bio_method);
    void* const bio = bio_method != NULL && tls != NULL ? openssl.BIO_new(bio_method) : NULL;
    stream->tls = tls;
    if (bio == NULL) {
        tcp_end(stream, STREAM_LOST, "out of memory");
        return;
    }
    openssl.BIO_set_data(bio, stream);
    openssl.BIO_set_init(bio, 1);
    openssl.SSL_set_bio(tls, bio, bio);
    openssl.SSL_set_read_ahead(tls, 1);
    openssl.SSL_ctrl(tls, SSL_CTRL_MODE, SSL_RELEASES_BUFFERS, NULL);
}

/* Ends the stream with the reason why an OpenSSL call returned `result`, unless the call merely
 * needs more input. */
static void check_tls(struct tcp_stream* stream, int result) {
    const int error = openssl.SSL_get_error(stream->tls, result);
    const long verdict = openssl.SSL_get_verify_result(stream->tls);
    if (error == SSL_WANTS_READ) {
        return;
    }
    const char* const cause = openssl_cause();
    if (error == SSL_WAS_CLOSED) {
        tcp_end(stream, STREAM_LOST, "the connection was closed");
        return;
    }
    /* Let the TLS error replace an earlier STREAM_LOST: a peer that sends an alert then closes the
     * connection, and the alert says why. */
    stream->end = STREAM_OPEN;
    if (verdict != 0) {
        tcp_end(stream,
                STREAM_NO_TLS,
                "its certificate was rejected: %s",
                openssl.X509_verify_cert_error_string(verdict));
    } else {
        const bool is_plain = strcmp(cause, "wrong version number") == 0;
        tcp_end(stream,
                STREAM_NO_TLS,
                "TLS has failed: %s",
                is_plain ? "the peer does not use TLS" : cause);
    }
}

bool tcp_handshake(struct tcp_stream* stream) {
    if (stream->tls == NULL || stream->end != STREAM_OPEN) {
        return stream->end == STREAM_OPEN;
    }
    const int result = openssl.SSL_do_handshake(stream->tls);
    /* Enlarge the read buffer only after the handshake, so that a peer that never completes it
     * costs little memory. */
    if (result == 1) {
        openssl.SSL_set_default_read_buffer_len(stream->tls, READ_BYTES);
    } else {
        check_tls(stream, result);
    }
    return result == 1;
}

size_t tcp_read(struct tcp_stream* stream, void* to, size_t bytes) {
    if (stream->end > STREAM_LOST) {
        return 0;
    }
    if (stream->tls == NULL) {
        return receive(stream, to, bytes);
    }
    const int got = openssl.SSL_read(stream->tls, to, (int)bytes);
    if (got <= 0) {
        check_tls(stream, got);
    }
    return got > 0 ? (size_t)got : 0;
}

void tcp_write(struct tcp_stream* stream, const void* data, size_t bytes) {
    if (bytes == 0 || stream->end == STREAM_NO_TLS) {
        return;
    }
    if (stream->tls == NULL) {
        enqueue(stream, data, bytes);
    } else if (openssl.SSL_write(stream->tls, data, (int)bytes) <= 0) {
        tcp_end(stream, STREAM_LOST, "TLS has failed: %s", openssl_cause());
    }
}

void tcp_finish(struct tcp_stream* stream) {
    if (stream->tls != NULL && stream->end != STREAM_NO_TLS &&
        openssl.SSL_is_init_finished(stream->tls) && openssl.SSL_shutdown(stream->tls) < 0) {
        openssl.ERR_clear_error();
    }
}
