# SPDX-License-Identifier: BSD-3-Clause
"""A virtual machine of QEMU, emulated by software: its console, its command line, its cables."""
from __future__ import annotations

import contextlib
import json
import pathlib
import re
import socket
import subprocess
import threading
from collections.abc import Iterator, Sequence
from typing import Any

from lab.namespaces import Namespace
from vm.cards import Card

LIFETIME_SECONDS = 600.0  # then it is killed, whatever the test does
MEMORY_MB = 1200
HUGEPAGES = 192  # of 2 MiB
ANSWER_SECONDS = 60.0


class Console:
    """What the machine prints, collected by a thread until the machine ends."""

    def __init__(self, source: socket.socket) -> None:
        self._source = source
        self._text = ""
        self._found = 0  # how much of the text find() has passed
        self._ended = False
        self._changed = threading.Condition()
        threading.Thread(target=self._collect, daemon=True).start()

    def _collect(self) -> None:
        with self._source:
            while data := self._source.recv(65_536):
                with self._changed:
                    self._text += data.decode(errors="replace").replace("\r", "")
                    self._changed.notify_all()
        with self._changed:
            self._ended = True
            self._changed.notify_all()

    def text(self) -> str:
        with self._changed:
            return self._text

    def find(self, text: str, timeout: float) -> str:
        """Waits for a line with this text and returns the rest of the line. The next call looks at
        the lines after it."""
        with self._changed:
            self._changed.wait_for(lambda: self._ended or self._line_with(text), timeout)
            line = self._line_with(text)
            if line is None:
                why = "the machine ended" if self._ended else f"not within {timeout:.0f} s"
                raise AssertionError(f"no '{text}' on the console: {why}\n{self._text}")
            self._found = line.end()
            return line.group(1)

    def _line_with(self, text: str) -> re.Match[str] | None:
        """The next whole line with this text."""
        return re.compile(re.escape(text) + "(.*)\n").search(self._text, self._found)


class Lines:
    """One end of a connection on which each request and each answer is a line."""

    def __init__(self, end: socket.socket) -> None:
        end.settimeout(ANSWER_SECONDS)
        self._end = end
        self._answers = end.makefile("r", encoding="utf-8")

    def send(self, line: str) -> None:
        self._end.sendall(line.encode() + b"\n")

    def receive(self) -> Any:
        line = self._answers.readline()
        if not line:
            raise EOFError("the virtual machine has ended")
        return json.loads(line)

    def close(self) -> None:
        self._answers.close()
        self._end.close()


class Monitor(Lines):
    """The connection to QEMU's machine protocol (QMP)."""

    def greet(self) -> None:
        self.receive()
        self.ask("qmp_capabilities")

    def ask(self, name: str, /, **arguments: Any) -> None:
        self.send(json.dumps({"execute": name, "arguments": arguments}))
        while "return" not in (answer := self.receive()):
            if "error" in answer:  # anything else is an event
                raise AssertionError(f"QEMU refuses {name} {arguments}: {answer['error']['desc']}")


class Machine:
    """A running machine. It ends by itself when its first process does, when the process that
    started it ends, and after LIFETIME_SECONDS."""

    def __init__(self, space: Namespace, kernel: pathlib.Path, initramfs: pathlib.Path,
                 cards: Sequence[Card]) -> None:
        pairs = {name: socket.socketpair() for name in ("console", "commands", "monitor")}
        descriptors = {name: there.fileno() for name, (_, there) in pairs.items()}
        command = [
            "setpriv", "--pdeathsig", "KILL",
            "qemu-system-x86_64", "-nodefaults", "-no-user-config", "-display", "none",
            "-no-reboot", "-machine", "q35", "-accel", "tcg,thread=multi", "-cpu", "max",
            "-smp", "2", "-m", str(MEMORY_MB), "-kernel", str(kernel), "-initrd", str(initramfs),
            "-append", f"console=ttyS0 quiet panic=-1 mitigations=off hugepages={HUGEPAGES}",
            *(word for name, number in descriptors.items()
              for word in ("-chardev", f"socket,id={name},fd={number}")),
            "-serial", "chardev:console", "-serial", "chardev:commands",
            "-mon", "chardev=monitor,mode=control",
            *(word for card in cards for word in card.qemu_options())]
        self.process = subprocess.Popen(
            space.command(*command), stdin=subprocess.DEVNULL, stdout=descriptors["console"],
            stderr=descriptors["console"], pass_fds=tuple(descriptors.values()),
            start_new_session=True)
        for _, there in pairs.values():
            there.close()
        self._limit = threading.Timer(LIFETIME_SECONDS, self.process.kill)
        self._limit.daemon = True
        self._limit.start()
        self.console = Console(pairs["console"][0])
        self.commands = Lines(pairs["commands"][0])
        self._monitor = Monitor(pairs["monitor"][0])

    def await_cards(self) -> None:
        """Returns when QEMU has made the cards and their cables."""
        try:
            self._monitor.greet()
        except EOFError as error:
            raise AssertionError(f"QEMU did not start:\n{self.console.text()}") from error

    @contextlib.contextmanager
    def cable_pulled(self, card: Card) -> Iterator[None]:
        """Within it the card has no link."""
        self._monitor.ask("set_link", name=card.name, up=False)
        try:
            yield
        finally:
            self._monitor.ask("set_link", name=card.name, up=True)

    def close(self) -> None:
        self._limit.cancel()
        self.process.kill()
        self.process.wait()
        self.commands.close()
        self._monitor.close()
