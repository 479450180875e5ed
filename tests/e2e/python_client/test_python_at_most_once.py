# SPDX-License-Identifier: BSD-3-Clause
"""With default options, a message is handled at most once, and its loss is reported."""
import json
import signal
import subprocess
import sys

import pytest

from lab.laboratory import client
from testkit.hosts import CLIENT
from testkit.page import code_blocks
from testkit.pausing import paused
from testkit.python_programs import BOTH_AGENTS, PATIENCE, Provider

from .one_host import OneHost

COMMAND = sys.executable, "-Bm", "posthaste", "--router", "ROUTER"
BASIC = sys.executable, "-B", CLIENT / "posthaste_client.py", "--router", "ROUTER"


@pytest.fixture(name="host")
def host_with_an_open_router(lab, build):
    return OneHost(lab, build)


def tills(host, after_first_charge):
    """Two providers with one ledger. Returns them, and a function that counts the charges."""
    (ledger := host.lab.folder / "ledger").touch()
    providers = [Provider(host, f"""
        def handle(message):
            with open("{ledger}", "a") as ledger:
                is_first = ledger.tell() == 0
                ledger.write("charged\\n")
            if is_first:
                {after_first_charge}
            return b"charged"
        """) for _ in range(2)]
    return providers, lambda: len(ledger.read_text().split())


CRASHES = {"before-ack": "os.kill(os.getpid(), signal.SIGKILL)",
           "after-ack": "agent._flush(); posthaste.blocking.Agent(ROUTER).open(); os._exit(1)"}
REQUESTS = {"request": 'await agent.request("job", timeout=PATIENCE)',
            "conversation": 'await agent.request("job", conversation="c", timeout=PATIENCE)',
            "headers": 'await agent.request("job", headers={"a": "b"}, timeout=PATIENCE)',
            "large": 'await agent.request("job", bytes(MIB), timeout=PATIENCE)',
            "never": 'await agent.request("job", repeat="never", timeout=PATIENCE)',
            "stream": '[part async for part in agent.stream("job", timeout=PATIENCE)]'}


@pytest.mark.sampled
@pytest.mark.parametrize("blocking", [False, True], ids=["asyncio", "blocking"])
@pytest.mark.parametrize("crash", CRASHES)
@pytest.mark.parametrize("call", REQUESTS)
def test_a_request_whose_provider_crashes_runs_once(host, call, crash, blocking):
    _, charges = tills(host, CRASHES[crash])
    assert host.program(f"""
        async with Agent(ROUTER) as agent:
            with raises(posthaste.Gone) as caught:
                {REQUESTS[call]}
            say(caught[0].delivered, "may or may not have run" in str(caught[0]))
        """, blocking).lines() == ["None True"]
    assert charges() == 1


@pytest.mark.sampled
@pytest.mark.parametrize("options", ['repeat="if-gone"', "repeats_max=1", 'repeat="if-silent"'])
def test_a_caller_may_ask_for_a_retry(host, options):
    _, charges = tills(host, CRASHES["before-ack"])
    assert host.program(f"""
        async with Agent(ROUTER) as agent:
            say((await agent.request("job", {options}, timeout=PATIENCE)).data)
        """).lines() == ["b'charged'"]
    assert charges() == 2


@pytest.mark.sampled
@pytest.mark.parametrize("words, status, runs", [((), 3, 1), (("--repeat", "if-gone"), 0, 2)])
def test_the_command_retries_only_when_asked(host, words, status, runs):
    _, charges = tills(host, CRASHES["before-ack"])
    command = host.start("a", *COMMAND, "--timeout", PATIENCE, "request", *words, "job", "x")
    assert (command.wait(PATIENCE), charges()) == (status, runs)


@pytest.mark.slow
@pytest.mark.parametrize("call", ['request("job", timeout=PATIENCE)',
                                  'send("job", b""); await agent.flush(PATIENCE)'])
