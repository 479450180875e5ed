/* SPDX-License-Identifier: BSD-3-Clause */
/* The adapter of the C client; suite.py says what it does. */
#include <posthaste.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TIMEOUT_MS = 5000 };

static void tell(ph_agent* agent, ph_id to, const char* text) {
    ph_send(agent, ph_to_agent(to), text, strlen(text), PH_ACKNOWLEDGE);
}

/* False: the order is to end. */
static bool obey(ph_agent* agent, const ph_message* order) {
    char text[128] = "";
    char name[101] = "";
    unsigned count = 0, bytes = 0;
    memcpy(text, order->data, order->bytes < sizeof text ? order->bytes : sizeof text - 1);
    if (sscanf(text, "request %100s %u", name, &bytes) == 2) {
        void* const data = calloc(bytes + 1, 1);
        ph_message* answer = NULL;
        const ph_error error = ph_request(agent, ph_to(name), data, bytes, TIMEOUT_MS, &answer);
        snprintf(text,
                 sizeof text,
                 error == PH_OK ? "answer %zu" : "error %zu",
                 error == PH_OK ? answer->bytes : (size_t)error);
        tell(agent, order->from, text);
        ph_free(answer);
        free(data);
    } else if (sscanf(text, "send %u %u", &count, &bytes) == 2) {
        void* const data = calloc(bytes + 1, 1);
        for (unsigned i = 0; i < count; ++i) {
            ph_send(agent, ph_to_agent(order->from), data, bytes, PH_ACKNOWLEDGE);
        }
        ph_flush(agent, TIMEOUT_MS);
        tell(agent, order->from, "sent");
        free(data);
    }
    return strcmp(text, "end") != 0;
}

int main(int count, char** words) {
    static const char* const kCapabilities[] = {"conformance/echo", NULL};
    if (count != 3) {
        return 2;
    }
    const ph_options options = {
        .capabilities = kCapabilities, .lease_ms = 3000, .port = (uint16_t)atoi(words[2])};
    const ph_identity identity = {.secret_file = getenv("SECRET_FILE")};
    ph_agent* const agent = ph_open_as(words[1], &options, &identity);
    bool goes_on = agent != NULL;
    while (goes_on) {
        ph_message* const message = ph_receive(agent, -1);
        if (message == NULL) {
            break;
        }
        if (ph_wants_reply(message)) {
            ph_reply(agent, message, message->data, message->bytes);
        } else {
            goes_on = obey(agent, message);
        }
        ph_free(message);
    }
    if (agent != NULL) {
        ph_close(agent);
    }
    return goes_on ? 1 : 0;
}
