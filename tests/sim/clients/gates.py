# SPDX-License-Identifier: BSD-3-Clause
"""Agents that reach each router through a gate. The core decides when they connect. The gate is a
model of routing/wire-format.md, at the agent's end of its links."""
import ctypes
import math
from ctypes import byref, c_uint64

from .c_core import NEVER, micro
from .history import SECONDS, History
from .processes import Process
from .wire import ACK, HELLO, REGISTER

WAIT, CONNECT, PING, GIVE_UP, CLOSE = range(5)  # enum redial_step
OPENED, UNCLEAR, REFUSES, BUSY, ABSENT = range(-1, 4)  # enum redial_failure
THROUGH_GATE = 1024
STOP_SECONDS = 4  # without a heartbeat, until "port unreachable" from a gate takes full effect


class Connection:
    """It has a socket of its own."""

    def __init__(self, process):
        self.process, self.is_open, self.has_agent = process, True, False
        self.register = None  # the last one

    def carry_down(self, router, datagram):
        self.process.down.carry(len(datagram), self._reach_gate, router, datagram)

    def _reach_gate(self, router, datagram):
        process = self.process
        if not (self.is_open and process.alive):
            process.up.carry(56, process.world.cluster.send, process, router, datagram, True, self)
            process.expect_stop()
        elif datagram:
            self.has_agent |= datagram[3:5] == bytes((ACK, REGISTER))
            process.hear(router, datagram)


class GatedProcess(Process):
    def __init__(self, world, *arguments):
        routers = range(len(world.cluster.up))
        self.redials = [ctypes.create_string_buffer(128) for _ in routers]  # struct redial
        self.connections = [None for _ in routers]
        self.gate_down_until = [0.0 for _ in routers]
        self.opened = 0
        self.failure = UNCLEAR  # of attempts while a gate is down
        self.attempts = []  # their times
        super().__init__(world, *arguments)

    def hear(self, router, datagram):
        self.core.c.connection_heard(self.redials[router])
        self._arrive(datagram)

    def expect_stop(self):
        """A gate has refused a frame for it. It is gone unless its next heartbeat comes in time."""
        def check(session, renewed_at):
            if self.world.cluster.sessions.get(self.id) is session and \
                    session.renewed_at == renewed_at:
                self.gone_at = min(self.gone_at, self.clock.now)
        if (session := self.world.cluster.sessions.get(self.id)) and session.process is self:
            self.clock.at(max(self.clock.now, session.renewed_at + STOP_SECONDS), check, session,
                          session.renewed_at)

    def send_close_frame(self, router):
        way = self.connections[router]
        hello = way.register[:3] + bytes([HELLO]) + way.register[4:]
        self.world.cluster.send(self, router, hello, False, way)

    def lose_gate(self, router, seconds, failure=UNCLEAR):
        self.failure = failure
        self.gate_down_until[router] = self.clock.now + seconds
        if (lost := self.connections[router]) is not None:
            lost.is_open = False
            self.later(0.0, lambda: self.connections[router] is lost and self._end(router, False))

    def _end(self, router, is_open):
        """Of a connection, or of an attempt."""
        failure = UNCLEAR if self.connections[router] else self.failure
        self.connections[router] = Connection(self) if is_open else None
        self.opened += is_open
        self.core.c.connection_changed(self.redials[router], self.core.core, router,
                                       OPENED if is_open else failure, micro(self.clock.now))

    def _connect(self, router):
        self.attempts.append(self.clock.now)
        self._end(router, self.clock.now >= self.gate_down_until[router])

    def _carry_up(self, router, datagram):
        self.core.c.connection_used(self.redials[router], datagram, micro(self.clock.now))
        way = self.connections[router]
        if way is None or not (way.is_open and (way.has_agent or datagram[3] in (REGISTER, HELLO))):
            return
        if datagram[3] == REGISTER:
            datagram = datagram[:8] + bytes([datagram[8] | THROUGH_GATE >> 8]) + datagram[9:]
            way.register = datagram
        self.up.carry(len(datagram), self.world.cluster.receive, self, self.router_behind(router),
                      datagram, way)

    def router_behind(self, gate):
        return gate

    def _settle(self):
        super()._settle()
        due = c_uint64(NEVER)
        for router, redial in enumerate(self.redials):
            while step := self.core.c.connection_step(redial, self.core.core, router, byref(due)):
                if step == CONNECT:  # TCP, TLS and the upgrade take a round trip each
                    self.later(6 * self.up.delay, self._connect, router)
                elif step == PING:
                    self.core.c.connection_heard(redial)
                elif (way := self.connections[router]) is not None:
                    assert step == CLOSE, "each ping is answered"
                    way.is_open, self.connections[router] = False, None
                else:
                    self._end(router, False)
        self._wake(math.inf if due.value == NEVER else due.value / 1e6 + 1e-6)


class GatedHistory(History):
    """Gates also restart, and single connections break."""

    def __init__(self, seed, core):
        super().__init__(seed, core, GatedProcess, lease=30)
        for _ in range(self.random.randrange(1, 4)):
            self.clock.after(self.random.uniform(0, SECONDS), self._gate_fault)

    def _gate_fault(self):
        processes, choice = self.world.processes, self.random.choice
        router, seconds = choice((0, 0, 1)), choice((0, 0.2, 1.5))
        self.had_silence = True
        for process in processes if seconds else [choice(processes)]:
            process.lose_gate(router, seconds)
