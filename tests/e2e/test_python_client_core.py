# SPDX-License-Identifier: BSD-3-Clause
"""The Python client's protocol without sockets, in virtual time, and its errors."""
import itertools
import pickle
import time
from collections.abc import Callable

import pytest

import python_programs  # noqa: F401  (puts the package on the path)
import posthaste
from posthaste import receiving, transfer
from posthaste.core import Core, Destination
from posthaste.frame import ACKNOWLEDGE, EXTENDED, Frame

RECEIVER = bytes(15) + b"r"
STEP = 0.01
ROOM = 2**20


class World:
    """Agents that exchange their datagrams in steps. The first one is the receiver."""

    def __init__(self) -> None:
        self.now = 1.0
        self.cores: dict[bytes, Core] = {}
        self.silent: set[Core] = set()  # stand still, and lose what is sent to them
        self.arrived: list[receiving.Arrival] = []
        self.results: list[posthaste.PosthasteError | None] = []
        self.receiver = self.add(RECEIVER)

    def add(self, agent: bytes) -> Core:
        self.cores[agent] = Core(agent, 1_472, 1, lambda *_: None, lambda _: None,
                                 self.arrived.append, lambda *_: 0)
        return self.cores[agent]

    def send(self, data: bytes, timeout: float = 30.0) -> Core:
        """An acknowledged message of a new agent."""
        sender = self.add(len(self.cores).to_bytes(16, "little"))
        sender.send(Destination(RECEIVER), data, self.now, done=self.results.append,
                    timeout=timeout)
        return sender

    def step(self, seconds: float = STEP) -> None:
        self.now += seconds
        for core in [core for core in self.cores.values() if core not in self.silent]:
            core.due(self.now)
            for datagram in core.outbox:
                if (to := self.cores[Frame.decode(datagram).destination]) not in self.silent:
                    to.datagram(datagram, self.now)
            core.outbox.clear()

    def run(self, until: Callable[[], object], seconds: float) -> None:
        end = self.now + seconds
        while not until():
            assert self.now < end, f"not within {seconds} s"
            self.step()


@pytest.fixture(name="world")
def world_with_little_room(monkeypatch: pytest.MonkeyPatch) -> World:
    monkeypatch.setattr(transfer, "OPEN_BYTES_MAX", ROOM)
    return World()


def test_long_messages_that_exceed_the_room_together_all_arrive(world: World) -> None:
    for number in range(20):
        world.send(bytes((number,)) * (ROOM // 4))
    world.run(lambda: len(world.results) == 20, 20)
    assert world.results == [None] * 20
    assert sorted(each.data for each in world.arrived) == \
        [bytes((number,)) * (ROOM // 4) for number in range(20)]


def test_a_silent_sender_loses_its_room_and_can_still_finish(world: World) -> None:
    data = bytes(range(256)) * (ROOM * 3 // 1024)
    first = world.send(data)
    world.step()
    assert world.receiver.arrivals.transfers and not world.results
    world.silent.add(first)
    world.send(bytes(len(data)))
    world.run(lambda: world.results, 5)
    world.silent.clear()
    world.run(lambda: len(world.results) == 2, 5)
    assert [each.data for each in world.arrived] == [bytes(len(data)), data]


def test_shorter_messages_do_not_starve_a_long_one(world: World) -> None:
    def longest_arrived() -> bool:
        if len(world.cores) - len(world.results) < 6:
            for _ in range(2):
                world.send(bytes(ROOM // 5))
            world.step()
        return any(len(each.data) > ROOM // 2 for each in world.arrived)

    longest_arrived()
    world.send(bytes(ROOM * 9 // 10))
    world.run(longest_arrived, 3)


def test_a_message_costs_the_same_after_many_others() -> None:
    core = Core(RECEIVER, 1_472, 1, lambda *_: None, lambda _: None, lambda _: None, lambda *_: 0)
    numbers = itertools.count()
    costs = []
    for _ in range(13):
        start = time.thread_time()
        for number in itertools.islice(numbers, 10_000):
            core.datagram(Frame(RECEIVER, bytes(16), flags=ACKNOWLEDGE | EXTENDED,
                                message=number).encode(), 0.0)
            core.due(0.0)
            core.outbox.clear()
        costs.append(time.thread_time() - start)
    assert sorted(costs[7:])[3] < 2 * sorted(costs[:6])[3], costs


def error_classes() -> list[type[posthaste.PosthasteError]]:
    return [each for each in vars(posthaste).values()
            if isinstance(each, type) and issubclass(each, posthaste.PosthasteError)]


@pytest.mark.parametrize("kind", error_classes())
def test_errors_can_be_pickled(kind: type[posthaste.PosthasteError]) -> None:
    error = kind(3, "detail") if issubclass(kind, posthaste.Refused) else kind("text")
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), vars(copy)) == (kind, str(error), vars(error))
