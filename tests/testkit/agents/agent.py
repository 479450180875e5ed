# SPDX-License-Identifier: BSD-3-Clause
"""The scripted agent in Python. README.md describes its arguments and its line protocol."""
import asyncio
import contextlib
import inspect
import itertools
import pathlib
import resource
import sys
import threading
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import posthaste

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "tools"))
from lab.clock import wait_until  # noqa: E402

KIND, ROLE, ROUTERS = sys.argv[1:4]
PAIRS = [*zip(sys.argv[4::2], sys.argv[5::2])]
OFFERS = [value for name, value in PAIRS if name == "offer"]
OPTIONS = dict(PAIRS)
OFFER, MODE = OPTIONS.pop("offer", ""), OPTIONS.pop("mode", "")
SCRIPT = OPTIONS.pop("script", "")
BLOCKING = KIND == "blocking"
ALPHABET = b"abcdefghijklmnopqrstuvw"
NUMBERS = itertools.count()
OUTPUT = threading.Lock()


def say(*words: object) -> None:
    with OUTPUT:
        print(*words, flush=True)


def say_id(state: str = "registered", _: object = None) -> None:
    if state == "registered":
        agent.on_state = lambda *_: None
        say("registered", "x" + agent.id.hex)


def say_got(message: posthaste.Message) -> list[str]:
    """Returns the words at the start of the message."""
    words = message.data[:63].decode().partition(".")[0].split(" ")
    say("got", words[0], len(message.data), message.conversation, "x" + message.capability,
        "x" + (message.traceparent or ""))
    return words


def offer(owner: posthaste.Agent | posthaste.blocking.Agent, text: str,
          handler: Callable[[posthaste.Message], Any], **options: bool) -> None:
    """A text with a leading plus sign is a subscription, as in C."""
    if text.startswith("+"):
        owner.subscribe(text[1:], handler)
    else:
        owner.serve(text, handler, **options)


