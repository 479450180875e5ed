# SPDX-License-Identifier: BSD-3-Clause
"""Runs JavaScript programs and pages next to a router."""
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys

import pytest

from lab.browser import page_of
from lab.gate import Authority, Gate
from lab.socket_routers import socket_port
from lab.timing import HANG_SECONDS
from testing import npm

TESTS = pathlib.Path(__file__).resolve().parent
SITE = "http://127.0.0.1:8000"
FILE_SERVER = sys.executable, "-um", "http.server", "-b", "127.0.0.1", "-d"  # append a folder


def get_or_skip(get, *arguments):
    try:
        return get(*arguments)
    except npm.MissingProgram as missing:
        pytest.skip(str(missing))


class Host:
    """A namespace with a router on its loopback."""

    def __init__(self, lab, node, package):
        self.lab, self.node, self.package = lab, node, package
        self.space = lab.namespace("host")
        self.space.ip("link", "set", "lo", "up")
        self.authority = Authority(lab.folder)
        self.certificate = self.authority.issue("gate", "localhost")
        self.router = None

    def start_router(self, *sections, **keys):
        port = socket_port("local", "edge", ["127.0.0.1", "::1"], **keys)
        self.router = self.lab.router("router", [port, *sections], self.space).start()

    def start_gate(self, *words):
        return Gate(self.lab, *words, certificate=self.certificate, port=4748, space=self.space)

    def address(self, way):
        return {"udp": "localhost", "ipv6": "[::1]:4747",
                "gate": f"wss://localhost:4748#ca={self.authority.file}"}[way]

    @contextlib.contextmanager
    def running(self, *command, way="udp"):
        environment = {"PATH": os.environ["PATH"], "PACKAGE": str(self.package),
                       "ROUTER": self.address(way)}
        with subprocess.Popen(self.space.command(*command), cwd=self.lab.folder, env=environment,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    def passes(self, name, way="udp"):
        """The program must also end by itself, which shows that its agents leave nothing open."""
        with self.running(self.node, "--test-reporter=tap", TESTS / name, way=way) as process:
            try:
                output = process.communicate(timeout=3 * HANG_SECONDS)[0]
            except subprocess.TimeoutExpired as hang:
                pytest.fail(f"it hangs after this:\n{(hang.stdout or b'').decode()}")
        assert process.returncode == 0 and "\nok 1 " in output, output

    @contextlib.contextmanager
    def page(self, path, *server):
        """Opens a page in Chromium. The `server` command prints SITE once it is listening."""
        if not shutil.which("chromedriver"):
            pytest.skip("chromium-driver is not installed")
        with self.running(*server) as web:
            assert any(SITE in line for line in web.stdout), "the web server did not start"
            with page_of(self.router, f"{SITE}/{path}", "ignore-certificate-errors") as page:
                page.set_script_timeout(HANG_SECONDS)
                yield page
