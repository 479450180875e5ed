# SPDX-License-Identifier: BSD-3-Clause
"""Lets routers start when a command runs under faketime.

While jemalloc initializes, it reads the monotonic clock and creates a condition variable.
libfaketime intercepts both, and allocates memory on its first call, so the two deadlock.
A small library in front of libfaketime answers these calls.
"""
from __future__ import annotations

import contextlib
import os
import tempfile
from collections.abc import Iterator

from lab.namespaces import run

ONLY_THE_DATE = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <time.h>

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

int clock_gettime(clockid_t clock, struct timespec* time) {
    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) {
        return NEXT(clock_gettime)(clock, time);
    }
    long result = SYS_clock_gettime; /* libfaketime also replaces syscall() */
    __asm__ volatile("syscall" : "+a"(result) : "D"(clock), "S"(time) : "rcx", "r11", "memory");
    return result < 0 ? -1 : 0;
}

int pthread_cond_init(pthread_cond_t* condition, const pthread_condattr_t* attributes) {
    *condition = (pthread_cond_t)PTHREAD_COND_INITIALIZER;
    return attributes ? NEXT(pthread_cond_init)(condition, attributes) : 0;
}
"""


@contextlib.contextmanager
def faking_only_the_date() -> Iterator[None]:
    """Applies to child processes. Does nothing without faketime."""
    preloaded = os.environ.get("LD_PRELOAD", "")
    if "libfaketime" not in preloaded:
        yield
        return
    with tempfile.TemporaryDirectory(prefix="posthaste-faketime-") as folder:
        os.chmod(folder, 0o755)  # some tests start programs as another user
        library = f"{folder}/only_the_date.so"
        run("cc", "-shared", "-fPIC", "-xc", "-", "-o", library, input=ONLY_THE_DATE)
        os.environ.update(LD_PRELOAD=f"{library}:{preloaded}", FAKETIME_DONT_FAKE_MONOTONIC="1",
                          FAKETIME_FORCE_MONOTONIC_FIX="0", NO_FAKE_STAT="1")
        yield
