/* SPDX-License-Identifier: BSD-3-Clause */
/* How the library uses sockets, threads and memory, for test_c_kernel.py. */
#include <dirent.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include "tests/e2e/c_client/steps.h"

enum { MEBIBYTE = 1 << 20, THREADS = 6, CROWD = 400 };

static uint8_t pattern[MEBIBYTE + 256];
static int refusal; /* the errno with which the kernel seems to refuse long trains */
static atomic_uint refused, streamed;

int sendmmsg(int fd, struct mmsghdr* messages, unsigned count, int flags) {
    unsigned taken = 0;
    while (taken < count && (refusal == 0 || messages[taken].msg_hdr.msg_controllen == 0 ||
                             messages[taken].msg_hdr.msg_iov->iov_len < 2000)) {
        ++taken;
    }
    if (taken == 0) {
        ++refused;
        errno = refusal;
        return -1;
    }
    return (int)syscall(SYS_sendmmsg, fd, messages, taken, flags);
}

struct pair {
    ph_agent *caller, *provider;
    ph_address to;
    pthread_t thread;
};

static void* echo(void* agent) {
    for (ph_message* message; (message = ph_receive(agent, -1)) != NULL; ph_free(message)) {
        ph_reply(agent, message, message->data, message->bytes);
    }
    return NULL;
}

/* `serve` runs in a thread of its own, unless it is NULL. */
static struct pair open_pair(void* (*serve)(void*)) {
    struct pair pair = {.caller = open_agent(), .provider = open_agent()};
    pair.to = ph_to_agent(ph_agent_id(pair.provider));
    CHECK(serve == NULL || pthread_create(&pair.thread, NULL, serve, pair.provider) == 0);
    return pair;
}

static void close_pair(const struct pair* pair) {
    ph_close(pair->caller);
    ph_end(pair->provider);
    pthread_join(pair->thread, NULL);
    ph_close(pair->provider);
}

static ph_error ask(ph_agent* agent, ph_address to, size_t bytes) {
    static atomic_uint turn;
    const uint8_t* const data = pattern + turn++ % 251;
    ph_message* answer = NULL;
    const ph_error error = ph_request(agent, to, data, bytes, PATIENCE_MS, &answer);
    CHECK(error != PH_OK || (answer->bytes == bytes && memcmp(answer->data, data, bytes) == 0));
    ph_free(answer);
    return error;
}

static bool goes_on(void) {
    char line[16];
    puts("answered");
    CHECK(fgets(line, sizeof line, stdin) != NULL);
    return line[0] == '\n';
}

/* Asks until the test says "enough". */
static void long_requests(void) {
    const struct pair pair = open_pair(echo);
    do {
        CHECK(ask(pair.caller, pair.to, MEBIBYTE) == PH_OK);
    } while (goes_on());
    close_pair(&pair);
}

/* Nothing would repeat these messages. */
static void refused_trains(void) {
    enum { BURST = 30 };

    CHECK(scanf("%d", &refusal) == 1);
    ph_agent* const agent = open_agent();
    while (refused == 0) {
        for (int i = 0; i < BURST; ++i) {
            CHECK(
                ph_send(
                    agent, ph_to_agent(ph_agent_id(agent)), pattern + i, 1000, PH_UNACKNOWLEDGED) ==
                PH_OK);
        }
        for (int i = 0; i < BURST; ++i) {
            ph_message* const message = ph_receive(agent, PATIENCE_MS);
            CHECK(message != NULL && memcmp(message->data, pattern + i, 1000) == 0);
            ph_free(message);
        }
    }
    ph_close(agent);
}

/* Until the test ends the program. No report tells this sender of a loss. */
static void bursts_sent_once(void) {
    ph_agent* const agent = open_agent();
    while (true) {
        for (int i = 0; i < 30; ++i) {
            CHECK(ph_send(agent, ph_to(PEER), pattern, 1000, PH_UNACKNOWLEDGED) == PH_OK);
        }
        CHECK(ph_receive(agent, 20) == NULL);
    }
}

static size_t length_of(unsigned number) {
    return number * 7919 % 300;
}

static void* take_stream(void* agent) {
    unsigned number = 0;
    for (ph_message* message; (message = ph_receive(agent, -1)) != NULL; ++number) {
        CHECK(message->bytes == length_of(number) &&
              memcmp(message->data, pattern + number % 251, message->bytes) == 0);
        ph_free(message);
    }
    CHECK(number == streamed);
    return NULL;
}

/* Streams until the test says "enough". */
static void mixed_lengths(void) {
    const struct pair pair = open_pair(take_stream);
    do {
        for (unsigned i = 0; i < 5000; ++i) {
            const unsigned number = streamed++;
            CHECK(ph_send(pair.caller,
                          pair.to,
                          pattern + number % 251,
                          length_of(number),
                          PH_ACKNOWLEDGE) == PH_OK);
        }
        CHECK(ph_flush(pair.caller, PATIENCE_MS) == PH_OK);
    } while (goes_on());
    close_pair(&pair);
}

