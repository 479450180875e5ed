/* SPDX-License-Identifier: BSD-3-Clause */
/* The open agents of the process, which a child of fork() must not use. */
#include "api/agent.h"

static pthread_mutex_t open_lock = PTHREAD_MUTEX_INITIALIZER;
static ph_agent* open_agents;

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
        transport_forked(&agent->transport);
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

void process_remove(ph_agent* agent) {
    lock_list();
    ph_agent** at = &open_agents;
    while (*at != NULL && *at != agent) {
        at = &(*at)->next_open;
    }
    if (*at != NULL) {
        *at = agent->next_open;
    }
    unlock_list();
}
