# SPDX-License-Identifier: BSD-3-Clause
"""The README's ini file, and its session of posthastectl."""
import os
import re

from lab.laboratory import ROOT, program
from lab.namespaces import wait_until
from lab.router import Router
from lab.timing import HANG_SECONDS
from testkit.page import code_blocks
from testkit.terminal import Terminal

# Random ids, the MAC address, the agent's UDP port and the rest of its lease.
VARYING = r"\S{8}-\S{4}-4\S{3}-\S{4}-[0-9a-f]{12}|(\w\w:){5}\w\w|\b\d{5}\b|[\d.]+ s\b"


def appliance_blocks():
    """The ini file and the session."""
    return code_blocks(ROOT / "README.md", "the-appliance")


def router_of_the_page(lab, namespace=None):
    """Only its run_dir is the test's own."""
    router = Router(program(lab.build, "posthaste"), "posthaste", lab.folder, [], namespace,
                    lends=True)
    router.ini.write_text(f"{appliance_blocks()[0]}[system]\nrun_dir = {lab.folder}\n")
    return router


def constant_words(text):
    return re.sub(VARYING, "?", text).split()


def test_the_ini_file_is_short_and_passes_the_check(lab):
    assert len(appliance_blocks()[0].splitlines()) <= 11
    checked = router_of_the_page(lab).run("--check")
    assert checked.returncode == 0, checked.stderr


def test_the_session_prints_what_the_page_shows(lab):
    space = lab.namespace("box")
    router = router_of_the_page(lab, space)
    lab.routers.append(router)
    router.start()
    shell = ("env", "-C", ROOT, f"PATH={lab.build / 'tools'}:/usr/sbin:{os.defpath}",
             f"POSTHASTE_SOCKET={router.socket}", "sh", "-c")
    steps = re.findall(r"^\$ (?:sudo )?(.*)\n([^$]*)", appliance_blocks()[1], re.MULTILINE)
    assert any(command.startswith("posthastectl") for command, _ in steps)
    for command, shown in steps:
        if command.endswith("&"):
            log = lab.folder / "agent.log"
            with open(log, "wb") as output:
                lab.spawn(space.command(*shell, f"exec env {command[:-1]}"), output)
            wait_until(lambda log=log: log.read_text().endswith("\n"), what="the agent's line")
            printed = log.read_text()
            assert "registered" in printed
            wait_until(lambda: "text/upper" in str(router.command("show", "capabilities")),
                       what="the agent's offer")
        else:
            printed = space.run(*shell, command, timeout=HANG_SECONDS).stdout
        assert constant_words(printed) == constant_words(shown), printed


def test_the_example_prints_its_reply(lab):
    terminal = Terminal(lab, "laptop").install()
    (terminal.home / "example.py").write_text(*code_blocks(ROOT / "README.md", "greeting"))
    terminal.run("posthaste --listen 127.0.0.1:4747 &")
    wait_until(lambda: "ready" in terminal.log.read_text(), what="the router's start")
    assert "b'hello Ada'" in terminal.run("python3 example.py")
