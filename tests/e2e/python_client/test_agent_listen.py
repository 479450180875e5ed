# SPDX-License-Identifier: BSD-3-Clause
"""`posthaste-agent listen` subscribes, takes nothing from a service, and reports refused offers."""
import json
import os
import subprocess
import sys

from lab.timing import HANG_SECONDS
from testkit.gate_ends import GateHost
from testkit.python_programs import Program, Provider, with_agent

AGENT = "-Bm", "posthaste", "--timeout", HANG_SECONDS
COMMAND = sys.executable, *AGENT, "--router", "ROUTER"


class Listener:
    def __init__(self, hosts, *words):
        self.process = hosts.start("b", *COMMAND, "listen", *words, stderr=subprocess.PIPE)
        self.id = self.line()["registered"]

    def line(self):
        return json.loads(self.process.stdout.readline())

    def finish(self):
        """Waits for its exit. Returns the status, the remaining messages and standard error."""
        status = self.process.wait(HANG_SECONDS)
        return status, [*map(json.loads, self.process.stdout)], self.process.stderr.read()


def test_a_listener_gets_each_publication_once_and_takes_nothing_from_a_service(hosts):
    Provider(hosts, "def handle(message): return b'done'")
    listener = Listener(hosts, "job@60*7", "jo?", "job", "news/*")
    assert with_agent(hosts, False, """
        say(*{(await agent.request("job", b"order")).data for _ in range(40)})
        for _ in range(40):
            await agent.send("job", b"one-way", acknowledge=True)
        for name in "job", "jog", "news/today":
            await agent.publish(name, name.encode())
            await agent.flush()
        try:
            await agent.request("news/today")
        except posthaste.NoProvider:
            say("no provider")""") == ["b'done'", "no provider"]
    hosts.run("a", *COMMAND, "send", listener.id, "direct")
    assert {listener.line()["data"] for _ in range(4)} == {"job", "jog", "news/today", "direct"}
    listener.process.terminate()
    assert listener.finish() == (0, [], "")


def test_messages_beyond_the_count_are_not_printed(hosts):
    listener = Listener(hosts, "--count", 1, "news")
    with_agent(hosts, False, """
        for _ in range(100):
            await agent.publish("news", b"")""")
    status, messages, _ = listener.finish()
    assert (status, len(messages)) == (0, 1)


def test_a_request_to_the_id_is_printed_and_not_answered(hosts):
    listener = Listener(hosts, "news")
    caller = hosts.start("a", *COMMAND, "request", listener.id, "direct")
    assert listener.line()["data"] == "direct"
    hosts.run("a", *COMMAND, "send", "--all", "news", "published")
    assert listener.line()["data"] == "published" and caller.poll() is None


def test_a_listener_whose_output_is_closed_exits(hosts):
    listener = Listener(hosts, "news")
    listener.process.stdout.close()
    hosts.run("a", *COMMAND, "send", "--all", "news", "published")
    assert listener.process.wait(HANG_SECONDS) != 0
    assert "Traceback" not in listener.process.stderr.read()


def test_registered_precedes_a_publication_that_overtakes_it(hosts):
    lines = Program(hosts, "a", """
        from posthaste.command import Listener
        async def main():
            agent = posthaste.Agent(ROUTER)
            listener = Listener(agent, ["news"], 1)
            arrived = agent.subscribe("news")
            async with agent, posthaste.Agent(ROUTER) as publisher:
                await publisher.publish("news", b"")
                await arrived.receive()
                await listener.run()
        asyncio.run(main())
    """).lines()
    assert [next(iter(json.loads(line))) for line in lines] == ["registered", "from"]


def test_a_refused_offer_ends_listen_and_serve_with_the_cause(lab):
    secret = lab.folder / "secret"
    secret.touch(0o600)
    secret.write_text(os.urandom(20).hex())
    host = GateHost(lab, [("tenant shop", {"secret_file": secret, "capabilities": "shop/*"})],
                    identity="token", source_check="tag")
    for words, cause in [(["listen", "**"], "**"),
                         (["listen", "shop/news", "bank/news"], "bank/news"),
                         (["listen", *(f"shop/{number}" for number in range(65))], "64"),
                         (["serve", "**", "cat"], "**"),
                         (["serve", "bank/pay", "cat"], "bank/pay")]:
        done = host.python(*AGENT, "--secret-file", secret, *words)
        assert (done.returncode, done.stdout) == (1, ""), words
        line, = done.stderr.splitlines()
        assert cause in line
