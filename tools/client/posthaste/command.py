# SPDX-License-Identifier: BSD-3-Clause
"""The command posthaste-agent: an agent for shells."""
from __future__ import annotations

import argparse
import asyncio
import collections
import contextlib
import json
import logging
import os
import re
import statistics
import sys
import time
import uuid
from collections.abc import Awaitable, Callable
from typing import Any

from .agent import Agent
from .base import HANDLERS_MAX
from .errors import Closed, NoAnswer, PosthasteError
from .identity import key_id
from .message import NO_HANDLER, Message, Missed
from .native import MESSAGE_BYTES_MAX
from .subprocesses import ServedCommand
from .tracing import new_traceparent

MISSED_SECONDS = 0.1  # for the messages before a gap to be printed
# C0, DEL, C1, the separators of lines, and what changes the direction of writing.
CONTROLS = re.compile(r"[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]")
EPILOG = """examples:
  posthaste-agent --router 192.0.2.1 serve text/upper -- tr a-z A-Z
  echo hello | posthaste-agent --router 192.0.2.1 request text/upper
  posthaste-agent --router 192.0.2.1 bench text/upper
  posthaste-agent --router 192.0.2.1 --key-file agent.pem listen
  posthaste-agent --key-file agent.pem id

status: 0 done, 1 refused, failed or interrupted, 2 usage, 3 no answer"""


def number(kind: type, least: float, most: float) -> Callable[[str], Any]:
    """The type of an argument."""
    def read(text: str) -> Any:
        value = kind(text)
        if not least <= value <= most:
            raise argparse.ArgumentTypeError(f"{text} is not between {least:g} and {most:g}")
        return value
    read.__name__ = "number"  # for the message of argparse
    return read


def printable(text: str, kept: str = "") -> str:
    """Escapes the characters with which another agent could drive a terminal, or fake a line."""
    return CONTROLS.sub(lambda found: found[0] if found[0] in kept else ascii(found[0])[1:-1], text)


class PrintableLog(logging.Formatter):
    """The package's warnings quote routers and other agents. Only a traceback keeps its lines."""

    def format(self, record: logging.LogRecord) -> str:
        return printable(super().format(record), "\n" if record.exc_info else "")


def read_data(options: argparse.Namespace) -> bytes:
    """The message: the argument, or standard input."""
    return os.fsencode(options.data) if options.data is not None else sys.stdin.buffer.read()


def as_json(message: Message) -> str:
    return json.dumps({
        "from": str(message.source), "capability": message.capability or None,
        "conversation": message.conversation, "bytes": len(message.data),
        "data": message.data.decode(errors="backslashreplace"),
        **({"traceparent": message.traceparent} if message.traceparent else {})})


async def request(agent: Agent, options: argparse.Namespace) -> None:
    """Asks, and writes the answer to standard output."""
    answer = await agent.request(options.to, read_data(options), timeout=options.timeout,
                                 traceparent=options.traceparent)
    data = answer.data
    if sys.stdout.isatty():
        text = printable(data.decode(errors="backslashreplace"), "\n\t")
        data = text.encode(sys.stdout.encoding, "backslashreplace")
    sys.stdout.buffer.write(data)
    sys.stdout.buffer.flush()


async def send(agent: Agent, options: argparse.Namespace) -> None:
    """Sends a message, and ends when it has arrived."""
    await agent.send(options.to, read_data(options), acknowledge=not options.all,
                     to_all=options.all, timeout=options.timeout, traceparent=options.traceparent)


