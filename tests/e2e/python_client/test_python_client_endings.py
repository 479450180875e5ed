# SPDX-License-Identifier: BSD-3-Clause
"""How calls, handlers and Python agents end: timeouts, exceptions, signals and close()."""
import pathlib
import signal
import subprocess

import pytest

from lab.namespaces import wait_until
from testkit.hosts import TwoHosts
from testkit.python_programs import BOTH_AGENTS, PATIENCE, Program, Provider


@pytest.mark.slow
@BOTH_AGENTS
def test_the_caller_gets_an_answer_however_a_handler_ends(hosts: TwoHosts, blocking: bool) -> None:
    provider = Provider(hosts, f"""
        class Odd(BaseException): pass
        class Mute(Exception):
            def __str__(self): raise ValueError
        def handle(message):
            raise eval(message.data)
        async def later(message):
            handle(message)
        def never_begun(message):
            asyncio.get_running_loop().call_soon(lambda: [
                task.cancel() for task in asyncio.all_tasks() - earlier])
            earlier = asyncio.all_tasks()
            return later(message)
        agent.serve("later", handle if {blocking} else later)
        agent.serve("cancelled", handle if {blocking} else never_begun)
        """, blocking, stderr=subprocess.DEVNULL)
    assert Program(hosts, "a", """
        def ask(name, error):
            try:
                agent.request(name, error, timeout=PATIENCE)
            except posthaste.Failed as failed:
                say(str(failed).split(":")[0])
        with posthaste.blocking.Agent(ROUTER) as agent:
            for error in (b"asyncio.CancelledError", b"Odd", b"Mute", b"OSError('x' * 11 * MIB)"):
                ask("job", error)
                ask("later", error)
            ask("cancelled", b"asyncio.CancelledError")
            ask("later", b"SystemExit(7)")
        """).lines() == [*(name for name in ("CancelledError", "Odd", "Mute", "OSError")
                           for _ in range(2)), "CancelledError", "SystemExit"]
    assert provider.process.wait(PATIENCE) == 7


@pytest.mark.timed
@BOTH_AGENTS
def test_a_second_ctrl_c_interrupts_the_handler(hosts: TwoHosts, blocking: bool) -> None:
    provider = Provider(hosts, """
        def handle(message):
            say("begun")
            input()
        """, blocking, stderr=subprocess.DEVNULL)
    asker = Program(hosts, "a", """
        async def main():
            async with posthaste.Agent(ROUTER) as agent:
                first = asyncio.ensure_future(agent.request("job", timeout=25))
                await asyncio.to_thread(input)
                await agent.send("job", b"queued", acknowledge=True)
                say("queued")
                await first
        say(outcome(asyncio.run, main()))
        """)
    assert provider.line() == "begun"
    asker.go_on()
    assert asker.line() == "queued"

    def pending() -> bool:
        status = pathlib.Path(f"/proc/{provider.process.pid}/status").read_text(encoding="utf-8")
        return "ShdPnd:\t0000000000000000" not in status

    provider.process.send_signal(signal.SIGINT)
    wait_until(lambda: not pending() and "State:\tS" in pathlib.Path(
        f"/proc/{provider.process.pid}/status").read_text(encoding="utf-8"), PATIENCE)
    with pytest.raises(subprocess.TimeoutExpired):
        provider.process.wait(0.3)  # the first one lets the handler finish
    provider.process.send_signal(signal.SIGINT)
    assert provider.process.wait(10) == -signal.SIGINT
    assert asker.lines() == ["Failed"]
    assert hosts.router.agents() == {}


@pytest.mark.slow
@BOTH_AGENTS
def test_a_child_of_a_handler_takes_its_signals_alone(hosts: TwoHosts, blocking: bool) -> None:
    Provider(hosts, """
        def handle(message):
            if os.fork() == 0:
                signal.raise_signal(signal.SIGTERM)
                os._exit(0)
            return b"%d" % os.waitstatus_to_exitcode(os.wait()[1])
        """, blocking)
    assert Program(hosts, "a", """
        with posthaste.blocking.Agent(ROUTER) as agent:
            say(*(int(agent.request("job").data) for _ in range(3)))
        """).lines() == ["-15 -15 -15"]


@pytest.mark.slow
def test_run_gives_the_program_its_signal_handlers_back(hosts: TwoHosts) -> None:
    assert Program(hosts, "a", """
        signal.signal(signal.SIGINT, own := lambda *_: say('own'))
        agent = posthaste.blocking.Agent(ROUTER)
        agent.serve("end", lambda _: signal.raise_signal(signal.SIGINT))
        def ask():
            with posthaste.blocking.Agent(ROUTER) as other:
                while outcome(other.request, "end") == "NoProvider":
                    pass
        threading.Thread(target=ask).start()
        agent.run()
        say(signal.getsignal(signal.SIGINT) is own)
        """).lines() == ["own", "True"]


