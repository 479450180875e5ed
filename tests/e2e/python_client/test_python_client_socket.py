# SPDX-License-Identifier: BSD-3-Clause
"""The socket of a Python agent: its routers, a full buffer, fork, and the cost of idle agents."""
import pytest

from lab import clock
from lab.router import preloadable
from testkit.hosts import TwoHosts
from testkit.python_programs import Program, Provider


def test_an_agent_fails_in_a_child_and_works_on_in_the_parent(hosts: TwoHosts) -> None:
    Provider(hosts, "def handle(message): return b'done'")
    assert Program(hosts, "a", """
        with posthaste.blocking.Agent(ROUTER) as agent, posthaste.blocking.Agent(ROUTER) as other:
            other.send(agent.id, b"for the parent", acknowledge=True)
            if os.fork() == 0:
                say(outcome(agent.send, other.id, b"x", acknowledge=True, timeout=1),
                    outcome(agent.request, "job", timeout=1), outcome(agent.receive, 0),
                    outcome(agent.open))
                with posthaste.blocking.Agent(ROUTER) as own:
                    say(own.request("job").data)
                sys.exit()  # closes both
            say(os.wait()[1], agent.receive(0).data, agent.request("job").data)
        """).lines() == ["Closed Closed Closed Closed", "b'done'", "0 b'for the parent' b'done'"]


@pytest.mark.slow
def test_a_child_that_closes_an_asyncio_agent_does_not_harm_the_parent(hosts: TwoHosts) -> None:
    Provider(hosts, "def handle(message): return b'done'")
    assert Program(hosts, "a", """
        import multiprocessing, selectors
        async def child(agent):
            try:
                await agent.request("job", timeout=1)
            except posthaste.Closed as error:
                say("fork" in str(error))
            await agent.close()
        async def main():
            async with posthaste.Agent(ROUTER) as agent:
                process = multiprocessing.get_context("fork").Process(
                    target=lambda: asyncio.run(child(agent)))
                process.start()
                process.join()
                with open(f"/proc/self/fdinfo/{selector.fileno()}") as polled:
                    say(f" {agent._connection.descriptor} events" in polled.read())
                say(process.exitcode, (await agent.request("job")).data)
        selector = selectors.EpollSelector()
        asyncio.SelectorEventLoop(selector).run_until_complete(main())
        """).lines() == ["True", "True", "0 b'done'"]


@pytest.mark.slow
def test_a_program_forks_while_another_thread_looks_up_a_router(hosts: TwoHosts) -> None:
    assert Program(hosts, "a", """
        def open_agents():
            for _ in range(1000):
                outcome(posthaste.blocking.Agent("localhost").open, 0)
        opener = threading.Thread(target=open_agents)
        opener.start()
        while opener.is_alive():
            if os.fork() == 0:
                os._exit(0)
            os.wait()
        say("no deadlock")
        """).lines() == ["no deadlock"]


NAME_SERVER = """
import ctypes
addresses, asked, answering = [], threading.Event(), threading.Event()
answering.set()
@ctypes.CFUNCTYPE(None, ctypes.c_void_p)
def name_server(line):
    asked.set()
    answering.wait(PATIENCE)
    text = " ".join(addresses).encode()
    ctypes.memmove(line, text, len(text))
ctypes.c_void_p.in_dll(ctypes.CDLL(None), "name_server").value = ctypes.cast(
    name_server, ctypes.c_void_p).value
"""


@pytest.fixture(name="names")
def name_server_in_the_program(hosts, build, monkeypatch):
    library = build / "tests/e2e/c_client/libname-server.so"
    monkeypatch.setenv("LD_PRELOAD", str(preloadable(library, hosts.lab.folder)))


@pytest.mark.slow
@pytest.mark.usefixtures("names")
def test_all_addresses_of_a_name_are_tried(hosts: TwoHosts) -> None:
    Provider(hosts, "def handle(message): return message.data")
    assert Program(hosts, "a", NAME_SERVER + """
addresses += "::1", "127.0.0.1", ROUTER
with posthaste.blocking.Agent("box.test") as agent:
    say(len(agent.request("job", bytes(5000)).data))
""").lines() == ["5000"]


@pytest.mark.timed
@pytest.mark.usefixtures("names")
def test_a_name_is_looked_up_again_while_heartbeats_go_on(hosts: TwoHosts) -> None:
    program = Program(hosts, "a", NAME_SERVER + """
addresses.append(ROUTER)
with posthaste.blocking.Agent("box.test", on_state=lambda state, _: say(state)) as agent:
    asked.clear()
    answering.clear()
    say("silent name server")
    say(asked.wait(20))
    input()
    addresses[:] = ["10.61.1.1"]
    answering.set()
    input()
""")
    host = hosts.hosts["a"]
    cut = "route", "add", "blackhole", "10.61.0.1/32"
    assert [program.line(), program.line()] == ["registered", "silent name server"]
    host.ip(*cut)
    assert [program.line(), program.line()] == ["lost", "True"]
    host.ip("route", "del", *cut[2:])
    assert program.line() == "registered"
    program.go_on()
    # The name moves to another address, behind which is the same router.
    host.run("nft", "table ip lab { chain out { type nat hook output priority -100; "
             "ip daddr 10.61.1.1 dnat to 10.61.0.1; }; chain cut { type filter hook output "
             "priority -300; ip daddr 10.61.0.1 drop; }; }")
    host.ip("route", "add", "10.61.1.1/32", "dev", "eth0")
    assert [program.line(), program.line()] == ["lost", "registered"]