def test_a_router_crash_runs_nothing_twice(host, call):
    """The provider that has the message stalls, so the restarted router knows only the other."""
    providers, charges = tills(
        host, f"os.kill({host.router.process.pid}, signal.SIGKILL); "
        "os.kill(os.getpid(), signal.SIGSTOP)")
    caller = host.program(f"""
        async with Agent(ROUTER) as agent:
            try:
                await agent.{call}
                say("acknowledged")
            except posthaste.PosthasteError as caught:
                error = caught.messages[0].error if hasattr(caught, "messages") else caught
                say(type(error).__name__, error.delivered)
        """)
    host.router.process.wait(PATIENCE)
    host.router.start()
    # The ACK of a one-way message may pass the router before the handler kills it.
    outcome, = caller.lines()
    assert outcome == "Incomplete None" or (outcome, call[:4]) == ("acknowledged", "send")
    for provider in providers:
        provider.process.send_signal(signal.SIGCONT)
    assert charges() == 1


@pytest.mark.sampled
@pytest.mark.parametrize("blocking", [False, True], ids=["asyncio", "blocking"])
@pytest.mark.parametrize("to", ['"job"', "identity"], ids=["name", "id"])
def test_send_loses_nothing_to_a_handler_that_falls_behind(host, to, blocking):
    count = 20_000
    provider = Provider(host, f"""
        posthaste.offers.HELD_MAX, got = 500, []
        def handle(message):
            if not got:
                input()
            got.append(int(message.data))
            if len(got) == {count}:
                say(len(set(got)), message.capability or got == sorted(got))
        agent.serve(agent.id, handle)
        """)
    sender = host.program(f"""
        identity = "{provider.id}"
        async with Agent(ROUTER) as agent:
            for number in range({count}):
                await agent.send({to}, b"%100d" % number)
            with raises(posthaste.NoAnswer):
                await agent.flush(0.1)
            say("behind")
            await agent.flush(PATIENCE)
        """, blocking)
    assert sender.line() == "behind"
    provider.go_on()
    assert sender.lines() == []
    assert provider.line() == f"{count} {'job' if 'job' in to else True}"


@BOTH_AGENTS
def test_flush_and_close_report_each_failed_send_once(host, blocking):
    assert host.program("""
        told, absent = [], uuid.uuid4()
        await (agent := Agent(ROUTER, on_undelivered=told.append)).open()
        for size in 0, 1, 5_000, MIB:
            await agent.send("absent", bytes(size))
        await agent.send(absent, b"x", headers={"a": "b"})
        await agent.send("absent", b"bare", acknowledge=False)
        with raises(posthaste.Undelivered) as caught:
            await agent.flush(PATIENCE)
        say(caught[0].count, told == caught[0].messages)
        for each in sorted(told, key=lambda each: (len(each.data), each.to == absent)):
            say(len(each.data), each.to == absent or each.to, type(each.error).__name__,
                each.error.delivered)
        await agent.flush()
        await agent.send("absent", b"last")
        with raises(posthaste.Undelivered) as caught:
            await agent.close()
        say(*(each.data for each in caught[0].messages))
        """, blocking).lines() == [
            "5 True", "0 absent NoProvider False", "1 absent NoProvider False",
            "1 True UnknownAgent False", "5000 absent NoProvider False",
            "1048576 absent NoProvider False", "b'last'"]


@BOTH_AGENTS
def test_a_program_that_never_flushes_gets_a_log_of_bounded_size(host, blocking):
    sender = host.program(f"""
        show_log()
        await (agent := Agent(ROUTER)).open()
        for _ in range(5_000):
            await agent.send("absent", b"x")
        {"input()" if blocking else "await asyncio.to_thread(input)"}
        with raises(posthaste.Undelivered) as caught:
            await agent.close()
        say(caught[0].count)
        """, blocking)
    assert sender.line().startswith("a message to absent may not have been delivered")
    sender.go_on()
    *warnings, count = sender.lines()
    assert count == "5000" and len(warnings) <= PATIENCE


