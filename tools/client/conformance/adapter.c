/* SPDX-License-Identifier: BSD-3-Clause */
/* The adapter of the C client; suite.py says what it does. */
#include <poll.h>
#include <posthaste.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TIMEOUT_MS = 5000, LONG_MS = 30000 };

static void tell(ph_agent* agent, ph_id to, const char* text) {
    ph_send(agent, ph_to_agent(to), text, strlen(text), PH_ACKNOWLEDGE);
}

static void show_outcome(ph_error error, const char* success) {
    puts(error == PH_OK ? success : ph_may_have_arrived(error) ? "not known" : "not delivered");
}

static void show_message(const char* word, const ph_message* message) {
    const char* const value = ph_header_value(message, "key");
    printf("%s %.*s %s\n", word, (int)message->bytes, message->data, value != NULL ? value : "");
}

/* `words`: those of the order, after "call". */
static void call(ph_agent* agent, const char* words) {
    static const ph_header kHeaders[] = {{"key", "value"}, {NULL, NULL}};
    char to[101] = "", how[16] = "";
    unsigned bytes = 0, conversation = 0;
    int timeout_ms = 0;
    if (sscanf(words, "%100s %u %d %u %15s", to, &bytes, &timeout_ms, &conversation, how) != 5) {
        return;
    }
    ph_context context = {.conversation = conversation};
    if (strcmp(how, "headers") == 0) {
        context.headers = kHeaders;
    } else if (strcmp(how, "never") == 0) {
        context.repeat = PH_NEVER;
    } else if (strcmp(how, "if-silent") == 0) {
        context.repeat = PH_IF_SILENT;
    } else if (strcmp(how, "if-gone") == 0) {
        context.repeat = PH_IF_GONE;
    }
    const ph_address address =
        strcmp(how, "weighted") == 0 ? ph_to_any(to, PH_WEIGHTED) : ph_to(to);
    void* const data = calloc(bytes + 1, 1);
    ph_message* answer = NULL;
    const ph_error error =
        ph_request_in(agent, address, data, bytes, &context, timeout_ms, &answer);
    if (answer != NULL) {
        show_message(error == PH_OK ? "answer" : "failed", answer);
    } else {
        show_outcome(error, "");
    }
    ph_free(answer);
    free(data);
}

static void stream(ph_agent* agent, const char* to, unsigned limit) {
    ph_stream* parts = NULL;
    ph_error error = ph_request_stream(agent, ph_to(to), "", 0, NULL, LONG_MS, &parts);
    unsigned count = 0;
    while (error == PH_OK && count < limit) {
        ph_message* part = NULL;
        error = ph_next_part(parts, &part);
        if (error != PH_OK || part == NULL) {
            ph_free(part);
            break;
        }
        show_message("part", part);
        ph_free(part);
        if (++count == 1) {
            ph_free(ph_receive(agent, -1));
        }
    }
    if (parts != NULL) {
        ph_close_stream(parts);
    }
    show_outcome(error, count == limit ? "closed" : "complete");
}

