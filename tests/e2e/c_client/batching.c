/* SPDX-License-Identifier: BSD-3-Clause */
/* A program that changes its destination with each message. */
#include "tests/e2e/c_client/steps.h"

enum { NAMES = 24, BURSTS = 10, MESSAGES = 4800 /* in a burst */ };

/* Names with an odd number are topics. Every third of the others stands for the receiver's id. */
static void in_turn(void) {
    ph_agent* const sender = open_agent();
    ph_agent* const receiver = open_agent();
    ph_address to[NAMES];
    for (int i = 0; i < NAMES; ++i) {
        char name[32];
        snprintf(name, sizeof name, "events/%0*d", 1 + i % 5, i);
        CHECK(ph_offer(receiver, name, PATIENCE_MS) == PH_OK);
        to[i] = i % 2 != 0   ? ph_to_all(name)
                : i % 3 == 0 ? ph_to_agent(ph_agent_id(receiver))
                             : ph_to(name);
    }
    reach("registered");
    for (int burst = 0; burst < BURSTS; ++burst) {
        for (int i = 0; i < MESSAGES; ++i) {
            CHECK(ph_send(
                      sender, to[i % NAMES], &i, sizeof i, i % 4 != 0 ? PH_ONCE : PH_ACKNOWLEDGE) ==
                  PH_OK);
        }
        bool has_come[MESSAGES] = {false};
        for (int count = 0; count < MESSAGES; ++count) {
            ph_message* const message = ph_receive(receiver, PATIENCE_MS);
            int i = 0;
            CHECK(message != NULL && message->bytes == sizeof i);
            memcpy(&i, message->data, sizeof i);
            const bool is_ordered = i % 2 != 0 || i % 3 == 0;
            CHECK(!has_come[i] && (!is_ordered || i < NAMES || has_come[i - NAMES]));
            CHECK(strcmp(ph_capability(message), to[i % NAMES].capability) == 0);
            has_come[i] = true;
            ph_free(message);
        }
        CHECK(ph_flush(sender, PATIENCE_MS) == PH_OK);
        reach("received");
    }
    ph_close(sender);
    ph_close(receiver);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, in_turn);
    return 0;
}