static long sleeps_of(int who) {
    struct rusage usage;
    CHECK(getrusage(who, &usage) == 0);
    return usage.ru_nvcsw;
}

/* The agent asks itself, so all other threads of the process are the library's. */
static void the_thread_sleeps_on(void) {
    enum { ROUNDS = 3000 };

    ph_agent* const agent = open_agent();
    const long before = sleeps_of(RUSAGE_SELF) - sleeps_of(RUSAGE_THREAD);
    for (int i = 0; i < ROUNDS; ++i) {
        CHECK(ph_send(agent, ph_to_agent(ph_agent_id(agent)), "x", 1, PH_ACKNOWLEDGE) == PH_OK);
        ph_message* const message = ph_receive(agent, PATIENCE_MS);
        CHECK(message != NULL);
        ph_free(message);
    }
    CHECK(sleeps_of(RUSAGE_SELF) - sleeps_of(RUSAGE_THREAD) - before < ROUNDS / 2);
    ph_close(agent);
}

/* The provider has borrowed its socket, and then makes no call any more. */
static void the_thread_takes_over(void) {
    const struct pair pair = open_pair(NULL);
    CHECK(ph_receive(pair.provider, 1) == NULL);
    CHECK(ph_send(pair.caller, pair.to, pattern, MEBIBYTE, PH_ACKNOWLEDGE) == PH_OK);
    CHECK(ph_flush(pair.caller, PATIENCE_MS) == PH_OK);
    struct pollfd ready = {.fd = ph_fd(pair.provider), .events = POLLIN};
    CHECK(poll(&ready, 1, 0) == 1); /* the message is older than the descriptor */
    ph_free(ph_receive(pair.provider, 0));
    CHECK(poll(&ready, 1, 0) == 0);
    ph_close(pair.caller);
    ph_close(pair.provider);
}

/* The provider answers all requests but the last in a row, and then makes no call any more. */
static void answers_do_not_wait_for_a_handler(void) {
    enum { REQUESTS = 8 };
    const struct pair pair = open_pair(NULL);
    ph_stream* streams[REQUESTS];
    for (int i = 0; i < REQUESTS; ++i) {
        CHECK(ph_request_stream(pair.caller,
                                pair.to,
                                "x",
                                1,
                                &(ph_context){.conversation = 7},
                                PATIENCE_MS,
                                &streams[i]) == PH_OK);
    }
    CHECK(ph_flush(pair.caller, PATIENCE_MS) == PH_OK);
    for (int i = 0; i < REQUESTS - 1; ++i) {
        ph_message* const request = ph_receive(pair.provider, 0);
        CHECK(request != NULL && ph_reply(pair.provider, request, "y", 1) == PH_OK);
        ph_free(request);
    }
    for (int i = 0; i < REQUESTS; ++i) {
        ph_message* part = NULL;
        CHECK(i == REQUESTS - 1 || (ph_next_part(streams[i], &part) == PH_OK && part != NULL));
        ph_free(part);
        ph_close_stream(streams[i]);
    }
    ph_close(pair.provider);
    ph_close(pair.caller);
}

static atomic_uint answers;

static void* ask_until_closed(void* argument) {
    const struct pair* const pair = argument;
    ph_error error;
    while ((error = ask(pair->caller, pair->to, answers % 16 == 0 ? 20000 : 100)) == PH_OK) {
        ++answers;
        ph_send(pair->caller, ph_to(PEER), pattern, answers % 200, PH_UNACKNOWLEDGED);
    }
    CHECK(error == PH_CLOSED);
    return NULL;
}

static void* echo_from_descriptor(void* agent) {
    struct pollfd ready = {.fd = ph_fd(agent), .events = POLLIN};
    while (ph_agent_state(agent) != PH_ENDED) {
        poll(&ready, 1, 100);
        for (ph_message* message; (message = ph_receive(agent, 0)) != NULL; ph_free(message)) {
            ph_reply(agent, message, message->data, message->bytes);
        }
    }
    return NULL;
}

static void share_agents(void* (*serve)(void*)) {
    struct pair pair = open_pair(serve);
    pthread_t asking[THREADS], helping;
    answers = 0;
    CHECK(pthread_create(&helping, NULL, serve, pair.provider) == 0);
    for (int i = 0; i < THREADS; ++i) {
        CHECK(pthread_create(&asking[i], NULL, ask_until_closed, &pair) == 0);
    }
    while (answers < 2000) {
        CHECK(ph_receive(pair.caller, 3) == NULL && errno == ETIMEDOUT);
    }
    ph_end(pair.caller);
    for (int i = 0; i < THREADS; ++i) {
        pthread_join(asking[i], NULL);
    }
    ph_end(pair.provider);
    pthread_join(helping, NULL);
    close_pair(&pair);
}

