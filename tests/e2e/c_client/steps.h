/* SPDX-License-Identifier: BSD-3-Clause */
/* What the test programs share. Each is started as PROGRAM SCENARIO ROUTERS PORT. */
#pragma once

#include <errno.h>
#include <posthaste.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PEER "10000000-0000-4000-8000-000000000001" /* as in the conformance harness */
#define CHECK(condition) check(condition, #condition, __LINE__)
#define RUN(words, scenario) run(words, #scenario, scenario)

enum { PATIENCE_MS = 60000 };

static const char* routers;
static ph_options options;

static inline void check(bool holds, const char* text, int line) {
    if (!holds) {
        fprintf(stderr, "line %d: %s (errno %d)\n", line, text, errno);
        _Exit(1);
    }
}

static inline void run(char** words, const char* name, void (*scenario)(void)) {
    if (strcmp(words[1], name) == 0) {
        routers = words[2];
        options.port = (uint16_t)strtoul(words[3], NULL, 10);
        setvbuf(stdout, NULL, _IOLBF, 0);
        scenario();
        puts("done");
    }
}

static inline ph_agent* open_agent(void) {
    ph_agent* const agent = ph_open(routers, &options);
    CHECK(agent != NULL);
    return agent;
}

/* Says where the program is, and waits until the test lets it go on. */
static inline void reach(const char* step) {
    puts(step);
    CHECK(getchar() == '\n');
}
