# SPDX-License-Identifier: BSD-3-Clause
"""The client libraries through a real router, as users have them: in programs of their own."""
import contextlib
import json
import os
import shutil
import socket
import struct
import subprocess
import sys

import pytest

import suite
from fields import PARTIAL, partial_details, read_states
from frames import Frame, read_records
from harness import ACK_FLAGS, ECHO
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from stage import Stage
from testkit.agents.driver import Agent
from testkit.hosts import CLIENT
from testkit.page import code_blocks

EXAMPLES = CLIENT / "examples"


def example(name, hosts, folder):
    """The command that runs an example."""
    if name.endswith(".py"):
        return [sys.executable, EXAMPLES / name]
    if name.endswith(".rs"):
        subprocess.run(["rustc", "-A", "warnings", "-L", hosts.library, "-o", folder / "hello",
                        EXAMPLES / name], check=True)
        return [folder / "hello"]
    if name.endswith(".go"):
        packages = hosts.library.parents[2] / "meson-uninstalled"
        subprocess.run(["go", "build", "-o", folder / "hello", EXAMPLES / name], check=True,
                       env={**os.environ, "PKG_CONFIG_PATH": str(packages),
                            "GOCACHE": str(folder / "cache"), "GOFLAGS": "-mod=mod"})
        return [folder / "hello"]
    return [hosts.library.parent / "examples" / f"example-{name.replace('.', '-')}"]


def needing(name: str, compiler: str):
    """An example whose compiler tools/bootstrap does not install."""
    return pytest.param(name, marks=[pytest.mark.slow, pytest.mark.skipif(
        not shutil.which(compiler), reason=f"{compiler} is not installed")])


def test_hello_takes_fifteen_lines_in_each_language():
    for suffix in ("py", "c", "cpp", "rs", "go"):
        lines = (EXAMPLES / f"hello.{suffix}").read_text().splitlines()
        assert len(lines) <= 16, f"hello.{suffix}: 15 and the licence"


@pytest.mark.parametrize("name", [
    "hello.py", "hello.c", pytest.param("hello.cpp", marks=pytest.mark.slow),
    needing("hello.rs", "rustc"), needing("hello.go", "go")])
def test_hello_gets_its_answer(hosts, tmp_path, name):
    hosts.start("b", sys.executable, EXAMPLES / "greeter.py", "ROUTER")
    hosts.await_capability("greet/hello")
    assert hosts.run("a", *example(name, hosts, tmp_path), "ROUTER") == "hello Ada\n"


@pytest.fixture(name="adapter", params=["python", "c"])
def command_of_the_adapter(build, request):
    if request.param == "python":
        return [sys.executable, str(CLIENT / "conformance/adapter.py")]
    return [str(build / "tools/client/conformance/client-adapter")]


@pytest.mark.parametrize("scenario", ["garbage_is_ignored", "batch_is_unpacked",
                                      "fragments_are_reassembled_in_any_order"])
def test_clients_pass_the_scenarios_that_judge_no_time(adapter, scenario, monkeypatch):
    monkeypatch.setattr("stage.PATIENCE", HANG_SECONDS)
    assert [*suite.run(adapter, only=scenario).values()] == [""]


def test_the_suite_asks_again_for_a_report_that_its_full_socket_dropped(build, monkeypatch):
    monkeypatch.setattr("stage.PATIENCE", HANG_SECONDS)
    stage = Stage([str(build / "tools/client/conformance/client-adapter")], {}, 1)
    with contextlib.closing(stage.bench):
        stage.start()
        router, say = stage.bench.sockets[0], stage.say
        router.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)

        def say_into_a_full_buffer(*arguments, **fields):
            wait_until(lambda: say(*arguments, **fields) and stage.dropped(), what="an overflow")
            before = stage.dropped()
            probe = say(*arguments, **fields)
            wait_until(lambda: stage.dropped() > before, what="the loss of the report")
            return probe

        stage.say = say_into_a_full_buffer
        stage.catch_up()


@pytest.mark.timed
@pytest.mark.smoke
def test_clients_keep_to_the_protocol(adapter):
    results = suite.run(adapter)
    assert not {name: reason for name, reason in results.items() if reason}


def test_the_examples_of_the_page_are_frames():
    blocks = code_blocks(CLIENT.parents[1] / "routing/agent-protocol.md", "frames")
    plain, fragment, packed, report, ordered, taken = (
        Frame.decode(bytes.fromhex(block)) for block in blocks)
    assert (ordered.flags, ordered.tlvs) == (0x1141, ((7, struct.pack("!III", 7, 5, 4)),))
    assert taken.data == struct.pack("!QQBBHHII", *ordered.ids, 1, 1, 50, 8, 7, 6)
    assert (plain.ids, plain.data) == ((1, 2), b"hello")
    assert (fragment.destination, fragment.tlvs) == (ECHO, ((2, b"\0\1\0\2"),))
    assert read_records(packed) == [b"hi", b"you"]
    assert [each[:4] for each in read_states(report)] == \
        [(fragment.ids, PARTIAL, 0, partial_details(2, {1}))]
    assert report.flags == taken.flags == ACK_FLAGS


BUSY = """
import posthaste, sys, time
states = []
with posthaste.blocking.Agent(sys.argv[1], lease=1, on_state=lambda s, e: states.append(s)):
    print("ready", flush=True)
    until = time.monotonic() + 3
    while time.monotonic() < until:
        sum(range(1000))
    print(states, flush=True)
"""


