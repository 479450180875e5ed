/* SPDX-License-Identifier: BSD-3-Clause */
/* Finds out which kinds of signal handlers the application has. A poll is interrupted by every
 * handled signal, even with SA_RESTART, and does not report which signal it was. A polling thread
 * therefore infers from the installed handlers whether its call should return. */
#include <signal.h>

#include "host/agent/agent.h"

enum { KIND_BITS = 2 };

static const uint64_t kValid = 10 * MS; /* cache lifetime; a scan takes about 10 us */

static _Atomic uint64_t last_scan; /* time of the last scan; its result is in the low KIND_BITS */

/* Signals that the CPU or the thread itself raises, so they cannot arrive during a wait. */
static bool is_fault(int number) {
    return number == SIGSEGV || number == SIGBUS || number == SIGFPE || number == SIGILL ||
           number == SIGTRAP || number == SIGSYS || number == SIGABRT;
}

static unsigned scan(uint64_t now) {
    unsigned kinds = 0;
    for (int number = 1; number < NSIG; ++number) {
        struct sigaction action;
        if (is_fault(number) || sigaction(number, NULL, &action) != 0) {
            continue;
        }
        const unsigned flags = (unsigned)action.sa_flags;
        /* A one-shot handler (SA_RESETHAND) that has run shows as SIG_DFL with its flags still set.
         * It counts too. */
        if (action.sa_handler != SIG_IGN &&
            (action.sa_handler != SIG_DFL || (flags & SA_RESETHAND) != 0)) {
            kinds |= (flags & SA_RESTART) != 0 ? RESTARTING : INTERRUPTING;
        }
    }
    atomic_store_explicit(&last_scan, now << KIND_BITS | kinds, memory_order_relaxed);
    return kinds;
}

unsigned signal_handlers(uint64_t now) {
    const uint64_t last = atomic_load_explicit(&last_scan, memory_order_relaxed);
    return now < (last >> KIND_BITS) + kValid ? last % (1 << KIND_BITS) : scan(now);
}

bool signal_interrupts(unsigned handlers_before) {
    const unsigned kinds = scan(now_us());
    /* If no handler is installed now, the handler that ran has removed itself or was internal to
     * the C library. Use the kinds of handlers from before the wait in that case. */
    return ((kinds != 0 ? kinds : handlers_before) & INTERRUPTING) != 0;
}
