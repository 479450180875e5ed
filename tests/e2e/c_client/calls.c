/* SPDX-License-Identifier: BSD-3-Clause */
/* ph_wait_for(), ph_conversation(), ph_fail_with(), headers and priorities, for test_c_calls.py. */
#include "tests/e2e/c_client/steps.h"

static const ph_header kHeaders[] = {{"a", "b"}, {NULL, NULL}};

static ph_agent *caller, *provider;

static bool has_header(const ph_message* message, const char* name, const char* value) {
    const char* const found = ph_header_value(message, name);
    return value != NULL ? found != NULL && strcmp(found, value) == 0 : found == NULL;
}

static bool has_text(const ph_message* message, const char* text) {
    return message != NULL && message->bytes == strlen(text) &&
           memcmp(message->data, text, message->bytes) == 0;
}

static ph_message* receive(const char* text) {
    ph_message* const message = ph_receive(provider, PATIENCE_MS);
    CHECK(has_text(message, text));
    return message;
}

static ph_stream* ask(ph_address to, const char* text) {
    const ph_context context = {.conversation = ph_conversation(caller, "first")};
    ph_stream* stream = NULL;
    CHECK(ph_request_stream(caller, to, text, strlen(text), &context, -1, &stream) == PH_OK);
    return stream;
}

static void expect_failure(ph_stream* stream, const char* code) {
    ph_message* failure = NULL;
    CHECK(ph_next_part_within(stream, PATIENCE_MS, &failure) == PH_FAILED);
    CHECK(has_text(failure, "not now") && has_header(failure, PH_CODE_HEADER, code));
    ph_free(failure);
    ph_close_stream(stream);
}

static void calls_wait_for_their_provider(void) {
    const ph_address job = ph_wait_for(ph_to("job"));
    const ph_context context = {.conversation = ph_conversation(caller, "first")};
    ph_message* answer = NULL;
    CHECK(ph_send(caller, job, "", 0, PH_UNACKNOWLEDGED) == PH_INVALID);
    CHECK(ph_send_in(caller, job, "message", 7, &context, PH_ONCE) == PH_OK);
    ph_stream* const stream = ask(job, "request");
    /* So the router has said that there is no provider. */
    CHECK(ph_request(caller, ph_to("job"), "", 0, PATIENCE_MS, &answer) == PH_UNKNOWN_CAPABILITY);

    options.capabilities = (const char* const[]){"job", NULL};
    provider = open_agent();
    options.capabilities = NULL;
    ph_free(receive("message"));
    ph_message* const request = receive("request");
    CHECK(request->conversation == context.conversation);
    CHECK(ph_fail_with(provider, request, "not now", "busy") == PH_OK);
    ph_free(request);
    expect_failure(stream, "busy");
    CHECK(ph_flush(caller, PATIENCE_MS) == PH_OK);
}

static void a_failure_needs_no_code(void) {
    ph_stream* const stream = ask(ph_to("job"), "request");
    ph_message* const request = receive("request");
    CHECK(ph_fail_with(provider, request, "not now", NULL) == PH_OK);
    ph_free(request);
    expect_failure(stream, NULL);
}

static void a_name_is_a_conversation_of_one_agent(void) {
    const uint64_t first = ph_conversation(caller, "first");
    CHECK(first != 0 && first == ph_conversation(caller, "first"));
    CHECK(first != ph_conversation(caller, "second") &&
          first != ph_conversation(provider, "first"));
}

/* Those around it may share a frame. */
static void only_its_message_has_the_headers(ph_address to, ph_flags flags) {
    for (int i = 0; i < 5; ++i) {
        const ph_context context = {.conversation = ph_conversation(caller, "second"),
                                    .headers = i == 2 ? kHeaders : NULL};
        const char* const text = i == 2 ? "with" : "without";
        CHECK(ph_send_in(caller, to, text, strlen(text), &context, flags) == PH_OK);
    }
    int with = 0;
    for (int i = 0; i < 5; ++i) {
        ph_message* const message = ph_receive(provider, PATIENCE_MS);
        const bool is_with = has_text(message, "with");
        CHECK(is_with ? i == 2 || flags == PH_UNACKNOWLEDGED : has_text(message, "without"));
        CHECK(has_header(message, "a", is_with ? "b" : NULL) && !ph_wants_reply(message));
        CHECK(message->conversation == ph_conversation(caller, "second"));
        with += is_with ? 1 : 0;
        ph_free(message);
    }
    CHECK(with == 1);
}

