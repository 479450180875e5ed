# SPDX-License-Identifier: BSD-3-Clause
"""A refused change leaves the previous offers and their handlers in place."""
import signal

import pytest

from lab.laboratory import Laboratory
from testkit.gate_ends import GateHost
from testkit.hosts import TwoHosts
from testkit.python_programs import BOTH_AGENTS, with_agent


@BOTH_AGENTS
@pytest.mark.parametrize("text", ["job", "job@50*7"])
def test_a_refusal_keeps_the_working_offer(hosts: TwoHosts, blocking: bool, text: str) -> None:
    assert with_agent(hosts, blocking, f"""
        for name in "job", "left":
            agent.serve(name, lambda _: b"old")
        await agent.flush()
        import signal
        os.kill(int(sys.argv[2]), signal.SIGSTOP)  # so that one refusal covers all changes
        try:
            agent._withdraw("left", lambda _: None)
            for name in "{text}", "{text}", "left", *(f"name{{n}}" for n in range(64)):
                agent.serve(name, lambda _: b"new")
        finally:
            os.kill(int(sys.argv[2]), signal.SIGCONT)
        try:
            await agent.flush()
        except posthaste.Refused:
            say("refused")
        agent.serve("later", print)
        await agent.flush()
        if {blocking}:
            import threading
            threading.Thread(target=lambda: agent._handle(agent.receive()), daemon=True).start()
        caller = type(agent)(ROUTER)
        await caller.open()
        say((await caller.request("job")).data.decode(), *agent._offers.offered)
        say(*[each.weight for each in await caller.providers("job")])
        import time
        until = time.monotonic() + 10  # a router publishes a withdrawal up to publish_ms later
        while (left := await caller.providers("left")) and time.monotonic() < until:
            pass
        say(len(left))
        await caller.close()
        """, hosts.router.process.pid) == ["refused", "old job later", "100", "0"]


PROVIDER = """
import signal, threading
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
def new(**options):
    return posthaste.blocking.Agent("127.0.0.1", secret_file=sys.argv[1], **options)
with new(on_state=lambda state, _: say(state)) as agent:
    agent.serve("job", lambda _: b"old")
    agent.flush()
    say("serving")
    signal.sigwait([signal.SIGUSR1])
    agent.serve("job@50*7", lambda _: b"new")
    agent.serve("later", print)
    try:
        agent.flush(timeout=0.2)
    except posthaste.NoAnswer:
        say("changes wait")
    signal.sigwait([signal.SIGUSR1])
    agent.flush()
    threading.Thread(target=lambda: agent._handle(agent.receive()), daemon=True).start()
    with new() as caller:
        say("reply", caller.request("job").data.decode(), len(caller.providers("later")))
"""


def test_changes_wait_while_the_router_lacks_the_secret(lab: Laboratory) -> None:
    own, routers = lab.folder / "own", lab.folder / "routers"
    for file in own, routers:
        file.touch(0o600)
        file.write_text("s" * 40)
    host = GateHost(lab, [("tenant blue", {"secret_file": routers})], identity="token")
    provider = host.start_python(PROVIDER, own)
    provider.await_line("^serving")
    for letter, line in ("x", "^changes wait"), ("s", "^reply new 1"):
        routers.write_text(letter * 40)
        host.router.command("reload")
        provider.process.send_signal(signal.SIGUSR1)
        provider.await_line(line)
