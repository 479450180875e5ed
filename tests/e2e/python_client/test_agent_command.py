# SPDX-License-Identifier: BSD-3-Clause
"""posthaste-agent stops commands that nobody waits for. It and the other small programs escape
what others have written."""
import os
import pathlib
import pty
import signal
import subprocess
import sys
import tty

import pytest

from lab.laboratory import client
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.hosts import CLIENT
from testkit.python_programs import Program, Provider, with_agent

COMMAND = sys.executable, "-Bm", "posthaste", "--router", "ROUTER", "--timeout", HANG_SECONDS
STUBBORN = b"trap '' TERM; tail -f /dev/null >&2 & echo $! >&2; wait"  # tells the pid of its child
CALLER = f"""
    async def main():
        async with posthaste.Agent(ROUTER) as agent:
            call = asyncio.ensure_future(agent.request("job", {STUBBORN!r}, timeout=None))
            await asyncio.to_thread(input)
            call.cancel()
            await asyncio.to_thread(input)
    asyncio.run(main())
"""
HOSTILE = "ü\x1b[2J\x7f\x9b\u202e\u200f\r\n"
ESCAPED = r"ü\x1b[2J\x7f\x9b\u202e\u200f\r"


@pytest.fixture(name="server")
def server_of_one_shell_at_a_time(hosts):
    server = hosts.start("b", "env", "--default-signal=HUP", *COMMAND, "serve", "--parallel", 1,
                         "job", "--", "sh", stderr=subprocess.PIPE)
    hosts.await_capability("job")
    return server


def has_ended(pid):
    try:
        return ") Z " in pathlib.Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return True


@pytest.mark.parametrize("cause", ["cancel", "hangup",
                                   pytest.param("death", marks=pytest.mark.slow)])
def test_a_command_that_nobody_waits_for_ends_with_its_children(hosts, server, cause):
    caller = Program(hosts, "a", CALLER)
    child = int(server.stderr.readline())
    try:
        {"cancel": caller.go_on, "death": caller.process.kill,
         "hangup": lambda: server.send_signal(signal.SIGHUP)}[cause]()
        wait_until(lambda: has_ended(child), what="the end of the command's child")
    except TimeoutError:
        os.kill(child, signal.SIGKILL)
        raise


def test_no_command_starts_for_a_request_that_has_expired_in_the_queue(hosts, server):
    first = Program(hosts, "a", CALLER)
    server.stderr.readline()
    try:
        assert with_agent(hosts, True, """
            say(outcome(agent.request, "job", b"echo expired >&2", timeout=0.2))
            say(outcome(agent.request, agent.providers("job")[0].agent, timeout=PATIENCE))
        """) == ["NoAnswer", "Failed"]  # a request to the id waits for no command
    finally:
        first.go_on()
    hosts.run("a", *COMMAND, "request", "job", "echo fresh >&2")
    assert server.stderr.readline() == "fresh\n"


def test_a_command_is_ended_when_its_output_exceeds_an_answer(hosts, server):
    assert with_agent(hosts, True, """
        try:
            agent.request("job", b"head -c 11M /dev/zero; tail --pid $PPID -f /dev/null",
                          timeout=PATIENCE)
        except posthaste.Failed as error:
            say(error.code)
        say(len(agent.request("job", b"head -c 10M /dev/zero", timeout=PATIENCE).data) / MIB)
    """) == ["too-large", "10.0"]


def test_the_text_of_a_failure_is_one_escaped_line(hosts):
    Provider(hosts, f"def handle(message): message.fail({HOSTILE!a})")
    caller = hosts.start("a", *COMMAND, "request", "job", "", stderr=subprocess.PIPE)
    assert caller.communicate(timeout=HANG_SECONDS)[1] == f"posthaste-agent: {ESCAPED}\\n\n"


def test_an_answer_is_escaped_for_a_terminal_and_unchanged_in_a_pipe(hosts):
    answer = b"\xff" + HOSTILE.encode()
    Provider(hosts, f"def handle(message): return {answer!r}")
    request = *COMMAND, "request", "job", ""
    assert hosts.start("a", *request).stdout.buffer.read() == answer
    ours, theirs = pty.openpty()
    with open(ours, "rb") as screen, open(theirs, "wb") as terminal:
        tty.setraw(terminal)
        caller = hosts.start("a", "sh", "-c", '"$@" >&2', "sh", *request, stderr=terminal)
        assert caller.wait(HANG_SECONDS) == 0
        assert screen.readline() == f"\\xff{ESCAPED}\n".encode()


def test_the_examples_print_no_control_characters(hosts):
    hosts.start("b", *COMMAND, "serve", "greet/hello", "--", "printf", rf"\377{HOSTILE}")
    hosts.await_capability("greet/hello")
    for example in ([sys.executable, CLIENT / "examples/hello.py"],
                    [hosts.library.parent / "examples/example-hello-c"]):
        shown = hosts.run("a", *example, "ROUTER")
        assert "[2J" in shown and shown[:-1].isprintable()


def test_the_single_file_client_escapes_a_refusal(capsys):
    client.say_again(client.Refused(1, HOSTILE))
    assert ESCAPED in capsys.readouterr().err
