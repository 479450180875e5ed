# SPDX-License-Identifier: BSD-3-Clause
"""Crowd: many basic agents that only register, change their loads and leave. They cost little,
since they have no keys, send no heartbeats, and share one socket for each router."""
from __future__ import annotations

import collections
import random
import struct
import uuid
from collections.abc import Iterator

from lab.laboratory import client
from lab.namespaces import link
from lab.site_faults import Fault

from .laboratory import VirtualLaboratory
from .outside_sockets import Endpoint

PREFIX = "crowd/"
SHARED_NAME = f"{PREFIX}all"  # each agent also offers a name of its own
INTERFACE = "crowd"
LEASE = (client.TLV_LEASE, struct.pack("!I", 3_600_000))
BURST = 25  # requests that are sent at once
TICK_SECONDS = 0.5
PATTERNS_EACH = 8


def router_address(number: int) -> str:
    return f"10.8.{number}.1"


class Crowd:
    def __init__(self, lab: VirtualLaboratory) -> None:
        self._lab, self._dice = lab, random.Random(lab.dice.getrandbits(32))
        self._host = lab.namespace("crowd")
        self._sockets: dict[int, int] = {}  # by router, as all that follows
        self._agents: dict[int, list[uuid.UUID]] = collections.defaultdict(list)  # oldest first
        self._leaving: dict[int, dict[uuid.UUID, None]] = collections.defaultdict(dict)
        self._requests = 0
        self.refusals: list[str] = []  # of registrations, for lack of room

    def connect(self, number: int) -> None:
        """Plugs a cable into a router's host."""
        address = f"10.8.{number}.2"
        link(self._lab.namespaces[f"r{number}"], INTERFACE, self._host, f"to{number}")
        self._host.address(f"to{number}", f"{address}/24")
        self._sockets[number], _ = self._lab.sockets.open(
            self._host.name, (address, 0), lambda _, data, peer: self._receive(number, data, peer))

    def _receive(self, number: int, data: bytes, _: Endpoint) -> None:
        answer = client.Message.decode(data)
        code, text = answer.error if answer.type == client.ERROR else (0, "")
        if answer.conversation == client.DEREGISTER:
            if client.error_name(code) not in ("overloaded", "rate-limited"):
                self._leaving[number].pop(answer.destination, None)
        elif client.error_name(code) == "overloaded":
            self.refusals.append(text)

    def _send(self, number: int, kind: int, agent: uuid.UUID, *tlvs: tuple[int, bytes]) -> None:
        self._requests += 1
        frame = client.Message(type=kind, source=agent, destination=client.ROUTER_ID,
                               conversation=kind, message=self._requests,
                               payload=client.encode_tlvs(tlvs) + bytes(client.REASON_ROOM))
        self._lab.sockets.send(self._sockets[number], frame.encode(),
                               (router_address(number), client.PORT))

    def _register(self, number: int, agent: uuid.UUID) -> None:
        """It has a new load each time."""
        self._send(number, client.REGISTER, agent, LEASE, client.encode_offer(SHARED_NAME),
                   client.encode_offer(PREFIX + agent.hex),
                   (client.TLV_LOAD, client.LOAD.pack(self._dice.randrange(1_000), 0)))

    def _join(self, number: int) -> None:
        self._agents[number].append(uuid.UUID(bytes=self._dice.randbytes(16), version=4))
        self._register(number, self._agents[number][-1])

    def _leave(self, number: int) -> None:
        self._leaving[number][agent := self._agents[number].pop(0)] = None
        self._send(number, client.DEREGISTER, agent)

    def _paced(self, count: int) -> Iterator[None]:
        for done in range(1, count + 1):
            yield
            if done % BURST == 0 or done == count:
                self._lab.sockets.exchange()
                self._lab.clock.let_pass(0.02)
        self._lab.sockets.exchange()

    def add(self, number: int, count: int) -> None:
        for _ in self._paced(count):
            self._join(number)

    def remove(self, number: int, count: int) -> None:
        for _ in self._paced(min(count, len(self._agents[number]))):
            self._leave(number)

    def add_patterns(self, number: int, count: int) -> Fault:
        """So many further agents offer PATTERNS_EACH patterns each, until the undo. Most are
        long. The last ones are short, to use up the memory that the long ones leave."""
        agents = []
        for _ in self._paced(count):
            agents.append(uuid.UUID(bytes=self._dice.randbytes(16), version=4))
            size = 50 if len(agents) < 0.9 * count else 3
            self._send(number, client.REGISTER, agents[-1], LEASE, *(
                client.encode_pattern("glob", f"{PREFIX}{self._dice.randbytes(size).hex()}/*")
                for _ in range(PATTERNS_EACH)))

        def leave() -> None:
            self._agents[number][:0] = agents
            self.remove(number, count)
        return Fault(leave)

    def change_loads(self, number: int) -> None:
        """Each agent at the router gets a new load, or registers again if it was lost."""
        agents = [*self._agents[number]]
        for _ in self._paced(len(agents)):
            if (agent := agents.pop()) in self._agents[number]:
                self._register(number, agent)

    def abandon(self, number: int) -> None:
        """The agents at the router are gone without a word."""
        self._agents.pop(number, None)
        self._leaving.pop(number, None)

    def churn(self, numbers: range, per_second: float) -> Iterator[float]:
        """A background task that replaces the oldest agents, and changes as many loads. It pauses
        at a router that does not confirm their departure, so that the crowd never grows."""
        due = 0.0
        while True:
            for number in numbers:
                for agent in [*self._leaving[number]][:BURST]:
                    self._send(number, client.DEREGISTER, agent)
            answering = [n for n in numbers if self._agents[n] and not self._leaving[n]]
            due += per_second * TICK_SECONDS
            for number in self._dice.choices(answering, k=int(due)) if answering else ():
                self._leave(number)
                self._join(number)
                self._register(number, self._dice.choice(self._agents[number]))
            due %= 1.0
            self._lab.sockets.exchange()
            yield TICK_SECONDS
