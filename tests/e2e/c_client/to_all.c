/* SPDX-License-Identifier: BSD-3-Clause */
/* A sender to all providers, or a listener; to_all_peer.py has the same for Python and describes
 * it. The fourth argument is the capability. */
#include <inttypes.h>

#include "tests/e2e/c_client/steps.h"

#ifdef EARLIER_RELEASE /* 0.1.0 counts no missed messages, and has no ph_finish() */
#define ph_missed(message) 0
#define ph_agent_missed(agent) UINT64_C(0)
#define ph_capability(message) capability
#define ph_finish(agent, timeout, ...) ph_flush(agent, PATIENCE_MS)
#endif

enum { DIGITS = 8, BYTES_MAX = 10 << 20 };

static const char* capability;

static uint8_t filling(size_t at) {
    return (uint8_t)('a' + at % 23);
}

static void send_bursts(void) {
    ph_agent* const agent = open_agent();
    const ph_address all = ph_to_all(capability);
    uint8_t* const data = malloc(BYTES_MAX);
    CHECK(data != NULL);
    for (size_t at = 0; at < BYTES_MAX; ++at) {
        data[at] = filling(at);
    }
    unsigned number = 0;
    for (char line[64]; fgets(line, sizeof line, stdin) != NULL; puts("sent")) {
        char* rest = NULL;
        const size_t count = strtoul(line, &rest, 10), bytes = strtoul(rest, NULL, 10);
        for (size_t i = 0; i < count; ++i) {
            char text[16];
            snprintf(text, sizeof text, "%08u", number++);
            memcpy(data, text, DIGITS);
            CHECK(ph_send(agent, all, data, bytes, PH_ONCE) == PH_OK);
        }
    }
    CHECK(ph_finish(agent, -1, NULL, NULL) == PH_OK);
    ph_close(agent);
    free(data);
}

static void listen_to_all(void) {
    options.capabilities = (const char*[]){capability, NULL};
    ph_agent* const agent = open_agent();
    uint64_t count = 0, bytes = 0, told = 0;
    for (ph_message* message; (message = ph_receive(agent, -1)) != NULL; ph_free(message)) {
        told += ph_missed(message);
        if (message->bytes == 0) {
            printf("%" PRIu64 " %" PRIu64 " %" PRIu64 "\n", count++, bytes, ph_agent_missed(agent));
            continue;
        }
        char text[DIGITS + 1] = "";
        CHECK(message->bytes >= DIGITS && strcmp(ph_capability(message), capability) == 0);
        memcpy(text, message->data, DIGITS);
        CHECK(strtoul(text, NULL, 10) == told + count++);
        for (size_t at = DIGITS; at < message->bytes; ++at) {
            CHECK(message->data[at] == filling(at));
        }
        bytes += message->bytes;
    }
    options.capabilities = NULL;
}

int main(int count, char** words) {
    CHECK(count == 5);
    capability = words[4];
    run(words, "send", send_bursts);
    run(words, "listen", listen_to_all);
    return 0;
}
