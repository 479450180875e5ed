/* SPDX-License-Identifier: BSD-3-Clause */
/* Builds destination addresses, and parses capability names and offers. */
#include <stdlib.h>

#include "frames/ids.h"

enum { NUMBER_MAX = 65535 };

static bool in_words(char letter) {
    return (letter >= 'a' && letter <= 'z') || (letter >= '0' && letter <= '9');
}

/* A capability name is words of [a-z0-9] joined by single '-', '_', '.' or '/', optionally followed
 * by ':' and a version without '/'. */
bool is_name(const char* name, size_t length) {
    bool version = false, in_word = false;
    for (size_t at = 0; at < length; ++at) {
        const char letter = name[at];
        if (in_words(letter)) {
            in_word = true;
            continue;
        }
        const bool joins = letter != 0 && strchr(version ? "-_." : "-_./:", letter) != NULL;
        if (!in_word || !joins) {
            return false;
        }
        version = version || letter == ':';
        in_word = false;
    }
    return in_word && length <= NAME_MAX_BYTES;
}

ph_address ph_to_agent(ph_id agent) {
    return (ph_address){.id = agent, .addressing = TO_AGENT};
}

static ph_address to_capability(const char* name, uint8_t addressing) {
    const size_t length = text_length(name, NAME_MAX_BYTES + 1);
    if (!is_name(name, length)) {
        return (ph_address){.addressing = TO_NOWHERE};
    }
    ph_address to = {.id = capability_id(name, length), .addressing = addressing};
    memcpy(to.capability, name, length);
    return to;
}

ph_address ph_to(const char* agent_or_capability) {
    ph_id id;
    return id_from_text(&id, agent_or_capability) ? ph_to_agent(id)
                                                  : to_capability(agent_or_capability, TO_ANY);
}

ph_address ph_to_any(const char* capability, ph_strategy strategy) {
    if ((unsigned)strategy > PH_LEAST_LOADED) {
        return (ph_address){.addressing = TO_NOWHERE};
    }
    return to_capability(capability, (uint8_t)(TO_ANY | strategy << 4));
}

ph_address ph_to_provider(ph_id provider, const char* capability) {
    ph_address to = to_capability(capability, TO_AGENT);
    to.id = provider;
    return to;
}

ph_address ph_to_all(const char* capability) {
    return to_capability(capability, TO_PUBSUB);
}

ph_address ph_wait_for(ph_address to) {
    to.addressing |= WAITS;
    return to;
}

ph_address ph_with_priority(ph_address to, ph_message_priority priority) {
    to.addressing = (uint8_t)(addressing_in(&to) | priority_bits(priority) << PRIORITY_SHIFT);
    return priority_in(&to) == priority ? to : (ph_address){.addressing = TO_NOWHERE};
}

/* If the text continues with `mark`, reads the number after it. Returns false if that number is
 * missing or too large. */
static bool read_number(const char** text, char mark, uint16_t* value) {
    if (**text != mark) {
        return true;
    }
    if ((*text)[1] < '0' || (*text)[1] > '9') {
        return false;
    }
    char* end = NULL;
    const unsigned long number = strtoul(*text + 1, &end, 10);
    *text = end;
    *value = (uint16_t)number;
    return number <= NUMBER_MAX;
}

/* Whether the text is a pattern: name characters with at least one of *, **, ? and [ ]. The router
 * checks what is between the brackets. */
static bool is_pattern(const char* text) {
    const size_t length = strlen(text);
    for (const char* at = text; *at != 0; ++at) {
        if (*at == '[') {
            const size_t inside = strcspn(at + 1, "]/");
            if (inside == 0 || at[inside + 1] != ']') {
                return false;
            }
            at += inside + 1;
        } else if (!in_words(*at) && strchr("-_./:*?", *at) == NULL) {
            return false;
        }
    }
    return length <= PATTERN_MAX_BYTES && strpbrk(text, "*?[") != NULL;
}

/* Sets the offer's name or pattern, which must be all of the text. */
static bool read_name_or_pattern(struct offer* offer, const char* text) {
    if (is_name(text, strlen(text))) {
        offer->id = capability_id(text, strlen(text));
    } else if (!(offer->pattern = is_pattern(text))) {
        return false;
    }
    memcpy(offer->name, text, strlen(text));
    return true;
}

bool offer_from_text(struct offer* offer, const char* text) {
    const size_t length = strcspn(text, "@*");
    const char* rest = text + length;
    *offer = (struct offer){.serves = true, .priority = 50, .weight = 100};
    /* In NAME*5, the '*' introduces a weight; it is not a wildcard. */
    if (is_name(text, length) &&
        (*rest != '*' || (rest[1] != 0 && rest[1 + strspn(rest + 1, "0123456789")] == 0))) {
        offer->id = capability_id(text, length);
        memcpy(offer->name, text, length);
        return read_number(&rest, '@', &offer->priority) &&
               read_number(&rest, '*', &offer->weight) && *rest == 0;
    }
    return read_name_or_pattern(offer, text);
}

bool offer_or_subscription_from_text(struct offer* offer, const char* text) {
    if (text[0] != '+') {
        return offer_from_text(offer, text);
    }
    *offer = (struct offer){.subscribes = true};
    return read_name_or_pattern(offer, text + 1);
}
