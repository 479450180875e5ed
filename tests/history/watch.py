# SPDX-License-Identifier: BSD-3-Clause
"""Records the health of the routers as monitoring sees it, and the stalls of the machine."""
from __future__ import annotations

import http.client
import json
import pathlib
import subprocess
import sys
import threading

from lab import clock
from lab.laboratory import program
from lab.namespaces import run
from lab.router import CPUS, CPUS_MAX, Router
from lab.site import Site

from .record import LINGERING, write_event

STALL_METER = pathlib.Path(__file__).with_name("stall_meter.py")
INTERVAL_SECONDS = 1.0
ANSWER_SECONDS = 2


def said_by(done: subprocess.CompletedProcess[str]) -> str:
    return " ".join((f"status {done.returncode}:", *done.stdout.split(), *done.stderr.split()))


class Watch:
    """Has a thread for each router until close(). The laboratory ends the stall meters."""

    def __init__(self, site: Site, folder: pathlib.Path) -> None:
        self._ctl = program(site.lab.build, "posthastectl")
        self._expected = len(site.routers)
        self._folder = folder
        self._closed = threading.Event()
        self._threads = [threading.Thread(target=self._poll, args=(router,), daemon=True)
                         for router in site.routers.values()]
        for thread in self._threads:
            thread.start()
        with open(folder / "stalls.events", "ab") as output:
            for subject in (*CPUS[:CPUS_MAX], site.lab.folder / "stall-meter"):
                site.lab.spawn([sys.executable, "-BS", STALL_METER, subject], output)

    def close(self) -> None:
        self._closed.set()
        for thread in self._threads:
            thread.join()

    def _poll(self, router: Router) -> None:
        while not self._closed.wait(INTERVAL_SECONDS):
            begin = clock.now()
            problems = self._check(router)
            # The other checks may wait long for a faulty router, and one problem is enough.
            if problems.keys() <= LINGERING.keys():
                problems |= self._readiness(router) or self._cluster_check(router)
            write_event(self._folder / f"{router.name}.events", "health", begin, router.name,
                        problems)

    def _ask(self, router: Router, *words: object) -> subprocess.CompletedProcess[str]:
        done: subprocess.CompletedProcess[str] = run(
            self._ctl, "--socket", router.socket, "--timeout", ANSWER_SECONDS, *words, check=False)
        return done

    def _check(self, router: Router) -> dict[str, str]:
        done = self._ask(router, "--json", "check")
        if done.returncode == 0:
            return {}
        findings = json.loads(done.stdout or "{}").get("findings", ())
        return ({finding.get("code", "check"): finding["text"] for finding in findings}
                or {"check": said_by(done)})

    def _cluster_check(self, router: Router) -> dict[str, str]:
        done = self._ask(router, "cluster", "check", "--expect", self._expected)
        return {"cluster check": said_by(done)} if done.returncode else {}

    @staticmethod
    def _readiness(router: Router) -> dict[str, str]:
        try:
            status, text = router.http("/readyz")
        except (OSError, http.client.HTTPException) as error:
            return {"/readyz": repr(error)}
        return {} if status == 200 else {"/readyz": f"{status} {text.strip()}"}
