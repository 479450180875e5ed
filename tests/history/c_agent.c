/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent of the history check, for today's C library and, with EARLIER_RELEASE, for that of the
 * earlier release. agents.py has its arguments, and record.py the lines that it writes. */
#include <errno.h>
#include <inttypes.h>
#include <posthaste.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { PROCESS = 1, OWN_ID, ROUTERS, SECRET_FILE, KEY_FILE, CAPABILITY, PINGED, FIRST_PEER };

enum { SHORT = 100, MEDIUM = 5000, LONG = 20000, PART = 1000, LABEL_BYTES = 96, BATCH = 12 };

/* Messages to a capability and to all come without a pause, so that the client packs them. */
#ifdef EARLIER_RELEASE
enum { BURST = 0 };
#else
enum { BURST = 6 };
#endif

enum { PING_US = 100000, CALL_US = 300000, TIMEOUT_MS = 8000, FLUSH_MS = 35000 };

typedef struct call {
    char label[LABEL_BYTES];
    ph_address to;
    unsigned conversation;
    size_t bytes;
    char data[LONG];
} call;

static ph_agent* agent;
static char** arguments;
static unsigned peer_count, pinged_count;
static atomic_uint next_number;

__attribute__((format(printf, 1, 2))) static void say(const char* format, ...) {
    char text[400];
    va_list values;
    va_start(values, format);
    vsnprintf(text, sizeof text, format, values);
    va_end(values);
    flockfile(stdout);
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    printf("%ld.%04ld %s\n", now.tv_sec, now.tv_nsec / 100000, text);
    fflush(stdout);
    funlockfile(stdout);
}

static const char* peer_name(unsigned peer) {
    return arguments[FIRST_PEER + 2 * peer];
}

static const char* peer_id(unsigned peer) {
    return arguments[FIRST_PEER + 2 * peer + 1];
}

static void write_payload(char data[LONG], const char* label, size_t bytes) {
    static const char forbidden[] = "password=x";
    for (size_t i = (size_t)snprintf(data, LONG, "%s ", label); i < bytes; i++) {
        data[i] = (char)('a' + (i + i / 251) % 26);
    }
    if (strstr(label, ":forbidden")) {
        memcpy(data + bytes - (sizeof forbidden - 1), forbidden, sizeof forbidden - 1);
    }
}

/* `made` has its address, conversation and size. */
static void begin_call(call* made, const char* kind, const char* name, int timeout_ms) {
    snprintf(made->label,
             LABEL_BYTES,
             "%s:%s:%s:%u:%u:%zu",
             arguments[PROCESS],
             kind,
             name,
             made->conversation,
             atomic_fetch_add(&next_number, 1),
             made->bytes);
    write_payload(made->data, made->label, made->bytes);
    say("call %s %d", made->label, timeout_ms / 1000);
}

static void end_call(const call* made, ph_error error, bool intact) {
    const char* outcome = error != PH_OK ? "failed" : intact ? "ok" : "damaged";
#ifndef EARLIER_RELEASE
    if (error != PH_OK && !ph_may_have_arrived(error)) {
        outcome = "undelivered";
    }
#endif
    say("done %s %s %s", made->label, outcome, error != PH_OK ? ph_error_text(error) : "");
}

static void request(const call* made) {
    ph_message* answer = NULL;
#ifdef EARLIER_RELEASE
    ph_error error = ph_request(agent, made->to, made->data, made->bytes, TIMEOUT_MS, &answer);
#else
    const ph_context context = {.conversation = made->conversation};
    ph_error error =
        ph_request_in(agent, made->to, made->data, made->bytes, &context, TIMEOUT_MS, &answer);
#endif
    end_call(made,
             error,
             answer && answer->bytes == made->bytes &&
                 memcmp(answer->data, made->data, made->bytes) == 0);
    if (answer) {
        ph_free(answer);
    }
}

