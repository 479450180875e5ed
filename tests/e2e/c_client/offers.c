/* SPDX-License-Identifier: BSD-3-Clause */
/* Providers and their callers in one program, for test_c_offers.py. */
#include <pthread.h>
#include <time.h>

#include "tests/e2e/c_client/steps.h"

enum { MANY = 45 }; /* providers: more than one reply of the router holds */

struct provider {
    ph_agent* agent;
    pthread_t thread;
};

static const char kLong[100000];

/* Answers each request with the name that it was sent to. */
static void* answer_with_name(void* agent) {
    for (ph_message* message; (message = ph_receive(agent, -1)) != NULL; ph_free(message)) {
        ph_reply(agent, message, ph_capability(message), strlen(ph_capability(message)));
    }
    return NULL;
}

static ph_agent* open_with(const char* offer) {
    const char* const capabilities[] = {offer, NULL};
    options.capabilities = capabilities;
    ph_agent* const agent = open_agent();
    options.capabilities = NULL;
    return agent;
}

static struct provider provide(const char* offer) {
    struct provider provider = {.agent = open_with(offer)};
    CHECK(pthread_create(&provider.thread, NULL, answer_with_name, provider.agent) == 0);
    return provider;
}

static void end(struct provider provider) {
    ph_end(provider.agent);
    pthread_join(provider.thread, NULL);
    ph_close(provider.agent);
}

static bool is_id_of(const ph_id* id, ph_agent* agent) {
    return memcmp(id->bytes, ph_agent_id(agent).bytes, sizeof *id) == 0;
}

static bool answers(ph_agent* agent,
                    struct provider provider,
                    ph_address to,
                    uint64_t conversation) {
    ph_message* answer = NULL;
    const ph_context context = {.conversation = conversation};
    const bool answered =
        ph_request_in(agent, to, "", 0, &context, PATIENCE_MS, &answer) == PH_OK &&
        is_id_of(&answer->from, provider.agent);
    CHECK(answer == NULL || conversation == 0 || answer->conversation == conversation);
    ph_free(answer);
    return answered;
}

static void check_name(ph_agent* agent, ph_address to, size_t bytes) {
    ph_message* answer = NULL;
    CHECK(ph_request(agent, to, kLong, bytes, PATIENCE_MS, &answer) == PH_OK);
    CHECK(answer->bytes == strlen(to.capability) &&
          memcmp(answer->data, to.capability, answer->bytes) == 0);
    ph_free(answer);
}

/* The router compiles a pattern after it has acknowledged it. */
static void await_pattern(ph_agent* agent, const char* name) {
    const time_t until = time(NULL) + PATIENCE_MS / 1000;
    ph_message* answer = NULL;
    while (ph_request(agent, ph_to(name), "", 0, PATIENCE_MS, &answer) != PH_OK) {
        CHECK(time(NULL) < until && ph_receive(agent, 20) == NULL);
    }
    ph_free(answer);
    reach("offered");
}

static void patterns(void) {
    const struct provider provider = provide("tool/*");
    ph_agent* const agent = open_agent();
    ph_message* answer = NULL;
    await_pattern(agent, "tool/x");
    check_name(agent, ph_to("tool/a"), 1);
    check_name(agent, ph_to("tool/a"), 1);
    check_name(agent, ph_to("tool/b"), sizeof kLong);
    check_name(agent, ph_to_agent(ph_agent_id(provider.agent)), 1);
    CHECK(ph_request(agent, ph_to("tool/a/b"), "", 0, PATIENCE_MS, &answer) ==
          PH_UNKNOWN_CAPABILITY);
    end(provider);
    /* The router knows the names by now, so the next provider must ask for them. */
    const struct provider next = provide("tool/?");
    await_pattern(agent, "tool/x");
    check_name(agent, ph_to("tool/a"), 1);
    check_name(agent, ph_to("tool/b"), sizeof kLong);
    end(next);
    ph_close(agent);
}

