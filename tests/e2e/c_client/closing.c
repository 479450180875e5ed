/* SPDX-License-Identifier: BSD-3-Clause */
/* Agents that close with messages on their way, for test_c_closing.py. */
#include <poll.h>
#include <unistd.h>

#include "tests/e2e/c_client/steps.h"

static const char kLong[200000];

static void long_message(void) {
    ph_agent* const agent = open_agent();
    CHECK(ph_send(agent, ph_to(PEER), kLong, sizeof kLong, PH_ACKNOWLEDGE) == PH_OK);
    ph_close(agent);
}

/* An agent that knows that its peer unpacks messages. */
static ph_agent* open_and_greet(void) {
    ph_agent* const agent = open_agent();
    CHECK(ph_send(agent, ph_to(PEER), "hello", 5, PH_ACKNOWLEDGE) == PH_OK);
    CHECK(ph_flush(agent, PATIENCE_MS) == PH_OK);
    return agent;
}

static void small_messages(void) {
    ph_agent* const agent = open_and_greet();
    for (int i = 0; i < 100; ++i) {
        CHECK(ph_send(agent, ph_to(PEER), "once", 4, PH_UNACKNOWLEDGED) == PH_OK);
    }
    ph_close(agent);
}

static void nobody_reports(void) {
    ph_agent* const agent = open_agent();
    dup2(STDOUT_FILENO, STDERR_FILENO);
    CHECK(ph_send(agent, ph_to(PEER), "a", 1, PH_ACKNOWLEDGE) == PH_OK);
    CHECK(ph_send(agent, ph_to(PEER), "b", 1, PH_ACKNOWLEDGE) == PH_OK);
    ph_close(agent);
}

static void request_is_not_received(void) {
    ph_agent* const agent = open_and_greet();
    CHECK(poll(&(struct pollfd){.fd = ph_fd(agent), .events = POLLIN}, 1, PATIENCE_MS) == 1);
    ph_close(agent);
}

static void last_answer(void) {
    ph_agent* const agent = open_agent();
    ph_message* answer = NULL;
    CHECK(ph_request(agent, ph_to(PEER), "", 0, PATIENCE_MS, &answer) == PH_OK);
    ph_free(answer);
    ph_close(agent);
}

static void mark(void* seen, const ph_address* to, const void* data, size_t bytes, ph_error error) {
    const ph_address peer = ph_to(PEER);
    CHECK(bytes == 1 && error == PH_NO_ANSWER && memcmp(&to->id, &peer.id, sizeof peer.id) == 0);
    ++((uint8_t*)seen)[*(const uint8_t*)data];
}

static void finish_names_each_message(void) {
    ph_agent* const agent = open_and_greet();
    uint8_t seen[20] = {0};
    for (size_t i = 0; i < sizeof seen; ++i) {
        CHECK(ph_send(agent, ph_to(PEER), &(uint8_t){(uint8_t)i}, 1, PH_ACKNOWLEDGE) == PH_OK);
    }
    CHECK(ph_finish(agent, 100, mark, seen) == PH_NO_ANSWER);
    for (size_t i = 0; i < sizeof seen; ++i) {
        CHECK(seen[i] == 1);
    }
    CHECK(ph_send(agent, ph_to(PEER), "", 0, PH_ACKNOWLEDGE) == PH_CLOSED);
    dup2(STDOUT_FILENO, STDERR_FILENO); /* the program knows already: nothing is printed */
    ph_close(agent);
}

static void drain_waits_for_messages(void) {
    ph_agent* const agent = open_agent();
    CHECK(ph_send(agent, ph_to(PEER), "a", 1, PH_ACKNOWLEDGE) == PH_OK);
    CHECK(ph_drain(agent, PATIENCE_MS) == PH_OK);
    CHECK(ph_finish(agent, 0, NULL, NULL) == PH_OK);
    ph_close(agent);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, long_message);
    RUN(words, small_messages);
    RUN(words, nobody_reports);
    RUN(words, request_is_not_received);
    RUN(words, last_answer);
    RUN(words, finish_names_each_message);
    RUN(words, drain_waits_for_messages);
    return 0;
}