@pytest.mark.usefixtures("names")
def test_open_ends_by_its_timeout_if_the_name_server_is_silent(hosts: TwoHosts, check_time) -> None:
    outcomes, elapsed = Program(hosts, "a", NAME_SERVER + """
answering.clear()
start = time.monotonic()
say(outcome(posthaste.blocking.Agent("box.test").open, 0.1),
    outcome(asyncio.run, posthaste.Agent("box.test").open(0.1)))
say(time.monotonic() - start)
""").lines()
    assert outcomes == "NoAnswer NoAnswer"
    check_time(float(elapsed), 10, "two timeouts of 0.1 s")


@pytest.mark.usefixtures("names")
def test_open_raises_the_error_of_the_name_server(hosts: TwoHosts) -> None:
    assert Program(hosts, "a", NAME_SERVER + """
import socket
for opening in (lambda: posthaste.blocking.Agent("box.test").open(2),
                lambda: asyncio.run(posthaste.Agent("box.test").open(2))):
    try:
        opening()
    except socket.gaierror as error:
        say(error.errno == socket.EAI_NONAME)
""").lines() == ["True", "True"]


def test_datagrams_are_taken_from_routers_only(hosts: TwoHosts) -> None:
    assert Program(hosts, "a", """
        import socket
        with posthaste.blocking.Agent(ROUTER) as agent, posthaste.blocking.Agent(ROUTER) as other:
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as stray:
                stray.sendto(frame(agent.id, other.id, b"direct"),
                             ("127.0.0.1", socket_of(agent).getsockname()[1]))
            other.send(agent.id, b"routed", acknowledge=True)
            say(agent.receive(PATIENCE).data, agent.receive(0))
        """).lines() == ["b'routed' None"]


SMALL_SOCKET = """
import resource, socket
resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))
files = [open(os.devnull) for _ in range(1100)]
with posthaste.blocking.Agent(ROUTER) as agent, posthaste.blocking.Agent(ROUTER) as other:
    socket_of(agent).setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 16_384)
"""


@pytest.mark.timed
def test_a_full_socket_loses_nothing_in_a_program_with_many_files(hosts: TwoHosts) -> None:
    with hosts.hosts["a"].throttled("eth0", "10mbit", "8k"):
        assert Program(hosts, "a", SMALL_SOCKET + """
    for number in range(200):
        agent.send(other.id, b"%1400d" % number)
    agent.close()
    say([int(other.receive(20).data) for _ in range(200)] == [*range(200)])
""").lines() == ["True"]


@pytest.mark.slow
def test_calls_end_by_their_timeouts_while_the_socket_is_full(hosts: TwoHosts, check_time) -> None:
    program = Program(hosts, "a", SMALL_SOCKET + """
    say("open")
    input()
    while not (error := outcome(agent.send, other.id, bytes(1400), timeout=0.2)):
        pass
    say(error, outcome(agent.request, other.id, timeout=0.2))
    input()
""")
    assert program.line() == "open"
    with hosts.hosts["a"].throttled("eth0", "1kbit"):
        program.go_on()
        begun = clock.now()
        assert program.line() == "NoAnswer NoAnswer"
        check_time(clock.now() - begun, 30, "filling the socket, and two timeouts of 0.2 s")


@pytest.mark.slow
def test_many_agents_share_threads_and_all_are_served(hosts: TwoHosts) -> None:
    assert Program(hosts, "a", """
        agents = [posthaste.blocking.Agent(ROUTER) for _ in range(20)]
        for agent in agents:
            agent.open()
        say(len(os.listdir("/proc/self/task")) == 3 and len(os.listdir("/proc/self/fd")) < 30)
        for sent in [agents[0].post(agent.id, b"x") for agent in agents[1:]]:
            sent.result()
        for agent in agents:
            agent.close()
        for thread in threading.enumerate()[1:]:
            thread.join(PATIENCE)
        say(threading.active_count())
        """).lines() == ["True", "1"]


@pytest.mark.slow
def test_a_hundred_senders_of_a_mebibyte_are_all_answered(hosts: TwoHosts) -> None:
    Provider(hosts, "def handle(message): return b'%d' % len(message.data)")
    assert Program(hosts, "a", """
        async def main():
            agents = [posthaste.Agent(ROUTER) for _ in range(100)]
            for agent in agents:
                await agent.open()
            data = bytes(MIB)
            answers = await asyncio.gather(*(each.request("job", data, timeout=50)
                                             for each in agents))
            say(sum(int(answer.data) == MIB for answer in answers))
        asyncio.run(main())
        """).lines() == ["100"]
