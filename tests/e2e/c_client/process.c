/* SPDX-License-Identifier: BSD-3-Clause */
/* Signals, fork and timeouts, for test_c_process.py. */
#include <pthread.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/e2e/c_client/steps.h"

static const char kMebibyte[1 << 20];
static volatile sig_atomic_t alarms;

static void count_alarm(int number) {
    alarms += number == SIGALRM;
}

/* A signal every 20 ms; 0 stops them. */
static void set_alarms(int flags, long microseconds) {
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = count_alarm, .sa_flags = flags}, NULL);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, microseconds}, {0, microseconds}}, NULL);
}

static void signals_end_calls(void) {
    ph_agent* const agent = open_agent();
    ph_message* answer = NULL;
    set_alarms(0, 20000);
    CHECK(ph_receive(agent, -1) == NULL && errno == EINTR);
    CHECK(ph_receive(agent, PATIENCE_MS) == NULL && errno == EINTR);
    CHECK(ph_request(agent, ph_to("job"), "", 0, -1, &answer) == PH_INTERRUPTED && errno == EINTR);
    CHECK(ph_flush(agent, 0) == PH_OK); /* the request is given up */
    ph_error error = PH_OK;
    while (error == PH_OK) {
        error = ph_send(agent, ph_to(PEER), kMebibyte, sizeof kMebibyte, PH_ACKNOWLEDGE);
    }
    CHECK(error == PH_INTERRUPTED && errno == EINTR);
    CHECK(ph_flush(agent, -1) == PH_INTERRUPTED && errno == EINTR);
    CHECK(ph_open("127.0.0.3", &options) == NULL && errno == EINTR);
}

static void calls_go_on(int flags) {
    set_alarms(flags, 20000);
    ph_agent* const agent = open_agent();
    ph_message* answer = NULL;
    while (alarms < 10) {
        CHECK(ph_receive(agent, 100) == NULL && errno == ETIMEDOUT);
        CHECK(ph_request(agent, ph_to("job"), "", 0, 100, &answer) == PH_NO_ANSWER);
    }
    ph_close(agent);
}

static void calls_go_on_with_restart(void) {
    calls_go_on(SA_RESTART);
}

static void calls_go_on_without_restart(void) {
    calls_go_on(0);
}

static void signal_that_is_blocked_later(void) {
    ph_agent* const agent = open_agent();
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &set, NULL);
    kill(getpid(), SIGTERM);
    struct signalfd_siginfo signal;
    CHECK(read(signalfd(-1, &set, 0), &signal, sizeof signal) == sizeof signal);
    ph_close(agent);
}

static void* receive_forever(void* agent) {
    return ph_receive(agent, -1);
}

static void cancelled_thread(void) {
    ph_agent* const agent = open_agent();
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, receive_forever, agent) == 0);
    pthread_cancel(thread);
    pthread_join(thread, NULL);
    ph_close(agent);
}

static void use_in_child(ph_agent* agent) {
    ph_message* answer = NULL;
    const ph_message request = {0};
    CHECK(ph_request(agent, ph_to("job"), "child", 5, -1, &answer) == PH_FORKED);
    CHECK(ph_send(agent, ph_to(PEER), "child", 5, PH_ACKNOWLEDGE) == PH_FORKED);
    CHECK(ph_send_traced(agent, ph_to(PEER), "child", 5, NULL, PH_ONCE) == PH_FORKED);
    CHECK(ph_reply(agent, &request, "child", 5) == PH_FORKED);
    CHECK(ph_flush(agent, -1) == PH_FORKED);
    CHECK(ph_receive(agent, -1) == NULL && errno == ESHUTDOWN);
    CHECK(ph_fd(agent) == -1);
    ph_provider* providers = NULL;
    size_t count = 0;
    CHECK(ph_offer(agent, "job", -1) == PH_FORKED && ph_withdraw(agent, "job", -1) == PH_FORKED);
    CHECK(ph_drain(agent, -1) == PH_FORKED && ph_set_load(agent, 0, 0) == PH_FORKED);
    CHECK(ph_providers(agent, "job", -1, &providers, &count) == PH_FORKED);
    CHECK(ph_on_state(agent, NULL, NULL) == PH_FORKED && ph_agent_state(agent) == PH_ENDED);
    CHECK(ph_finish(agent, -1, NULL, NULL) == PH_FORKED);
    ph_end(agent);
    ph_close(agent);
}

static void fork_and_go_on(void) {
    ph_agent* const agent = open_agent();
    for (int children = 0; children < 20; ++children) {
        CHECK(ph_send(agent, ph_to(PEER), "parent", 6, PH_ACKNOWLEDGE) == PH_OK);
        int status = 0;
        if (fork() == 0) {
            alarm(PATIENCE_MS / 1000);
            use_in_child(agent);
            _exit(0);
        }
        CHECK(wait(&status) > 0 && status == 0);
    }
    CHECK(ph_flush(agent, PATIENCE_MS) == PH_OK);
    ph_close(agent);
}

static void child_outlives_parent(void) {
    open_agent();
    if (fork() != 0) {
        _exit(0);
    }
    reach("child");
}

static void* flood(void* agent) {
    while (ph_send(agent, ph_to("job"), kMebibyte, 1000, PH_UNACKNOWLEDGED) == PH_OK) {
    }
    return NULL;
}

static void full_socket(void) {
    ph_agent* const agent = open_agent();
    pthread_t thread;
    ph_message* answer = NULL;
    reach("open");
    CHECK(pthread_create(&thread, NULL, flood, agent) == 0);
    for (int i = 0; i < 3; ++i) {
        CHECK(ph_request(agent, ph_to("job"), "", 0, 100, &answer) == PH_NO_ANSWER);
        CHECK(ph_receive(agent, 100) == NULL);
    }
    puts("done");
    _exit(0);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, signals_end_calls);
    RUN(words, calls_go_on_with_restart);
    RUN(words, calls_go_on_without_restart);
    RUN(words, signal_that_is_blocked_later);
    RUN(words, cancelled_thread);
    RUN(words, fork_and_go_on);
    RUN(words, child_outlives_parent);
    RUN(words, full_socket);
    return 0;
}