static void request_stream(const call* made) {
#ifdef EARLIER_RELEASE
    request(made);
#else
    ph_stream* stream = NULL;
    ph_error error =
        ph_request_stream(agent, made->to, made->data, made->bytes, NULL, TIMEOUT_MS, &stream);
    size_t taken = 0;
    bool intact = true;
    while (error == PH_OK) {
        ph_message* part = NULL;
        error = ph_next_part(stream, &part);
        if (!part) {
            break;
        }
        intact = intact && taken + part->bytes <= made->bytes &&
                 memcmp(part->data, made->data + taken, part->bytes) == 0;
        taken += part->bytes;
        ph_free(part);
    }
    end_call(made, error, intact && taken == made->bytes);
    if (stream) {
        ph_close_stream(stream);
    }
#endif
}

static void record_missed(void) {
#ifndef EARLIER_RELEASE
    static _Thread_local uint64_t recorded, outages;
    const uint64_t missed = ph_agent_missed(agent);
    if (missed != recorded) {
        recorded = missed;
        say("missed %" PRIu64, missed);
    }
    for (; outages < ph_agent_outages(agent); ++outages) {
        say("warned");
    }
#endif
}

static void* send_pings(void* unused) {
    char ping[LABEL_BYTES];
    const char* process = arguments[PROCESS];
    int bytes = snprintf(ping, sizeof ping, "ping %.*s", (int)strcspn(process, "."), process);
    for (;; usleep(PING_US)) {
        record_missed();
        for (unsigned peer = 0; peer < pinged_count; peer++) {
            ph_send(agent, ph_to(peer_id(peer)), ping, (size_t)bytes, PH_ONCE);
        }
    }
    return unused;
}

static void send_to_all(const char* name, size_t longest) {
    static call made;
    for (int i = 0; i < BURST; i++) {
        made.bytes = i == BURST / 2 ? longest : SHORT;
        begin_call(&made, "all", name, TIMEOUT_MS);
        const ph_error error = ph_send(agent, ph_to_all(name), made.data, made.bytes, PH_ONCE);
        if (error == PH_OK) {
            say("done %s sent", made.label);
        } else {
            end_call(&made, error, true);
        }
    }
}

/* ph_flush() does not tell which message has failed, so an error leaves the whole batch unsure. */
static void* send_in_order(void* unused) {
    static call batch[BATCH + BURST];
    for (unsigned turn = 0;; turn++) {
        const bool earlier = turn % 3 == 2;
        const char* name = earlier ? "a/earlier" : "a/work";
        bool accepted = true;
        for (unsigned i = 0; i < BATCH; i++) {
            const unsigned peer = i / 2 % pinged_count;
            call* made = &batch[i];
            made->conversation = 7;
            made->bytes = i % 8 ? SHORT : MEDIUM;
            begin_call(made, "send", peer_name(peer), FLUSH_MS + BATCH * CALL_US / 1000);
            accepted &=
                ph_send(agent, ph_to(peer_id(peer)), made->data, made->bytes, PH_ACKNOWLEDGE) ==
                PH_OK;
            usleep(i % 2 ? CALL_US : 0);
        }
        for (call* made = batch + BATCH; made < batch + BATCH + BURST; made++) {
            const bool forbidden = turn % 5 == 0 && made == batch + BATCH + BURST / 2;
            made->bytes = SHORT;
            begin_call(made, forbidden ? "forbidden-send" : "send", name, FLUSH_MS + TIMEOUT_MS);
        }
        for (call* made = batch + BATCH; made < batch + BATCH + BURST; made++) {
            accepted &= ph_send(agent, ph_to(name), made->data, SHORT, PH_ACKNOWLEDGE) == PH_OK;
        }
        send_to_all(name, earlier ? SHORT : MEDIUM);
        const ph_error error = ph_flush(agent, FLUSH_MS);
        say("flushed 0 %s", error != PH_OK ? ph_error_text(error) : "");
        for (unsigned i = 0; i < BATCH + BURST; i++) {
            say("done %s %s", batch[i].label, accepted && error == PH_OK ? "ok" : "unsure");
        }
    }
    return unused;
}

