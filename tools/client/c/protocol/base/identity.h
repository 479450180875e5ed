/* SPDX-License-Identifier: BSD-3-Clause */
/* How an agent proves who it is. routing/identity-protocol.md describes it. */
#pragma once

#include <openssl/types.h>

#include "frames/frame.h"

/* --- identity.c --- */
enum {
    KEY_BYTES = 32,
    COOKIE_BYTES = 24,
    SESSION_KEY_BYTES = 16,
    SECRET_MAX = 256,
    TAG_BYTES = 8,
    TAG_ROOM = 16,     /* bytes that a tag adds to a header */
    PROOF_ROOM = 186,  /* in a register: the TLVs of both keys, cookie, token and signature */
    REASON_ROOM = 160, /* an answer is never longer than its request: for the reason of a refusal */
    REQUEST_TLVS_MAX = DATAGRAM_SMALL - HEADER - PROOF_ROOM - REASON_ROOM,
};

struct session {
    enum { TAG_NOTHING, TAG_HEARTBEATS, TAG_ALL } tags;

    uint8_t key[SESSION_KEY_BYTES];
};

struct identity {
    EVP_PKEY* key;
    EVP_PKEY* exchange_key; /* made when a router first asks for it */
    uint8_t public_key[KEY_BYTES], public_exchange_key[KEY_BYTES];
    EVP_MAC_CTX* siphash;
    char* secret_file;
    char secret[SECRET_MAX];
    size_t secret_bytes;
    uint8_t cookie[COOKIE_BYTES];
    struct session offered; /* by the cookie; valid once a register with it is acknowledged */
    struct session session;
    void (*notify)(void* context, ph_error what, const char* text);
    void* context;
};

/* Whether the present request has got a cookie. */
static inline bool has_cookie(const struct identity* identity) {
    return identity->offered.tags != TAG_NOTHING;
}

/* The bytes that a tag adds to a frame of this type now. */
static inline size_t tag_room(const struct identity* identity, uint8_t type) {
    const bool tagged = (type == TYPE_MESSAGE && identity->session.tags == TAG_ALL) ||
                        (type == TYPE_HEARTBEAT && identity->session.tags != TAG_NOTHING);
    return tagged ? TAG_ROOM : 0;
}

/* Replaces a nil id: see ph_options. `key` may be NULL. False: failed, and the program is told. */
bool identity_open(struct identity* identity,
                   const ph_identity* options,
                   const ph_key* key,
                   ph_id* id);
void identity_close(struct identity* identity);
void identity_notify(const struct identity* identity, ph_error what, const char* format, ...)
    __attribute__((format(printf, 3, 4)));
/* False: the frame is malformed, and nothing has changed. */
bool identity_take_cookie(struct identity* identity, const ph_id* agent, const struct frame* frame);
/* Writes the payload of a register or deregister with the key added, and with the proofs if it has
 * a cookie. Returns the length. */
size_t identity_prove(struct identity* identity, const struct frame* request, uint8_t* payload);
/* Fills in the tag of a datagram. */
void identity_tag(struct identity* identity, uint8_t* datagram, size_t bytes);

/* --- credentials.c --- */
EVP_PKEY* credentials_new_key(int type);
/* Creates the file if it is missing. NULL: failed, and the program is told. */
EVP_PKEY* credentials_load_key(const struct identity* identity, const char* path);
/* False: failed, the program is told, and the previous secret stays. */
bool credentials_read_secret(struct identity* identity);
