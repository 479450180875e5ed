/* SPDX-License-Identifier: BSD-3-Clause */
/* How an agent proves who it is: signatures, tokens and tags (routing/identity-protocol.md). */
#include "protocol/base/identity.h"

#include <stdarg.h>
#include <stdio.h>

#include "frames/ids.h"

enum { TLV_KEY = 43, TLV_COOKIE, TLV_EXCHANGE_KEY, TLV_TOKEN, TLV_SIGNATURE };

enum { SECRET_ID_BYTES = 8, TOKEN_BYTES = 24, NOTICE_MAX = 1024 };

static void tell(const struct identity* identity,
                 ph_error what,
                 const char* format,
                 va_list arguments) {
    char text[NOTICE_MAX];
    vsnprintf(text, sizeof text, format, arguments);
    for (char* at = text; *at != 0; ++at) {
        if ((unsigned char)*at < ' ') {
            *at = '?'; /* text from the network must not forge lines of a log */
        }
    }
    if (identity->host.notify != NULL) {
        identity->host.notify(identity->host.context, what, text);
    } else {
        identity->log(identity->log_context, what, text);
    }
}

void identity_notify(const struct identity* identity, ph_error what, const char* format, ...) {
    if (identity->host.notify != NULL) {
        va_list arguments;
        va_start(arguments, format);
        tell(identity, what, format, arguments);
        va_end(arguments);
    }
}

void identity_warn(const struct identity* identity, ph_error what, const char* format, ...) {
    if (identity->host.notify != NULL || identity->log != NULL) {
        va_list arguments;
        va_start(arguments, format);
        tell(identity, what, format, arguments);
        va_end(arguments);
    }
}

void wipe(void* secret, size_t bytes) {
    static void* (*const volatile kSet)(void*, int, size_t) = memset;
    kSet(secret, 0, bytes);
}

bool identity_random(const struct identity* identity, void* to, size_t bytes) {
    return identity->host.crypto.random(identity->host.crypto.context, to, bytes);
}

/* --- keys and ids --- */

/* Makes a key id (an agent id derived from a public key) from the key's hash, by setting UUID
 * version 8 and the prefix "PH". */
static ph_id as_key_id(const uint8_t* fingerprint) {
    ph_id id = id_of_version(8, fingerprint);
    write16(id.bytes, 0x5048);
    return id;
}

ph_id identity_key_id(const ph_crypto* crypto, const uint8_t* public_key) {
    uint8_t fingerprint[PH_DIGEST_BYTES];
    const bool made = crypto->sha256 != NULL &&
                      crypto->sha256(crypto->context, public_key, KEY_BYTES, fingerprint);
    return made ? as_key_id(fingerprint) : (ph_id){0};
}

/* Tells the application why the identity cannot be used. Returns false. */
static bool fail(const struct identity* identity, const char* cause) {
    identity_notify(identity, PH_IDENTITY, "%s", cause);
    return false;
}

static bool make_random_id(const struct identity* identity, ph_id* id) {
    if (!identity_random(identity, id->bytes, sizeof id->bytes)) {
        return fail(identity, "cannot get random numbers for an id");
    }
    *id = id_of_version(4, id->bytes);
    return true;
}

bool identity_resolve_id(const struct identity* identity, ph_id* id) {
    if (!has_key(identity)) {
        return !is_nil_id(id) || make_random_id(identity, id);
    }
    const ph_id own = identity_key_id(&identity->host.crypto, identity->host.key->public_key);
    const ph_id marked = as_key_id(id->bytes);
    if (is_nil_id(&own)) {
        return fail(identity, "the id of the key cannot be computed");
    }
    if (is_nil_id(id)) {
        *id = own;
    } else if (same_id(id, &marked) && !same_id(id, &own)) {
        char text[ID_TEXT_BYTES];
        id_to_text(id, text);
        identity_notify(identity,
                        PH_IDENTITY,
                        "%s: this id belongs to another key, and needs its key file",
                        text);
        return false;
    }
    return true;
}

