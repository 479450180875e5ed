# SPDX-License-Identifier: BSD-3-Clause
"""A replay explains its drops, and names what is wrong with its capture files."""
import struct
import uuid

import pytest

from lab.laboratory import client
from lab.namespaces import run, wait_until
from lab.replay import AGENT_MAC, BOX_MAC, frame

AGENT = uuid.UUID(int=7)
FRAME = frame(client.Message(type=client.MESSAGE, source=uuid.UUID(int=1), destination=AGENT,
                             payload=bytes(202)).encode())  # needs no padding in pcapng
FRAMES = 32


def pcap(order="<", link_type=1, snap=65_535):
    data = FRAME[:snap]
    return (struct.pack(f"{order}IHH8xII", 0xa1b2c3d4, 2, 4, snap, link_type)
            + FRAMES * (struct.pack(f"{order}8xII", len(data), len(FRAME)) + data))


def pcapng(order="<", link_type=1, snap=65_535):
    def block(kind, layout, *values):
        body = struct.pack(order + layout, *values)
        return struct.pack(f"{order}II{len(body)}sI", kind, len(body) + 12, body, len(body) + 12)
    size = min(snap, len(FRAME))
    enhanced = block(6, f"12xII{size}s", size, len(FRAME), FRAME)
    simple = block(3, f"I{size}s", len(FRAME), FRAME)
    return (block(0x0a0d0d0a, "IHHq", 0x1a2b3c4d, 1, 0, -1) + block(1, "H2xI", link_type, snap)
            + block(4, "4x") + FRAMES // 2 * (simple + enhanced))


def router_for(lab, capture, output="out.pcap"):
    (lab.folder / "in").write_bytes(capture)
    return lab.router("r", [
        ("http", {"listen": "off"}), ("system", {"drain_ms": 0}),
        ("port edge", {"device": f"net_pcap0,rx_pcap=../in,tx_pcap={output}", "mac": BOX_MAC,
                       "addresses": "10.2.0.1/24", "source_check": "off"}),
        (f"agent {AGENT}", {"port": "edge", "address": "10.2.0.2", "mac": AGENT_MAC})])


def log_of_replay(router, frames=FRAMES):
    router.start()
    wait_until(lambda: router.ports()["edge"]["received"] == frames)
    assert router.stop() == 0
    return router.log_text()


@pytest.mark.parametrize("order", ["<", ">"], ids=["little-endian", "big-endian"])
@pytest.mark.parametrize("write", [pcap, pcapng])
def test_the_check_names_each_problem_of_an_input(lab, write, order):
    def warnings(capture):
        router = router_for(lab, capture)
        return run(router.binary, "--check", router.ini, cwd=router.folder).stderr
    assert "../in" not in warnings(write(order))
    text = warnings(write(order, link_type=113, snap=96)[:-1])
    assert "unsupported link type 113 (Linux cooked" in text
    assert "short snap length, which cut 31 of 31 frames" in text
    assert "truncated or corrupt after 31 frames" in text
    assert "truncated or corrupt after 32 frames" in warnings(write(order) + bytes(9))


@pytest.mark.parametrize("write", [pcap, pcapng])
def test_a_replay_logs_drop_reasons_and_input_problems(lab, write):
    log = log_of_replay(router_for(lab, write(link_type=101, snap=96)[:-5]), FRAMES - 1)
    for text in ("port edge: 31 frames dropped as ", "link type 101 (raw IP)", "short snap length",
                 "truncated or corrupt after 31 frames"):
        assert text in log


@pytest.mark.parametrize("output", ["out.pcap", "null"])
def test_a_good_replay_reports_no_problem(lab, output):
    router = router_for(lab, pcapng(), output)
    (router.folder / "null").symlink_to("/dev/null")
    log = log_of_replay(router)
    assert f"sent {FRAMES}," in log
    assert not any(text in log for text in ("'../in'", "dropped as", "missing"))


@pytest.mark.timed  # the router exits early if its worker does not run for a second
def test_a_full_disk_fails_the_replay(lab):
    router = router_for(lab, pcap(), "disk/out.pcap")
    script = 'mkdir disk && mount -t tmpfs -o size=4k none disk && exec "$@"'
    done = run(*lab.namespace("r").command("unshare", "--mount", "sh", "-c", script, "sh"),
               router.binary, "--exit-when-idle", 1000, router.ini, cwd=router.folder, check=False)
    assert "bytes are missing from 'disk/out.pcap': the disk is full" in done.stderr
    assert done.returncode == 1
