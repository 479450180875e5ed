/* SPDX-License-Identifier: BSD-3-Clause */
/* Makes a core with libcrypto and the files of a ph_identity. */
#pragma once

#include "frames/frame.h"

/* Reads and checks the identity's files, and creates a key if there is no key file. A nil `*id`
 * becomes the key file's id, or else a random id. On failure, passes the cause to `notify` and
 * returns false. `*has_key` becomes false if libcrypto is missing and no file was named. */
bool credentials_open(const ph_identity* identity, ph_id* id, ph_key* key, bool* has_key);
/* ph_core_new_as() with a key in place of the key file. `key` may be NULL. */
ph_core* core_open(const ph_options* options,
                   const ph_identity* identity,
                   const ph_key* key,
                   unsigned routers,
                   uint64_t now);
