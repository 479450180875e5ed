/* SPDX-License-Identifier: BSD-3-Clause */
/* Frames in a WebSocket (RFC 6455), for a client and for posthaste-gate. A binary message has whole
 * frames, one behind the other. It is read piece by piece, so a connection holds one frame at most.
 * A websocket must not be moved in memory. */
#pragma once

#include "host/websocket/tcp_stream.h"

enum {
    WEBSOCKET_MESSAGE_MAX = 128 << 10,
    WEBSOCKET_FRAME_MAX = 9216,
    WEBSOCKET_BUFFER_MIN = 32 << 10, /* for websocket_receive() */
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

/* The extension by which a client sends without masks. Masks keep bytes from caches on the way,
 * which TLS does too. */
#define WEBSOCKET_NO_MASKING "no-masking"

struct websocket {
    struct tcp_stream tcp;
    void* wslay; /* NULL before websocket_begin() */
    bool is_client;
    bool needs_masks; /* on the client's frames */
    bool has_sent_close;
    uint16_t peer_close_code; /* 0: the peer has sent no close frame */
    char* head;               /* of HTTP, and what has come with it */
    size_t head_bytes, head_taken;
    bool is_dry; /* this turn has no more bytes */
    bool in_message;
    uint64_t payload_left; /* of the WebSocket frame that is being read */
    size_t message_bytes;
    uint8_t* begun; /* the start of a frame, between two turns */
    size_t begun_bytes;
    uint8_t control[125];
    size_t control_bytes;
    uint8_t* record; /* while a message is written */
    size_t record_bytes;
};

/* Loads OpenSSL and wslay, before any other function here. NULL: done. Else it says what to
 * install. */
const char* websocket_load(void);
/* Takes over a socket that does not block. */
void websocket_open(struct websocket* socket, int fd);
void websocket_free(struct websocket* socket);

/* --- the opening --- */
/* Reads the head of a request or a response. NULL: it is not complete. */
const char* websocket_read_head(struct websocket* socket);
/* Forgets the head, so that another one can be read. */
void websocket_drop_head(struct websocket* socket);
/* Both write a NUL too. False: there are no random numbers. */
bool websocket_make_key(char key[WEBSOCKET_KEY_BYTES + 1]);
void websocket_accept_of(const char key[WEBSOCKET_KEY_BYTES],
                         char accept[WEBSOCKET_ACCEPT_BYTES + 1]);
/* Ends the opening. Call websocket_receive() next, since messages may have come with the head. */
void websocket_begin(struct websocket* socket, bool is_client, bool needs_masks);

/* --- messages --- */
/* Gets whole frames, which it may change. It may send. */
typedef void websocket_callback(void* context, uint8_t* frames, size_t bytes);
/* Reads all that this turn has, and answers pings and a close. */
void websocket_receive(struct websocket* socket,
                       uint8_t* buffer,
                       size_t size,
                       websocket_callback* take,
                       void* context);
/* These three add to the queue of the stream. */
void websocket_send(struct websocket* socket, const uint8_t* frames, size_t bytes);
void websocket_ping(struct websocket* socket);
/* Nothing is sent after it. */
void websocket_close(struct websocket* socket, enum close_code code, const char* reason);