static void* ask_peers(void* unused) {
    static call made;
    for (unsigned turn = 0;; turn++, usleep(CALL_US)) {
        const unsigned peer = turn % peer_count;
        const bool streamed = turn % 4 == 1;
        const char* kind = turn % 13 == 12 ? "forbidden" : streamed ? "stream" : "request";
        made.to = ph_to(peer_id(peer));
        made.bytes = streamed ? MEDIUM : turn % 4 ? SHORT : LONG;
        begin_call(&made, kind, peer_name(peer), TIMEOUT_MS);
        (streamed ? request_stream : request)(&made);
    }
    return unused;
}

static void* ask_providers(void* unused) {
    static call made;
    for (unsigned turn = 0;; turn++, usleep(CALL_US)) {
        const char* name = turn % 5 == 4 ? "a/earlier" : "a/work";
        made.to = ph_to(name);
        made.conversation = turn % 5 % 4;
        made.bytes = turn % 7 ? SHORT : MEDIUM;
        begin_call(&made, "request", name, TIMEOUT_MS);
        request(&made);
    }
    return unused;
}

/* Records a message, and answers a request with the same data. */
static void take(const ph_message* message) {
    static char expected[LONG];
    char label[LABEL_BYTES];
    snprintf(label, sizeof label, "%.*s", (int)message->bytes, (const char*)message->data);
    if (strncmp(label, "ping ", 5) == 0) {
        say("%s", label);
        return;
    }
    label[strcspn(label, " ")] = '\0';
    const char* size = strrchr(label, ':');
    bool intact = size && message->bytes <= LONG && strtoul(size + 1, NULL, 10) == message->bytes;
    if (intact) {
        write_payload(expected, label, message->bytes);
        intact = memcmp(expected, message->data, message->bytes) == 0;
    }
    say("got %s %s", label, intact ? "intact" : "damaged");
    size_t sent = 0;
#ifndef EARLIER_RELEASE
    if (ph_missed(message) != 0) {
        record_missed();
        say("gap %s %" PRIu64, label, ph_missed(message));
    }
    for (; strstr(label, ":stream:") && message->bytes - sent > PART; sent += PART) {
        ph_reply_part(agent, message, message->data + sent, PART, NULL);
    }
#endif
    if (ph_wants_reply(message)) {
        ph_reply(agent, message, message->data + sent, message->bytes - sent);
    }
}

static void notified(void* unused, ph_error what, const char* text) {
    (void)unused;
    say("state %s: %s", ph_error_text(what), text);
}

#ifndef EARLIER_RELEASE
static void state_changed(void* unused, ph_state state, ph_error cause) {
    (void)unused;
    say("state %s %s",
        state == PH_REGISTERED ? "registered" : "not registered",
        cause != PH_OK ? ph_error_text(cause) : "");
}
#endif

int main(int count, char** words) {
    if (count < FIRST_PEER + 2) {
        return 2;
    }
    arguments = words;
    peer_count = (unsigned)(count - FIRST_PEER) / 2;
    pinged_count = (unsigned)strtoul(words[PINGED], NULL, 10);
    const char* offers[] = {*words[CAPABILITY] ? words[CAPABILITY] : NULL, NULL};
    const ph_options options = {
        .id = ph_to(words[OWN_ID]).id, .name = words[PROCESS], .capabilities = offers};
    const ph_identity identity = {
        .key_file = words[KEY_FILE], .secret_file = words[SECRET_FILE], .notify = notified};
    say("opening");
    agent = ph_open_as(words[ROUTERS], &options, &identity);
    if (!agent) {
        say("end ph_open_as() failed with errno %d", errno);
        return 1;
    }
    say("open");
#ifndef EARLIER_RELEASE
    ph_on_state(agent, state_changed, NULL);
#endif
    void* (*const jobs[])(void*) = {send_pings, send_in_order, ask_peers, ask_providers};
    for (size_t i = 0; i < sizeof jobs / sizeof *jobs; i++) {
        pthread_t thread;
        pthread_create(&thread, NULL, jobs[i], NULL);
    }
    for (ph_message* message; (message = ph_receive(agent, -1)); ph_free(message)) {
        take(message);
    }
    say("end ph_receive() failed with errno %d", errno);
    _exit(1);
}
