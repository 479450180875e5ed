/* SPDX-License-Identifier: BSD-3-Clause */
/* Ids as UUIDs (RFC 9562): their text, their version bits, and the id of a capability's name. */
#pragma once

#include "frames/frame.h"

enum { ID_TEXT_BYTES = 37 }; /* with the NUL */

static inline bool is_nil_id(const ph_id* id) {
    return same_id(id, &(ph_id){{0}});
}

/* Makes a UUID from the first 16 bytes by setting its version and variant bits. */
ph_id id_of_version(unsigned version, const uint8_t* bytes);
ph_id capability_id(const char* name, size_t length);
/* Derives a nonzero conversation id from a name. It cannot be computed without the secret. */
uint64_t conversation_of(const ph_id* secret, const char* name, size_t bytes);
/* Parses a UUID in either letter case. Returns false if the text is not one. */
bool id_from_text(ph_id* id, const char* text);
void id_to_text(const ph_id* id, char text[ID_TEXT_BYTES]);