/* Fetches the tenant secret through the host's callback. False: the callback has failed, and the
 * previous secret stays in use. */
static bool renew_secret(struct identity* identity) {
    char secret[PH_SECRET_MAX];
    const size_t bytes = identity->host.secret(identity->host.context, secret);
    const bool valid = bytes != 0 && bytes <= sizeof secret;
    if (valid) {
        memcpy(identity->secret, secret, bytes);
        identity->secret_bytes = bytes;
    }
    wipe(secret, sizeof secret);
    return valid;
}

bool identity_open(struct identity* identity, const ph_host* host, ph_id* id) {
    const ph_crypto* const crypto = &host->crypto;
    identity->host = *host;
    if (crypto->random == NULL ||
        (host->key != NULL &&
         (crypto->sha256 == NULL || crypto->hmac_sha256 == NULL || crypto->sign == NULL ||
          crypto->x25519 == NULL || crypto->siphash == NULL))) {
        return fail(identity, "a function of the ph_crypto is missing");
    }
    if (host->key != NULL) {
        identity->key = *host->key;
        identity->host.key = &identity->key;
    } else if (host->secret != NULL) {
        return fail(identity, "an agent with a secret needs a key");
    }
    return (host->secret == NULL || renew_secret(identity)) && identity_resolve_id(identity, id);
}

void identity_close(struct identity* identity) {
    if (identity->host.release != NULL) {
        identity->host.release(identity->host.context);
    }
    wipe(identity, sizeof *identity);
}

/* --- cookies and proofs --- */

/* Writes the first `length` bytes of an HMAC-SHA-256. */
static bool write_hmac(const ph_crypto* crypto,
                       uint8_t* to,
                       size_t length,
                       const void* key,
                       size_t key_bytes,
                       const void* data,
                       size_t bytes) {
    uint8_t mac[PH_DIGEST_BYTES];
    if (!crypto->hmac_sha256(crypto->context, key, key_bytes, data, bytes, mac)) {
        return false;
    }
    memcpy(to, mac, length);
    wipe(mac, sizeof mac);
    return true;
}

/* Derives a session key from the router's X25519 public key, and stores it in identity->offered.
 * False on failure. */
static bool agree_on_key(struct identity* identity, const ph_id* agent, const uint8_t* router_key) {
    static const char kLabel[] = "posthaste session";
    static const uint8_t kBasePoint[KEY_BYTES] = {9}, kZero[KEY_BYTES];
    const ph_crypto* const crypto = &identity->host.crypto;
    ph_key* const own = &identity->exchange_key;
    identity->has_exchange_key =
        identity->has_exchange_key ||
        (identity_random(identity, own->private_key, KEY_BYTES) &&
         crypto->x25519(crypto->context, own->private_key, kBasePoint, own->public_key));
    uint8_t input[sizeof kLabel - 1 + sizeof *agent], shared[KEY_BYTES];
    write_bytes(write_bytes(input, kLabel, sizeof kLabel - 1), agent, sizeof *agent);
    const bool agreed =
        identity->has_exchange_key &&
        crypto->x25519(crypto->context, own->private_key, router_key, shared) &&
        /* An all-zero shared secret means that the router's key is a low-order point. */
        memcmp(shared, kZero, KEY_BYTES) != 0 &&
        write_hmac(crypto,
                   identity->offered.key,
                   SESSION_KEY_BYTES,
                   shared,
                   KEY_BYTES,
                   input,
                   sizeof input);
    wipe(shared, sizeof shared);
    return agreed;
}

bool identity_take_cookie(struct identity* identity,
                          const ph_id* agent,
                          const struct frame* frame) {
    size_t bytes = 0;
    const uint8_t* const cookie = tlv_find(frame->data, frame->bytes, TLV_COOKIE, &bytes);
    if (bytes != COOKIE_BYTES || !has_key(identity)) {
        return false;
    }
    const uint8_t* const router_key = tlv_find(frame->data, frame->bytes, TLV_EXCHANGE_KEY, &bytes);
    if (router_key == NULL) {
        memcpy(identity->offered.key, cookie + COOKIE_BYTES - SESSION_KEY_BYTES, SESSION_KEY_BYTES);
    } else if (bytes != KEY_BYTES || !agree_on_key(identity, agent, router_key)) {
        return false;
    }
    memcpy(identity->cookie, cookie, COOKIE_BYTES);
    identity->offered.tags = router_key == NULL ? TAG_HEARTBEATS : TAG_ALL;
    return true;
}

