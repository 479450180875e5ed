# SPDX-License-Identifier: BSD-3-Clause
"""Agents that get the UDP port of a dead one."""
import itertools

from .processes import Process
from .routers import TLV_COOKIE
from .wire import MESSAGE, REGISTER, tlvs_of


class Sourced(bytes):
    """A datagram that knows the `source` for ph_core_input_from()."""
    source = 0


class Port:
    """A UDP port as the routers see it. `number` identifies the agent's own socket behind it."""

    def __init__(self, process, number):
        self.process, self.number = process, number

    def carry_down(self, router, datagram):
        self.process.down.carry(len(datagram), self._reach_host, router, datagram)

    def _reach_host(self, router, datagram):
        if datagram and self.process.alive and self.process.port is self:
            self.process.hear(self.number << 8 | router, datagram)


class Heir(Process):
    """It has one socket for all routers, and replaces it when its core asks for another port."""
    has_fixed_port = False

    def __init__(self, *arguments):
        self._numbers, self._changes = itertools.count(1), 0
        self.port = Port(self, next(self._numbers))
        self.message_frames = 0  # that have arrived
        self.sent_frames = 0  # messages and their ACKs
        super().__init__(*arguments)

    def inherit(self, former):
        """For a running agent, this is a NAT that changes its mapping."""
        self.port = Port(self, self.port.number)
        self.world.cluster.pass_port(former, self, self.port)
        return self

    def hear(self, source, datagram):
        self.message_frames += datagram[3] == MESSAGE
        datagram = Sourced(datagram)
        datagram.source = source
        self._arrive(datagram)

    def _input(self, datagram, waited):
        self.core.input_from(datagram, datagram.source, self.clock.now, waited)

    def _carry_up(self, router, datagram):
        self.sent_frames += datagram[3] == MESSAGE
        changes = self.core.c.ph_core_socket(self.core.core)
        if changes != self._changes and not self.has_fixed_port:
            self._changes, self.port = changes, Port(self, next(self._numbers))
        self.up.carry(len(datagram), self.world.cluster.receive, self, router, datagram, self.port)


class Outsider(Heir):
    """No router accepts it, so every message that reaches it is for another agent."""

    def _carry_up(self, router, datagram):
        assert datagram[3] != MESSAGE, "an agent has acknowledged a message for another"
        if datagram[3] != REGISTER or TLV_COOKIE not in tlvs_of(datagram):
            super()._carry_up(router, datagram)

    def _handle(self, message):
        raise AssertionError("an agent has handled a message for another")

    def end(self):
        self.kill()
        self.core.close()
