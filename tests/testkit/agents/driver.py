# SPDX-License-Identifier: BSD-3-Clause
"""Starts and controls the scripted agents. README.md describes the line protocol."""
from __future__ import annotations

import contextlib
import functools
import itertools
import pathlib
import queue
import random
import sys
import threading
import uuid
from collections.abc import Iterable, Iterator
from subprocess import PIPE, Popen
from typing import Any, NamedTuple, Self

import pytest

from lab.laboratory import Laboratory
from lab.namespaces import Namespace, wait_until
from testkit.c_programs import compile_c, program_of
from testkit.hosts import CLIENT, TwoHosts
from testkit.pausing import paused
from testkit.python_programs import PATIENCE

KINDS = ["asyncio", "blocking", "c"]
PAIRS = [("asyncio", "blocking"), ("blocking", "c"), ("c", "asyncio")]  # each kind in each role
EACH_PAIR = pytest.mark.parametrize(  # the pair without C costs twice as much as another
    "calling, providing", [pytest.param(*PAIRS[0], marks=pytest.mark.slow), *PAIRS[1:]])
HERE = pathlib.Path(__file__).resolve().parent
NUMBERS = itertools.count()
# The errors of the C library, by the names of Python's exceptions.
C_ERRORS = {"0": "ok", "1": "UnknownAgent", "2": "NoProvider", "3": "NoProvider", "7": "Refused",
            "11": "TooLarge", "16": "Forbidden", "100": "NoAnswer", "101": "Failed",
            "102": "Closed", "105": "ValueError", "110": "Gone", "111": "NoAnswer",
            "112": "Unsupported", "116": "Forbidden", "8": "RateLimited", "115": "RateLimited",
            "118": "Incomplete", "119": "Incomplete"}


class Outcome(NamedTuple):
    name: str  # "ok", or the error
    may_have_arrived: bool
    source: str  # empty: there is no message
    data: bytes
    headers: dict[str, str]


class Got(NamedTuple):
    word: str
    size: int
    conversation: int
    capability: str
    traceparent: str


def padded(text: object, size: int) -> bytes:
    return str(text).encode().ljust(size, b".")


def arguments(role: str, routers: str, capabilities: Iterable[str] = (),
              **options: object) -> list[object]:
    offers = [("offer", name) for name in capabilities]
    return [role, routers, *itertools.chain(*offers, *options.items())]


def spawn(lab: Laboratory, space: Namespace, *command: object, **options: Any) -> Popen[str]:
    process = Popen(space.command(*map(str, command)), stdin=PIPE, stdout=PIPE, text=True,
                    start_new_session=True, **options)
    lab.processes.append(process)
    return process


def kill_all(processes: list[Popen[str]]) -> None:
    for process in processes:
        process.kill()
        process.wait()
        process.stdin.close()
    processes.clear()


class Peer:
    """A running agent in any role. `said` holds its unread output lines."""

    def __init__(self, process: Popen[str]) -> None:
        self.process = process
        self.said: queue.Queue[str] = queue.Queue()
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        with self.process.stdout as lines:
            for line in lines:
                self.said.put(line)
        self.said.put("ended")

    def registered(self) -> Self:
        self.id = str(uuid.UUID(self.expect("registered")[0][1:]))
        return self

    def failure(self, exception: str) -> str:
        """The cause of a failed start."""
        name, *cause = self.expect("failed")
        assert name == exception, [name, *cause]
        return " ".join(cause)

    def close(self) -> None:
        self.process.stdin.close()
        assert self.process.wait(PATIENCE) == 0

    def words(self) -> list[str]:
        return self.said.get(timeout=2 * PATIENCE).rstrip("\n").split(" ")

    def expect(self, first: str) -> list[str]:
        """The other words of the next line."""
        word, *rest = self.words()
        assert word == first, [word, *rest]
        return rest

    def write(self, text: str) -> None:
        self.process.stdin.write(text)
        self.process.stdin.flush()

    def stopped(self) -> contextlib.AbstractContextManager[None]:
        return paused(self.process.pid)

    def got(self) -> Got:
        word, size, conversation, capability, trace = self.expect("got")
        return Got(word, int(size), int(conversation), capability[1:], trace[1:])

    def has_got(self, count: int) -> bool:
        """Whether the next `count` messages are all different."""
        return len({self.got().word for _ in range(count)}) == count

    @staticmethod
    def command(verb: str, to: str = "", text: object = "", size: int = 0, *,
                timeout: float = PATIENCE, conversation: int = 0, repeat: str = "", trace: str = "",
                count: int = 0, headers: dict[str, str] | None = None) -> str:
        words = (verb, to, text, size, round(timeout * 1000), conversation, repeat, trace, count,
                 *itertools.chain(*(headers or {}).items()))
        return " ".join("x" + (word if isinstance(word, bytes) else str(word).encode()).hex()
                        for word in words) + "\n"

    def begin(self, verb: str, *words, **options) -> None:
        self.write(self.command(verb, *words, **options))

    def outcome(self) -> Outcome:
        name, arrived, *words = self.words()
        assert arrived in ("0", "1"), [name, arrived, *words]
        source, data, *headers = [bytes.fromhex(word[1:]) for word in words] + [b""]
        texts = [each.decode() for each in headers]
        return Outcome(C_ERRORS.get(name, name), arrived == "1",
                       str(uuid.UUID(bytes=source)) if source else "", data,
                       dict(zip(texts[::2], texts[1::2])))

    def request(self, *words, **options) -> Outcome:
        self.begin("request", *words, **options)
        return self.outcome()

    def next_part(self) -> Outcome:
        self.begin("next")
        return self.outcome()

    def rest(self) -> tuple[list[Outcome], Outcome]:
        """The other parts of the stream, and its end."""
        parts = []
        while (part := self.next_part()).name == "ok" and part.source:
            parts.append(part)
        return parts, part

    def gather(self, *words, **options) -> dict[str, Outcome]:
        self.begin("gather", *words, **options)
        outcomes = {}
        while (outcome := self.outcome()).source:
            outcomes[outcome.source] = outcome
        assert outcome.name == "ok", outcome
        return outcomes

    def post(self, to: str, sizes: list[int], **options) -> None:
        """Numbered, acknowledged messages. One outcome follows for all."""
        self.write("".join(self.command("post", to, number, size, **options)
                           for number, size in enumerate(sizes)) + self.command("flush"))

    def burst(self, to: str, count: int, size: int) -> None:
        """Like post(), but the agent generates the messages, so the driver does not block."""
        self.begin("burst", to, size=size, count=count, timeout=2 * PATIENCE)
        self.begin("flush", timeout=2 * PATIENCE)

    def ask(self, to: str, size: int = 100) -> None:
        """Begins a request with random data, for is_echoed()."""
        self._asked = random.Random(next(NUMBERS)).randbytes(size)
        self.begin("request", to, self._asked)

    def is_echoed(self) -> bool:
        answer = self.outcome()
        assert answer.name == "ok", answer
        return answer.data == self._asked

    def reaches(self, to: str, size: int = 100) -> bool:
        self.ask(to, size)
        return self.is_echoed()


