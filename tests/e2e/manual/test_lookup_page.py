# SPDX-License-Identifier: BSD-3-Clause
"""The session of the lookup's page. Where the page shows a figure above 0, so must the router."""
import functools
import os
import re

from lab.laboratory import ROOT, Laboratory
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.page import code_blocks

# The tests do not need curl.
CURL = "python3 -c 'import sys, urllib.request as r; print(r.urlopen(sys.argv[1]).read().decode())'"
READINGS = 20  # of a result, before its traffic is repeated
FIGURE = r"(?<!\S)[-+]?\d[\d.,]*(?: ?(?:[nµum]?s|[KMG]?i?B|%)(?!\S))?"


def is_like(printed: str, shown: str) -> bool:
    def words(text: str) -> list[str]:
        return re.sub(FIGURE, lambda figure: "1" if re.search("[1-9]", figure[0]) else "0",
                      text).split()
    return len(words(printed)) == len(words(shown)) and all(
        got == wanted or (got, wanted) == ("1", "0")
        for got, wanted in zip(words(printed), words(shown)))


def test_each_command_shows_its_part_at_work(lab: Laboratory) -> None:
    space = lab.namespace("box")
    ini, *blocks = code_blocks(ROOT / "routing/lookup/steps.md", "each-step-at-work")
    (lab.folder / "a.ini").write_text(ini.replace("[system]", f"[system]\nrun_dir = {lab.folder}"))
    session = "".join(blocks).replace("/run/posthaste", str(lab.folder))
    session = session.replace("posthaste-agent -", "python3 -m posthaste -")
    session = session.replace("curl -s", CURL)
    shell = ["env", "-C", str(lab.folder), f"PYTHONPATH={ROOT / 'tools/client'}",
             f"PATH={lab.build / 'tools'}:{lab.build / 'controlplane'}:{os.defpath}"]

    def shows(command: str, shown: str, cause: str) -> bool:
        for _ in range(READINGS):
            done = space.run(*shell, "sh", "-c", command, check=False, timeout=HANG_SECONDS)
            print(f"$ {command}\n{done.stdout}")
            if is_like(done.stdout, shown):
                return True
        # On a busy machine the traffic may have been too slow to be sampled or cached.
        space.run(*shell, "sh", "-c", cause, check=False, timeout=HANG_SECONDS)
        return False

    cause = ""
    for command, shown in re.findall(r"^\$ (.*)\n([^$]*)", session, re.MULTILINE):
        if command.startswith("export "):
            shell.append(command.removeprefix("export "))
        elif command.endswith("&"):
            log = lab.folder / f"{len(lab.processes)}.log"
            with open(log, "wb") as output:
                lab.spawn(space.command(*shell, "sh", "-c", f"exec {command[:-1]}"), output)
            wait_until(lambda log=log: re.search("ready:|registered", log.read_text()),
                       what=f"the start of {command}")
        elif shown:
            wait_until(functools.partial(shows, command, shown, cause), what=command, pause=0.2)
            cause = "" if "| grep" in command else command + "\n"
        else:
            space.run(*shell, "sh", "-c", command, timeout=HANG_SECONDS)
            cause += command + "\n"
