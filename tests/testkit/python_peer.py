# SPDX-License-Identifier: BSD-3-Clause
"""A provider or a caller that client_peers.py controls; that file describes the lines.

python_peer.py asyncio|blocking provide|call ROUTER [OFFER [MODE]]
For plain requests and messages it needs only the package of d627855."""
import asyncio
import functools
import inspect
import os
import pathlib
import sys
import threading
import uuid

import posthaste

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "tools"))
from lab.namespaces import wait_until  # noqa: E402

KIND, ROLE, ROUTER, OFFER, MODE = [*sys.argv[1:], "", ""][:5]
BLOCKING = KIND == "blocking"
say = functools.partial(print, flush=True)


def say_id(state, _):
    if state == "registered":
        agent.on_state = None
        say("id", "x" + agent.id.hex)


agent = (posthaste.blocking.Agent if BLOCKING else posthaste.Agent)(
    ROUTER, on_state=say_id, secret_file=os.environ.get("PEER_SECRET_FILE"))


def parts(message, verb, count, size):
    for number in range(int(count)):
        if number == 1:
            message.reply_headers = {"part": "1"}
        try:
            yield str(number).encode().ljust(int(size), b".")
        except GeneratorExit:
            say("stopped", number)
            raise
    if verb == "break":
        raise RuntimeError("broken")
    if verb == "close" and BLOCKING:
        agent.close()


async def async_parts(message, verb, count, size):
    for part in parts(message, verb, count, size):
        yield part
    if verb == "close":
        await agent.close()


def wait(message):
    agent.wait(lambda: message.cancelled)
    say("cancelled")


async def async_wait(message):
    try:
        if MODE == "cancellable":
            await asyncio.Event().wait()
        await asyncio.to_thread(wait_until, lambda: message.cancelled, 600)
        await agent.providers(OFFER)  # an interruption would come within this round trip
        say("cancelled")
    except asyncio.CancelledError:
        say("interrupted")
        raise


def handle(message):
    verb, *rest = message.data[:63].decode().partition(".")[0].split(" ")
    say("got", verb, len(message.data), message.conversation, "x" + message.capability,
        "x" + (message.traceparent or ""))
    if MODE == "failing":
        raise RuntimeError("broken")
    if verb == "refuse":
        raise posthaste.Failed("not now", code="busy")
    if verb == "header":
        say("header", "x" + getattr(message, "headers", {}).get("a", ""))
    if verb == "interrupt":
        threading.Thread(target=lambda: (input(), agent.close())).start()
    if verb in ("count", "break", "close", "interrupt"):
        return (parts if BLOCKING else async_parts)(message, verb, *rest)
    if verb == "wait":
        say("remaining", round(message.remaining * 1000))
        return (wait if BLOCKING else async_wait)(message)
    if verb == "withdraw":
        return agent.withdraw(OFFER)
    if verb == "pause":
        input()
    if headers := getattr(message, "headers", None):
        message.reply_headers = headers
    return message.data


def provide():
    agent.serve(OFFER, handle, **({"cancellable": True} if MODE == "cancellable" else {}))
    if MODE != "receiving":
        agent.serve(agent.id, handle)
    if not BLOCKING:
        asyncio.run(agent.run())
    elif MODE == "receiving":
        with agent:
            for message in agent:
                answer = handle(message)
                if message.wants_reply:
                    message.reply(answer)
    else:
        agent.run()


def say_outcome(outcome, source=None):
    name, arrived, words = "ok", True, []
    if isinstance(outcome, Exception):
        name, arrived = type(outcome).__name__, getattr(outcome, "delivered", False) is not False
        words = [str(outcome).encode()]
    elif outcome is not None:
        headers = getattr(outcome, "headers", {}).items()
        source = outcome.source
        words = [outcome.data, *(text.encode() for header in headers for text in header)]
    words.insert(0, source.bytes if source else b"")
    say(name, int(arrived), *("x" + word.hex() for word in words))


class Caller:
    def __init__(self):
        self.parts, self.posted = None, []
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def result(self, value):
        async def awaited():
            return await value
        if inspect.isawaitable(value):
            return asyncio.run_coroutine_threadsafe(awaited(), self.loop).result()
        return value

    def obey(self, verb, to, data, options):
        if verb == "request":
            say_outcome(self.result(agent.request(to, data, **options)))
        elif verb == "gather":
            for source, outcome in self.result(agent.gather(to, data, **options)).items():
                say_outcome(outcome, source)
            say_outcome(None)
        elif verb == "stream":
            self.parts = agent.stream(to, data, **options)
        elif verb == "next":
            say_outcome(self.result((next if BLOCKING else anext)(self.parts, None)))
        elif verb == "leave":
            self.result(self.parts.close() if BLOCKING else self.parts.aclose())
        elif verb == "post":
            self.posted.append(
                agent.post(to, data, **options) if BLOCKING else asyncio.run_coroutine_threadsafe(
                    agent.send(to, data, acknowledge=True, **options), self.loop))
        elif verb == "flush":
            while self.posted:
                self.posted.pop().result()
            say_outcome(None)
        elif verb == "tenant":
            tenant = self.result(agent.tenant_of(uuid.UUID(to))) or ""
            say("ok", 1, "x", "x" + tenant.encode().hex())
        elif verb == "to-all":
            say_outcome(self.result(agent.send(to, data, to_all=True)))
        elif verb == "close":
            self.result(agent.close())

    def run(self):
        self.result(agent.open())
        for line in sys.stdin:
            verb, to, text, size, timeout_ms, conversation, repeat, trace, *headers = (
                bytes.fromhex(word[1:]).decode() for word in line.split())
            options = {"timeout": int(timeout_ms) / 1000, "conversation": int(conversation),
                       "repeat": repeat, "traceparent": trace,
                       "headers": dict(zip(headers[::2], headers[1::2]))}
            try:
                self.obey(verb, to, text.encode().ljust(int(size), b"."),
                          {name: value for name, value in options.items() if value})
            except (posthaste.PosthasteError, ValueError) as error:
                say_outcome(error)
        self.result(agent.close())


if __name__ == "__main__":
    provide() if ROLE == "provide" else Caller().run()
