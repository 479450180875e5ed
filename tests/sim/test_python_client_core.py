# SPDX-License-Identifier: BSD-3-Clause
"""The Python client's protocol without sockets, in virtual time, and its errors."""
import itertools
import pickle
import random
import time
from collections.abc import Callable

import pytest

import lab.laboratory  # noqa: F401  (it puts the package on the search path)
import posthaste
from posthaste import receiving, transfer
from posthaste.core import Core, Destination
from posthaste.frame import ACKNOWLEDGE, EXTENDED, PROBE, Frame
from posthaste.trains import form_trains

RECEIVER = bytes(15) + b"r"
STEP = 0.01
ROOM = 2**20


class World:
    """Agents that exchange their datagrams in steps. The first one is the receiver."""

    def __init__(self) -> None:
        self.now = 1.0
        self.numbers = random.Random(1)
        self.cores: dict[bytes, Core] = {}
        self.silent: set[Core] = set()  # stand still, and lose what is sent to them
        self.arrived: list[receiving.Arrival] = []
        self.results: list[posthaste.PosthasteError | None] = []
        self.receiver = self.add(RECEIVER)

    def add(self, agent: bytes) -> Core:
        self.cores[agent] = Core(agent, 1_472, 1, lambda *_: None, lambda _: None,
                                 self.arrived.append, lambda *_: 0,
                                 lambda: self.numbers.getrandbits(64))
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


@pytest.mark.timed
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


def test_a_train_has_one_length_and_its_limits():
    def lengths(*sizes, flags=EXTENDED):
        frames = [Frame(bytes(16), bytes(16), bytes(size - 64), flags=flags).encode()
                  for size in sizes]
        trains = form_trains(frames)
        assert [frame for train in trains for frame in train] == frames
        return [len(train) for train in trains]
    assert lengths(100, 100, 90, 90, 100) == [3, 1, 1]
    assert lengths(*[100] * 65) == [64, 1]
    assert lengths(*[1_472] * 45) == [44, 1]
    assert lengths(100, 100, flags=EXTENDED | PROBE) == [1, 1]


@pytest.mark.parametrize("seed", range(5))
def test_a_batch_of_datagrams_has_the_effect_of_each_alone(seed):
    chance = random.Random(seed)
    world, twin = World(), World()
    data = [chance.randbytes(200_000), chance.randbytes(90_000)]
    senders = [world.send(each) for each in data]
    while len(world.results) < len(data):
        assert world.now < 30
        world.now += 0.002
        batch = []
        for sender in senders:
            sender.due(world.now)
            for datagram in sender.outbox:
                batch += chance.choices(([datagram], [], [datagram] * 2, [datagram[:-1]]),
                                        (96, 2, 1, 1))[0]
            sender.outbox.clear()
        assert world.receiver.datagrams(batch, world.now) == \
            sum(twin.receiver.datagrams([each], world.now) for each in batch)
        for each in (world, twin):
            each.receiver.due(world.now)
        assert world.receiver.outbox == twin.receiver.outbox
        for report in world.receiver.outbox:
            world.cores[Frame.decode(report).destination].datagram(report, world.now)
        for each in (world, twin):
            each.receiver.outbox.clear()
    assert world.results == [None, None]
    assert sorted(arrival.data for arrival in world.arrived) == sorted(data)


def test_a_burst_fits_a_socket_and_is_shorter_after_a_loss():
    world = World()
    sender = world.send(bytes(5_000_000))
    sender.deliveries.transmitter.bursts.frames = 200

    def burst(lost=None):
        """The frames of one round trip."""
        world.now += 0.000_1
        sender.due(world.now)
        frames, sender.outbox[:] = sender.outbox.copy(), []
        world.receiver.datagrams([each for at, each in enumerate(frames) if at != lost], world.now)
        world.receiver.due(world.now)
        sender.datagrams(world.receiver.outbox, world.now)
        world.receiver.outbox.clear()
        return len(frames)
    assert max(burst() for _ in range(8)) == 200
    burst(lost=5)
    assert max(burst() for _ in range(5)) == 100


def error_classes() -> list[type[posthaste.PosthasteError]]:
    return [each for each in vars(posthaste).values()
            if isinstance(each, type) and issubclass(each, posthaste.PosthasteError)]


@pytest.mark.parametrize("kind", error_classes())
def test_errors_can_be_pickled(kind: type[posthaste.PosthasteError]) -> None:
    error = kind(3, "detail") if issubclass(kind, posthaste.Refused) else kind("text")
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), vars(copy)) == (kind, str(error), vars(error))
