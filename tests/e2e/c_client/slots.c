/* SPDX-License-Identifier: BSD-3-Clause */
/* Slots, handover and the progress of requests, for test_c_slots.py. */
#include <poll.h>
#include <pthread.h>

#include "tests/e2e/c_client/steps.h"

enum { MOVE_MS = 600 }; /* longer than the pause between a caller's probes */

static ph_agent *caller, *first;
static int handover_hints;

static void notify(void* context, ph_error what, const char* text) {
    (void)context;
    handover_hints += what == PH_NO_ANSWER && strstr(text, "ph_hand_over()") != NULL;
}

static ph_agent* open_provider(void) {
    options.capabilities = (const char* const[]){"job", NULL};
    ph_agent* const agent = ph_open_as(routers, &options, &(ph_identity){.notify = notify});
    options.capabilities = NULL;
    CHECK(agent != NULL);
    return agent;
}

static void open_pair(void) {
    first = open_provider();
    caller = open_agent();
}

static void close_pair(void) {
    ph_close(first);
    ph_close(caller);
}

static ph_stream* ask(const char* text, uint64_t conversation, int timeout_ms) {
    const ph_context context = {.conversation = conversation, .repeat = PH_NEVER};
    ph_stream* stream = NULL;
    CHECK(ph_request_stream(
              caller, ph_wait_for(ph_to("job")), text, 1, &context, timeout_ms, &stream) == PH_OK);
    return stream;
}

static void await_progress(ph_stream* stream, ph_progress wanted) {
    ph_message* part = NULL;
    do {
        CHECK(ph_next_part_within(stream, 10, &part) == PH_PENDING);
    } while (ph_last_progress() != wanted);
}

static ph_stream* enqueue(const char* text, uint64_t conversation) {
    ph_stream* const stream = ask(text, conversation, PATIENCE_MS);
    await_progress(stream, PH_PROGRESS_QUEUED);
    return stream;
}

static ph_message* receive(ph_agent* agent, const char* text) {
    ph_message* const message = ph_receive(agent, PATIENCE_MS);
    CHECK(message != NULL && message->data[0] == (uint8_t)text[0]);
    return message;
}

static void expect_reply(ph_stream* stream) {
    ph_message* part = NULL;
    CHECK(ph_next_part(stream, &part) == PH_OK && part == NULL);
    ph_close_stream(stream);
}

static void serve(void* context, ph_agent* agent, const ph_message* request) {
    (void)context;
    CHECK(ph_reply(agent, request, "", 0) == PH_OK);
}

static void complete(ph_agent* agent, ph_message* request, ph_stream* stream) {
    serve(NULL, agent, request);
    ph_free(request);
    expect_reply(stream);
}

static bool is_readable(ph_agent* agent, int timeout_ms) {
    return poll(&(struct pollfd){.fd = ph_fd(agent), .events = POLLIN}, 1, timeout_ms) == 1;
}

static void* receive_forever(void* agent) {
    return ph_receive(agent, -1);
}

static void only_a_waiting_receive_is_a_free_slot(void) {
    open_pair();
    ph_agent* const second = open_agent();
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, receive_forever, second) == 0);
    ph_stream* const stream = enqueue("a", 0);
    CHECK(ph_receive(second, 1) == NULL);
    CHECK(pthread_cancel(thread) == 0 && pthread_join(thread, NULL) == 0);
    CHECK(ph_offer(second, "job", PATIENCE_MS) == PH_OK);
    CHECK(!is_readable(second, MOVE_MS));
    complete(second, receive(second, "a"), stream);
    CHECK(ph_receive(first, 0) == NULL);
    ph_close(second);
    close_pair();
}