static void offer_and_withdraw(void) {
    const struct provider provider = provide("first");
    ph_agent* const agent = open_agent();
    ph_message* answer = NULL;
    CHECK(ph_offer(provider.agent, "second@7*3", PATIENCE_MS) == PH_OK);
    const char* const malformed[] = {"", "A", "a@", "a*70000", "a/[b", "a/*@5", "a//b"};
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; ++i) {
        CHECK(ph_offer(provider.agent, malformed[i], PATIENCE_MS) == PH_INVALID);
    }
    const ph_error refusal = ph_offer(provider.agent, "third@5000", PATIENCE_MS);
    CHECK(refusal != PH_OK && refusal < PH_NO_ANSWER);
    CHECK(ph_withdraw(provider.agent, "third", PATIENCE_MS) == PH_UNKNOWN_CAPABILITY);
    CHECK(ph_withdraw(provider.agent, "first", PATIENCE_MS) == PH_OK);
    reach("offered");
    check_name(agent, ph_to("second"), 1);
    const ph_error error = ph_request(agent, ph_to("first"), "", 0, PATIENCE_MS, &answer);
    CHECK(error == PH_UNKNOWN_CAPABILITY || error == PH_NO_PROVIDER);
    for (int i = 0; i < 20; ++i) { /* more than one register holds */
        char name[101];
        snprintf(name, sizeof name, "%0100d", i);
        CHECK(ph_offer(provider.agent, name, PATIENCE_MS) == PH_OK);
    }
    reach("offered");
    check_name(agent, ph_to("second"), 1);
    end(provider);
    ph_close(agent);
}

static void strategies_conversations_and_drain(void) {
    const struct provider high = provide("job@90"), low = provide("job@10");
    ph_agent* const agent = open_agent();
    reach("offered");
    uint64_t at_high = 0;
    for (uint64_t conversation = 1; conversation <= 40; ++conversation) {
        CHECK(answers(agent, high, ph_to_any("job", PH_PRIORITY), 0));
        const bool is_high = answers(agent, high, ph_to("job"), conversation);
        CHECK(answers(agent, is_high ? high : low, ph_to("job"), conversation));
        at_high = is_high ? conversation : at_high;
    }
    CHECK(ph_send(agent, ph_to_any("job", (ph_strategy)4), "", 0, PH_ONCE) == PH_INVALID);
    CHECK(ph_drain(high.agent, PATIENCE_MS) == PH_OK);
    reach("offered");
    CHECK(at_high != 0 && answers(agent, high, ph_to("job"), at_high));
    CHECK(answers(agent, low, ph_to_any("job", PH_PRIORITY), 0));
    end(high);
    end(low);
    ph_close(agent);
}

static void await_load(ph_agent* agent, unsigned load) {
    const time_t until = time(NULL) + PATIENCE_MS / 1000;
    for (bool reported = false; !reported; ph_free(ph_receive(agent, 20))) {
        ph_provider* providers = NULL;
        size_t count = 0;
        CHECK(ph_providers(agent, "job", PATIENCE_MS, &providers, &count) == PH_OK);
        CHECK(time(NULL) < until);
        reported = count == 1 && providers[0].load == load;
        free(providers);
    }
}

static void load(void) {
    ph_agent* const provider = open_with("job");
    ph_agent* const agent = open_agent();
    ph_stream* open[3];
    reach("offered");
    CHECK(
        ph_send_in(agent, ph_to("job"), "", 0, &(ph_context){.conversation = 7}, PH_ACKNOWLEDGE) ==
        PH_OK);
    ph_message* const message = ph_receive(provider, PATIENCE_MS);
    CHECK(message != NULL && message->conversation == 7);
    for (int i = 0; i < 3; ++i) {
        CHECK(ph_request_stream(agent, ph_to("job"), "", 0, NULL, PATIENCE_MS, &open[i]) == PH_OK);
    }
    await_load(agent, 3);
    ph_free(ph_receive(provider, PATIENCE_MS));
    ph_message* const in_hand = ph_receive(provider, PATIENCE_MS);
    await_load(agent, 2);
    CHECK(ph_set_load(provider, 1001, 0) == PH_INVALID && ph_set_load(provider, 700, 9) == PH_OK);
    await_load(agent, 700);
    for (int i = 0; i < 3; ++i) {
        ph_close_stream(open[i]);
    }
    ph_close(provider);
    ph_close(agent);
    ph_free(in_hand); /* messages outlast their agent */
    ph_free(message);
}