class Agent(Peer):
    """An agent in the role "echo" on one of two hosts. `checkout` selects the last release."""

    def __init__(self, hosts: TwoHosts, host: str, language: str,
                 checkout: pathlib.Path | None = None, **options: Any) -> None:
        program = program_in(language, hosts.library.parents[2], checkout)
        super().__init__(hosts.start(host, *program, *arguments("echo", "ROUTER", **options),
                                     stdin=PIPE))


class Peers:
    """Starts callers on the host a, and providers on b. `name` is a capability for one test."""

    def __init__(self, hosts: TwoHosts, programs: dict[str, list[object]]) -> None:
        self.hosts, self.programs = hosts, programs
        self.name = f"job{next(NUMBERS)}/work"
        self.started: list[Popen[str]] = []

    def __enter__(self) -> Peers:
        return self

    def __exit__(self, *_: object) -> None:
        kill_all(self.started)

    def _start(self, host: str, kind: str, role: str, **options: str) -> Peer:
        self.started.append(self.hosts.start(host, *self.programs[kind],
                                             *arguments(role, "ROUTER", **options), stdin=PIPE))
        return Peer(self.started[-1]).registered()

    def caller(self, kind: str) -> Peer:
        return self._start("a", kind, "call")

    def provider(self, kind: str, mode: str = "", offer: str = "") -> Peer:
        """mode: "failing"; in Python also "cancellable", or "receiving" for one without run()."""
        provider = self._start("b", kind, "provide", offer=offer or self.name, mode=mode)
        self.await_workers()
        return provider

    def await_workers(self) -> None:
        wait_until(lambda: self.hosts.router.command("show", "capabilities")["waiting"] == 0,
                   what="workers know the offers")

    @contextlib.contextmanager
    def losing(self, percent: int) -> Iterator[None]:
        """Within it, both hosts lose this share of the packets that come."""
        with contextlib.ExitStack() as stack:
            for host in self.hosts.hosts.values() if percent else ():
                host.run("nft", "table ip lab { chain in { type filter hook input priority 0; "
                         f"numgen random mod 100 < {percent} drop; }}; }}")
                stack.callback(host.run, "nft", "delete table ip lab")
            yield


def python_of(client: pathlib.Path, cache: pathlib.Path | None) -> list[object]:
    """Python with a client package. A bytecode cache pays off when several tests share it."""
    return ["env", "-u", "PYTHONDONTWRITEBYTECODE", f"PYTHONPATH={client}", sys.executable,
            f"-Xpycache_prefix={cache}" if cache else "-B"]


def programs_of(build: pathlib.Path, cache: pathlib.Path | None = None) -> dict[str, list[object]]:
    """The command of each kind of agent."""
    python = [*python_of(CLIENT, cache), HERE / "agent.py"]
    return {"asyncio": [*python, "asyncio"], "blocking": [*python, "blocking"],
            "c": [program_of("agent", build)]}


@functools.cache
def compiled_with(headers: pathlib.Path, library: pathlib.Path) -> pathlib.Path:
    return compile_c(library.with_name("agent"), HERE / "agent.c", library, headers=headers)


def earlier_programs_of(checkout: pathlib.Path) -> dict[str, list[object]]:
    """The commands with the libraries of the last release, from the fixture earlier_clients."""
    client = checkout / "tools/client"
    library = checkout / "build-release/tools/client/c/libposthaste.so.1"
    env = ["env", f"LD_LIBRARY_PATH={library.parent}", f"POSTHASTE_LIBRARY={library}"]
    return {"earlier-blocking": [*env, *python_of(client, checkout), HERE / "agent.py", "blocking"],
            "earlier-c": [*env, compiled_with(client / "c", library)]}


def program_in(language: str, build: pathlib.Path, checkout: pathlib.Path | None) -> list[object]:
    kind = {"python": "blocking", "c": "c"}[language]
    if checkout:
        return earlier_programs_of(checkout)[f"earlier-{kind}"]
    return programs_of(build)[kind]