static uint8_t* write_tlv(uint8_t* at, uint8_t type, const uint8_t* value, uint8_t bytes) {
    at[0] = type;
    at[1] = bytes;
    return write_bytes(at + 2, value, bytes);
}

/* Appends the token, which proves that the agent has its tenant's secret. Like the signature, it is
 * left out if a ph_crypto function fails. The router's refusal then says which proof is missing. */
static uint8_t* write_token(struct identity* identity,
                            uint8_t* at,
                            const uint8_t* covered,
                            size_t bytes) {
    static const char kLabel[] = "posthaste secret id";
    const ph_crypto* const crypto = &identity->host.crypto;
    renew_secret(identity);
    const char* const secret = identity->secret;
    const size_t length = identity->secret_bytes;
    uint8_t token[TOKEN_BYTES];
    uint8_t* const tag = token + SECRET_ID_BYTES;
    const bool made =
        write_hmac(crypto, token, SECRET_ID_BYTES, secret, length, kLabel, sizeof kLabel - 1) &&
        write_hmac(crypto, tag, TOKEN_BYTES - SECRET_ID_BYTES, secret, length, covered, bytes);
    return made ? write_tlv(at, TLV_TOKEN, token, TOKEN_BYTES) : at;
}

static uint8_t* write_signature(const struct identity* identity,
                                uint8_t* at,
                                const uint8_t* covered,
                                size_t bytes) {
    const ph_crypto* const crypto = &identity->host.crypto;
    uint8_t signature[PH_SIGNATURE_BYTES];
    const bool made = crypto->sign(crypto->context, &identity->key, covered, bytes, signature);
    return made ? write_tlv(at, TLV_SIGNATURE, signature, sizeof signature) : at;
}

size_t identity_prove(struct identity* identity, const struct frame* request, uint8_t* payload) {
    static const char kLabel[] = "posthaste request";
    uint8_t* at = has_key(identity)
                      ? write_tlv(payload, TLV_KEY, identity->key.public_key, KEY_BYTES)
                      : payload;
    if (!has_cookie(identity)) {
        memcpy(at, request->data, request->bytes);
        return (size_t)(at - payload) + request->bytes;
    }
    at = write_tlv(at, TLV_COOKIE, identity->cookie, COOKIE_BYTES);
    if (request->type == TYPE_REGISTER && identity->offered.tags == TAG_ALL) {
        at = write_tlv(at, TLV_EXCHANGE_KEY, identity->exchange_key.public_key, KEY_BYTES);
    }
    at = write_bytes(at, request->data, request->bytes);

    uint8_t covered[sizeof kLabel + HEADER + REQUEST_TLVS_MAX + PROOF_ROOM];
    uint8_t* end = write_bytes(covered, kLabel, sizeof kLabel - 1);
    *end++ = request->type;
    end = write_bytes(end, &request->from, sizeof request->from);
    end = write64(write64(end, request->conversation), request->number);
    end = write_bytes(end, payload, (size_t)(at - payload));
    if (request->type == TYPE_REGISTER && identity->host.secret != NULL) {
        at = write_token(identity, at, covered, (size_t)(end - covered));
    }
    return (size_t)(write_signature(identity, at, covered, (size_t)(end - covered)) - payload);
}

/* --- tags --- */

void identity_tag(struct identity* identity, uint8_t* datagram, size_t bytes) {
    const ph_crypto* const crypto = &identity->host.crypto;
    crypto->siphash(crypto->context, identity->session.key, datagram, bytes, datagram + HEADER + 2);
}
