# SPDX-License-Identifier: BSD-3-Clause
"""A router in a virtual machine, with emulated cards as its ports."""
from __future__ import annotations

import signal
from collections.abc import Sequence
from typing import Any

from lab.laboratory import Laboratory, program
from lab.namespaces import Namespace
from lab.router import AdminError, Router
from vm.cards import Card
from vm.initramfs import make_initramfs
from vm.kernel import IMAGE, kernel_folder
from vm.machine import Machine

BOOT_SECONDS = 240.0
END_SECONDS = 60.0


class VirtualRouter(Router):
    """As other routers of a laboratory; its process is the virtual machine."""

    def __init__(self, lab: Laboratory, name: str, sections: Sequence[tuple[str, dict[str, Any]]],
                 space: Namespace, cards: Sequence[Card]) -> None:
        # With these names posthastectl finds the router without an option.
        inside = [("system", {"name": "posthaste", "run_dir": "/run/posthaste"}),
                  ("eal", {"hugepages": True, "cores": [0, 1]})]
        super().__init__(program(lab.build, "posthaste"), name, lab.folder / name,
                         [*inside, *sections], space, lends=True, idle_sleep_us=500)
        self.lab = lab
        self.cards = cards
        self.kernel = kernel_folder()
        self.initramfs = self.folder / "initramfs"
        make_initramfs(self.initramfs, self.folder / "files", kernel=self.kernel, ini=self.ini,
                       programs=(self.binary, program(lab.build, "posthastectl")))
        self.machine: Machine | None = None
        lab.routers.append(self)

    def running_machine(self) -> Machine:
        assert self.machine is not None, f"{self.name} was never launched"
        return self.machine

    def launch(self, *arguments: str) -> VirtualRouter:
        """Switches the machine on; returns when the interfaces at the cards' cables are there."""
        assert not arguments and self.namespace is not None
        self.machine = Machine(self.namespace, self.kernel / IMAGE, self.initramfs, self.cards)
        self.lab.closing.append(self.machine)
        self.process = self.machine.process
        self.machine.await_cards()
        return self

    def await_ready(self) -> VirtualRouter:
        self.running_machine().console.find(" ready: ", BOOT_SECONDS)
        return self

    def log_text(self) -> str:
        return self.machine.console.text() if self.machine else ""

    def signal(self, number: int) -> None:
        assert number == signal.SIGTERM
        self.running_machine().commands.send("stop")

    def wait(self, timeout: float = END_SECONDS) -> int:
        """The exit status of the router, which the machine prints before it switches itself off."""
        status = self.running_machine().console.find("posthaste: status ", timeout)
        super().wait(timeout)
        return int(status)

    def command(self, *words: Any, **arguments: Any) -> Any:
        assert not arguments
        commands = self.running_machine().commands
        commands.send(" ".join(map(str, words)))
        answer = commands.receive()
        if isinstance(answer, dict) and answer.keys() == {"error"}:
            raise AdminError(answer["error"])
        return answer