static void list_providers(void) {
    ph_agent* agents[MANY];
    ph_provider* providers = NULL;
    size_t count = 1;
    for (size_t i = 0; i < MANY; ++i) {
        agents[i] = open_with("job@7*3");
    }
    reach("offered");
    CHECK(ph_providers(agents[0], "nobody", PATIENCE_MS, &providers, &count) == PH_OK &&
          count == 0);
    CHECK(ph_providers(agents[0], "No name", PATIENCE_MS, &providers, &count) == PH_INVALID);
    CHECK(ph_providers(agents[0], "job", PATIENCE_MS, &providers, &count) == PH_OK &&
          count == MANY);
    for (size_t i = 0; i < MANY; ++i) {
        size_t found = 0;
        for (size_t at = 0; at < count; ++at) {
            found += is_id_of(&providers[at].id, agents[i]);
        }
        CHECK(found == 1 && providers[i].priority == 7 && providers[i].weight == 3);
        CHECK(providers[i].router[0] == 0);
        ph_close(agents[i]);
    }
    free(providers);
}

static void say_state(void* agent, ph_state state, ph_error cause) {
    static const char* const kNames[] = {"new", "registered", "lost", "refused", "taken", "ended"};
    ph_agent_state(agent); /* the function may use the agent */
    printf("%s: %s\n", kNames[state], ph_error_text(cause));
}

static void states(void) {
    ph_agent* const agent = open_agent();
    ph_provider* providers = NULL;
    size_t count = 0;
    CHECK(ph_on_state(agent, say_state, agent) == PH_OK);
    CHECK(ph_on_state(agent, say_state, agent) == PH_INVALID);
    CHECK(ph_providers(agent, "job", 50, &providers, &count) == PH_NO_ANSWER);
    CHECK(ph_receive(agent, -1) == NULL && ph_agent_state(agent) == PH_TAKEN);
    CHECK(ph_offer(agent, "job", -1) == PH_CLOSED && ph_drain(agent, -1) == PH_CLOSED);
    CHECK(ph_providers(agent, "job", -1, &providers, &count) == PH_CLOSED);
    ph_close(agent);
}

static void tell_names(void) {
    ph_agent* const agent = open_with("conformance/echo");
    answer_with_name(agent);
}

/* Turns the core's last request to a router into its ack. Returns the router. */
static unsigned take_output(ph_core* core, uint8_t ack[64], unsigned* messages_to) {
    const uint8_t* datagram = NULL;
    unsigned asked = ~0U;
    for (unsigned router = 0; ph_core_output_to(core, &datagram, &router) != 0;) {
        if (datagram[3] == 1) {
            *messages_to = router;
            continue;
        }
        asked = router;
        memcpy(ack, datagram, 64);
        ack[3] = 21;
        ack[10] = ack[11] = 0;
    }
    return asked;
}

static void core_moves(void) {
    ph_core* const core = ph_core_new(NULL, 2, 0);
    const ph_address to = ph_to("job");
    uint8_t ack[64];
    unsigned messages_to = ~0U;
    uint64_t now = 0;
    CHECK(take_output(core, ack, &messages_to) == 0 && ph_core_input(core, ack, sizeof ack, now));
    while (take_output(core, ack, &messages_to) != 1) {
        ph_core_due(core, now += 250000);
    }
    CHECK(ph_core_send(core, &to, "", 0, PH_UNACKNOWLEDGED, now) == PH_OK);
    take_output(core, ack, &messages_to);
    CHECK(messages_to == 0 && ph_core_input(core, ack, sizeof ack, now));
    CHECK(ph_core_send(core, &to, "", 0, PH_UNACKNOWLEDGED, now) == PH_OK);
    take_output(core, ack, &messages_to);
    CHECK(messages_to == 1);
    ph_core_delete(core);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, patterns);
    RUN(words, offer_and_withdraw);
    RUN(words, strategies_conversations_and_drain);
    RUN(words, load);
    RUN(words, list_providers);
    RUN(words, states);
    RUN(words, core_moves);
    RUN(words, tell_names);
    return 0;
}
