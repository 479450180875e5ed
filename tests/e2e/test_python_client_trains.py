# SPDX-License-Identifier: BSD-3-Clause
"""How the Python package uses the kernel: trains (UDP GSO and GRO), buffers, and who reads."""
import random

import pytest

from lab.hosts import TwoHosts
from lab.laboratory import Laboratory
from python_programs import Program, Provider
from posthaste.congestion import RoundTrip, Window
from posthaste.frame import EXTENDED, PROBE, Frame
from posthaste.trains import form_trains
from test_python_client_core import World

ECHO = "def handle(message): return message.data"
ASKING = """
import errno, random, socket
data = random.randbytes(300_000)
def ask_until(agent, done):
    until = time.monotonic() + 25
    while True:
        assert agent.request("job", data).data == data
        if done() or time.monotonic() > until:
            return bool(done())
def sent():
    with open("/proc/net/snmp") as counters:
        names, values = (line.split() for line in counters if line.startswith("Udp:"))
    return int(values[names.index("OutDatagrams")])
"""


@pytest.fixture(name="hosts")
def hosts_of_a_router(lab, build):
    return TwoHosts(lab, build)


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
    twin.receiver.arrivals.reporter.incarnation = world.receiver.arrivals.reporter.incarnation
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


def test_a_loss_shrinks_the_window_while_the_least_round_trip_is_forgotten():
    trip, window = RoundTrip(), Window()
    trip.queued, trip.recent = True, 0.01
    window.lost(0, 1, trip)
    assert window.size == pytest.approx(0.7 * 32)


@pytest.mark.parametrize("buffer", ["", "212992"])
def test_long_messages_leave_in_trains(hosts, monkeypatch, buffer):
    monkeypatch.setenv("POSTHASTE_SOCKET_BUFFER", buffer)
    Provider(hosts, ECHO)
    said = Program(hosts, "a", ASKING + """
counts = [0]
def few_calls():
    counts.append(sent())
    return counts[-1] - counts[-2] < 150  # the message alone has over 200 fragments
with posthaste.blocking.Agent(ROUTER) as agent:
    say(ask_until(agent, few_calls))
    say(agent.line.socket.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF))
""").lines()
    assert said[0] == "True" and (not buffer or int(said[1]) <= 2 * int(buffer))


def test_a_train_that_comes_whole_is_cut(hosts):
    assert Program(hosts, "a", """
        import socket, struct
        from posthaste.frame import Frame
        router = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        router.bind(("127.0.0.1", 0))
        with posthaste.blocking.Agent(ROUTER) as agent:
            agent.line.addresses.append(router.getsockname())
            train = [Frame(agent.id.bytes, bytes(15) + b"s", data, message=len(data) + data[0])
                     .encode() for data in (b"aaa", b"bbb", b"c")]
            router.sendmsg(train, [(socket.IPPROTO_UDP, 103, struct.pack("H", len(train[0])))], 0,
                           ("127.0.0.1", agent.line.socket.getsockname()[1]))
            say(*(agent.receive(20).data for _ in train), agent.line.malformed,
                agent.line.socket.getsockopt(socket.IPPROTO_UDP, 104))
        """).lines() == ["b'aaa' b'bbb' b'c' 0 1"]


def test_a_kernel_without_trains_gets_single_datagrams(hosts):
    Provider(hosts, ECHO)
    assert Program(hosts, "a", ASKING + """
class OldKernel(socket.socket):
    refused = 0
    def sendmsg(self, *_):
        OldKernel.refused += 1
        raise OSError(errno.EINVAL, "no GSO")
    def setsockopt(self, level, *rest):
        if level == socket.IPPROTO_UDP:
            raise OSError(errno.ENOPROTOOPT, "no GRO")
        super().setsockopt(level, *rest)
socket.socket = OldKernel
with posthaste.blocking.Agent(ROUTER) as agent:
    say(ask_until(agent, lambda: OldKernel.refused >= 2), agent.line.trains.passing)
""").lines() == ["True False"]


def test_a_router_that_drops_trains_gets_single_datagrams(build, earlier_build):
    with Laboratory(earlier_build) as lab:
        hosts = TwoHosts(lab, build)
        Provider(hosts, ECHO)
        assert Program(hosts, "a", ASKING + """
with posthaste.blocking.Agent(ROUTER) as agent:
    say(ask_until(agent, lambda: agent.line.trains.pause), agent.line.trains.passing)
""").lines() == ["True False"]


def test_a_thread_that_waits_reads_the_socket_itself(hosts):
    Provider(hosts, ECHO)
    assert Program(hosts, "a", """
        import collections, socket
        readers = collections.Counter()
        class Noting(socket.socket):
            def recvmsg(self, *arguments):
                result = super().recvmsg(*arguments)
                readers[threading.current_thread() is threading.main_thread()] += 1
                return result
        socket.socket = Noting
        async def main():
            async with posthaste.Agent(ROUTER) as agent:
                for _ in range(300):
                    await agent.request("job")
        asyncio.run(main())
        say(readers[True] > readers[False])
        readers.clear()
        with posthaste.blocking.Agent(ROUTER) as agent:
            for _ in range(300):
                agent.request("job")
        say(readers[True] > readers[False])
        """).lines() == ["True", "True"]
