/* SPDX-License-Identifier: BSD-3-Clause */
/* What concerns the whole process: signals, the environment and fork(). */
#include <signal.h>
#include <stdlib.h>

#include "api/agent.h"

static pthread_mutex_t open_lock = PTHREAD_MUTEX_INITIALIZER;
static ph_agent* open_agents;

int start_thread(pthread_t* thread, void* (*function)(void*), void* argument) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = pthread_create(thread, NULL, function, argument);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error;
}

unsigned setting(const char* name, unsigned least, unsigned most) {
    const char* const text = secure_getenv(name);
    char* end = NULL;
    const long long value = text != NULL ? strtoll(text, &end, 10) : -1;
    return value >= least && value <= most && end != text && *end == 0 ? (unsigned)value : most;
}

static void lock_list(void) {
    pthread_mutex_lock(&open_lock);
}

static void unlock_list(void) {
    pthread_mutex_unlock(&open_lock);
}

/* A child that kept the sockets would hide the parent's death: the router learns of it from "port
 * unreachable". */
static void disown_agents(void) {
    for (ph_agent* agent = open_agents; agent != NULL; agent = agent->next_open) {
        agent->forked = true;
        sockets_close(&agent->sockets);
        polling_close(agent);
    }
    unlock_list();
}

static void watch_forks(void) {
    pthread_atfork(lock_list, unlock_list, disown_agents);
}

void process_add(ph_agent* agent) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    lock_list();
    agent->next_open = open_agents;
    open_agents = agent;
    unlock_list();
}

bool process_remove(ph_agent* agent) {
    lock_list();
    ph_agent** at = &open_agents;
    while (*at != NULL && *at != agent) {
        at = &(*at)->next_open;
    }
    if (*at != NULL) {
        *at = agent->next_open;
    }
    const bool was_last = open_agents == NULL;
    unlock_list();
    return was_last;
}
