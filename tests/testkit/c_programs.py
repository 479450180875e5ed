# SPDX-License-Identifier: BSD-3-Clause
"""Compiles and runs the programs of c_client/, for the tests of the C library."""
import contextlib
import os
import pathlib
import shlex
import signal
import subprocess
import threading

from fields import DEREGISTER, MESSAGE, REGISTER, UNREACHABLE
from harness import Bench, router_ack
from lab.timing import HANG_SECONDS
from testkit.hosts import CLIENT

SOURCES = pathlib.Path(__file__).parents[1] / "e2e/c_client"
COMPILER = shlex.split(os.environ.get("CC", "cc"))  # with a sanitizer, if the library has one


def compile_c(program, *inputs, headers=CLIENT / "c"):
    subprocess.run([*COMPILER, "-D_GNU_SOURCE", f"-I{headers}", f"-I{CLIENT.parents[1]}",
                    "-pthread", "-o", program, *inputs], check=True)
    return program


def linked_with(library):
    """The arguments that link with the shared library in a folder."""
    return f"-L{library}", f"-Wl,-rpath,{library}", "-lposthaste"


def output_of(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout


def install(build, folder):
    """Runs `meson install` into a folder other than the configured one. Returns the prefix."""
    output_of("meson", "install", "-C", build, "--no-rebuild", "--destdir", folder)
    header, = folder.rglob("include/posthaste.h")
    return header.parents[1]


def build_hosts(prefix, folder):
    """Builds the programs of c_hosts/ with CMake and an installed library."""
    subprocess.run(["cmake", "-GNinja", "-S", SOURCES / "c_hosts", "-B", folder,
                    f"-DCMAKE_PREFIX_PATH={prefix}"], check=True)
    subprocess.run(["cmake", "--build", folder, "-j1"], check=True)
    return folder


def program_of(name, build):
    return build.resolve() / f"tests/e2e/c_client/c-client-{name}"


class PatientBench(Bench):
    """The bench of the conformance suite without its time limits. It has one router, which
    acknowledges each register, since a client takes no late answer to an earlier one."""

    def __init__(self, command):
        super().__init__(command, routers=1)
        self.port = self.sockets[0].getsockname()[1]

    def expect(self, what, wanted, timeout=HANG_SECONDS):
        def is_wanted(frame):
            if frame.type == REGISTER:
                self.acknowledge(frame)
            return wanted(frame)
        return super().expect(what, is_wanted, max(timeout, HANG_SECONDS))


class MockRouter(Bench):
    """A router on the loopback interface. It registers agents and forwards nothing. `frames` has
    what it got; `on_message` is called with each message, in the router's thread."""

    def __init__(self, on_message=lambda router, frame: None):
        super().__init__(["true"])
        self.port = self.sockets[0].getsockname()[1]
        self.frames = []
        self.on_message = on_message
        self.runs = True
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.runs = False
        self.thread.join()
        self.close()

    def serve(self):
        """Until the router is left, and has read all that came before."""
        while True:
            runs = self.runs
            if (frame := self.receive(0.05)) is None:
                if not runs:
                    return
                continue
            self.frames.append(frame)
            if frame.type in (REGISTER, DEREGISTER):
                self.acknowledge(frame)
            elif frame.type == MESSAGE:
                self.on_message(self, frame)


class RouterInOutage(MockRouter):
    """Its `ack` frames for requests of the type `kind` say that an outage is in progress."""

    def __init__(self, kind):
        self.kind = kind
        super().__init__()

    def acknowledge(self, request):
        ack = router_ack(request, 30_000)
        self.send(ack._replace(flags=UNREACHABLE * (request.type == self.kind)))


class Scenario:
    """A program that runs one of its scenarios. It is killed after `seconds`."""

    def __init__(self, *command, seconds=HANG_SECONDS):
        self.process = subprocess.Popen([*map(str, command)], text=True, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, start_new_session=True)
        self.timer = threading.Timer(seconds, self.kill)
        self.timer.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.timer.cancel()
        if self.process.returncode is None:
            self.kill()
        self.process.communicate()

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)

    def expect(self, line):
        found = self.process.stdout.readline()
        assert found == line + "\n", f"{found!r} instead of {line!r}"

    def go_on(self, text=""):
        self.process.stdin.write(text + "\n")
        self.process.stdin.flush()

    def finish(self):
        self.expect("done")
        assert self.process.wait() == 0


def run_scenario(program, name, router):
    with Scenario(program, name, "127.0.0.1", router.port) as scenario:
        scenario.finish()
