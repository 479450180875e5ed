#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Takes the README's screenshot of the status page.

Three routers on socket ports run in network namespaces, and message-load sends streams through
them as fast as it can. It needs root, an idle machine, and the packages that tools/bootstrap
installs."""
import argparse
import base64
import os
import pathlib
import signal
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from lab import clock  # noqa: E402
from lab.browser import page_of, set_screen  # noqa: E402
from lab.cluster import Cluster  # noqa: E402
from lab.laboratory import ROOT, Laboratory  # noqa: E402
from lab.namespaces import run, wait_until  # noqa: E402
from lab.socket_routers import put_on_sockets  # noqa: E402

ROUTER = "controlplane/posthaste"
LOAD = "tools/benchmark/messages/message-load"
PICTURE = "tools/docs/status-page.png"
# The sender, which is at the first router, the receiver, and the receiver's router.
STREAMS = (("crawler", "indexer", 1), ("scanner", "ocr", 2), ("planner", "translator", 3))
MESSAGE_BYTES = 800  # too large for two in one frame
RING_FRAMES = 8192  # the routers share processors with the load, and would shed from a small ring
PATIENCE_SECONDS = 60.0
WIDTH = 1280
MARGIN = 8  # below the last part of the page that the picture shows


def start_agent(cluster: Cluster, number: int, name: str, *words: str) -> str:
    """Runs message-load at a router, and returns the id of its agent."""
    router = cluster.routers[number]
    before = set(router.agents())
    command = cluster.hosts[number].command(
        cluster.lab.build / LOAD, "posthaste", *words, f"host=10.{number}.1.1", "to=agent",
        f"bytes={MESSAGE_BYTES}")
    # A receiver ends with its standard input.
    cluster.lab.processes.append(
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL))
    (agent,) = wait_until(lambda: set(router.agents()) - before, what=f"the agent {name}")
    # message-load registers without a name.
    row = router.command("show", "agent", agent)
    router.command("agent", "add", agent, "--name", name, "--port", row["port"],
                   "--address", f"{row['address']}:{row['udp_port']}")
    cluster.await_route(agent, at=number)
    return str(agent)


def picture_of_a_cluster(lab: Laboratory, seconds: float) -> bytes:
    """The page of the first router, down to its top senders and receivers."""
    cluster = Cluster(lab, 3, {"profile": "lan"}, extra=[
        ("http", {"listen": "0.0.0.0"}), ("dataplane", {"rx_descriptors": RING_FRAMES})])
    for number in cluster.routers:
        put_on_sockets(cluster, number)
    # The browser starts first, because its start would take processor time from the load.
    with page_of(cluster.start().routers[1]) as page:
        set_screen(page, WIDTH)
        for sender, receiver, number in STREAMS:
            to = start_agent(cluster, number, receiver, "receive")
            start_agent(cluster, 1, sender, "send", f"name={to}",
                        f"send_ms={(seconds + PATIENCE_SECONDS) * 1000:.0f}")
        until = clock.now() + seconds
        wait_until(lambda: clock.now() >= until, seconds + 1, pause=0.5)
        wait_until(lambda: all(name in page.find_element("id", "receivers").text
                               for _, name, _ in STREAMS),
                   PATIENCE_SECONDS, "the names of all receivers", pause=0.5)
        bottom = page.execute_script("return document.getElementById('receivers')"
                                     ".closest('section').getBoundingClientRect().bottom")
        width = page.execute_script("return document.body.offsetWidth")  # without the scrollbar
        clip = {"x": 0, "y": 0, "width": width, "height": int(bottom) + MARGIN, "scale": 1}
        shot = page.execute_cdp_cmd("Page.captureScreenshot", {"clip": clip})
        for router in cluster.routers.values():
            if findings := router.command("check")["findings"]:
                sys.exit(f"no screenshot: {router.name} is not healthy: {findings[0]['text']}")
    return base64.b64decode(shot["data"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build-release",
                        help="the build folder with the router and message-load (build-release)")
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / PICTURE,
                        help=f"the PNG file ({PICTURE}); a .dirty build needs another")
    parser.add_argument("--seconds", type=float, default=125,
                        help="seconds of traffic to record; the chart shows 120 (%(default)s)")
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("network namespaces need root")
    for name in (ROUTER, LOAD):
        if not (options.build / name).exists():
            parser.error(f"{options.build} has no {name}; run tools/build_release {ROUTER} {LOAD}")
    if (options.output.resolve() == ROOT / PICTURE
            and ".dirty" in run(options.build / ROUTER, "--version").stdout):
        parser.error("the router's version ends in .dirty; commit all changes and build it again")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with Laboratory(options.build, idle_sleep_us=1000) as lab:
        size = options.output.write_bytes(picture_of_a_cluster(lab, options.seconds))
    print(f"{options.output}: {size} bytes")


if __name__ == "__main__":
    main()