static void a_reply_frees_a_slot(void) {
    open_pair();
    CHECK(ph_set_slots(first, 1) == PH_OK);
    ph_stream* const stream = enqueue("a", 0);
    ph_message* const running = receive(first, "a");
    ph_stream* const next = enqueue("b", 0);
    CHECK(!is_readable(first, 0) && ph_receive(first, 0) == NULL);
    CHECK(ph_set_slots(first, 2) == PH_OK && is_readable(first, 0));
    CHECK(ph_set_slots(first, 1) == PH_OK && !is_readable(first, 0));
    complete(first, running, stream);
    complete(first, receive(first, "b"), next);
    close_pair();
}

static void an_abandoned_request_frees_its_slot(void) {
    open_pair();
    CHECK(ph_set_slots(first, 1) == PH_OK);
    ph_stream* const stream = ask("a", 0, PATIENCE_MS);
    ph_message* const request = receive(first, "a");
    ph_close_stream(stream);
    CHECK(ph_send(caller, ph_to("job"), "b", 1, PH_ACKNOWLEDGE) == PH_OK);
    CHECK(ph_flush(caller, PATIENCE_MS) == PH_OK && ph_receive(first, 0) == NULL);
    ph_free(request);
    ph_free(receive(first, "b"));
    close_pair();
}

static void a_readable_descriptor_keeps_its_request(void) {
    open_pair();
    ph_stream* const stream = enqueue("a", 0);
    CHECK(is_readable(first, 0));
    ph_agent* const second = open_provider();
    CHECK(ph_receive(second, 2 * MOVE_MS) == NULL);
    complete(first, receive(first, "a"), stream);
    ph_close(second);
    close_pair();
}

static void a_queue_timeout_rejects_only_requests(void) {
    open_pair();
    CHECK(ph_send(caller, ph_wait_for(ph_to("job")), "a", 1, PH_ACKNOWLEDGE) == PH_OK);
    CHECK(ph_flush(caller, PATIENCE_MS) == PH_OK && ph_set_queue_timeout(first, 20) == PH_OK);
    ph_message* failure = NULL;
    CHECK(ph_request(caller, ph_to("job"), "b", 1, PATIENCE_MS, &failure) == PH_FAILED);
    CHECK(strcmp(ph_header_value(failure, PH_CODE_HEADER), "overloaded") == 0);
    CHECK(ph_header_value(failure, PH_UNBEGUN_HEADER) != NULL);
    ph_free(failure);
    ph_free(receive(first, "a"));
    CHECK(ph_receive(first, 0) == NULL && ph_set_queue_timeout(first, -1) == PH_OK);
    ph_stream* const stream = enqueue("c", 0);
    CHECK(ph_next_part_within(stream, 100, &failure) == PH_PENDING);
    complete(first, receive(first, "c"), stream);
    close_pair();
}

static void a_handover_moves_turns_in_order(void) {
    open_pair();
    ph_stream* const started = enqueue("a", 7);
    ph_stream* const queued = enqueue("b", 7);
    ph_message* const running = receive(first, "a");
    ph_agent* const second = open_provider();
    CHECK(ph_hand_over(first, PATIENCE_MS) == PH_OK);
    ph_stream* const later = ask("c", 7, PATIENCE_MS);
    complete(second, receive(second, "b"), queued);
    complete(second, receive(second, "c"), later);
    complete(first, running, started);
    CHECK(ph_receive(first, 0) == NULL && ph_leave(first, PATIENCE_MS, serve, NULL) == PH_OK);
    ph_close(second);
    ph_close(caller);
}

static void a_sole_provider_serves_its_queue_despite_occupied_slots(void) {
    open_pair();
    CHECK(ph_set_slots(first, 1) == PH_OK);
    ph_stream* const unanswered = ask("a", 0, PATIENCE_MS);
    ph_free(receive(first, "a"));
    ph_stream* const queued = enqueue("b", 7);
    CHECK(ph_hand_over(first, PATIENCE_MS) == PH_OK);
    CHECK(ph_leave(first, PATIENCE_MS, serve, NULL) == PH_OK);
    expect_reply(queued);
    ph_close_stream(unanswered);
    ph_close(caller);
}

