/* SPDX-License-Identifier: BSD-3-Clause */
/* Implements ph_host, the services that the protocol core needs from outside: cryptography from
 * libcrypto, and the key and secret from the files that a ph_identity names. */
#include "host/credentials.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "frames/ids.h"
#include "host/key_files.h"
#include "host/libcrypto.h"
#include "protocol/base/identity.h"
#include "protocol/state/core.h"

static const ph_identity kNoFiles;

/* Tells the application why the identity cannot be used. `path` may be NULL. Returns false. */
static bool fail(const ph_identity* identity, const char* path, const char* cause) {
    const struct identity told = {
        .host = {.notify = identity->notify, .context = identity->context}};
    identity_notify(&told, PH_IDENTITY, "%s%s%s", path ? path : "", path ? ": " : "", cause);
    return false;
}

static bool require_libcrypto(const ph_identity* identity) {
    return libcrypto_load() ||
           fail(identity, NULL, "keys and secrets need OpenSSL's libcrypto, version 3 or later");
}

/* --- keys and ids --- */

bool ph_key_open(const ph_identity* identity, ph_key* key) {
    char cause[CAUSE_MAX];
    if (!require_libcrypto(identity)) {
        return false;
    }
    if (identity->key_file == NULL) {
        return libcrypto_new_key(key) || fail(identity, NULL, "libcrypto cannot generate a key");
    }
    return key_file_load(identity->key_file, key, cause) ||
           fail(identity, identity->key_file, cause);
}

ph_id ph_key_id(const uint8_t public_key[PH_KEY_BYTES]) {
    return identity_key_id(libcrypto_table(), public_key);
}

static bool check_secret(const ph_identity* identity) {
    char secret[PH_SECRET_MAX], cause[CAUSE_MAX];
    const size_t bytes = secret_file_read(identity->secret_file, secret, cause);
    wipe(secret, sizeof secret);
    return bytes != 0 || fail(identity, identity->secret_file, cause);
}

bool credentials_open(const ph_identity* identity, ph_id* id, ph_key* key, bool* has_key) {
    identity = identity != NULL ? identity : &kNoFiles;
    *has_key = libcrypto_load() || identity->key_file != NULL || identity->secret_file != NULL;
    if (*has_key && !(require_libcrypto(identity) &&
                      (identity->secret_file == NULL || check_secret(identity)) &&
                      ph_key_open(identity, key))) {
        return false;
    }
    /* Do not derive the id from a key that exists only in memory: the application may reuse the id
     * in a later run, when that key is gone. */
    const bool wants_random_id = is_nil_id(id) && identity->key_file == NULL;
    const struct identity with_key = {.host = {.crypto = *libcrypto_table(),
                                               .key = *has_key && !wants_random_id ? key : NULL,
                                               .notify = identity->notify,
                                               .context = identity->context}};
    return identity_resolve_id(&with_key, id);
}

/* --- the host of a core --- */

struct credentials {
    ph_identity identity;  /* only `notify` and `context` are set; the file paths are NULL */
    void* crypto;          /* context for the ph_crypto functions; NULL without a key */
    secret_source* secret; /* replaces the file; may be NULL */
    bool has_secret;       /* a secret has been read at least once */
    char secret_file[];    /* absolute path, since the working directory may change */
};

static size_t read_secret(void* context, char secret[PH_SECRET_MAX]) {
    struct credentials* const credentials = context;
    if (credentials->secret != NULL) {
        return credentials->secret(credentials->identity.context, secret);
    }
    char cause[CAUSE_MAX], text[2 * CAUSE_MAX];
    const size_t bytes = secret_file_read(credentials->secret_file, secret, cause);
    if (bytes == 0) { /* perhaps temporary: the file may be in the middle of a replacement */
        const char* const outcome = credentials->has_secret ? "; the previous secret is used" : "";
        snprintf(text, sizeof text, "%s%s", cause, outcome);
        fail(&credentials->identity, credentials->secret_file, text);
    }
    credentials->has_secret |= bytes != 0;
    return bytes;
}

static void pass_notice(void* context, ph_error what, const char* text) {
    const ph_identity* const identity = &((struct credentials*)context)->identity;
    identity->notify(identity->context, what, text);
}

static void credentials_delete(void* context) {
    struct credentials* const credentials = context;
    if (credentials->crypto != NULL) {
        libcrypto_delete_context(credentials->crypto);
    }
    free(credentials);
}

static struct credentials* credentials_new(const ph_identity* identity, bool has_key) {
    const char* const path = identity->secret_file != NULL ? identity->secret_file : "/";
    char folder[PATH_MAX] = "";
    if (path[0] != '/' && getcwd(folder, sizeof folder) == NULL) {
        fail(identity, path, strerror(errno));
        return NULL;
    }
    const size_t bytes = strlen(folder) + 1 + strlen(path) + 1;
    struct credentials* const credentials = calloc(1, sizeof *credentials + bytes);
    if (credentials == NULL) {
        return NULL;
    }
    snprintf(credentials->secret_file, bytes, "%s%s%s", folder, folder[0] != 0 ? "/" : "", path);
    credentials->identity = (ph_identity){.notify = identity->notify, .context = identity->context};
    if (has_key && (credentials->crypto = libcrypto_new_context()) == NULL) {
        fail(identity, NULL, "libcrypto cannot compute SipHash");
        credentials_delete(credentials);
        return NULL;
    }
    return credentials;
}

ph_core* core_open(const ph_options* options,
                   const ph_identity* identity,
                   const ph_key* key,
                   secret_source* secret,
                   unsigned routers,
                   uint64_t now) {
    ph_options resolved = options != NULL ? *options : (ph_options){0};
    identity = identity != NULL ? identity : &kNoFiles;
    ph_key opened;
    bool has_key = true;
    const bool usable = key != NULL ? require_libcrypto(identity)
                                    : credentials_open(identity, &resolved.id, &opened, &has_key);
    ph_host host = {.crypto = *libcrypto_table(),
                    .key = key == NULL && has_key ? &opened : key,
                    .secret = identity->secret_file != NULL || secret != NULL ? read_secret : NULL,
                    .notify = identity->notify != NULL ? pass_notice : NULL,
                    .release = credentials_delete};
    struct credentials* const credentials = usable ? credentials_new(identity, has_key) : NULL;
    ph_core* core = NULL;
    if (credentials != NULL) {
        credentials->secret = secret;
        host.context = credentials;
        host.crypto.context = credentials->crypto;
        core = ph_core_new_with(&resolved, &host, routers, now);
    }
    if (core != NULL) {
        core->has_new_id = key == NULL && identity->key_file == NULL &&
                           (options == NULL || is_nil_id(&options->id));
    }
    wipe(&opened, sizeof opened);
    return core;
}

ph_core* ph_core_new(const ph_options* options, unsigned routers, uint64_t now) {
    return core_open(options, NULL, NULL, NULL, routers, now);
}

ph_core* ph_core_new_as(const ph_options* options,
                        const ph_identity* identity,
                        unsigned routers,
                        uint64_t now) {
    return core_open(options, identity, NULL, NULL, routers, now);
}
