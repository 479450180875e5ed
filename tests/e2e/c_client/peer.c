/* SPDX-License-Identifier: BSD-3-Clause */
/* A provider or a caller that client_peers.py controls; that file describes the lines.
 * With EARLIER_RELEASE it needs only the library of release 0.1.0. */
#include <pthread.h>

#include "tests/e2e/c_client/steps.h"

enum { HEADERS_MAX = 64 };

static ph_agent* agent;
static char** arguments; /* behind the port */

static void print_hex(const void* data, size_t bytes) {
    fputs(" x", stdout);
    for (const uint8_t* at = data; bytes != 0; ++at, --bytes) {
        putchar_unlocked("0123456789abcdef"[*at >> 4]);
        putchar_unlocked("0123456789abcdef"[*at & 15]);
    }
}

static void open_and_say_id(void) {
    const char* const secret = getenv("PEER_SECRET_FILE");
    agent = secret == NULL ? open_agent()
                           : ph_open_as(routers, &options, &(ph_identity){.secret_file = secret});
    CHECK(agent != NULL);
    const ph_id id = ph_agent_id(agent);
    fputs("id", stdout);
    print_hex(id.bytes, sizeof id.bytes);
    putchar('\n');
}

/* The text, and then dots up to this size. */
static char* padded(const char* text, size_t* bytes) {
    const size_t length = strlen(text);
    *bytes = *bytes > length ? *bytes : length;
    char* const data = malloc(*bytes + 1);
    CHECK(data != NULL);
    memset(stpcpy(data, text), '.', *bytes - length);
    return data;
}

#ifndef EARLIER_RELEASE
/* False: the caller waits no longer. */
static bool send_parts(const ph_message* request, const char* numbers) {
    char* rest;
    const long count = strtol(numbers, &rest, 10);
    for (long i = 0; i < count; ++i) {
        char number[24];
        snprintf(number, sizeof number, "%ld", i);
        size_t bytes = strtoul(rest, NULL, 10);
        char* const data = padded(number, &bytes);
        const ph_header headers[] = {{"part", number}, {NULL, NULL}};
        const ph_error error = ph_reply_part(agent, request, data, bytes, i == 1 ? headers : NULL);
        free(data);
        if (error != PH_OK) {
            CHECK(error == PH_CANCELLED || error == PH_CLOSED);
            printf("stopped %ld\n", i);
            return false;
        }
    }
    return true;
}

static void* end_after_a_line(void* unused) {
    CHECK(getchar() == '\n');
    ph_end(agent);
    return unused;
}

static void handle(const ph_message* request, const char* verb, const char* rest) {
    if (arguments[1] != NULL && strcmp(arguments[1], "failing") == 0) {
        CHECK(ph_fail(agent, request, "broken") == PH_OK);
#ifdef PH_CODE_HEADER /* 0.2.0 lacks it */
    } else if (strcmp(verb, "refuse") == 0) {
        CHECK(ph_fail_with(agent, request, "not now", "busy") == PH_OK);
#endif
    } else if (strcmp(verb, "count") == 0) {
        CHECK(!send_parts(request, rest) || ph_reply(agent, request, NULL, 0) == PH_OK);
    } else if (strcmp(verb, "break") == 0) {
        CHECK(send_parts(request, rest) && ph_fail(agent, request, "broken") == PH_OK);
    } else if (strcmp(verb, "close") == 0) {
        CHECK(send_parts(request, rest));
        ph_end(agent);
    } else if (strcmp(verb, "interrupt") == 0) {
        pthread_t thread;
        CHECK(pthread_create(&thread, NULL, end_after_a_line, NULL) == 0);
        CHECK(!send_parts(request, rest) && pthread_join(thread, NULL) == 0);
    } else if (strcmp(verb, "wait") == 0) {
        printf("remaining %d\n", ph_remaining_ms(request));
        while (ph_remaining_ms(request) != 0) {
            CHECK(ph_receive(agent, 5) == NULL); /* a cancellation is no event */
        }
        puts("cancelled");
    } else {
        CHECK(strcmp(verb, "withdraw") != 0 ||
              ph_withdraw(agent, arguments[0], PATIENCE_MS) == PH_OK);
        ph_header headers[HEADERS_MAX + 1] = {{NULL, NULL}}, header = {NULL, NULL};
        for (size_t i = 0; i < HEADERS_MAX && ph_next_header(request, &header); ++i) {
            CHECK(ph_header_value(request, header.name) == header.value);
            headers[i] = header;
        }
        CHECK(ph_reply_with(agent, request, request->data, request->bytes, headers) == PH_OK);
    }
}
#else
#define ph_header_value(message, name) NULL
#define handle(request, verb, rest) ph_reply(agent, request, (request)->data, (request)->bytes)
#define ph_capability(message) arguments[0]
#endif

