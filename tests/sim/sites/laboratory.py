# SPDX-License-Identifier: BSD-3-Clause
"""A laboratory of tools/lab/ whose hosts and routers are in the simulator."""
from __future__ import annotations

import contextlib
import os
import pathlib
import random
import shutil
from typing import Any

from lab.clock import simulated_by
from lab.laboratory import Laboratory
from lab.router import Router
from lab.timing import HANG_SECONDS

from .host import VirtualHost
from .outside_sockets import OutsideSockets
from .simulator import Simulator, VirtualProcess

# A router on cards makes a cycle in each millisecond, and one on kernel interfaces every 10 ms.
CARD_TICK, KERNEL_TICK = 0.001, 0.01
# A start fills these tables, and a killed router leaves them in the heap.
SMALLER = [("policies", {"messages_mb": 4}), ("capabilities", {"conversations": 16_384}),
           ("http", {"listen": "off"})]


class VirtualRouter(Router):
    """Each of its af_packet ports is a card at that interface."""
    clock: Simulator
    process: Any

    def __init__(self, lab: VirtualLaboratory, name: str, sections: Any, host: VirtualHost,
                 product_defaults: bool) -> None:
        self.clock, self._tick, self._number = lab.clock, lab.tick, len(lab.routers) + 1
        super().__init__("posthaste", name, lab.folder / name, sections, host, idle_sleep_us=0,
                         product_defaults=product_defaults)

    def configure(self, sections: Any) -> None:
        self.cpus = [0, 1, 2]
        ports = [(header, keys) for header, keys in sections if "iface=" in keys.get("device", "")]
        cards = [(header, {"device": f"net_null_card_{keys['device'].split('=')[1]},no-rx=1",
                           "mac": keys.get("mac", f"02:00:00:00:{self._number:02x}:{place:02x}")})
                 for place, (header, keys) in enumerate(ports)]
        super().configure([*SMALLER, *sections, *cards])
        self.ini.write_text(self.clock.with_fixed_paths(self.ini.read_text()))

    def launch(self, *arguments: object) -> VirtualRouter:
        self.process = VirtualProcess(self.clock, self.clock.do(
            "start_router", host=self.namespace.name, name=self.name, tick=self._tick,
            arguments=[self.binary, *arguments, self.ini]))
        return self

    @property
    def answers(self) -> bool:
        return bool(self.running and not self.process.is_paused)

    def signal(self, number: int) -> None:
        self.process.send_signal(number)

    def log_text(self) -> str:
        mark = f" {self.name} log "
        return "".join(f"{line.partition(mark)[2]}\n" for line in self.clock.lines if mark in line)

    def _exchange(self, request: str) -> str:
        answer: str | int = self.clock.do("ask", host=self.namespace.name, name="posthastectl",
                                          socket=self.socket, request=request, seconds=HANG_SECONDS)
        if isinstance(answer, int):
            raise OSError(answer, f"{self.name}: {os.strerror(answer)}")
        return answer


class VirtualLaboratory(Laboratory):
    clock: Simulator

    def __init__(self, build: pathlib.Path, seed: int, tick: float = KERNEL_TICK) -> None:
        super().__init__(build)
        self.tick = tick
        self.dice = random.Random(seed)
        self.clock = Simulator(self.build, self.folder, seed)
        self.sockets = OutsideSockets(self.clock)
        self._entered = contextlib.ExitStack()

    def __enter__(self) -> VirtualLaboratory:
        self._entered.enter_context(simulated_by(self.clock))
        return self

    def namespace(self, name: str) -> VirtualHost:
        made = self.namespaces[name] = VirtualHost(self.sockets, name, self.namespaces)
        return made

    def router(self, name: str, sections: Any, namespace: Any = None,
               **options: Any) -> VirtualRouter:
        made = VirtualRouter(self, name, sections, namespace,
                             (self.options | options).get("product_defaults", False))
        self.routers.append(made)
        return made

    def close(self) -> None:
        self._entered.close()
        self.clock.close()
        shutil.rmtree(self.folder, ignore_errors=True)
