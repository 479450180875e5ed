/* SPDX-License-Identifier: BSD-3-Clause */
/* Matches capability names against glob patterns, by the same rules as routers. */
#include "frames/frame.h"

/* Whether one pattern element (a literal, ? or [ ]) matches a character. The element's text begins
 * at `step` and ends at `end`. */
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

/* Tracks all possible match positions at once instead of backtracking, so no pattern is slow. */
bool pattern_matches(const char* pattern, const char* name) {
    const size_t length = strlen(name);
    bool reached[NAME_MAX_BYTES + 1] = {true}; /* [i]: the pattern so far matches i characters */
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
