/* SPDX-License-Identifier: BSD-3-Clause */
/* Implements the ph_crypto functions, and keys in PEM format, with OpenSSL's libcrypto. The library
 * is loaded at run time. */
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
/* Parses a PEM private key. Returns false if it is missing, encrypted or not Ed25519. */
bool libcrypto_key_from_pem(ph_key* key, const char* text, size_t bytes);
/* Writes the private key as PEM text, and returns the text's length. */
size_t libcrypto_key_to_pem(const ph_key* key, char text[PEM_BYTES_MAX]);
