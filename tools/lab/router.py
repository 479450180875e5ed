# SPDX-License-Identifier: BSD-3-Clause
"""One posthaste process: its ini, its start and end, its admin socket, its accounts."""
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import signal
import socket
import subprocess
from typing import Any

from lab.clock import REAL_CLOCK
from lab.namespaces import run
from lab.open_values import with_open_values
from lab.timing import HANG_SECONDS

START_SECONDS = STOP_SECONDS = HANG_SECONDS
DRAIN_MS = 300  # agents of experiments seldom have another router to move to
HTTP = ("127.0.0.1", 9747)

# Small tables and few buffers: a router without hugepages that starts at once.
SMALL: dict[str, dict[str, Any]] = {
    "eal": {"hugepages": "no", "share_cores": "yes"},
    "dataplane": {"rx_descriptors": 256, "tx_descriptors": 256},
    "agents": {"agents_max": 1000},
}
CPUS = sorted(os.sched_getaffinity(0))
CPUS_MAX = 16
PLACES = itertools.count(os.getpid())  # laboratories that run side by side begin anywhere


def next_cpus() -> list[int]:
    """What CPUs a router's threads may have, in their order. All routers would take the first ones
    by themselves, and wait for each other there."""
    first = next(PLACES) % len(CPUS)
    return [*CPUS[first:], *CPUS[:first]][:CPUS_MAX]


class AdminError(Exception):
    """The admin socket refused a command."""

    def __init__(self, error):
        super().__init__(f"{error['code']}: {error['message']}")
        self.code = error["code"]
        self.details = error.get("details", [])


def ini_text(sections):
    """[(header, {key: value})] as ini; values with a comment character are quoted."""
    lines = []
    for header, keys in sections:
        lines.append(f"[{header}]")
        for key, value in keys.items():
            if isinstance(value, bool):
                value = "yes" if value else "no"
            elif isinstance(value, (list, tuple)):
                value = ", ".join(str(item) for item in value)
            value = str(value)
            lines.append(f'{key} = "{value}"' if set(value) & set(";#") else f"{key} = {value}")
        lines.append("")
    return "\n".join(lines)


def af_packet(interface):
    """The device string of a port on a kernel interface."""
    return f"net_af_packet_{interface},iface={interface}"


def preloadable(library: pathlib.Path, folder: pathlib.Path) -> pathlib.Path:
    """A link to the library in a temporary folder. LD_PRELOAD cannot hold a path with a space."""
    link = folder / library.name
    link.unlink(missing_ok=True)
    link.symlink_to(library.resolve())
    return link


