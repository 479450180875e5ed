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

/* The extension by which a client sends without masks. Masking protects intermediate caches, which
 * TLS already does. */
#define WEBSOCKET_NO_MASKING "no-masking"

struct websocket {
    struct tcp_stream tcp;
    void* wslay; /* NULL before websocket_begin() */
    bool is_client;
    bool needs_masks; /* the client's WebSocket frames must be masked */
    bool has_sent_close;
    uint16_t peer_close_code; /* 0: the peer has sent no close frame */
    char* head;               /* the HTTP head, and any bytes that arrived after it */
    size_t head_bytes, head_taken;
    bool is_dry; /* the current round of reading (see tcp_begin_round()) has no more bytes */
    bool in_message;
    uint64_t payload_left; /* unread bytes of the current WebSocket frame */
    size_t message_bytes;
    uint8_t* begun; /* an incomplete Posthaste frame, kept between rounds */
    size_t begun_bytes;
    uint8_t control[125];
    size_t control_bytes;
    uint8_t* record; /* TLS record being filled; set only during a send */
    size_t record_bytes;
};

/* Loads OpenSSL and wslay, before any other function here. Returns NULL on success, or a text that
 * says what to install. */
const char* websocket_load(void);
/* Takes ownership of a non-blocking socket. */
void websocket_open(struct websocket* socket, int fd);
void websocket_free(struct websocket* socket);

/* --- the opening handshake --- */
/* Reads the head of a request or a response. NULL: it is not complete. */
const char* websocket_read_head(struct websocket* socket);
/* Forgets the head, so that another one can be read. */
void websocket_drop_head(struct websocket* socket);
/* Write the values of Sec-WebSocket-Key and Sec-WebSocket-Accept, each with a NUL.
 * websocket_make_key() returns false if it gets no random numbers. */
bool websocket_make_key(char key[WEBSOCKET_KEY_BYTES + 1]);
void websocket_accept_of(const char key[WEBSOCKET_KEY_BYTES],
                         char accept[WEBSOCKET_ACCEPT_BYTES + 1]);
/* Ends the handshake. Call websocket_receive() next, since messages may have come with the head. */
void websocket_begin(struct websocket* socket, bool is_client, bool needs_masks);

/* --- messages --- */
/* Callback for received whole frames. It may modify them, and may send. */
typedef void websocket_callback(void* context, uint8_t* frames, size_t bytes);
/* Reads the rest of the round (see tcp_begin_round()), passes whole frames to `take`, and responds
 * to pings and a close. */
void websocket_receive(struct websocket* socket,
                       uint8_t* buffer,
                       size_t size,
                       websocket_callback* take,
                       void* context);
/* These three add to the queue of the stream. */
void websocket_send(struct websocket* socket, const uint8_t* frames, size_t bytes);
void websocket_ping(struct websocket* socket);
/* Queues a close frame. Nothing is sent after it. */
void websocket_close(struct websocket* socket, enum close_code code, const char* reason);
