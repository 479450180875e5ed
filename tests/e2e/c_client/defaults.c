/* SPDX-License-Identifier: BSD-3-Clause */
/* Plain ph_send(), unread messages and subscriptions, for test_c_defaults.py. */
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <unistd.h>

#include "tests/e2e/c_client/steps.h"

/* FLOOD messages of FLOOD_BYTES exceed the receiver's queue and the sender's window together. */
enum { FLOOD = 100000, FLOOD_BYTES = 1000, UNREAD = 20 };

static ph_agent *sender, *receiver;
static sem_t noticed;
static ph_error notice;
static char notice_text[512];
static atomic_uint sent;

static void notify(void* unused, ph_error what, const char* text) {
    (void)unused;
    notice = what;
    snprintf(notice_text, sizeof notice_text, "%s", text);
    sem_post(&noticed);
}

static ph_agent* open_with_notify(void) {
    CHECK(sem_init(&noticed, 0, 0) == 0);
    ph_agent* const agent = ph_open_as(routers, &options, &(ph_identity){.notify = notify});
    CHECK(agent != NULL);
    return agent;
}

static ph_address address_of(const ph_agent* agent) {
    return ph_to_agent(ph_agent_id(agent));
}

static void* flood(void* to) {
    static unsigned data[FLOOD_BYTES / sizeof(unsigned)];
    for (; sent < FLOOD; ++sent) {
        data[0] = sent;
        CHECK(ph_send(sender, *(ph_address*)to, data, sizeof data, PH_ONCE) == PH_OK);
    }
    return NULL;
}

/* The flood is blocked once a flush times out, and no message has been accepted meanwhile. */
static void await_blocked(unsigned least) {
    for (bool is_blocked = false; !is_blocked;) {
        const unsigned before = sent;
        is_blocked = ph_flush(sender, 100) == PH_NO_ANSWER && sent == before && sent >= least;
        CHECK(sent < FLOOD);
    }
}

static void a_slow_receiver_loses_nothing(void) {
    sender = open_agent();
    receiver = open_agent();
    ph_address to = address_of(receiver);
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, flood, &to) == 0);
    await_blocked(FLOOD / 3);
    for (unsigned i = 0; i < FLOOD; ++i) {
        ph_message* const message = ph_receive(receiver, PATIENCE_MS);
        CHECK(message != NULL && memcmp(message->data, &i, sizeof i) == 0);
        ph_free(message);
    }
    CHECK(pthread_join(thread, NULL) == 0 && ph_flush(sender, PATIENCE_MS) == PH_OK);
    CHECK(ph_agent_unread(receiver) == 0);
    ph_close(sender);
    ph_close(receiver);
}

/* The test's router acknowledges what goes to any other id than PEER. */
static void a_silent_destination_blocks_no_other(void) {
    sender = open_with_notify();
    ph_address silent = ph_to(PEER), other = silent;
    other.id.bytes[15] ^= 2;
    for (int i = 0; i < 600; ++i) { /* more than the window of 4 MiB */
        static const char kData[10000];
        CHECK(ph_send(sender, silent, kData, sizeof kData, PH_ONCE) == PH_OK);
        CHECK(ph_send(sender, other, "other", 5, PH_ONCE) == PH_OK);
    }
    CHECK(sem_wait(&noticed) == 0 && notice == PH_NOT_DELIVERED);
    reach("sent");
    CHECK(ph_finish(sender, 0, NULL, NULL) != PH_OK);
    ph_close(sender);
}

static void close_with_a_message_in_flight(void) {
    sender = open_agent();
    dup2(STDOUT_FILENO, STDERR_FILENO);
    CHECK(ph_send(sender, ph_to(PEER), "", 0, PH_ONCE) == PH_OK);
    ph_close(sender);
}

static void send_to_nobody(ph_flags flags) {
    CHECK(ph_send(sender, ph_to("nobody"), "lost", 4, flags) == PH_OK);
}

