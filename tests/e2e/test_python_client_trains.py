# SPDX-License-Identifier: BSD-3-Clause
"""How the Python package uses the kernel: trains (UDP GSO and GRO), buffers, and who reads."""
import pytest

from lab.hosts import TwoHosts
from lab.laboratory import Laboratory
from python_programs import Program, Provider

ECHO = "def handle(message): return message.data"
ASKING = """
import errno, random, socket
data = random.Random(1).randbytes(300_000)
def ask_until(agent, done):
    until = time.monotonic() + PATIENCE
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


@pytest.mark.parametrize("buffer", ["", pytest.param("212992", marks=pytest.mark.slow)])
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


@pytest.mark.slow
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
            say(*(agent.receive(PATIENCE).data for _ in train), agent.line.malformed,
                agent.line.socket.getsockopt(socket.IPPROTO_UDP, 104))
        """).lines() == ["b'aaa' b'bbb' b'c' 0 1"]


@pytest.mark.slow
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


@pytest.mark.timed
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
