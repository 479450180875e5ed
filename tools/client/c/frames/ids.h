/* SPDX-License-Identifier: BSD-3-Clause */
/* Ids as UUIDs (RFC 9562): their text, their version bits, and the id of a capability's name. */
#pragma once

#include "frames/frame.h"

enum { ID_TEXT_BYTES = 37 }; /* with the NUL */

static inline bool is_nil_id(const ph_id* id) {
    return same_id(id, &(ph_id){{0}});
}

/* A UUID of this version, made of the first 16 bytes. */
ph_id id_of_version(unsigned version, const uint8_t* bytes);
ph_id capability_id(const char* name, size_t length);
/* The conversation that a name stands for. Only who has the secret can tell it. */
uint64_t conversation_of(const ph_id* secret, const char* name, size_t bytes);
/* False: the text is no UUID. Letters may be of either case. */
bool id_from_text(ph_id* id, const char* text);
void id_to_text(const ph_id* id, char text[ID_TEXT_BYTES]);
