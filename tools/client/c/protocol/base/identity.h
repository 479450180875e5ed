/* SPDX-License-Identifier: BSD-3-Clause */
/* How an agent proves who it is. routing/identity-protocol.md describes it. */
#pragma once

#include "frames/frame.h"

enum {
    KEY_BYTES = PH_KEY_BYTES,
    COOKIE_BYTES = 24,
    SESSION_KEY_BYTES = PH_TAG_KEY_BYTES,
    TAG_BYTES = PH_TAG_BYTES,
    TAG_ROOM = 16, /* bytes that an authentication tag adds to a frame header */
    /* Bytes in a `register` frame for the TLVs of the Ed25519 and X25519 public keys, the cookie,
     * the tenant token and the signature. */
    PROOF_ROOM = 186,
    /* Bytes reserved in a request to a router, so that a refusal can carry its reason: a router's
     * response is never longer than the request. */
    REASON_ROOM = 160,
    REQUEST_TLVS_MAX = DATAGRAM_SMALL - HEADER - PROOF_ROOM - REASON_ROOM,
};

struct session {
    enum { TAG_NOTHING, TAG_HEARTBEATS, TAG_ALL } tags;

    uint8_t key[SESSION_KEY_BYTES];
};

struct identity {
    ph_host host; /* host.key is NULL or points to `key` below */
    ph_key key;
    ph_key exchange_key; /* X25519; made when a router first asks for it */
    bool has_exchange_key;
    char secret[PH_SECRET_MAX];
    size_t secret_bytes;
    uint8_t cookie[COOKIE_BYTES];
    /* The next session, whose key comes from the router's cookie frame. It becomes valid once the
     * router acknowledges the `register` with that cookie. */
    struct session offered;
    struct session session;
    /* Gets the texts of identity_warn() if host.notify is NULL; may be NULL. */
    void (*log)(void* context, ph_error what, const char* text);
    void* log_context;
};

static inline bool has_key(const struct identity* identity) {
    return identity->host.key != NULL;
}

/* Whether the router has sent a cookie (a challenge to echo) for the pending `register` or
 * `deregister`. */
static inline bool has_cookie(const struct identity* identity) {
    return identity->offered.tags != TAG_NOTHING;
}

/* The bytes that an authentication tag adds to a frame of this type in the current session. 0 if
 * such frames carry no tag. */
static inline size_t tag_room(const struct identity* identity, uint8_t type) {
    const bool is_control = type == TYPE_HEARTBEAT || type == TYPE_STATS_REPORT;
    const bool tagged = (type == TYPE_MESSAGE && identity->session.tags == TAG_ALL) ||
                        (is_control && identity->session.tags != TAG_NOTHING);
    return tagged ? TAG_ROOM : 0;
}

/* Derives the agent id that belongs to a public key. Returns the nil id if `crypto` cannot compute
 * it. */
ph_id identity_key_id(const ph_crypto* crypto, const uint8_t* public_key);
/* If `*id` is nil, sets it to the id derived from the agent's key or, without a key, to a random
 * id. Returns false, and notifies the application, if that fails or `*id` belongs to another
 * key. */
bool identity_resolve_id(const struct identity* identity, ph_id* id);
/* Initializes `identity`, and resolves `id` with identity_resolve_id(). On failure, notifies the
 * application and returns false. identity_close() must follow in either case. */
bool identity_open(struct identity* identity, const ph_host* host, ph_id* id);
void identity_close(struct identity* identity);
void identity_notify(const struct identity* identity, ph_error what, const char* format, ...)
    __attribute__((format(printf, 3, 4)));
/* Like identity_notify(), for a loss that must not go unnoticed: falls back to `log`. */
void identity_warn(const struct identity* identity, ph_error what, const char* format, ...)
    __attribute__((format(printf, 3, 4)));
bool identity_random(const struct identity* identity, void* to, size_t bytes);
/* Stores the cookie (a challenge to echo) from a router's frame, and derives the next session's
 * key. Returns false, and changes nothing, if the frame is malformed or the agent has no key. */
bool identity_take_cookie(struct identity* identity, const ph_id* agent, const struct frame* frame);
/* Writes the payload of a `register` or `deregister` with the agent's public key added. If the
 * router has sent a cookie, also adds the cookie, a signature and, in a `register`, any tenant
 * token. Returns the length. */
size_t identity_prove(struct identity* identity, const struct frame* request, uint8_t* payload);
/* Computes a datagram's authentication tag (a SipHash with the session key), and writes it into the
 * header. */
void identity_tag(struct identity* identity, uint8_t* datagram, size_t bytes);

/* Sets memory to zero, also where the compiler sees no later use of it. */
void wipe(void* secret, size_t bytes);
