# SPDX-License-Identifier: BSD-3-Clause
"""Providers with limited slots, and a record of the signals with which requests move."""
import collections
from functools import partial

from frames import read_tlvs
from sim.clients.c_core import AgentOptions
from sim.clients.calls import Call
from sim.clients.processes import SlottedProcess, World
from sim.clients.routers import OPEN_SITE, SECURED_SITE
from sim.clients.wire import MESSAGE

JOB, TLV_SIGNAL = "job", 61
FIND_SLOT, RECALL, RECALL_DONE = 1, 2, 3
FREE, FULL, CLOSED, RECALLED, NOT_RECALLED, FREED = range(17, 23)


def signal_of(datagram):
    """The kind of the frame's signal, or None."""
    tlvs = dict(read_tlvs(datagram[64:(datagram[2] & 15) * 16]))
    return tlvs[TLV_SIGNAL][0] if TLV_SIGNAL in tlvs else None


class Replica(SlottedProcess):
    """Its handlers end at the caller's deadline, as cancellable ones do."""
    speed, fails, code = 1.0, False, ""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.sent = collections.Counter()  # message frames, by their signal

    def leave(self, handover, after=0.5):
        """Drains, and closes once it is idle after so many seconds."""
        self.core.drain(self.clock.now, handover)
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

    def _work_seconds(self, call):
        left = call.started_at + (call.timeout or 0) - self.clock.now
        return 0 if self.fails else min(call.work / self.speed, left + 0.01)

    def _failure_code(self, call):
        return self.code if self.fails else call.failure


class Pool(World):
    def __init__(self, core, seed=1, callers=1, routers=1, secured=False):
        """If it is `secured`, callers belong to tenant b, and replicas to tenant a."""
        super().__init__(seed, core, Replica, routers, lease=30,
                         changes=SECURED_SITE if secured else OPEN_SITE)
        caller_core = core
        if secured:
            self.core, caller_core = self.core_of_tenant("a"), self.core_of_tenant("b")
        self.callers = [self.start(core=caller_core) for _ in range(callers)]
        self.caller = self.callers[0]
        self.clock.run(3)

    def core_of_tenant(self, tenant):
        secret_file = bytes(self.cluster.secret_files[tenant])
        return partial(self.core, options=AgentOptions(secret_file=secret_file))

    def add(self, slots=1, offer=JOB, wait=0.3):
        replica = self.start([offer])
        replica.set_slots(slots)
        self.clock.run(wait)
        return replica

    def ask(self, work, to=JOB, **options):
        return self.caller.call(Call(to, work=work, **options))

    def keep_asking(self, caller, work, to=JOB, pause=0.02):
        """The caller sends each request soon after its previous one has ended."""
        def ask(call):
            if call is None or call.outcome:
                call = caller.call(Call(to, work=work * self.clock.random.uniform(0.5, 1.5)))
            self.clock.after(pause, ask, call)
        ask(None)

    def count(self, signal):
        return sum(process.sent[signal] for process in self.processes)


def providers_of(call):
    return [process for _, process in call.begun]


def wait_of(call):
    return call.begun[0][0] - call.started_at if call.begun else call.timeout