static void each_call_reports_a_loss(void) {
    sender = open_with_notify();
    send_to_nobody(PH_UNACKNOWLEDGED);
    CHECK(ph_flush(sender, PATIENCE_MS) == PH_OK);
    send_to_nobody(PH_ONCE);
    CHECK(sem_wait(&noticed) == 0 && notice == PH_UNKNOWN_CAPABILITY);
    CHECK(ph_flush(sender, PATIENCE_MS) == PH_UNKNOWN_CAPABILITY);
    CHECK(ph_flush(sender, PATIENCE_MS) == PH_OK);
    send_to_nobody(PH_ONCE);
    CHECK(ph_finish(sender, PATIENCE_MS, NULL, NULL) == PH_UNKNOWN_CAPABILITY);
    ph_close(sender);
}

/* The library must not wait for the stream's lock, which its caller may hold. */
static void a_loss_goes_to_standard_error(void) {
    sender = open_agent();
    dup2(STDOUT_FILENO, STDERR_FILENO);
    flockfile(stderr);
    send_to_nobody(PH_ONCE);
    CHECK(ph_flush(sender, PATIENCE_MS) == PH_UNKNOWN_CAPABILITY);
    CHECK(getchar() == '\n');
    ph_close(sender);
    funlockfile(stderr);
}

static void a_queued_message_never_hides_an_invalid_one(void) {
    sender = open_agent();
    receiver = open_agent();
    const ph_address to = address_of(receiver);
    for (int i = 0; i < 100; ++i) {
        CHECK(ph_send(sender, to, "", 0, PH_ONCE) == PH_OK);
        CHECK(ph_send(sender, to, "", 0, PH_ONCE) == PH_OK);
        CHECK(ph_send(sender, ph_wait_for(to), "", 0, PH_UNACKNOWLEDGED) == PH_INVALID);
    }
    CHECK(ph_flush(sender, PATIENCE_MS) == PH_OK && ph_agent_unread(receiver) == 200);
    ph_close(sender);
    ph_close(receiver);
}

/* The receiver reads one message, and leaves UNREAD acknowledged ones and a bare one. */
static void leave_unread(void) {
    sender = open_agent();
    CHECK(ph_send(sender, address_of(receiver), "bare", 4, PH_UNACKNOWLEDGED) == PH_OK);
    ph_free(ph_receive(receiver, PATIENCE_MS));
    for (int i = 0; i <= UNREAD; ++i) {
        CHECK(ph_send(sender, address_of(receiver), "", 0, PH_ONCE) == PH_OK);
    }
    CHECK(ph_flush(sender, PATIENCE_MS) == PH_OK);
    ph_free(ph_receive(receiver, PATIENCE_MS));
    CHECK(ph_send(sender, address_of(receiver), "bare", 4, PH_UNACKNOWLEDGED) == PH_OK);
    ph_close(sender);
    CHECK(ph_agent_unread(receiver) == UNREAD);
}

static void close_tells_notify_of_unread_messages(void) {
    receiver = open_with_notify();
    leave_unread();
    ph_end(receiver);
    ph_free(ph_receive(receiver, 0));
    CHECK(ph_agent_unread(receiver) == UNREAD - 1 && sem_trywait(&noticed) != 0);
    ph_close(receiver);
    CHECK(notice == PH_CLOSED && strstr(notice_text, " 19 ") != NULL);
}

static void close_prints_the_number_of_unread_messages(void) {
    receiver = open_agent();
    leave_unread();
    dup2(STDOUT_FILENO, STDERR_FILENO);
    ph_close(receiver);
}

static void expect_publication(ph_agent* agent, const char* topic) {
    ph_message* const message = ph_receive(agent, PATIENCE_MS);
    CHECK(message != NULL && ph_is_publication(message) && !ph_wants_reply(message));
    CHECK(strcmp(ph_capability(message), topic) == 0 && message->bytes == 4);
    ph_free(message);
}

static void publish(const char* topic) {
    CHECK(ph_publish(sender, topic, "tick", 4) == PH_OK && ph_flush(sender, PATIENCE_MS) == PH_OK);
}

