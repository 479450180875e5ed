/* SPDX-License-Identifier: BSD-3-Clause */
/* ph_leave() and ph_next_part_within(), for test_c_leaving.py. */
#include <poll.h>
#include <time.h>

#include "tests/e2e/c_client/steps.h"

enum { WAITING = 5 };

static ph_agent* caller;
static int served;

static ph_agent* open_provider(void) {
    options.capabilities = (const char* const[]){"job", NULL};
    ph_agent* const agent = open_agent();
    options.capabilities = NULL;
    return agent;
}

static ph_stream* ask(ph_address to, int timeout_ms) {
    ph_stream* stream = NULL;
    CHECK(ph_request_stream(caller, to, "", 0, NULL, timeout_ms, &stream) == PH_OK);
    return stream;
}

static void expect_part(ph_stream* stream, ph_error error, const char* text) {
    ph_message* part = NULL;
    CHECK(ph_next_part_within(stream, PATIENCE_MS, &part) == error && part != NULL);
    CHECK(part->bytes == strlen(text) && memcmp(part->data, text, part->bytes) == 0);
    ph_free(part);
}

/* The router publishes a change after it has acknowledged it. */
static void await_providers(size_t wanted) {
    const time_t until = time(NULL) + PATIENCE_MS / 1000;
    for (size_t count = SIZE_MAX; count != wanted;) {
        ph_provider* providers = NULL;
        CHECK(ph_providers(caller, "job", PATIENCE_MS, &providers, &count) == PH_OK);
        CHECK(time(NULL) < until);
        free(providers);
    }
}

/* Returns a provider at which the requests wait, and a message behind them. */
static ph_agent* busy_provider(ph_stream* requests[WAITING]) {
    ph_agent* const provider = open_provider();
    caller = open_agent();
    await_providers(1);
    const ph_address to = ph_to_agent(ph_agent_id(provider));
    for (int i = 0; i < WAITING; ++i) {
        requests[i] = ask(to, PATIENCE_MS);
    }
    CHECK(ph_send(caller, to, "", 0, PH_ACKNOWLEDGE) == PH_OK);
    CHECK(ph_flush(caller, PATIENCE_MS) == PH_OK);
    return provider;
}

static void expect_all(ph_stream* requests[WAITING], int from, ph_error error, const char* text) {
    for (int i = from; i < WAITING; ++i) {
        expect_part(requests[i], error, text);
        ph_close_stream(requests[i]);
    }
    ph_close(caller);
}

static void serve(void* context, ph_agent* agent, const ph_message* message) {
    CHECK(context == &served);
    if (++served == 1) { /* the agent is draining, and takes nothing new */
        await_providers(0);
        ph_message* answer = NULL;
        const ph_error error = ph_request_in(
            caller, ph_to_agent(ph_agent_id(agent)), "", 0, &(ph_context){0}, 200, &answer);
        CHECK(!ph_may_have_arrived(error) && answer == NULL);
    }
    CHECK(!ph_wants_reply(message) || ph_reply(agent, message, "served", 6) == PH_OK);
}

static void leave_serves_what_has_come(void) {
    ph_stream* requests[WAITING];
    CHECK(ph_leave(busy_provider(requests), -1, serve, &served) == PH_OK);
    CHECK(served == WAITING + 1);
    expect_all(requests, 0, PH_OK, "served");
}

static void serve_too_slowly(void* context, ph_agent* agent, const ph_message* message) {
    ++served;
    CHECK(ph_reply(agent, message, "served", 6) == PH_OK);
    poll(NULL, 0, *(int*)context);
}

static void leave_ends_at_its_timeout(void) {
    ph_stream* requests[WAITING];
    int timeout_ms = 1500;
    ph_agent* const provider = busy_provider(requests);
    CHECK(ph_leave(provider, timeout_ms, serve_too_slowly, &timeout_ms) == PH_NO_ANSWER);
    CHECK(served == 1);
    expect_part(requests[0], PH_OK, "served");
    ph_close_stream(requests[0]);
    expect_all(requests, 1, PH_FAILED, "the agent was closed");
}

static void a_late_part_does_not_end_the_stream(void) {
    ph_agent* const provider = open_provider();
    caller = open_agent();
    const ph_address to = ph_to_agent(ph_agent_id(provider));
    ph_stream* stream = ask(to, -1);
    ph_message* const request = ph_receive(provider, PATIENCE_MS);
    ph_message* part = NULL;
    for (int timeout_ms = 0; timeout_ms <= 20; timeout_ms += 20) {
        CHECK(ph_next_part_within(stream, timeout_ms, &part) == PH_PENDING && part == NULL);
        CHECK(ph_reply_part(provider, request, "part", 4, NULL) == PH_OK);
        expect_part(stream, PH_OK, "part");
    }
    CHECK(ph_reply(provider, request, "", 0) == PH_OK);
    CHECK(ph_next_part_within(stream, PATIENCE_MS, &part) == PH_OK && part == NULL);
    ph_close_stream(stream);
    ph_free(request);

    stream = ask(to, 50); /* the timeout for all parts still holds */
    const ph_error error = ph_next_part_within(stream, PATIENCE_MS, &part);
    CHECK(error == PH_NO_ANSWER || error == PH_NOT_DELIVERED);
    ph_close_stream(stream);
    ph_close(provider);
    ph_close(caller);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, leave_serves_what_has_come);
    RUN(words, leave_ends_at_its_timeout);
    RUN(words, a_late_part_does_not_end_the_stream);
    return 0;
}