def test_a_send_that_may_have_arrived_goes_to_no_other_process(host):
    providers, charges = tills(host, "pass")
    sender = host.program(f"""
        async with Agent(ROUTER) as agent:
            first = (await agent.request("job", conversation=1)).source
            say(first)
            input()
            await agent.send("job", b"", conversation=1)
            await agent.providers("job")  # after this round trip, the router has forwarded it
            say("sent")
            with raises(posthaste.Undelivered) as caught:
                await agent.flush({PATIENCE})
            say(caught[0].messages[0].error.delivered)
        """)
    first = sender.line()
    chosen, = (each.process for each in providers if each.id == first)
    with paused(chosen.pid):
        sender.go_on()
        assert sender.line() == "sent"
        chosen.kill()
    assert sender.lines() == ["None"] and charges() == 1


def test_a_stalled_destination_does_not_block_sends_to_others(host):
    stalled = Provider(host, "def handle(message): pass")
    with paused(stalled.process.pid):
        assert host.program(f"""
            async with Agent(ROUTER) as other:
                await (agent := Agent(ROUTER)).open()
                with raises(posthaste.NoAnswer) as caught:
                    while True:
                        await agent.send("{stalled.id}", bytes(MIB))
                        await agent.send("{stalled.id}", b"", timeout=0.1)
                say(caught[0].delivered)
                for _ in range(100):
                    await agent.send(other.id, bytes(10_000))
                say(sum([len((await other.receive(PATIENCE)).data) for _ in range(100)]))
                with raises(posthaste.Undelivered):
                    await agent.close(0)
            """).lines() == ["False", "1000000"]


@pytest.mark.sampled
@pytest.mark.parametrize("blocking", [False, True], ids=["asyncio", "blocking"])
@pytest.mark.parametrize("to", ['"basic"', "identity"], ids=["name", "id"])
def test_the_single_file_client_gets_each_send_once(host, to, blocking):
    listener = host.start("a", *BASIC, "listen", "--capability", "basic")
    identity = json.loads(listener.stdout.readline())["registered"]
    host.await_capability("basic")
    with paused(listener.pid):  # so that it finds several copies
        sender = host.program(f"""
            identity = "{identity}"
            async with Agent(ROUTER) as agent:
                for number in range(100):
                    await agent.send({to}, b"%d" % number)
                with raises(posthaste.NoAnswer):
                    await agent.flush(0.5)
                say("sent")
                await agent.flush(PATIENCE)
                await agent.send({to}, b"100", acknowledge=True)
            """, blocking)
        assert sender.line() == "sent"
    assert sender.lines() == []
    listener.terminate()
    printed = [json.loads(line)["payload"] for line in listener.stdout]
    assert sorted(printed) == sorted(map(str, range(101)))


def test_the_error_for_a_receiver_without_acks_names_the_option(host):
    mute = client.Agent("127.0.0.1", sock=host.space.udp("127.0.0.1", 5_000))
    mute.register(capabilities=["mute"], lease_ms=600_000, timeout=PATIENCE, tries=30)
    host.await_capability("mute")
    assert host.program("""
        async with Agent(ROUTER) as agent:
            await agent.send("mute", b"bare", acknowledge=False)
            await agent.flush()
            await agent.send("mute", b"plain", timeout=0.5)
            with raises(posthaste.Undelivered) as caught:
                await agent.flush(PATIENCE)
            say("acknowledge=False" in str(caught[0]))
        """).lines() == ["True"]
    command = host.start("a", *COMMAND, "--timeout", 2, "send", "mute", "x", stderr=subprocess.PIPE)
    assert "--no-ack" in command.stderr.read() and command.wait(PATIENCE) == 3
    host.run("a", *COMMAND, "send", "--no-ack", "mute", "x")


def test_the_one_way_example_of_the_guide(host):
    provider = Provider(host, """
        def handle(message): say(message.data)
        agent.serve("orders/save", handle)
        """)
    (example,) = code_blocks(CLIENT / "README.md", "one-way")
    source = "await (agent := Agent(ROUTER)).open()\norders, failed = [b'1'], []\n" + example + \
        example.replace("orders/save", "absent") + "await agent.close()\nsay(*failed)"
    assert host.program(source).lines() == ["b'1'"]
    assert provider.line() == "b'1'"
