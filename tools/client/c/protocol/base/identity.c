/* SPDX-License-Identifier: BSD-3-Clause */
/* How an agent proves who it is: signatures, tokens and tags (routing/identity-protocol.md). */
#include "protocol/base/identity.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uuid/uuid.h>

enum { TLV_KEY = 43, TLV_COOKIE, TLV_EXCHANGE_KEY, TLV_TOKEN, TLV_SIGNATURE };

enum { SECRET_ID_BYTES = 8, TOKEN_BYTES = 24, SIGNATURE_BYTES = 64, NOTICE_MAX = 1024 };

void identity_notify(const struct identity* identity, ph_error what, const char* format, ...) {
    if (identity->notify == NULL) {
        return;
    }
    char text[NOTICE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    for (char* at = text; *at != 0; ++at) {
        if ((unsigned char)*at < ' ') {
            *at = '?'; /* text from the network must not forge lines of a log */
        }
    }
    identity->notify(identity->context, what, text);
}

/* --- keys and ids --- */

/* Sets the bits that mark an id as a key id. */
static ph_id as_key_id(const uint8_t* fingerprint) {
    ph_id id;
    memcpy(id.bytes, fingerprint, sizeof id.bytes);
    write16(id.bytes, 0x5048);
    id.bytes[6] = (uint8_t)((id.bytes[6] & 0x0f) | 0x80);
    id.bytes[8] = (uint8_t)((id.bytes[8] & 0x3f) | 0x80);
    return id;
}

static bool read_public_key(const EVP_PKEY* key, uint8_t* to) {
    size_t bytes = KEY_BYTES;
    return key != NULL && EVP_PKEY_get_raw_public_key(key, to, &bytes) == 1;
}

static bool open_siphash(struct identity* identity) {
    size_t bytes = TAG_BYTES;
    const OSSL_PARAM parameters[] = {OSSL_PARAM_size_t("size", &bytes), OSSL_PARAM_END};
    EVP_MAC* const algorithm = EVP_MAC_fetch(NULL, "SIPHASH", NULL);
    identity->siphash = algorithm != NULL ? EVP_MAC_CTX_new(algorithm) : NULL;
    EVP_MAC_free(algorithm);
    return identity->siphash != NULL && EVP_MAC_CTX_set_params(identity->siphash, parameters) == 1;
}

/* Keeps an absolute path, since the program may change its directory. */
static bool open_secret(struct identity* identity, const char* path) {
    if (path[0] == '/') {
        identity->secret_file = strdup(path);
    } else {
        char* const folder = getcwd(NULL, 0);
        if (folder == NULL || asprintf(&identity->secret_file, "%s/%s", folder, path) < 0) {
            identity->secret_file = NULL;
        }
        free(folder);
    }
    if (identity->secret_file == NULL) {
        identity_notify(identity, PH_IDENTITY, "%s: %s", path, strerror(errno));
        return false;
    }
    return credentials_read_secret(identity);
}

ph_id ph_key_id(const uint8_t public_key[PH_KEY_BYTES]) {
    uint8_t fingerprint[SHA256_DIGEST_LENGTH];
    return SHA256(public_key, KEY_BYTES, fingerprint) != NULL ? as_key_id(fingerprint) : (ph_id){0};
}

static void start_libcrypto(void) {
    /* The thread of an open agent still uses libcrypto while the program exits. */
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
}

/* `file` may be NULL. NULL: failed, and the program is told. */
static EVP_PKEY* open_key(const struct identity* identity, const char* file, const ph_key* given) {
    if (given == NULL && file != NULL) {
        return credentials_load_key(identity, file);
    }
    EVP_PKEY* const key = given != NULL ? EVP_PKEY_new_raw_private_key(
                                              EVP_PKEY_ED25519, NULL, given->private_key, KEY_BYTES)
                                        : credentials_new_key(EVP_PKEY_ED25519);
    if (key == NULL) {
        identity_notify(identity, PH_IDENTITY, "libcrypto does not provide Ed25519");
    }
    return key;
}

bool ph_key_open(const ph_identity* identity, ph_key* key) {
    start_libcrypto();
    const struct identity told = {.notify = identity->notify, .context = identity->context};
    EVP_PKEY* const opened = open_key(&told, identity->key_file, NULL);
    size_t bytes = KEY_BYTES;
    const bool read = read_public_key(opened, key->public_key) &&
                      EVP_PKEY_get_raw_private_key(opened, key->private_key, &bytes) == 1;
    EVP_PKEY_free(opened);
    return read;
}

bool identity_open(struct identity* identity,
                   const ph_identity* options,
                   const ph_key* key,
                   ph_id* id) {
    start_libcrypto();
    identity->notify = options->notify;
    identity->context = options->context;
    if (options->secret_file != NULL && !open_secret(identity, options->secret_file)) {
        return false;
    }
    if ((identity->key = open_key(identity, options->key_file, key)) == NULL) {
        return false;
    }
    if (!open_siphash(identity) || !read_public_key(identity->key, identity->public_key)) {
        identity_notify(identity, PH_IDENTITY, "libcrypto does not provide Ed25519 and SipHash");
        return false;
    }
    const ph_id own = ph_key_id(identity->public_key), marked = as_key_id(id->bytes);
    if (uuid_is_null(id->bytes) && options->key_file == NULL && key == NULL) {
        uuid_generate_random(id->bytes); /* programs may keep it for a later run */
    } else if (uuid_is_null(id->bytes)) {
        *id = own;
    } else if (same_id(id, &marked) && !same_id(id, &own)) {
        identity_notify(
            identity, PH_IDENTITY, "this id belongs to another key, and needs its key file");
        return false;
    }
    return true;
}

void identity_close(struct identity* identity) {
    EVP_PKEY_free(identity->key);
    EVP_PKEY_free(identity->exchange_key);
    EVP_MAC_CTX_free(identity->siphash);
    free(identity->secret_file);
    OPENSSL_cleanse(identity, sizeof *identity);
}

/* --- cookies and proofs --- */

/* Writes the first bytes of an HMAC-SHA-256. */
static bool write_hmac(
    uint8_t* to, size_t length, const void* key, size_t key_bytes, const void* data, size_t bytes) {
    uint8_t digest[SHA256_DIGEST_LENGTH];
    if (HMAC(EVP_sha256(), key, (int)key_bytes, data, bytes, digest, NULL) == NULL) {
        return false;
    }
    memcpy(to, digest, length);
    OPENSSL_cleanse(digest, sizeof digest);
    return true;
}

/* Derives the offered session key from the router's X25519 key. */
static bool agree_on_key(struct identity* identity, const ph_id* agent, const uint8_t* router_key) {
    static const char kLabel[] = "posthaste session";
    if (identity->exchange_key == NULL) {
        identity->exchange_key = credentials_new_key(EVP_PKEY_X25519);
    }
    if (!read_public_key(identity->exchange_key, identity->public_exchange_key)) {
        return false;
    }
    uint8_t input[sizeof kLabel - 1 + sizeof *agent], shared[KEY_BYTES];
    size_t bytes = sizeof shared;
    memcpy(mempcpy(input, kLabel, sizeof kLabel - 1), agent, sizeof *agent);
    EVP_PKEY* const peer =
        EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, router_key, KEY_BYTES);
    EVP_PKEY_CTX* const context = EVP_PKEY_CTX_new(identity->exchange_key, NULL);
    const bool agreed =
        peer != NULL && context != NULL && EVP_PKEY_derive_init(context) == 1 &&
        EVP_PKEY_derive_set_peer(context, peer) == 1 &&
        EVP_PKEY_derive(context, shared, &bytes) == 1 &&
        write_hmac(identity->offered.key, SESSION_KEY_BYTES, shared, bytes, input, sizeof input);
    EVP_PKEY_CTX_free(context);
    EVP_PKEY_free(peer);
    OPENSSL_cleanse(shared, sizeof shared);
    return agreed;
}