async def listen(agent: Agent, options: argparse.Namespace) -> None:
    """Prints each message as a line of JSON. Tells how many messages to all it has missed."""
    untold: collections.Counter[tuple[uuid.UUID, str]] = collections.Counter()
    enough, count = asyncio.Event(), 0

    def tell(source: uuid.UUID, capability: str, most: int) -> None:
        if missed := min(most, untold[source, capability]):
            untold[source, capability] -= missed
            print(json.dumps({"missed": missed, "from": str(source), "capability": capability}),
                  flush=True)

    def note(missed: Missed) -> None:
        """The line stands before the next message, or comes by itself if none follows."""
        untold[missed.source, missed.capability] += missed.messages
        asyncio.get_running_loop().call_later(MISSED_SECONDS, tell, *missed)

    async def show(message: Message) -> None:
        nonlocal count
        if not enough.is_set():
            tell(message.source, message.capability, message.missed)
            print(as_json(message), flush=True)
            count += 1
        if count == options.count:
            enough.set()

    async def receive() -> None:
        async for message in agent:
            await show(message)

    agent.on_missed = note
    for capability in options.capability:
        agent.serve(capability, show)
    print(json.dumps({"registered": str(agent.id)}), flush=True)
    tasks = asyncio.ensure_future(receive()), asyncio.ensure_future(enough.wait())
    try:
        for task in (await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED))[0]:
            task.result()
    finally:
        for task in tasks:
            task.cancel()


def offer_command(agent: Agent, options: argparse.Namespace) -> None:
    command = ServedCommand(options.shell)
    command.pass_on_fatal_signals()
    agent.serve(options.capability, command.answer, cancellable=True)


async def serve(agent: Agent, options: argparse.Namespace) -> None:
    """Answers each request with the output of a command that gets the message as its input."""
    print(json.dumps({"registered": str(agent.id)}), flush=True)
    with contextlib.suppress(Closed):  # run() tells the cause
        async for message in agent:  # to its id; a handler would wait behind the commands
            message.give_up(*NO_HANDLER)
    await asyncio.Event().wait()


async def bench(agent: Agent, options: argparse.Namespace) -> None:
    """Measures requests: one after the other, then many at a time."""
    data = bytes(options.bytes)
    times = []
    until = time.monotonic() + options.seconds
    while (start := time.monotonic()) < until:
        await agent.request(options.to, data, timeout=options.timeout)
        times.append(time.monotonic() - start)
    times.sort()
    print(f"one after the other: median {statistics.median(times) * 1e6:.0f} us, "
          f"99 % within {times[len(times) * 99 // 100] * 1e6:.0f} us")
    count = 0

    async def client() -> None:
        nonlocal count
        while time.monotonic() < until:
            await agent.request(options.to, data, timeout=options.timeout)
            count += 1

    until = time.monotonic() + options.seconds
    await asyncio.gather(*(client() for _ in range(options.parallel)))
    print(f"{options.parallel} at a time: {count / options.seconds:.0f} requests a second")


Command = Callable[[Agent, argparse.Namespace], Awaitable[None]]