def numbered(number: int, size: int) -> bytes:
    return (b"%08d" % number)[:size] + (ALPHABET * (size // len(ALPHABET) + 1))[8:size]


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
    verb, *rest = say_got(message)
    if MODE == "failing":
        raise RuntimeError("broken")
    if verb == "refuse":
        raise posthaste.Failed("not now", code="busy")
    if verb == "header":
        say("header", "x" + message.headers.get("a", ""))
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
    if message.headers:
        message.reply_headers = message.headers
    return message.data


def provide():
    offer(agent, OFFER, handle, **({"cancellable": True} if MODE == "cancellable" else {}))
    if MODE != "receiving":
        agent.serve(agent.id, handle)
    serve()


def serve() -> None:
    agent.on_state = say_id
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


class Subscriber:
    count = size = missed = 0

    def __init__(self, owner: posthaste.Agent | posthaste.blocking.Agent) -> None:
        self.agent = owner
        offer(owner, OFFER, self.take if BLOCKING else self.take_in_loop)

    def take(self, message: posthaste.Message) -> None:
        self.missed += message.missed
        data = message.data
        if not data:
            say("received", self.count, self.size, self.agent.missed)
        elif data != numbered(self.missed + self.count, max(len(data), 8)):
            say("wrong", data[:20], self.count, self.missed)
        self.count, self.size = self.count + 1, self.size + len(data)

    async def take_in_loop(self, message: posthaste.Message) -> None:
        self.take(message)


def subscribe() -> None:
    Subscriber(agent)
    serve()


async def crowd() -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
    subscribers = [Subscriber(posthaste.Agent(ROUTERS)) for _ in range(1_000)]
    for subscriber in subscribers:
        await subscriber.agent.open()
    while line := await asyncio.to_thread(sys.stdin.readline):  # the number of messages sent
        say("unaware", sum(each.count + each.agent.missed != int(line) for each in subscribers),
            sum(each.agent.missed > 0 for each in subscribers))


def echo(closing: threading.Event) -> None:
    with contextlib.suppress(posthaste.Closed):
        for message in agent:
            if message.wants_reply:
                message.reply(message.data)
            else:
                say_got(message)
    if not closing.is_set():
        say("taken")


def publish(to: str, messages: Iterator[bytes]) -> None:
    for data in messages:
        agent.send(to, data, to_all=True)


async def async_publish(to: str, messages: Iterator[bytes]) -> None:
    for data in messages:
        await agent.send(to, data, to_all=True)


def say_outcome(outcome, source=None):
    name, arrived, words = "ok", True, []
    if isinstance(outcome, Exception):
        name, arrived = type(outcome).__name__, getattr(outcome, "delivered", False) is not False
        words = [str(outcome).encode()]
    elif outcome is not None:
        headers = outcome.headers.items()
        source = outcome.source
        words = [outcome.data, *(text.encode() for header in headers for text in header)]
    words.insert(0, source.bytes if source else b"")
    say(name, int(arrived), *("x" + word.hex() for word in words))


class Caller:
    def __init__(self):
        self.parts, self.posted, self.has_sent = None, [], False
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def result(self, value):
        async def awaited():
            return await value
        if inspect.isawaitable(value):
            return asyncio.run_coroutine_threadsafe(awaited(), self.loop).result()
        return value

    def obey(self, verb, to, data, options, count=0):
        burst = (numbered(next(NUMBERS), len(data)) for _ in range(count))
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
        elif verb == "send":
            self.has_sent = True
            self.result(agent.send(to, data, **options))
        elif verb == "burst":
            for each in burst:
                self.obey("post", to, each, options)
        elif verb == "publish":
            say_outcome(self.result((publish if BLOCKING else async_publish)(to, burst)))
        elif verb == "flush":
            while self.posted:
                self.posted.pop().result()
            if self.has_sent:
                self.result(agent.flush(options["timeout"]))
            say_outcome(None)
        elif verb == "tenant":
            tenant = self.result(agent.tenant_of(uuid.UUID(to))) or ""
            say("ok", 1, "x", "x" + tenant.encode().hex())
        elif verb == "to-all":
            say_outcome(self.result(agent.send(to, data, to_all=True)))
        elif verb == "close":
            self.result(agent.close())

    def run(self):
        for name in OFFERS:
            offer(agent, name, say_got)
        self.result(agent.open())
        say_id()
        closing = threading.Event()
        if ROLE == "echo":
            threading.Thread(target=echo, args=[closing], daemon=True).start()
        for line in sys.stdin:
            words = [bytes.fromhex(word[1:]) for word in line.split()]
            data = words.pop(2)
            verb, to, size, timeout_ms, conversation, repeat, trace, count, *headers = (
                word.decode() for word in words)
            options = {"timeout": int(timeout_ms) / 1000, "conversation": int(conversation),
                       "repeat": repeat, "traceparent": trace,
                       "headers": dict(zip(headers[::2], headers[1::2]))}
            try:
                self.obey(verb, to, data.ljust(int(size), b"."),
                          {name: value for name, value in options.items() if value}, int(count))
            except (posthaste.PosthasteError, ValueError) as error:
                say_outcome(error)
        closing.set()
        self.result(agent.close())


def call() -> None:
    Caller().run()


def record() -> None:
    from recording import Recorder  # the other roles start faster without it
    asyncio.run(Recorder(agent, OPTIONS["name"], OFFERS).run(SCRIPT))
    sys.exit(1)


if __name__ == "__main__":
    try:
        agent = (posthaste.blocking.Agent if BLOCKING else posthaste.Agent)(
            *ROUTERS.split(","), on_conflict=lambda text: say("conflict", text),
            on_state=lambda *_: None, **OPTIONS)  # without on_state, the library logs refusals
        {"call": call, "echo": call, "provide": provide, "subscribe": subscribe, "record": record,
         "crowd": lambda: asyncio.run(crowd())}[ROLE]()
    except posthaste.PosthasteError as failure:
        say("failed", type(failure).__name__, failure)
        sys.exit(1)