@pytest.mark.timed
def test_an_agent_stays_registered_while_its_program_computes(hosts):
    assert hosts.script("a", BUSY).communicate(timeout=20)[0] == "['registered']\n"
    assert hosts.router.agents() == {}


STATES = """
import asyncio, posthaste, sys
async def main():
    said = lambda state, error: print(state, flush=True)
    async with posthaste.Agent(sys.argv[1], lease=30, on_state=said) as agent:
        await asyncio.Event().wait()
asyncio.run(main())
"""


@pytest.mark.timed
@pytest.mark.smoke
def test_an_agent_is_back_two_seconds_after_its_router(hosts):
    agent = hosts.start("a", sys.executable, "-c", STATES, "ROUTER")
    assert agent.stdout.readline() == "registered\n"
    hosts.router.kill()
    hosts.router.start()
    wait_until(hosts.router.agents, 2.0, "the agent is registered again")


@pytest.mark.timed
def test_agents_follow_a_new_address_of_their_host(hosts):
    agent = hosts.start("a", sys.executable, "-c", STATES, "ROUTER")
    assert agent.stdout.readline() == "registered\n"
    hosts.start("a", *example("greeter.c", hosts, None), "ROUTER")
    hosts.await_capability("greet/hello")
    hosts.hosts["a"].run("ip", "address", "flush", "dev", "eth0")
    hosts.hosts["a"].address("eth0", "10.61.0.7/24")

    def moved():
        rows = hosts.router.command("show", "agents")["agents"]
        return [row["address"] for row in rows] == ["10.61.0.7", "10.61.0.7"]
    wait_until(moved, 10.0, "both agents are registered at the new address")


@pytest.mark.slow
def test_a_mebibyte_arrives_over_a_path_that_loses_frames(hosts):
    for host in hosts.hosts.values():
        host.run("nft", "table ip lab { chain in { type filter hook input priority 0; "
                 "numgen random mod 100 == 0 drop; }; }")
    Agent(hosts, "b", "python", offer="echo").registered()
    hosts.await_capability("echo")
    text = "0123456789abcdef" * 65_536
    assert hosts.run("a", sys.executable, "-m", "posthaste", "--router", "ROUTER", "--timeout", 30,
                     "request", "echo", text=text) == text


WORKER = """
import posthaste, sys, time
with posthaste.blocking.Agent(sys.argv[1]) as agent:
    print("ready", flush=True)
    print(agent.id, flush=True)
    jobs = [agent.receive(20)]
    until = time.monotonic() + 1
    while time.monotonic() < until:  # busy with the first job
        sum(range(1000))
    jobs += [agent.receive(20) for _ in range(999)]
    print(len({job.data for job in jobs}), agent.receive(0.3), flush=True)
"""
BOSS = """
import posthaste, sys
with posthaste.blocking.Agent(sys.argv[1]) as agent:
    print("ready", flush=True)
    for future in [agent.post(sys.argv[2], b"%1400d" % job) for job in range(1000)]:
        future.result()
"""


@pytest.mark.slow
def test_no_job_is_lost_or_doubled_at_a_busy_worker(hosts):
    worker = hosts.script("b", WORKER)
    boss = hosts.script("a", BOSS, worker.stdout.readline().strip())
    assert boss.wait(30) == 0
    assert worker.communicate(timeout=30)[0] == "1000 None\n"


def test_the_command_serves_asks_sends_and_listens(hosts):
    command = [sys.executable, "-m", "posthaste", "--router", "ROUTER"]
    server = hosts.start("b", *command, "serve", "text/upper", "--", "tr", "a-z", "A-Z")
    assert "registered" in json.loads(server.stdout.readline())
    hosts.await_capability("text/upper")
    assert hosts.run("a", *command, "request", "text/upper", text="hello") == "HELLO"
    listener = hosts.start("b", *command, "listen", "--count", 1)
    agent = json.loads(listener.stdout.readline())["registered"]
    hosts.run("a", *command, "send", agent, "a word")
    assert json.loads(listener.stdout.readline())["data"] == "a word"
    assert listener.wait(HANG_SECONDS) == 0
    server.terminate()
    assert server.wait(HANG_SECONDS) == 0
    assert hosts.router.agents() == {}


MANY_FILES = """
import os, posthaste_client, resource, sys
resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))
files = [open(os.devnull) for _ in range(1100)]
with posthaste_client.Agent(router=sys.argv[1]) as agent:
    print(agent.register() > 0)
"""


@pytest.mark.slow
def test_the_single_file_client_works_beside_many_open_files(hosts):
    assert hosts.run("a", sys.executable, "-c", MANY_FILES, "ROUTER") == "True\n"


@pytest.mark.slow
def test_pip_installs_the_package_without_a_registry(tmp_path):
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-index", "--target",
                    tmp_path, CLIENT], check=True)
    shown = subprocess.run([tmp_path / "bin/posthaste-agent", "--help"], capture_output=True,
                           text=True, check=True, env={**os.environ, "PYTHONPATH": str(tmp_path)})
    assert "serve" in shown.stdout
    for name in ("posthaste", "posthaste_client"):
        assert list(tmp_path.glob(f"{name}*")), name
