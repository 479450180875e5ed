# SPDX-License-Identifier: BSD-3-Clause
"""Providers and callers of each kind behind one interface: python_peer.py and c_client/peer.c.

Each first says its id. A provider says "got" for each message, and acts on its first word:

    count N SIZE      answers in N parts; the second has a header. Says "stopped" if it ends early
    break N SIZE      fails after the parts
    close N SIZE      closes its agent after the parts
    interrupt N SIZE  as count, while another thread reads a line and then closes the agent
    wait              says the time that remains, and then how the handler ended
    withdraw          withdraws its offer, and answers
    refuse            fails with the text "not now" and the code "busy"
    header            says the value of the header "a"
    pause             reads a line of its input
    any other         answers with the same data and headers

A caller reads commands and says their outcomes, with words in hexadecimal behind an x."""
from __future__ import annotations

import contextlib
import itertools
import pathlib
import queue
import signal
import sys
import threading
import uuid
from collections.abc import Iterator
from subprocess import PIPE, Popen
from typing import NamedTuple

import pytest

from lab.namespaces import wait_until
from testkit.c_programs import SOURCES, compile_c, program_of
from testkit.hosts import TwoHosts
from testkit.python_programs import PATIENCE

KINDS = ["asyncio", "blocking", "c"]
PAIRS = [("asyncio", "blocking"), ("blocking", "c"), ("c", "asyncio")]  # each kind in each role
EACH_PAIR = pytest.mark.parametrize(  # the pair without C costs twice as much as another
    "calling, providing", [pytest.param(*PAIRS[0], marks=pytest.mark.slow), *PAIRS[1:]])
PYTHON_PEER = pathlib.Path(__file__).with_name("python_peer.py")
NUMBERS = itertools.count()
# The errors of the C library, by the names of Python's exceptions.
C_ERRORS = {"0": "ok", "1": "UnknownAgent", "2": "NoProvider", "3": "NoProvider", "7": "Refused",
            "11": "TooLarge", "16": "Forbidden", "100": "NoAnswer", "101": "Failed",
            "102": "Closed", "105": "ValueError", "110": "Gone", "111": "NoAnswer",
            "112": "Unsupported", "116": "Forbidden"}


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


class Peer:
    def __init__(self, process: Popen[str]) -> None:
        self.process = process
        self.said: queue.Queue[str] = queue.Queue()
        threading.Thread(target=self._read, daemon=True).start()
        self.id = str(uuid.UUID(self.expect("id")[0][1:]))

    def _read(self) -> None:
        with self.process.stdout as lines:
            for line in lines:
                self.said.put(line)
        self.said.put("ended")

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

    @contextlib.contextmanager
    def stopped(self) -> Iterator[None]:
        def states() -> set[str]:
            return {path.read_text().rpartition(") ")[2][0]
                    for path in pathlib.Path(f"/proc/{self.process.pid}/task").glob("*/stat")}

        self.process.send_signal(signal.SIGSTOP)
        try:
            wait_until(lambda: states() == {"T"}, what="all threads have stopped")
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)


class Provider(Peer):
    def got(self) -> Got:
        word, size, conversation, capability, trace = self.expect("got")
        return Got(word, int(size), int(conversation), capability[1:], trace[1:])


class Caller(Peer):
    @staticmethod
    def command(verb: str, to: str = "", text: object = "", size: int = 0, *,
                timeout: float = PATIENCE, conversation: int = 0, repeat: str = "", trace: str = "",
                headers: dict[str, str] | None = None) -> str:
        words = (verb, to, text, size, round(timeout * 1000), conversation, repeat, trace,
                 *itertools.chain(*(headers or {}).items()))
        return " ".join("x" + str(word).encode().hex() for word in words) + "\n"

    def begin(self, verb: str, *words, **options) -> None:
        self.write(self.command(verb, *words, **options))

    def outcome(self) -> Outcome:
        name, arrived, *words = self.words()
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


class Peers:
    """Starts callers on the host a, and providers on b. `name` is a capability for one test."""

    def __init__(self, hosts: TwoHosts, programs: dict[str, list[object]]) -> None:
        self.hosts, self.programs = hosts, programs
        self.name = f"job{next(NUMBERS)}/work"
        self.started: list[Popen[str]] = []

    def __enter__(self) -> Peers:
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.started:
            process.kill()
            process.wait()
            process.stdin.close()

    def _start(self, host: str, kind: str, role: str, *words: str) -> Popen[str]:
        port = [0] if kind in ("c", "earlier-c") else []
        self.started.append(self.hosts.start(host, *self.programs[kind], role, "ROUTER", *port,
                                             *words, stdin=PIPE))
        return self.started[-1]

    def caller(self, kind: str) -> Caller:
        return Caller(self._start("a", kind, "call"))

    def provider(self, kind: str, mode: str = "", offer: str = "") -> Provider:
        """mode: "failing"; in Python also "cancellable", or "receiving" for one without run()."""
        provider = Provider(self._start("b", kind, "provide", offer or self.name, mode))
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


def python_peer(folder: pathlib.Path) -> list[object]:
    """With bytecode in the folder, since compiling would be most of a test's time."""
    return ["env", "-u", "PYTHONDONTWRITEBYTECODE", sys.executable, "-X",
            f"pycache_prefix={folder}", PYTHON_PEER]


def programs_of(build: pathlib.Path, folder: pathlib.Path) -> dict[str, list[object]]:
    """The command of each kind of peer."""
    return {"asyncio": [*python_peer(folder), "asyncio"],
            "blocking": [*python_peer(folder), "blocking"],
            "c": [program_of("peer", build)]}


def earlier_programs_of(checkout: pathlib.Path) -> dict[str, list[object]]:
    """The same with the libraries that earlier_release.clients_of() has made."""
    client, library = checkout / "tools/client", checkout / "build-release/tools/client/c"
    program = compile_c(checkout / "peer", "-DEARLIER_RELEASE", SOURCES / "peer.c",
                        library / "libposthaste.so.1", headers=client / "c")
    return {"earlier-blocking": ["env", f"PYTHONPATH={client}", *python_peer(checkout), "blocking"],
            "earlier-c": ["env", f"LD_LIBRARY_PATH={library}", program]}
