// SPDX-License-Identifier: BSD-3-Clause
#include <errno.h>
#include <posthaste.h>
#include <signal.h>

static volatile sig_atomic_t stopping;

static void stop(int number) {
    stopping = number;
}

static void greet(void* context, ph_agent* agent, const ph_message* message) {
    (void)context;
    ph_reply(agent, message, "hello", 5);
}

int main(int count, char** words) {
    signal(SIGTERM, stop);
    const char* capabilities[] = {"greet/hello", NULL};
    ph_agent* agent =
        ph_open(count > 1 ? words[1] : "", &(ph_options){.capabilities = capabilities});
    if (agent == NULL) {
        return 1;
    }
    while (!stopping) {
        ph_message* message = ph_receive(agent, 200);
        if (message != NULL) {
            greet(NULL, agent, message);
            ph_free(message);
        } else if (errno == ESHUTDOWN) {
            return 1;
        }
    }
    ph_hand_over(agent, 2000);  // other replicas take the queued requests and the conversations
    return ph_leave(agent, 30000, greet, NULL) != PH_OK;
}
