# SPDX-License-Identifier: BSD-3-Clause
"""Gates that choose their router with the product's code, behind a round-robin load balancer."""
import ctypes
from ctypes import byref, c_bool, c_int, c_uint, c_uint64

from frames import HEADER
from harness import ROUTER

from .gates import BUSY, GatedProcess
from .wire import ACK, EXTENDED, HELLO, tlvs_of

WELL, NO_MOVES, CUT_OFF, UNKNOWN, SHUTTING_DOWN = range(5)  # enum condition
READY, DRAINING, SILENT, NO_ROUTER = range(4)  # enum choice_status
TLV_STATE, TLV_CONDITION = 34, 49


class Health(ctypes.Structure):
    _fields_ = [("has_answered", c_bool), ("condition", c_int), ("times", c_uint64 * 3)]


class Choice(ctypes.Structure):
    """struct router_choice."""
    _fields_ = [("count", c_uint), ("current", c_uint), ("interval_ms", c_uint),
                ("probes_all", c_bool), ("times", c_uint64 * 2), ("routers", Health * 16)]


class Chooser:
    """`probe(index)` sends a hello."""

    def __init__(self, library, clock, count, probe):
        self.c, self.clock, self.choice, self.probe = library, clock, Choice(count), probe
        self.c.choice_tick.restype = c_bool
        self.moves, self.statuses, self.clients = [], set(), set()
        clock.after(0, self._tick)

    @property
    def status(self):
        return self.c.choice_status_of(byref(self.choice))

    def answered(self, index, condition):
        self.c.choice_probe_answered(byref(self.choice), index, condition)

    def overhear(self):
        self.c.choice_client_answered(byref(self.choice))

    def _tick(self):
        choice = self.choice
        if has_moved := self.c.choice_tick(byref(choice)):
            self.moves.append(choice.current)
        self.statuses.add(self.status)
        if has_moved or self.status == NO_ROUTER:
            for process in sorted(self.clients, key=lambda each: each.id):
                process.lose_gate(0, 0, BUSY)
            self.clients.clear()
        for index in range(choice.count) if choice.probes_all else [choice.current]:
            self.probe(index)
        self.clock.after(choice.interval_ms / 1_000, self._tick)


class Gate(Chooser):
    def __init__(self, world, routers):
        self.routers = routers
        hello = HEADER.pack(0x5048, 0x14, HELLO, 0, 0, 0x50, 8, EXTENDED, 80, 0, ROUTER,
                            world.clock.random.randbytes(16), 0, 0) + bytes(80)
        super().__init__(world.core.c, world.clock, len(routers),
                         lambda index: world.cluster.send(self, routers[index], hello))

    def carry_down(self, router, datagram):
        tlvs = tlvs_of(datagram)
        self.answered(self.routers.index(router),
                      SHUTTING_DOWN if TLV_STATE in tlvs else tlvs[TLV_CONDITION][0])


class BalancedProcess(GatedProcess):
    """It knows one address, which leads to `world.gates`."""

    def __init__(self, world, core, *arguments):
        self.gate, self.turn = None, 0
        super().__init__(world, lambda agent, offers, _, *rest: core(agent, offers, 1, *rest),
                         *arguments)

    def router_behind(self, _):
        return self.gate.routers[self.gate.choice.current]

    def hear(self, _, datagram):
        if datagram[3] == ACK:
            self.gate.overhear()
        super().hear(0, datagram)

    def _connect(self, router):
        self.gate = self.world.gates[self.turn % len(self.world.gates)]
        self.turn += 1
        if is_open := self.gate.status != NO_ROUTER:
            self.gate.clients.add(self)
        self._end(router, is_open)
