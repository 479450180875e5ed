/* SPDX-License-Identifier: BSD-3-Clause */
/* Posthaste frames over a WebSocket (RFC 6455), for a client and for posthaste-gate. A binary
 * message is a sequence of whole Posthaste frames. Messages are read incrementally, so a connection
 * buffers at most one such frame. A websocket must not be moved in memory. */
#pragma once

#include "host/websocket/tcp_stream.h"

enum {
    WEBSOCKET_MESSAGE_MAX = 128 << 10,
    WEBSOCKET_FRAME_MAX = 9216,
    WEBSOCKET_BUFFER_MIN = 32 << 10, /* smallest buffer for websocket_receive() */
    WEBSOCKET_KEY_BYTES = 24,
    WEBSOCKET_ACCEPT_BYTES = 28,
    HTTP_HEAD_MAX = 16 << 10,
};

enum close_code {
    CLOSE_NORMAL = 1000,
    CLOSE_GOING_AWAY,
    CLOSE_PROTOCOL,
    CLOSE_NOT_BINARY,
    CLOSE_NO_FRAMES = 1007,
    CLOSE_POLICY,
    CLOSE_TOO_LONG,
    CLOSE_RECONNECTING = 4000,
};

/* Name of the WebSocket extension that lets a client send unmasked frames. Masking protects
 * intermediate caches from poisoning, which TLS already prevents. */
#define WEBSOCKET_NO_MASKING "no-masking"

struct websocket {
    struct tcp_stream tcp;
    void* wslay; /* wslay's frame context; NULL before websocket_begin() */
    bool is_client;
    bool needs_masks; /* the client's WebSocket frames must be masked */
    bool has_sent_close;
    uint16_t peer_close_code; /* 0: the peer has sent no close frame */
    char* head;               /* HTTP start line and headers, and any bytes read beyond them */
    size_t head_bytes, head_taken;
    bool is_dry; /* tcp_read() has returned 0 in this websocket_receive() call */
    bool in_message;
    uint64_t payload_left; /* unread bytes of the current WebSocket frame */
    size_t message_bytes;
    uint8_t* begun; /* an incomplete Posthaste frame, kept for the next websocket_receive() */
    size_t begun_bytes;
    uint8_t control[125];
    size_t control_bytes;
    uint8_t* record; /* TLS record being filled; set only during a send */
    size_t record_bytes;
};

/* Loads OpenSSL and wslay; call it before any other function in this header. Returns NULL on
 * success, or a text that says what to install. */
const char* websocket_load(void);
/* Takes ownership of a non-blocking socket. */
void websocket_open(struct websocket* socket, int fd);
void websocket_free(struct websocket* socket);

/* --- the opening handshake --- */
/* Reads an HTTP head (start line and headers), and returns it NUL-terminated. Returns NULL if it is
 * not complete yet, or on an error, which sets tcp.end. */
const char* websocket_read_head(struct websocket* socket);
/* Discards the HTTP head that was read, so that another one can be read. */
void websocket_drop_head(struct websocket* socket);
/* Write the values of Sec-WebSocket-Key and Sec-WebSocket-Accept, each with a NUL.
 * websocket_make_key() returns false if it gets no random numbers. */
bool websocket_make_key(char key[WEBSOCKET_KEY_BYTES + 1]);
void websocket_accept_of(const char key[WEBSOCKET_KEY_BYTES],
                         char accept[WEBSOCKET_ACCEPT_BYTES + 1]);
/* Call it after the HTTP upgrade, to switch to WebSocket frames. Call websocket_receive() next,
 * since messages may have been read together with the HTTP headers. */
void websocket_begin(struct websocket* socket, bool is_client, bool needs_masks);

/* --- messages --- */
/* Receives one or more whole Posthaste frames, back to back. The callback may modify them, and may
 * send on the WebSocket. */
typedef void websocket_callback(void* context, uint8_t* frames, size_t bytes);
/* Reads until tcp_read() returns 0, passes whole Posthaste frames to `take`, and responds to ping
 * and close frames. Call tcp_begin_round() first. */
void websocket_receive(struct websocket* socket,
                       uint8_t* buffer,
                       size_t size,
                       websocket_callback* take,
                       void* context);
/* websocket_send(), websocket_ping() and websocket_close() only queue data; tcp_flush() sends
 * it. */
void websocket_send(struct websocket* socket, const uint8_t* frames, size_t bytes);
void websocket_ping(struct websocket* socket);
/* Queues a close frame. Nothing is sent after it. */
void websocket_close(struct websocket* socket, enum close_code code, const char* reason);