static void provide(void) {
    const char* const offers[] = {arguments[0], NULL};
    options.capabilities = offers;
    open_and_say_id();
    for (ph_message* message; (message = ph_receive(agent, -1)) != NULL; ph_free(message)) {
        char text[64] = "", trace[PH_TRACEPARENT_BYTES];
        memcpy(text, message->data, message->bytes < 63 ? message->bytes : 63);
        char* const rest = text + strcspn(text, " .");
        *rest = 0;
        printf("got %s %zu %llu x%s x%s\n",
               text,
               message->bytes,
               (unsigned long long)message->conversation,
               ph_capability(message),
               ph_traceparent(message, trace) ? trace : "");
        CHECK(strcmp(text, "pause") != 0 || getchar() == '\n');
        if (strcmp(text, "header") == 0) {
            const char* const value = ph_header_value(message, "a");
            printf("header x%s\n", value != NULL ? value : "");
        }
        if (ph_wants_reply(message)) {
            handle(message, text, rest + 1);
        }
    }
    ph_close(agent);
}

/* --- the caller --- */

struct command {
    const char* verb;
    const char* to;
    int timeout_ms;
    size_t bytes;
    char* data;
    const char* trace;
#ifndef EARLIER_RELEASE
    ph_context context;
    ph_header headers[HEADERS_MAX + 1];
#endif
};

/* Decodes the next word in its place. NULL: there is none. */
static char* next_word(char** line) {
    char* const word = strsep(line, " ");
    size_t bytes = 0;
    if (word == NULL) {
        return NULL;
    }
    for (const char* at = word + 1; *at > ' '; at += 2) {
        word[bytes++] = (char)strtoul((char[]){at[0], at[1], 0}, NULL, 16);
    }
    word[bytes] = 0;
    return word;
}

static void read_command(char* line, struct command* command) {
    char* word[8];
    for (size_t i = 0; i < 8; ++i) {
        CHECK((word[i] = next_word(&line)) != NULL);
    }
    *command = (struct command){.verb = word[0],
                                .to = word[1],
                                .bytes = strtoul(word[3], NULL, 10),
                                .timeout_ms = (int)strtol(word[4], NULL, 10),
                                .trace = word[7]};
    command->data = padded(word[2], &command->bytes);
#ifndef EARLIER_RELEASE
    command->context = (ph_context){strtoull(word[5], NULL, 10),
                                    command->trace,
                                    line != NULL ? command->headers : NULL,
                                    strcmp(word[6], "never") == 0       ? PH_NEVER
                                    : strcmp(word[6], "if-silent") == 0 ? PH_IF_SILENT
                                                                        : PH_IF_GONE};
    for (size_t i = 0; i < HEADERS_MAX && line != NULL; ++i) {
        command->headers[i].name = next_word(&line);
        command->headers[i].value = next_word(&line);
    }
#endif
}

#ifndef EARLIER_RELEASE
#define OPTIONS(command) &(command)->context
#else
#define OPTIONS(command) (command)->trace
#define ph_request_in ph_request_traced
#define ph_send_in ph_send_traced
#define ph_may_have_arrived(error) true
#endif