static void threads_share_agents(void) {
    share_agents(echo);
    share_agents(echo_from_descriptor);
}

static void* poll_forever(void* agent) {
    while (ph_receive(agent, 1) == NULL && ph_receive(agent, 0) == NULL) {
    }
    return NULL;
}

static void cancelled_readers(void) {
    const struct pair pair = open_pair(echo);
    for (unsigned i = 0; i < 50; ++i) {
        pthread_t thread;
        CHECK(pthread_create(&thread, NULL, poll_forever, pair.caller) == 0);
        CHECK(ask(pair.caller, pair.to, 100) == PH_OK);
        pthread_cancel(thread);
        pthread_join(thread, NULL);
    }
    close_pair(&pair);
}

static volatile sig_atomic_t alarms;

static void count_alarm(int number) {
    alarms += number == SIGALRM;
}

static void handle(int number, int flags) {
    sigaction(number, &(struct sigaction){.sa_handler = count_alarm, .sa_flags = flags}, NULL);
}

static void handlers_of_both_kinds(void) {
    handle(SIGUSR1, 0);
    handle(SIGUSR2, SA_RESTART);
    handle(SIGALRM, SA_RESTART);
    ph_agent* const agent = open_agent();
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 5000}, {0, 5000}}, NULL);
    while (alarms < 20) {
        CHECK(ph_receive(agent, 30) == NULL && errno == ETIMEDOUT);
    }
    handle(SIGALRM, 0);
    CHECK(ph_receive(agent, -1) == NULL && errno == EINTR);
    ph_close(agent);
}

static atomic_bool held_up, arrived, arrived_meanwhile;

static void hold_up(int number) {
    held_up = number == SIGALRM;
    for (int i = 0; i < 300 && !arrived; ++i) {
        poll(NULL, 0, 10);
    }
    arrived_meanwhile = arrived;
}

static void* send_to_the_held_up(void* argument) {
    const struct pair* const pair = argument;
    while (!held_up) {
        poll(NULL, 0, 1);
    }
    CHECK(ph_send(pair->caller, pair->to, "x", 1, PH_ACKNOWLEDGE) == PH_OK);
    arrived = ph_flush(pair->caller, PATIENCE_MS) == PH_OK;
    return NULL;
}

/* The first thread gets the signal. It is tried again if that thread had the agent's lock then. */
static void a_signal_handler_holds_the_reader_up(void) {
    struct pair pair = open_pair(NULL);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = hold_up, .sa_flags = SA_RESTART}, NULL);
    for (int tries = 0; !arrived_meanwhile; ++tries) {
        held_up = arrived = false;
        CHECK(tries < 4 && pthread_create(&pair.thread, NULL, send_to_the_held_up, &pair) == 0);
        setitimer(ITIMER_REAL, &(struct itimerval){.it_value = {0, 10000}}, NULL);
        ph_free(ph_receive(pair.provider, PATIENCE_MS));
        pthread_join(pair.thread, NULL);
    }
    ph_close(pair.caller);
    ph_close(pair.provider);
}

static long count_descriptors(void) {
    struct dirent** names = NULL;
    const int count = scandir("/proc/self/fd", &names, NULL, NULL);
    for (int i = 0; i < count; ++i) {
        free(names[i]);
    }
    free(names);
    return count;
}

/* Each agent gets a train. The test reads the memory of the process. */
static void crowd(void) {
    static ph_agent* agents[CROWD];
    struct rlimit files;
    CHECK(getrlimit(RLIMIT_NOFILE, &files) == 0);
    CHECK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max}) == 0);
    const struct pair pair = open_pair(echo);
    const long before = count_descriptors();
    reach("alone");
    for (int i = 0; i < CROWD; ++i) {
        agents[i] = open_agent();
        CHECK(ask(agents[i], pair.to, 20000) == PH_OK);
    }
    CHECK(count_descriptors() - before <= 5L * CROWD);
    reach("crowd");
    for (int i = 0; i < CROWD; ++i) {
        ph_close(agents[i]);
    }
    CHECK(count_descriptors() == before);
    close_pair(&pair);
}

int main(int count, char** words) {
    CHECK(count == 4);
    for (size_t i = 0; i < sizeof pattern; ++i) {
        pattern[i] = (uint8_t)(i % 251 + i / 1000);
    }
    RUN(words, long_requests);
    RUN(words, refused_trains);
    RUN(words, mixed_lengths);
    RUN(words, answers_do_not_wait_for_a_handler);
    RUN(words, bursts_sent_once);
    RUN(words, the_thread_sleeps_on);
    RUN(words, the_thread_takes_over);
    RUN(words, threads_share_agents);
    RUN(words, cancelled_readers);
    RUN(words, handlers_of_both_kinds);
    RUN(words, a_signal_handler_holds_the_reader_up);
    RUN(words, crowd);
    return 0;
}