def receiver_and_sender(hosts: TwoHosts, source: str) -> tuple[Provider, Program]:
    """The receiver stands still, after the two have talked. `source` goes on with `agent`."""
    receiver = Provider(hosts, """
        def handle(message): say(len(message.data))
        """, options="lease=60")
    sender = Program(hosts, "a", f"""
        agent, other = posthaste.blocking.Agent(ROUTER), sys.argv[2]
        agent.open()
        agent.send(other, b"first", acknowledge=True)
        say("known")
        input()
        {source}""", receiver.id)
    assert sender.line() == "known"
    receiver.process.send_signal(signal.SIGSTOP)
    wait_until(lambda: all("\nState:\tT" in each.read_text(encoding="utf-8") for each in
                           pathlib.Path(f"/proc/{receiver.process.pid}").glob("task/*/status")),
               PATIENCE)
    sender.go_on()
    return receiver, sender


@pytest.mark.slow
def test_packed_messages_end_by_their_own_timeouts(hosts: TwoHosts, check_time) -> None:
    _, sender = receiver_and_sender(hosts, """
        start = time.monotonic()
        posted = [agent.post(other, b"x", timeout=timeout)
                  for timeout in (PATIENCE, PATIENCE, 0.1, PATIENCE)]
        say(outcome(posted[2].result), outcome(agent.send, other, b"x", acknowledge=True,
                                               timeout=0.1))
        say([each.done for each in posted])
        say(time.monotonic() - start)
        """)
    *results, elapsed = sender.lines()
    assert results == ["NoAnswer NoAnswer", "[False, False, True, False]"]
    check_time(float(elapsed), 10, "two timeouts of 0.1 s")


@pytest.mark.timed
def test_close_waits_for_a_slow_receiver(hosts: TwoHosts) -> None:
    receiver, sender = receiver_and_sender(hosts, """
        agent.post("job", bytes(100_000))
        agent.close()
        """)
    with pytest.raises(subprocess.TimeoutExpired):
        sender.process.wait(2)
    receiver.process.send_signal(signal.SIGCONT)
    assert receiver.line() == "100000"
    assert sender.lines() == []


def test_close_says_what_did_not_arrive_and_ends_other_calls(hosts: TwoHosts) -> None:
    _, sender = receiver_and_sender(hosts, """
        asking = threading.Thread(target=lambda: say(outcome(agent.request, other, timeout=600)))
        asking.start()
        agent.post(other, b"short")
        agent.send(other, bytes(5000))
        try:
            agent.close(timeout=0.2)
        except posthaste.Undelivered as error:
            asking.join()
            say(sorted((len(each.data), str(each.to) == other) for each in error.messages),
                agent.state)
        """)
    assert sender.lines() == ["Closed", "[(5, True), (5000, True)] closed"]
    assert len(hosts.router.agents()) == 1


@pytest.mark.timed
def test_close_is_silent_about_a_message_of_one_frame_that_is_sent_once(hosts: TwoHosts) -> None:
    _, sender = receiver_and_sender(hosts, """
        agent.send(other, bytes(1400), acknowledge=False)  # two frames, until its size is probed
        agent.close(timeout=0.2)
        say(agent.state)
        """)
    assert sender.lines() == ["closed"]


@pytest.mark.slow
def test_an_asyncio_agent_says_what_did_not_arrive_but_hides_no_exception(hosts: TwoHosts) -> None:
    assert Program(hosts, "a", """
        import uuid
        async def main(error):
            async with posthaste.Agent(ROUTER) as agent:
                await agent.send(uuid.uuid4(), bytes(5000))  # the loop has no turn before close()
                if error:
                    raise error
                await agent.close()
        say(outcome(asyncio.run, main(None)), outcome(asyncio.run, main(posthaste.Failed())))
        """, stderr=subprocess.DEVNULL).lines() == ["Undelivered Failed"]


@pytest.mark.slow
def test_a_caller_that_closes_at_once_reports_its_last_answer(hosts: TwoHosts) -> None:
    assert Program(hosts, "a", """
        import logging
        logging.getLogger("posthaste").addHandler(logging.StreamHandler(sys.stdout))
        async def main():
            async with posthaste.Agent(ROUTER) as provider:
                provider.serve(provider.id, lambda message: b"done")
                async with posthaste.Agent(ROUTER) as caller:
                    say((await caller.request(provider.id)).data)
        asyncio.run(main())
        """).lines() == ["b'done'"]