def parse_arguments(arguments: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="posthaste-agent", description="An agent for shells.", epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--router", action="append", metavar="ADDRESS",
                        help="HOST or HOST:PORT of a router, or wss://HOST:PORT of a gate; repeat "
                             "it for others (127.0.0.1)")
    parser.add_argument("--port", type=number(int, 1, 65_535), default=0,
                        help="UDP port of the routers (4747)")
    parser.add_argument("--name", default="", help="of this agent, for operators")
    parser.add_argument("--key-file", metavar="FILE",
                        help="this agent's key; created if missing (a new key in memory)")
    parser.add_argument("--id", type=uuid.UUID, metavar="UUID",
                        help="of this agent (that of --key-file, or a new one)")
    parser.add_argument("--secret-file", metavar="FILE",
                        help="the tenant's secret, for ports that ask for a token")
    parser.add_argument("--ca-file", metavar="FILE",
                        help="the authorities that sign a gate's certificate (the system's)")
    parser.add_argument("--cert-file", metavar="FILE",
                        help="a certificate, for a gate that asks for one")
    parser.add_argument("--cert-key-file", metavar="FILE", help="its key (--cert-file)")
    parser.add_argument("--timeout", type=number(float, 0, 1e6), default=5.0,
                        help="seconds (%(default)s)")
    commands = parser.add_subparsers(dest="command", required=True)

    def add(command: Command) -> argparse.ArgumentParser:
        sub = commands.add_parser(command.__name__, help=command.__doc__,
                                  description=command.__doc__)
        sub.set_defaults(run=command)
        return sub

    for sub in (add(request), add(send)):
        sub.add_argument("to", help="UUID of an agent, or name of a capability")
        sub.add_argument("data", nargs="?", help="the message (standard input)")
        sub.add_argument("--traceparent", help="W3C trace context of the message")
        sub.add_argument("--trace", dest="traceparent", action="store_const",
                         const=new_traceparent(), help="begin a trace, which routers can follow")
        if sub.get_default("run") is send:
            sub.add_argument("--all", action="store_true",
                             help="to all that have the capability")
    sub = add(listen)
    sub.add_argument("capability", nargs="*", help="names or patterns that it offers")
    sub.add_argument("--count", type=number(int, 1, 1e9), default=0,
                     help="messages to wait for (no end)")
    sub = add(serve)
    sub.add_argument("--parallel", type=number(int, 1, 10_000), default=4,
                     help="commands at a time (%(default)s)")
    sub.add_argument("capability", help="NAME, NAME@PRIORITY*WEIGHT, or a pattern")
    sub.add_argument("shell", nargs="+", metavar="COMMAND", help="with its arguments, after --")
    sub = add(bench)
    sub.add_argument("to", help="UUID of an agent, or name of a capability that answers")
    sub.add_argument("--bytes", type=number(int, 0, MESSAGE_BYTES_MAX), default=100,
                     help="of a request (%(default)s)")
    sub.add_argument("--seconds", type=number(float, 0.1, 1e6), default=3.0,
                     help="for each part (%(default)s)")
    sub.add_argument("--parallel", type=number(int, 1, 10_000), default=100,
                     help="requests (%(default)s)")
    about = "Prints the id of the key in --key-file, which is created if it is missing."
    sub = commands.add_parser("id", help=about, description=about)
    sub.add_argument("--key-file", metavar="FILE", default=argparse.SUPPRESS, help="the key")
    options = parser.parse_args(arguments)
    if options.command == "id" and options.key_file is None:
        parser.error("id needs --key-file")
    options.router = options.router or ["127.0.0.1"]
    return options


async def run(options: argparse.Namespace) -> None:
    agent = Agent(*options.router, port=options.port, name=options.name, id=options.id,
                  key_file=options.key_file, secret_file=options.secret_file,
                  ca_file=options.ca_file, cert_file=options.cert_file,
                  cert_key_file=options.cert_key_file,
                  handlers_max=options.parallel if options.run is serve else HANDLERS_MAX)
    if options.run is serve:
        offer_command(agent, options)  # before it registers, so that a refusal ends the program
    async with agent:
        ended = asyncio.ensure_future(agent.told_to_end())
        working = asyncio.ensure_future(options.run(agent, options))
        await asyncio.wait((ended, working), return_when=asyncio.FIRST_COMPLETED)
        ended.cancel()
        if working.done():
            working.result()
            return
        ended.result()
        await agent.drain()
        working.cancel()
        if options.run not in (listen, serve):
            raise PosthasteError("interrupted")


def main(arguments: list[str] | None = None) -> int:
    options = parse_arguments(arguments)
    log = logging.StreamHandler()
    log.setFormatter(PrintableLog())
    logging.basicConfig(handlers=[log])
    try:
        if options.command == "id":
            print(key_id(options.key_file))
        else:
            asyncio.run(run(options))
    except ValueError as error:
        print(f"posthaste-agent: {printable(str(error))}", file=sys.stderr)
        return 2
    except (PosthasteError, OSError, ImportError) as error:
        print(f"posthaste-agent: {printable(str(error))}", file=sys.stderr)
        return 3 if isinstance(error, NoAnswer) else 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
