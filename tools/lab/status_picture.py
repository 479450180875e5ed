#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Takes the README's picture of the status page.

Three routers run in network namespaces, and agents send requests through them. It needs root, and
the packages that tools/bootstrap installs."""
import argparse
import base64
import itertools
import os
import pathlib
import signal
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from lab.browser import page_of  # noqa: E402
from lab.cluster import Cluster  # noqa: E402
from lab.laboratory import ROOT, Laboratory  # noqa: E402
from lab.namespaces import wait_until  # noqa: E402
from posthaste.blocking import Agent  # noqa: E402  (lab.laboratory has put its folder on the path)

# Router, name and capability of each provider. Router and name of each caller, and what it asks.
PROVIDERS = ((1, "ocr-1", "vision/ocr"), (2, "ocr-2", "vision/ocr"),
             (3, "translator", "text/translate"))
CALLERS = ((1, "planner", ("vision/ocr", "text/translate")), (1, "archivist", ("vision/ocr",)))
PAUSE_SECONDS = 0.01  # after each request
WIDTH = 1200
MARGIN = 8  # below the last part of the page that the picture shows


def open_agent(cluster: Cluster, router: int, name: str, capability: str | None = None) -> Agent:
    agent = Agent(f"10.{router}.1.1", name=name)
    if capability:
        agent.serve(capability, lambda request: request.data)
    with cluster.hosts[router].entered():
        agent.open()
    cluster.lab.closing.append(agent)
    cluster.await_route(agent.id, at=router)
    return agent


def answer(provider: Agent) -> None:
    for request in provider:
        request.reply(request.data)


def ask(caller: Agent, capabilities: tuple[str, ...], done: threading.Event) -> None:
    for capability in itertools.cycle(capabilities):
        caller.request(capability, bytes(500))
        if done.wait(PAUSE_SECONDS):
            return


def photograph(cluster: Cluster) -> bytes:
    """The page of the first router, down to its top senders and receivers."""
    with page_of(cluster.routers[1]) as page:
        page.set_window_size(WIDTH, 1500)
        page.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        wait_until(lambda: all(name in page.find_element("id", "senders").text
                               for _, name, _ in PROVIDERS + CALLERS),
                   60.0, "the names of all senders", pause=0.5)
        bottom = page.execute_script("return document.getElementById('receivers')"
                                     ".closest('section').getBoundingClientRect().bottom")
        clip = {"x": 0, "y": 0, "width": WIDTH, "height": int(bottom) + MARGIN, "scale": 1}
        shot = page.execute_cdp_cmd("Page.captureScreenshot", {"clip": clip})
    return base64.b64decode(shot["data"])


def picture_of_a_cluster(lab: Laboratory, seconds: float) -> bytes:
    cluster = Cluster(lab, 3, extra=[("http", {"listen": "127.0.0.1"})]).start()
    for row in PROVIDERS:
        threading.Thread(target=answer, args=(open_agent(cluster, *row),), daemon=True).start()
    done = threading.Event()
    callers = [threading.Thread(target=ask, args=(open_agent(cluster, router, name), asked, done))
               for router, name, asked in CALLERS]
    try:
        for caller in callers:
            caller.start()
        until = time.monotonic() + seconds
        wait_until(lambda: time.monotonic() >= until, seconds + 1, pause=0.5)
        return photograph(cluster)
    finally:
        done.set()
        for caller in callers:
            caller.join()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build-release",
                        help="the build folder with the router (build-release)")
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / "configs/status-page.png",
                        help="the PNG file (configs/status-page.png)")
    parser.add_argument("--seconds", type=float, default=125,
                        help="of traffic before the picture; the chart shows 120 (%(default)s)")
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("network namespaces need root")
    if not (options.build / "controlplane/posthaste").exists():
        parser.error(f"{options.build} has no router; run tools/build_release, or give --build")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with Laboratory(options.build, idle_sleep_us=1000) as lab:
        size = options.output.write_bytes(picture_of_a_cluster(lab, options.seconds))
    print(f"{options.output}: {size} bytes")


if __name__ == "__main__":
    main()