static void a_leave_that_times_out_names_the_handover(void) {
    for (int hands_over = 0; hands_over <= 1; ++hands_over) {
        open_pair();
        ph_stream* const stream = enqueue("a", 7);
        CHECK(!hands_over || ph_hand_over(first, PATIENCE_MS) == PH_OK);
        CHECK(ph_leave(first, 0, serve, NULL) == PH_NO_ANSWER && handover_hints == 1);
        ph_close_stream(stream);
        ph_close(caller);
    }
}

static bool failed_at(const char* capability, ph_id provider) {
    const ph_id named = ph_last_provider();
    return strcmp(ph_last_capability(), capability) == 0 &&
           memcmp(&named, &provider, sizeof named) == 0;
}

static void an_error_names_its_capability_and_provider(void) {
    open_pair();
    const ph_id provider = ph_agent_id(first);
    ph_stream* const stream = enqueue("a", 0);
    CHECK(failed_at("job", provider));
    ph_message *const request = receive(first, "a"), *part = NULL;
    CHECK(ph_fail(first, request, "offline") == PH_OK);
    for (int i = 0; i < 2; ++i) { /* an ended stream repeats its result */
        CHECK(ph_request(caller, ph_to("absent"), "", 0, 0, &part) != PH_OK);
        CHECK(failed_at("absent", (ph_id){{0}}));
        CHECK(ph_next_part(stream, &part) == PH_FAILED && failed_at("job", provider));
        ph_free(part);
    }
    CHECK(ph_request(caller, ph_to_agent(provider), "", 0, 0, &part) == PH_NO_ANSWER);
    CHECK(failed_at("", provider));
    ph_free(request);
    ph_close_stream(stream);
    close_pair();
}

static void* expect_no_progress(void* unused) {
    CHECK(failed_at("", (ph_id){{0}}));
    CHECK(ph_last_progress() == PH_PROGRESS_UNKNOWN);
    return unused;
}

static void a_timeout_tells_the_progress(void) {
    open_pair();
    ph_stream* const stream = ask("a", 0, 1500);
    ph_message *const running = receive(first, "a"), *part = NULL;
    await_progress(stream, PH_PROGRESS_RUNNING);
    CHECK(ph_reply_part(first, running, "1", 1, NULL) == PH_OK);
    CHECK(ph_request(caller, ph_to("job"), "b", 1, 1000, &part) == PH_NO_ANSWER);
    CHECK(ph_stream_parts(stream) == 0 && ph_next_part(stream, &part) == PH_OK);
    ph_free(part);
    CHECK(ph_last_progress() == PH_PROGRESS_QUEUED);
    CHECK(failed_at("job", ph_agent_id(first)));
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, expect_no_progress, NULL) == 0);
    CHECK(pthread_join(thread, NULL) == 0);
    for (int i = 0; i < 2; ++i) { /* an ended stream repeats its result */
        CHECK(ph_next_part(stream, &part) == PH_NO_ANSWER);
        CHECK(ph_last_progress() == PH_PROGRESS_RUNNING && ph_stream_parts(stream) == 1);
        CHECK(ph_request(caller, ph_to(""), "", 0, 0, &part) == PH_INVALID);
        expect_no_progress(NULL);
    }
    ph_free(running);
    ph_close_stream(stream);
    close_pair();
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, only_a_waiting_receive_is_a_free_slot);
    RUN(words, a_reply_frees_a_slot);
    RUN(words, an_abandoned_request_frees_its_slot);
    RUN(words, a_readable_descriptor_keeps_its_request);
    RUN(words, a_queue_timeout_rejects_only_requests);
    RUN(words, a_handover_moves_turns_in_order);
    RUN(words, a_sole_provider_serves_its_queue_despite_occupied_slots);
    RUN(words, a_leave_that_times_out_names_the_handover);
    RUN(words, an_error_names_its_capability_and_provider);
    RUN(words, a_timeout_tells_the_progress);
    return 0;
}
