/* SPDX-License-Identifier: BSD-3-Clause */
/* Creates a protocol core that uses libcrypto, and the key and secret files of a ph_identity. */
#pragma once

#include "frames/frame.h"

/* Loads `*key` from the identity's key file, or generates a key if no file is named, and checks the
 * secret file. If `*id` is nil, sets it to the id derived from the key file, or to a random id
 * without that file. `*has_key` becomes false if libcrypto is missing and no file is named. On
 * failure, passes the cause to identity->notify and returns false. */
bool credentials_open(const ph_identity* identity, ph_id* id, ph_key* key, bool* has_key);
/* As ph_host.secret. Its context is that of the ph_identity. */
typedef size_t secret_source(void* context, char secret[PH_SECRET_MAX]);
/* Like ph_core_new_as(), but uses `key` and `secret` instead of the identity's files, unless they
 * are NULL. */
ph_core* core_open(const ph_options* options,
                   const ph_identity* identity,
                   const ph_key* key,
                   secret_source* secret,
                   unsigned routers,
                   uint64_t now);
