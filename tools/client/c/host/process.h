/* SPDX-License-Identifier: BSD-3-Clause */
/* Clocks, threads, descriptors and the environment. */
#pragma once

#include <pthread.h>
#include <stdint.h>
#include <time.h>
#include <unistd.h>

static inline uint64_t clock_us(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* Monotonic time in microseconds: the clock of every core that has a transport. */
static inline uint64_t now_us(void) {
    return clock_us(CLOCK_MONOTONIC);
}

static inline struct timespec time_of(uint64_t us) {
    return (struct timespec){.tv_sec = (time_t)(us / 1000000),
                             .tv_nsec = (long)(us % 1000000) * 1000};
}

/* Disables thread cancellation, and returns the previous state for allow_cancel(). Use it around
 * system calls made under a lock, which a cancelled thread would never release. */
static inline int hold_cancel(void) {
    int before;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
    return before;
}

static inline void allow_cancel(int before) {
    pthread_setcancelstate(before, NULL);
}

static inline void close_fd(int* fd) {
    if (*fd >= 0) {
        close(*fd);
    }
    *fd = -1;
}

/* The process-wide lock for the lists of transports and DNS lookups, and the cached TLS context. No
 * other lock may be taken while it is held. */
void lock_lists(void);
void unlock_lists(void);
/* Starts a thread that has all signals blocked. Returns 0 or an errno value. */
int start_thread(pthread_t* thread, void* (*function)(void*), void* argument);
/* Returns the number in an environment variable, or `most` if it is unset, invalid or out of
 * range. */
unsigned setting(const char* name, unsigned least, unsigned most);