class Router:
    """A posthaste with a folder of its own for ini, log, lock and sockets.

    `sections` are [(header, {key: value})] behind the small defaults; a section of the same
    name replaces single keys. `lends`: a driver keeps buffers in its rings while it runs, so that
    the pools are full only at the end; then the router counts itself, and its status says it.
    `idle_sleep_us`: so late a worker may see a frame; the shorter, the more of a CPU it takes.
    `card`: the router's devices get the habits of this driver; see tests/support/stand_in_card.h.

    The file admits anyone unless the sections say otherwise; see open_values.py. With
    `product_defaults=True` it gets no such keys. That option of a Laboratory, or the marker
    `product_defaults` on a test with the fixture `lab`, applies to all of its routers.
    """
    clock = REAL_CLOCK

    def __init__(self, binary, name, folder, sections, namespace=None, lends=False,
                 idle_sleep_us=50, card=os.environ.get("POSTHASTE_STAND_IN"),
                 product_defaults=False):
        self._binary = pathlib.Path(binary)
        self.product_defaults = product_defaults
        self.name = name
        self.namespace = namespace
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        self.ini = self.folder / f"{name}.ini"
        self.log = self.folder / f"{name}.log"
        self.socket = self.folder / f"{name}.sock"
        self.process: subprocess.Popen[bytes] | None = None
        self.lends = lends
        self.card = card
        self.card_orders = self.folder / "card-orders"
        self.cpus = next_cpus()
        self.environment: dict[str, str] = {}  # beside that of this process
        self.idle_sleep_us = idle_sleep_us
        self.configure(sections)

    @property
    def binary(self) -> pathlib.Path:
        """The program of the next launch. The ini is rewritten if it needs other words."""
        return self._binary

    @binary.setter
    def binary(self, path: pathlib.Path) -> None:
        before = self._ini_text()
        self._binary = pathlib.Path(path)
        if (text := self._ini_text()) != before:
            self.ini.write_text(text, encoding="utf-8")

    def configure(self, sections):
        """Writes the ini anew; a running router reads it at reload()."""
        merged: dict[str, dict[str, Any]] = {
            "system": {"name": self.name, "run_dir": self.folder, "drain_ms": DRAIN_MS}}
        merged |= {header: dict(keys) for header, keys in SMALL.items()}
        merged["eal"]["cores"] = self.cpus
        merged["dataplane"]["idle_sleep_us"] = self.idle_sleep_us
        for header, keys in sections:
            merged.setdefault(header, {}).update(keys)
        self.sections = list(merged.items())
        self.ini.write_text(self._ini_text(), encoding="utf-8")

    def _ini_text(self) -> str:
        # A simulated router has no program.
        binary = self.binary if self.binary.is_file() else None
        return str(ini_text(self.sections if self.product_defaults
                            else with_open_values(self.sections, binary)))

    # The process.

    def launched(self) -> subprocess.Popen[bytes]:
        """The process, running or ended."""
        assert self.process is not None, f"{self.name} was never launched"
        return self.process

    def launch(self, *arguments):
        """Starts the process and returns at once."""
        command = [str(self.binary), *(str(word) for word in arguments), str(self.ini)]
        if self.card:
            library = self.binary.parents[1] / "tests/support/libpreloaded_card.so"
            assert library.exists(), f"{library}: build it first"
            command[:0] = ["env", f"LD_PRELOAD={preloadable(library, self.folder)}",
                           f"POSTHASTE_STAND_IN={self.card}",
                           f"POSTHASTE_STAND_IN_ORDERS={self.card_orders}"]
        if self.namespace is not None:
            command = self.namespace.command(*command)
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, cwd=self.folder, start_new_session=True,
                                            env={**os.environ, **self.environment})
        return self

    def start(self, *arguments):
        """Starts the process and waits until it answers on its admin socket."""
        self.launch(*arguments)
        return self.await_ready()

    def await_ready(self):
        try:
            self.clock.wait_until(self._answers, START_SECONDS, f"{self.name} ready")
        except TimeoutError as error:
            raise AssertionError(f"{error}\n{self.log_text()}") from error
        return self

    def _answers(self):
        process = self.launched()
        if process.poll() is not None:
            raise AssertionError(f"{self.name} exited with {process.returncode} at startup\n"
                                 f"{self.log_text()}")
        try:
            return self.command("show", "version")["pid"] == process.pid
        except (OSError, EOFError):
            return False

    def run(self, *arguments, timeout=HANG_SECONDS):
        """Runs the process to its end; returns it with what it printed."""
        command = [str(self.binary), *(str(word) for word in arguments), str(self.ini)]
        if self.namespace is not None:
            command = self.namespace.command(*command)
        return run(*command, check=False, timeout=timeout)

    def order_card(self, order: str) -> None:
        """Makes something happen to the router's first stand-in card."""
        with open(self.card_orders, "a", encoding="ascii") as orders:
            print(order, file=orders)

    def log_text(self):
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    def await_logged(self, text, times=1, seconds=HANG_SECONDS):
        """Until the log has `text` that often. A thread of its own writes the log, so a line may
        come after the answer to the command that caused it."""
        self.clock.wait_until(lambda: self.log_text().count(text) >= times, seconds,
                              f"{text!r} {times} times in the log of {self.name}")
        assert self.log_text().count(text) == times, self.log_text()

    @property
    def running(self):
        return self.process is not None and self.process.poll() is None

    def wait(self, timeout=STOP_SECONDS):
        process = self.launched()
        try:
            return process.wait(timeout)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
            raise AssertionError(f"{self.name} did not exit within {timeout} s\n"
                                 f"{self.log_text()}") from None

    def signal(self, number):
        os.kill(self.launched().pid, number)

    def stop(self):
        """SIGTERM, and its exit status."""
        if self.running:
            self.signal(signal.SIGTERM)
        return self.wait()

    def kill(self):
        if self.running:
            self.launched().kill()
        return self.launched().wait()

    # The admin socket.

    def command(self, *words, **arguments):
        """One command; its data, or AdminError."""
        request: dict[str, Any] = {"command": [str(word) for word in words]}
        if arguments:
            request["arguments"] = arguments
        answer = json.loads(self._exchange(json.dumps(request) + "\n"))
        if not answer["ok"]:
            raise AdminError(answer["error"])
        return answer["data"]

    def _exchange(self, request: str) -> str | bytes:
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as admin:
            admin.settimeout(HANG_SECONDS)
            admin.connect(str(self.socket))
            admin.sendall(request.encode())
            with admin.makefile("rb") as lines:
                line = lines.readline()
        if not line:
            raise EOFError("the admin socket closed")
        return line

    def agents(self):
        """The agents attached here, by UUID."""
        return {agent["agent"]: agent for agent in self.command("show", "agents")["agents"]}

    def ports(self):
        return {port["name"]: port for port in self.command("show", "ports")}

    def drops(self, reason=None):
        """Frames dropped by reason, over all ports and lcores; or of one reason."""
        sums: dict[str, int] = {}
        for row in self.command("show", "drops")["drops"]:
            sums[row["reason"]] = sums.get(row["reason"], 0) + row["frames"]
        return sums if reason is None else sums.get(reason, 0)

    def findings(self) -> dict[str, str]:
        """The texts of `check` by their codes, without those that a busy machine causes."""
        return {each["code"]: each["text"] for each in self.command("check")["findings"]
                if each["code"] not in ("frames_missed", "overloaded")}

    def http(self, path: str, method: str = "GET", **headers: str) -> tuple[int, str]:
        """Status and body of a request to the default address in the router's namespace."""
        connection = http.client.HTTPConnection(*HTTP, timeout=HANG_SECONDS)
        with contextlib.closing(connection):
            with self.namespace.entered():
                connection.connect()
            connection.request(method, path, headers=headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

    # Its accounts.

    def unbalanced(self):
        """What does not add up right now, as sentences; none where every frame is accounted for."""
        wrong = []
        for port in self.command("show", "ports"):
            came = port["received"] + port["resubmitted"] + port["copied"]
            went = port["sent"] + port["punted"] + port["dropped"]
            if came != went:
                wrong.append(f"{self.name} {port['name']}: received + resubmitted + copied {came} "
                             f"!= sent + punted + dropped {went}: {port}")
            if port["tx_backlog"]:
                wrong.append(f"{self.name} {port['name']}: {port['tx_backlog']} frames in backlog")
        for pool in [] if self.lends else self.command("show", "memory")["pools"]:
            if pool["available"] != pool["size"]:
                wrong.append(f"{self.name} pool {pool['pool']}: {pool['available']} of "
                             f"{pool['size']} buffers available")
        return wrong

    def settle(self, timeout=HANG_SECONDS):
        """Waits until every frame is accounted for; what is then still wrong, as sentences."""
        wrong: list[str] = []

        def balanced():
            wrong[:] = self.unbalanced()
            return not wrong
        try:
            self.clock.wait_until(balanced, timeout)
        except TimeoutError:
            pass
        return wrong
