/* SPDX-License-Identifier: BSD-3-Clause */
/* A ph_crypto made of OpenSSL's libcrypto, which is loaded at run time, and keys in PEM format. */
#pragma once

#include "frames/frame.h"

enum { PEM_BYTES_MAX = 256 };

/* Loads libcrypto by one of its usual names. Only a process's first call of this function or
 * libcrypto_choose() attempts the load. Returns false if libcrypto is not available. */
bool libcrypto_load(void);
/* Like libcrypto_load(), with a colon-separated list of file names. The first usable one wins. */
void libcrypto_choose(const char* names);
/* Returns the ph_crypto functions. `context` is NULL; the caller must set it before using
 * `siphash`. Without libcrypto, only `random` is set. */
const ph_crypto* libcrypto_table(void);

/* The functions below need a loaded libcrypto. */

/* Creates the ph_crypto context for one core. NULL: libcrypto has no SipHash, or there is no
 * memory. */
void* libcrypto_new_context(void);
void libcrypto_delete_context(void* context);

bool libcrypto_new_key(ph_key* key);
/* False: the text has no Ed25519 key, or an encrypted one. */
bool libcrypto_key_from_pem(ph_key* key, const char* text, size_t bytes);
/* Returns the length of the text. */
size_t libcrypto_key_to_pem(const ph_key* key, char text[PEM_BYTES_MAX]);
