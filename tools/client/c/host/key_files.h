/* SPDX-License-Identifier: BSD-3-Clause */
/* Key files and secret files. On failure, the functions write an error text to `cause`, which never
 * includes the file's content. */
#pragma once

#include "frames/frame.h"

enum { CAUSE_MAX = 128 };

/* Reads a private key from a PEM file. If the file is missing, first creates it with a new key.
 * Call libcrypto_load() before. Returns false on failure. */
bool key_file_load(const char* path, ph_key* key, char cause[CAUSE_MAX]);
/* Copies the first secret in the file to `secret`. Returns its length, or 0 on failure. */
size_t secret_file_read(const char* path, char secret[PH_SECRET_MAX], char cause[CAUSE_MAX]);
