// SPDX-License-Identifier: BSD-3-Clause
// The provider of ../capability_metrics/replica.py, in C: c-client-replica ROUTER NAME FAILURES
#include <posthaste.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

static volatile sig_atomic_t stopping;

static void stop(int number) {
    stopping = number;
}

static void search(void* failures, ph_agent* agent, const ph_message* message) {
    static long served;
    if (served++ % 5 < strtol(failures, NULL, 10)) {
        fputs("> failed\n", stderr);
        ph_fail(agent, message, "no index");
    } else {
        fputs("> ok\n", stderr);
        ph_reply(agent, message, "found", 5);
    }
}

int main(int count, char** words) {
    if (count != 4) {
        return 2;
    }
    signal(SIGTERM, stop);
    const char* capabilities[] = {"tool/search", NULL};
    ph_agent* agent =
        ph_open(words[1], &(ph_options){.name = words[2], .capabilities = capabilities});
    if (agent == NULL) {
        return 1;
    }
    while (!stopping) {
        ph_message* message = ph_receive(agent, 100);
        if (message != NULL) {
            search(words[3], agent, message);
            ph_free(message);
        }
    }
    ph_hand_over(agent, 30000);
    return ph_leave(agent, 30000, search, words[3]) != PH_OK;
}