static void obey_and_show(ph_agent* agent, const char* text) {
    char name[101] = "";
    unsigned count = 0, conversation = 0;
    if (sscanf(text, "note %100s", name) == 1) {
        printf("note %s\n", name);
    } else if (strncmp(text, "call ", 5) == 0) {
        call(agent, text + 5);
    } else if (sscanf(text, "stream %100s %u", name, &count) == 2) {
        stream(agent, name, count);
    } else if (sscanf(text, "post %100s %u %u", name, &count, &conversation) == 3) {
        void* const data = calloc(count + 1, 1);
        const ph_context context = {.conversation = conversation};
        show_outcome(ph_send_in(agent, ph_to(name), data, count, &context, PH_ACKNOWLEDGE),
                     "posted");
        free(data);
    } else if (sscanf(text, "plain %100s %u", name, &count) == 2) {
        void* const data = calloc(count + 1, 1);
        show_outcome(ph_send(agent, ph_to(name), data, count, PH_ONCE), "posted");
        free(data);
    } else if (strcmp(text, "flush") == 0) {
        show_outcome(ph_flush(agent, LONG_MS), "delivered");
    } else if (sscanf(text, "burst %100s %u", name, &count) == 2) {
        const ph_address to = ph_to(name);
        while (count-- != 0) {
            ph_send(agent, to, "0123456789", 10, PH_ACKNOWLEDGE);
        }
        show_outcome(ph_flush(agent, LONG_MS), "delivered");
    } else if (sscanf(text, "once %100s", name) == 1) {
        ph_send(agent, ph_to(name), "once", 4, PH_UNACKNOWLEDGED);
    } else if (sscanf(text, "offer %100s", name) == 1) {
        show_outcome(ph_offer(agent, name, LONG_MS), "changed");
    } else if (sscanf(text, "withdraw %100s", name) == 1) {
        show_outcome(ph_withdraw(agent, name, LONG_MS), "changed");
    } else if (sscanf(text, "subscribe %100s", name) == 1) {
        show_outcome(ph_subscribe(agent, name, LONG_MS), "changed");
    } else if (sscanf(text, "unsubscribe %100s", name) == 1) {
        show_outcome(ph_unsubscribe(agent, name, LONG_MS), "changed");
    } else if (strcmp(text, "drain") == 0) {
        show_outcome(ph_drain(agent, LONG_MS), "drained");
    } else if (strcmp(text, "hand-over") == 0) {
        show_outcome(ph_hand_over(agent, LONG_MS), "drained");
    }
}

static void work(ph_agent* agent, const ph_message* request) {
    char text[128] = "";
    unsigned count = 0, bytes = 0;
    memcpy(text, request->data, request->bytes < sizeof text ? request->bytes : sizeof text - 1);
    printf("begun %.*s\n", (int)strcspn(text, " "), text);
    if (!ph_wants_reply(request)) {
        return;
    }
    if (strcmp(text, "fail") == 0) {
        ph_fail(agent, request, "as ordered");
    } else if (sscanf(text, "parts %u %u", &count, &bytes) == 2) {
        void* const data = calloc(bytes + 1, 1);
        unsigned sent = 0;
        while (sent < count && ph_reply_part(agent, request, data, bytes, NULL) == PH_OK) {
            ++sent;
        }
        printf("parts %u\n", sent);
        ph_reply(agent, request, "", 0);
        free(data);
    } else {
        if (strcmp(text, "keep") == 0) {
            while (ph_remaining_ms(request) != 0) {
                poll(NULL, 0, 10);
            }
            puts("given up");
        }
        const ph_header headers[] = {{"key", ph_header_value(request, "key")}, {NULL, NULL}};
        ph_reply_with(agent,
                      request,
                      request->data,
                      request->bytes,
                      headers[0].value != NULL ? headers : NULL);
    }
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
    } else {
        obey_and_show(agent, text);
    }
    return strcmp(text, "end") != 0;
}

int main(int count, char** words) {
    static const char* const kCapabilities[] = {"conformance/echo", NULL};
    if (count != 3) {
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    const ph_options options = {
        .capabilities = kCapabilities, .lease_ms = 3000, .port = (uint16_t)atoi(words[2])};
    const ph_identity identity = {.secret_file = getenv("SECRET_FILE")};
    ph_agent* const agent = ph_open_as(words[1], &options, &identity);
    bool goes_on = agent != NULL;
    while (goes_on) {
        ph_message* const message = ph_receive(agent, -1);
        if (message == NULL) {
            puts("ended");
            break;
        }
        const char* const capability = ph_capability(message);
        if (ph_is_publication(message)) {
            show_message("published", message);
        } else if (capability[0] != '\0' && strcmp(capability, kCapabilities[0]) != 0) {
            work(agent, message);
        } else if (ph_wants_reply(message)) {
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