static const ph_message_priority kPriorities[] = {
    PH_MESSAGE_LOW, PH_MESSAGE_CRITICAL, PH_MESSAGE_NORMAL, PH_MESSAGE_HIGH};

static void batches_keep_order_and_priority(ph_address to, ph_flags flags) {
    for (uint8_t i = 0; i < 60; ++i) {
        to = ph_with_priority(to, kPriorities[i / 5 % 4]);
        CHECK(ph_send(caller, to, &i, 1, flags) == PH_OK);
    }
    for (uint8_t i = 0; i < 60; ++i) {
        ph_message* const message = ph_receive(provider, PATIENCE_MS);
        CHECK(message != NULL && message->data[0] == i);
        CHECK(ph_priority_of(message) == kPriorities[i / 5 % 4]);
        ph_free(message);
    }
}

static void a_reply_inherits(ph_message_priority priority) {
    ph_stream* const stream = ask(ph_wait_for(ph_with_priority(ph_to("job"), priority)), "request");
    ph_message* message = receive("request");
    CHECK(ph_priority_of(message) == priority && ph_reply(provider, message, "a", 1) == PH_OK);
    ph_free(message);
    CHECK(ph_next_part_within(stream, PATIENCE_MS, &message) == PH_OK);
    CHECK(has_text(message, "a") && ph_priority_of(message) == priority);
    ph_free(message);
    ph_close_stream(stream);
}

static void priorities_are_kept(void) {
    batches_keep_order_and_priority(ph_to_agent(ph_agent_id(provider)), PH_ACKNOWLEDGE);
    batches_keep_order_and_priority(ph_to_agent(ph_agent_id(provider)), PH_ONCE);
    batches_keep_order_and_priority(ph_to_all("job"), PH_ONCE);
    for (int i = 0; i < 4; ++i) {
        a_reply_inherits(kPriorities[i]);
    }
    const ph_address all = ph_with_priority(ph_to_all("job"), PH_MESSAGE_HIGH);
    CHECK(ph_send(caller, all, "", 0, PH_ACKNOWLEDGE) == PH_INVALID);
    CHECK(ph_send(caller, ph_with_priority(all, (ph_message_priority)2), "", 0, PH_ONCE) ==
          PH_INVALID);
}

static void calls(void) {
    caller = open_agent();
    calls_wait_for_their_provider();
    a_failure_needs_no_code();
    a_name_is_a_conversation_of_one_agent();
    for (ph_flags flags = PH_ONCE; flags <= PH_UNACKNOWLEDGED; ++flags) {
        only_its_message_has_the_headers(ph_to("job"), flags);
        only_its_message_has_the_headers(ph_to_agent(ph_agent_id(provider)), flags);
    }
    const ph_context context = {.headers = kHeaders};
    CHECK(ph_send_in(caller, ph_to_all("job"), "", 0, &context, PH_ONCE) == PH_INVALID);
    priorities_are_kept();
    ph_close(provider);
    ph_close(caller);
}

static int causes_told;

static void count_cause(void* expected, ph_error what, const char* text) {
    causes_told += what == PH_INCOMPLETE && strstr(text, expected) != NULL;
}

/* With the router of testkit/incomplete_router.py. */
static void incomplete(void) {
    const ph_identity identity = {.notify = count_cause, .context = "is full"};
    ph_agent* const agent = ph_open_as(routers, &options, &identity);
    CHECK(agent != NULL);
    ph_provider* providers;
    ph_gathered* results;
    ph_message* answer;
    size_t count;
    CHECK(ph_providers(agent, "starting", 500, &providers, &count) == PH_INCOMPLETE);
    CHECK(ph_providers(agent, "full", -1, &providers, &count) == PH_INCOMPLETE && count == 0);
    CHECK(ph_gather(agent, "full", "", 0, NULL, -1, &results, &count) == PH_INCOMPLETE);
    CHECK(ph_request(agent, ph_to("full"), "", 0, -1, &answer) == PH_INCOMPLETE && answer == NULL);
    CHECK(!ph_may_have_arrived(PH_INCOMPLETE) && ph_may_have_arrived(PH_INCOMPLETE_SEARCH));
    CHECK(ph_request(agent, ph_to("mistyped"), "", 0, -1, &answer) == PH_UNKNOWN_CAPABILITY);
    CHECK(ph_send(agent, ph_to_all("full"), "", 0, PH_ONCE) == PH_OK);
    CHECK(ph_finish(agent, 500, NULL, NULL) == PH_NO_ANSWER);
    ph_close(agent);
    CHECK(causes_told >= 1);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, calls);
    RUN(words, incomplete);
    return 0;
}