bool identity_take_cookie(struct identity* identity,
                          const ph_id* agent,
                          const struct frame* frame) {
    size_t bytes = 0;
    const uint8_t* const cookie = tlv_find(frame->data, frame->bytes, TLV_COOKIE, &bytes);
    if (bytes != COOKIE_BYTES) {
        return false;
    }
    const uint8_t* const router_key = tlv_find(frame->data, frame->bytes, TLV_EXCHANGE_KEY, &bytes);
    if (router_key == NULL) {
        memcpy(identity->offered.key, cookie + COOKIE_BYTES - SESSION_KEY_BYTES, SESSION_KEY_BYTES);
    } else if (bytes != KEY_BYTES || !agree_on_key(identity, agent, router_key)) {
        ERR_clear_error();
        return false;
    }
    memcpy(identity->cookie, cookie, COOKIE_BYTES);
    identity->offered.tags = router_key == NULL ? TAG_HEARTBEATS : TAG_ALL;
    return true;
}

static uint8_t* write_tlv(uint8_t* at, uint8_t type, const uint8_t* value, uint8_t bytes) {
    at[0] = type;
    at[1] = bytes;
    return mempcpy(at + 2, value, bytes);
}

/* This and the signature are left out if libcrypto fails; the router then says what is missing. */
static uint8_t* write_token(struct identity* identity,
                            uint8_t* at,
                            const uint8_t* covered,
                            size_t bytes) {
    static const char kLabel[] = "posthaste secret id";
    credentials_read_secret(identity); /* the file may be being replaced: then the secret stays */
    const char* const secret = identity->secret;
    const size_t length = identity->secret_bytes;
    uint8_t token[TOKEN_BYTES];
    uint8_t* const tag = token + SECRET_ID_BYTES;
    const bool made =
        write_hmac(token, SECRET_ID_BYTES, secret, length, kLabel, sizeof kLabel - 1) &&
        write_hmac(tag, TOKEN_BYTES - SECRET_ID_BYTES, secret, length, covered, bytes);
    return made ? write_tlv(at, TLV_TOKEN, token, TOKEN_BYTES) : at;
}

