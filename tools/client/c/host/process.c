/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/process.h"

#include <stdlib.h>

#include "host/system.h"

static pthread_mutex_t lists = PTHREAD_MUTEX_INITIALIZER;

void lock_lists(void) {
    pthread_mutex_lock(&lists);
}

void unlock_lists(void) {
    pthread_mutex_unlock(&lists);
}

int start_thread(pthread_t* thread, void* (*function)(void*), void* argument) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = pthread_create(thread, NULL, function, argument);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error;
}

unsigned setting(const char* name, unsigned least, unsigned most) {
    const char* const text = system_getenv(name);
    char* end = NULL;
    const long long value = text != NULL ? strtoll(text, &end, 10) : -1;
    return value >= least && value <= most && end != text && *end == 0 ? (unsigned)value : most;
}
