# SPDX-License-Identifier: BSD-3-Clause
"""Providers with limited slots, and a record of the signals with which requests move."""
import collections

from frames import read_tlvs
from sim.clients.c_core import micro
from sim.clients.calls import Call, number_of
from sim.clients.processes import Process, World
from sim.clients.wire import MESSAGE

JOB, TLV_SIGNAL = "job", 61
FIND_SLOT, RECALL, RECALL_DONE, FREE, FULL, CLOSED, RECALLED, NOT_RECALLED = 1, 2, 3, *range(17, 22)


def signal_of(datagram):
    """The kind of the frame's signal, or None."""
    tlvs = dict(read_tlvs(datagram[64:(datagram[2] & 15) * 16]))
    return tlvs[TLV_SIGNAL][0] if TLV_SIGNAL in tlvs else None


class Replica(Process):
    """Its handlers end at the caller's deadline, as cancellable ones do."""
    speed, fails = 1.0, False

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.sent = collections.Counter()  # message frames, by their signal
        self.running = self.most_running = 0

    def set_slots(self, slots):
        self.core.c.ph_core_set_slots(self.core.core, slots)

    def leave(self, handover, after=0.5):
        """Drains, and closes once it is idle after so many seconds."""
        drain = self.core.c.ph_core_hand_over if handover else self.core.c.ph_core_drain
        assert drain(self.core.core, micro(self.clock.now)) == 0
        self._settle()
        self.later(after, self._close_if_idle)

    def _close_if_idle(self):
        if self.running:
            self.later(0.05, self._close_if_idle)
        else:
            self.gone_at = self.clock.now
            self.core.finish(10, self.clock.now)

    def _carry_up(self, router, datagram):
        if datagram[3] == MESSAGE:
            self.sent[signal_of(datagram)] += 1
        super()._carry_up(router, datagram)

    def _settle(self):
        """A reply or an expired request may have freed a slot."""
        now = self.clock.now
        while self.offers and now >= self.reads_at and (message := self.core.receive(now)):
            self._handle(message)
        super()._settle()

    def _handle(self, message):
        call = self.world.calls[number_of(message.data)]
        if call.is_request:
            self.running += 1
            self.most_running = max(self.most_running, self.running)
        work, left = call.work, call.started_at + (call.timeout or 0) - self.clock.now
        call.work = 0 if self.fails else min(work / self.speed, left + 0.01)
        super()._handle(message)
        call.work = work

    def _answer(self, call, request, sent):
        if self.fails:
            self.core.c.ph_core_fail(self.core.core, request, b"", None, micro(self.clock.now))
            self.core.release(request)
        else:
            super()._answer(call, request, sent)
        self.running -= request not in self.core.held


class Pool(World):
    def __init__(self, core, seed=1, callers=1, routers=1):
        super().__init__(seed, {"c": core}, Replica, routers, lease=30)
        self.callers = [self.start("c") for _ in range(callers)]
        self.caller = self.callers[0]
        self.clock.run(3)

    def add(self, slots=1, offer=JOB, wait=0.3):
        replica = self.start("c", [offer])
        replica.set_slots(slots)
        self.clock.run(wait)
        return replica

    def ask(self, work, to=JOB, **options):
        return self.caller.call(Call(to, work=work, **options))

    def count(self, signal):
        return sum(process.sent[signal] for process in self.processes)


def providers_of(call):
    return [process for _, process in call.begun]


def wait_of(call):
    return call.begun[0][0] - call.started_at if call.begun else call.timeout