static uint8_t* write_signature(EVP_PKEY* key, uint8_t* at, const uint8_t* covered, size_t bytes) {
    uint8_t signature[SIGNATURE_BYTES];
    size_t length = sizeof signature;
    EVP_MD_CTX* const context = EVP_MD_CTX_new();
    const bool made = context != NULL && EVP_DigestSignInit(context, NULL, NULL, NULL, key) == 1 &&
                      EVP_DigestSign(context, signature, &length, covered, bytes) == 1;
    EVP_MD_CTX_free(context);
    return made ? write_tlv(at, TLV_SIGNATURE, signature, SIGNATURE_BYTES) : at;
}

size_t identity_prove(struct identity* identity, const struct frame* request, uint8_t* payload) {
    static const char kLabel[] = "posthaste request";
    uint8_t* at = write_tlv(payload, TLV_KEY, identity->public_key, KEY_BYTES);
    if (!has_cookie(identity)) {
        memcpy(at, request->data, request->bytes);
        return (size_t)(at - payload) + request->bytes;
    }
    at = write_tlv(at, TLV_COOKIE, identity->cookie, COOKIE_BYTES);
    if (request->type == TYPE_REGISTER && identity->offered.tags == TAG_ALL) {
        at = write_tlv(at, TLV_EXCHANGE_KEY, identity->public_exchange_key, KEY_BYTES);
    }
    at = mempcpy(at, request->data, request->bytes);

    uint8_t covered[sizeof kLabel + HEADER + REQUEST_TLVS_MAX + PROOF_ROOM];
    uint8_t* end = mempcpy(covered, kLabel, sizeof kLabel - 1);
    *end++ = request->type;
    end = mempcpy(end, &request->from, sizeof request->from);
    end = write64(write64(end, request->conversation), request->number);
    end = mempcpy(end, payload, (size_t)(at - payload));
    if (request->type == TYPE_REGISTER && identity->secret_file != NULL) {
        at = write_token(identity, at, covered, (size_t)(end - covered));
    }
    return (size_t)(write_signature(identity->key, at, covered, (size_t)(end - covered)) - payload);
}

/* --- tags --- */

void identity_tag(struct identity* identity, uint8_t* datagram, size_t bytes) {
    if (EVP_MAC_init(identity->siphash, identity->session.key, SESSION_KEY_BYTES, NULL) == 1 &&
        EVP_MAC_update(identity->siphash, datagram, bytes) == 1) {
        EVP_MAC_final(identity->siphash, datagram + HEADER + 2, NULL, TAG_BYTES);
    }
}
