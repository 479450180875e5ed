/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent whose routers have names, for test_c_names.py. */
#include "tests/e2e/c_client/name_server.h"

static void stays_until_told(void) {
    ph_agent* const agent = open_agent();
    ph_free(ph_receive(agent, PATIENCE_MS));
    ph_close(agent);
}

static void no_address(void) {
    CHECK(ph_open(routers, &options) == NULL && errno == EINVAL);
    CHECK(ph_open("", &options) == NULL && errno == EINVAL);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, stays_until_told);
    RUN(words, no_address);
    return 0;
}
