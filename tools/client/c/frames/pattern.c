/* SPDX-License-Identifier: BSD-3-Clause */
/* Patterns of names, as routers read them. */
#include "frames/frame.h"

/* Whether the step of a pattern at `step` matches a character. `end` is behind the step. */
static bool step_matches(const char* step, const char* end, char character) {
    if (*step != '[') {
        return *step == '?' ? character != '/' : *step == character;
    }
    for (const char* at = step + 1; at + 1 < end; ++at) {
        const char low = *at;
        at += at + 3 < end && at[1] == '-' ? 2 : 0;
        if (character >= low && character <= *at) {
            return true;
        }
    }
    return false;
}

/* It follows all ways at once, so no pattern takes long. */
bool pattern_matches(const char* pattern, const char* name) {
    const size_t length = strlen(name);
    bool reached[NAME_MAX_BYTES + 1] = {true}; /* the steps so far match so many characters */
    while (*pattern != 0) {
        const bool any = pattern[0] == '*' && pattern[1] == '*';
        const char* const closing = *pattern == '[' ? strchr(pattern, ']') : NULL;
        const char* const end = closing != NULL ? closing + 1 : pattern + (any ? 2 : 1);
        if (*pattern == '*') {
            for (size_t i = 0; i < length; ++i) {
                reached[i + 1] |= reached[i] && (any || name[i] != '/');
            }
        } else {
            for (size_t i = length; i != 0; --i) {
                reached[i] = reached[i - 1] && step_matches(pattern, end, name[i - 1]);
            }
            reached[0] = false;
        }
        pattern = end;
    }
    return reached[length];
}
