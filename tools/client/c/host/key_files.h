/* SPDX-License-Identifier: BSD-3-Clause */
/* Key files and secret files. The cause of a failure never shows a file's content. */
#pragma once

#include "frames/frame.h"

enum { CAUSE_MAX = 128 };

/* Creates the file if it is missing. Needs a loaded libcrypto. */
bool key_file_load(const char* path, ph_key* key, char cause[CAUSE_MAX]);
/* Copies the first secret of a file. Returns its length; 0: failed. */
size_t secret_file_read(const char* path, char secret[PH_SECRET_MAX], char cause[CAUSE_MAX]);
