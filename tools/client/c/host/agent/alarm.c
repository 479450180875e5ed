/* SPDX-License-Identifier: BSD-3-Clause */
/* Decides which thread watches the socket and the timers: the agent's or an application thread.
 *
 * An application thread that waits in a call reads the socket itself, so the awaited datagram wakes
 * no other thread. When the call returns, the agent's thread leaves the socket alone for a grace
 * period, because most applications soon wait again. If they do not, a timer (the alarm) wakes the
 * agent's thread at the end of that period. */
#include "host/agent/agent.h"

void alarm_set(ph_agent* agent, uint64_t horizon) {
    const struct polling* const polling = &agent->polling;
    struct poller* const poller = &agent->transport.poller;
    uint64_t at = polling->flush_at;
    if (polling->reader == NULL) {
        at = min_u64(
            at, min_u64(polling->due_at, polling->callers_read ? polling->grace_until : NEVER));
    } else if (polling->due_at < polling->reader_until) {
        at = min_u64(at, polling->due_at);
    } else {
        at = min_u64(at, add_saturating(polling->reader_until, READER_LATE_US));
    }
    if (at < poller->alarm_at || (at > poller->alarm_at && poller->alarm_at < horizon)) {
        poller_set_alarm(poller, at);
    }
    transport_watch(&agent->transport, !polling->callers_read);
}

void wake_at(ph_agent* agent, uint64_t at) {
    agent->polling.due_at = min_u64(agent->polling.due_at, at);
    alarm_set(agent, 0);
}

void end_grace(ph_agent* agent) {
    agent->polling.callers_read &= agent->polling.reader != NULL;
    alarm_set(agent, 0);
}
