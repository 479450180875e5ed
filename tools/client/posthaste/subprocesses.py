# SPDX-License-Identifier: BSD-3-Clause
"""Runs the command of `posthaste-agent serve` for a message, and ends it with its children."""
from __future__ import annotations

import asyncio
import contextlib
import os
import signal
from collections.abc import Sequence
from typing import cast

from .errors import Failed
from .message import Message
from .native import MESSAGE_BYTES_MAX

GRACE_SECONDS = 0.5  # from SIGTERM to SIGKILL; less than a closing agent waits for its handlers
# A caller often gives up many requests at once, and the provider learns of them one by one. So the
# place of an ended command stays empty for this time.
PAUSE_SECONDS = 0.05


def signal_group(group: int, number: int) -> None:
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(group, number)


class Process(asyncio.SubprocessProtocol):
    """The output and the events of one run."""

    def __init__(self, keeps_output: bool) -> None:
        self.keeps_output = keeps_output
        self.output = bytearray()
        self.exited = asyncio.Event()
        self.finished = asyncio.Event()  # it has exited, and no child has its pipes
        self.decided = asyncio.Event()  # it has finished, or must be ended

    @property
    def wrote_too_much(self) -> bool:
        return len(self.output) > MESSAGE_BYTES_MAX

    def pipe_data_received(self, fd: int, data: bytes) -> None:
        if self.keeps_output and not self.wrote_too_much:
            self.output += data
        if self.wrote_too_much:
            self.decided.set()

    def process_exited(self) -> None:
        self.exited.set()

    def connection_lost(self, exc: Exception | None) -> None:
        self.finished.set()
        self.decided.set()

    async def end(self, group: int) -> None:
        signal_group(group, signal.SIGTERM)
        try:
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self.finished.wait(), GRACE_SECONDS)
        finally:
            signal_group(group, signal.SIGKILL)
        await self.exited.wait()
        await asyncio.sleep(PAUSE_SECONDS)


class ServedCommand:
    """Each run has a process group of its own."""

    def __init__(self, words: Sequence[str]) -> None:
        self._words = words
        self._groups: set[int] = set()

    def pass_on_fatal_signals(self) -> None:
        """The signals of the terminal reach only this program's own group."""
        def end_all(number: int, _: object) -> None:
            for group in self._groups:
                signal_group(group, number)
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)

        for number in (signal.SIGHUP, signal.SIGQUIT):
            if signal.getsignal(number) == signal.SIG_DFL:
                signal.signal(number, end_all)

    async def answer(self, message: Message) -> bytes:
        """A handler. If it is cancelled, it keeps its place until the command has ended."""
        process = Process(message.wants_reply)
        running = asyncio.ensure_future(self._run(process, message.data))
        try:
            status = await asyncio.shield(running)
        finally:
            process.decided.set()
            while not running.done():
                with contextlib.suppress(asyncio.CancelledError):
                    await asyncio.wait([running])
        if process.wrote_too_much:
            raise Failed(f"{self._words[0]} wrote more than the {MESSAGE_BYTES_MAX} bytes allowed "
                         "in a reply", code="too-large")
        if status:
            raise RuntimeError(f"{self._words[0]} exited with status {status}")
        return bytes(process.output)

    async def _run(self, process: Process, data: bytes) -> int | None:
        transport, _ = await asyncio.get_running_loop().subprocess_exec(
            lambda: process, *self._words, stderr=None, start_new_session=True)
        self._groups.add(group := transport.get_pid())
        stdin = cast(asyncio.WriteTransport, transport.get_pipe_transport(0))
        try:
            stdin.write(data)
            stdin.close()
            await process.decided.wait()
        finally:
            if not process.finished.is_set():
                await process.end(group)
            self._groups.discard(group)
            if stdin.get_write_buffer_size():
                stdin.abort()  # a child that has left the group may hold the pipe for ever
            transport.close()
        return transport.get_returncode()