static void say_outcome(ph_error error, const ph_id* from, const ph_message* message) {
    printf("%d %d", error, ph_may_have_arrived(error));
    print_hex(from, from != NULL ? sizeof *from : 0);
    if (message != NULL) {
        print_hex(message->data, message->bytes);
#ifndef EARLIER_RELEASE
        for (ph_header header = {NULL, NULL}; ph_next_header(message, &header);) {
            print_hex(header.name, strlen(header.name));
            print_hex(header.value, strlen(header.value));
        }
#endif
    }
    putchar('\n');
}

static void say_and_free(ph_error error, ph_message* message) {
    say_outcome(error, message != NULL ? &message->from : NULL, message);
    ph_free(message);
}

#ifndef EARLIER_RELEASE
static void gather(const struct command* command) {
    ph_gathered* results;
    size_t count;
    const ph_error error = ph_gather(agent,
                                     command->to,
                                     command->data,
                                     command->bytes,
                                     &command->context,
                                     command->timeout_ms,
                                     &results,
                                     &count);
    for (size_t i = 0; i < count; ++i) {
        say_outcome(results[i].error, &results[i].provider, results[i].answer);
    }
    ph_free_gathered(results, count);
    say_and_free(error, NULL);
}

static void use_stream(const struct command* command) {
    static ph_stream* stream;
    if (strcmp(command->verb, "next") == 0) {
        ph_message* part;
        const ph_error error = ph_next_part(stream, &part);
        say_and_free(error, part);
        return;
    }
    ph_close_stream(stream);
    stream = NULL;
    CHECK(strcmp(command->verb, "leave") == 0 || ph_request_stream(agent,
                                                                   ph_to(command->to),
                                                                   command->data,
                                                                   command->bytes,
                                                                   &command->context,
                                                                   command->timeout_ms,
                                                                   &stream) == PH_OK);
}
#endif

static void obey(const struct command* command) {
    const ph_address to = ph_to(command->to);
    const char* const data = command->data;
    if (strcmp(command->verb, "request") == 0) {
        ph_message* answer;
        const ph_error error = ph_request_in(
            agent, to, data, command->bytes, OPTIONS(command), command->timeout_ms, &answer);
        say_and_free(error, answer);
    } else if (strcmp(command->verb, "post") == 0 && to.capability[0] == 0) {
        CHECK(ph_send(agent, to, data, command->bytes, PH_ACKNOWLEDGE) == PH_OK);
    } else if (strcmp(command->verb, "post") == 0) {
        CHECK(ph_send_in(agent, to, data, command->bytes, OPTIONS(command), PH_ACKNOWLEDGE) ==
              PH_OK);
    } else if (strcmp(command->verb, "flush") == 0) {
        say_and_free(ph_flush(agent, command->timeout_ms), NULL);
    } else if (strcmp(command->verb, "close") == 0) {
        ph_end(agent);
#ifndef EARLIER_RELEASE
    } else if (strcmp(command->verb, "gather") == 0) {
        gather(command);
    } else if (strcmp(command->verb, "tenant") == 0) {
        char name[PH_TENANT_BYTES];
        printf("%d 1 x", ph_tenant_of(agent, to.id, command->timeout_ms, name));
        print_hex(name, strlen(name));
        putchar('\n');
    } else {
        use_stream(command);
#endif
    }
}

static void call(void) {
    char* line = NULL;
    open_and_say_id();
    for (size_t size = 0; getline(&line, &size, stdin) > 0;) {
        struct command command;
        read_command(line, &command);
        obey(&command);
        free(command.data);
    }
    free(line);
#ifndef EARLIER_RELEASE
    use_stream(&(struct command){.verb = "leave"});
#endif
    ph_close(agent);
}

int main(int count, char** words) {
    CHECK(count >= 4);
    arguments = words + 4;
    RUN(words, provide);
    RUN(words, call);
}