static size_t count_providers(const char* name) {
    ph_provider* providers;
    size_t count;
    CHECK(ph_providers(sender, name, PATIENCE_MS, &providers, &count) == PH_OK);
    free(providers);
    return count;
}

static void expect_only_publications(const char* topic) {
    reach("changed");
    ph_message* answer;
    const ph_error error = ph_request(sender, ph_to(topic), "", 0, PATIENCE_MS, &answer);
    CHECK(error == PH_UNKNOWN_CAPABILITY || error == PH_NO_PROVIDER);
    CHECK(count_providers(topic) == 0);
    publish(topic);
    expect_publication(receiver, topic);
}

static void expect_provider(const char* name) {
    reach("changed");
    CHECK(count_providers(name) == 1 && ph_send(sender, ph_to(name), "", 0, PH_ONCE) == PH_OK);
    ph_message* const message = ph_receive(receiver, PATIENCE_MS);
    CHECK(message != NULL && !ph_is_publication(message));
    ph_free(message);
    publish(name);
    expect_publication(receiver, name);
}

static void a_subscriber_gets_only_publications(void) {
    sender = open_agent();
    options.capabilities = (const char* const[]){"+news/*", NULL};
    receiver = open_agent();
    expect_only_publications("news/sport");
    CHECK(ph_subscribe(receiver, "ticks", PATIENCE_MS) == PH_OK);
    expect_only_publications("ticks");
    CHECK(ph_withdraw(receiver, "ticks", PATIENCE_MS) == PH_UNKNOWN_CAPABILITY);
    CHECK(ph_offer(receiver, "ticks", PATIENCE_MS) == PH_OK);
    expect_provider("ticks");
    CHECK(ph_withdraw(receiver, "ticks", PATIENCE_MS) == PH_OK);
    expect_only_publications("ticks");
    CHECK(ph_offer(receiver, "ticks", PATIENCE_MS) == PH_OK);
    CHECK(ph_unsubscribe(receiver, "ticks", PATIENCE_MS) == PH_OK);
    expect_provider("ticks");
    CHECK(ph_unsubscribe(receiver, "ticks", PATIENCE_MS) == PH_UNKNOWN_CAPABILITY);
    CHECK(ph_unsubscribe(receiver, "news/*", PATIENCE_MS) == PH_OK);
    reach("changed");
    publish("news/sport");
    publish("ticks");
    CHECK(ph_agent_unread(receiver) == 1);
    expect_publication(receiver, "ticks");
    ph_close(sender);
    ph_close(receiver);
}

static void a_topic_is_a_name_or_a_pattern(void) {
    receiver = open_agent();
    char topic[300] = "";
    memset(topic, 'a', 100);
    CHECK(ph_subscribe(receiver, topic, PATIENCE_MS) == PH_OK);
    strcat(topic, "/*");
    CHECK(ph_subscribe(receiver, topic, PATIENCE_MS) == PH_OK);
    memset(topic, '*', sizeof topic - 1);
    const char* const wrong[] = {"", "+ticks", "ticks@5", "two words", topic};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; ++i) {
        CHECK(ph_subscribe(receiver, wrong[i], PATIENCE_MS) == PH_INVALID);
        CHECK(ph_publish(receiver, wrong[i], "", 0) == PH_INVALID);
    }
    ph_close(receiver);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, a_slow_receiver_loses_nothing);
    RUN(words, a_silent_destination_blocks_no_other);
    RUN(words, close_with_a_message_in_flight);
    RUN(words, each_call_reports_a_loss);
    RUN(words, a_loss_goes_to_standard_error);
    RUN(words, a_queued_message_never_hides_an_invalid_one);
    RUN(words, close_tells_notify_of_unread_messages);
    RUN(words, close_prints_the_number_of_unread_messages);
    RUN(words, a_subscriber_gets_only_publications);
    RUN(words, a_topic_is_a_name_or_a_pattern);
    return 0;
}
