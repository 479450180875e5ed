# SPDX-License-Identifier: BSD-3-Clause
"""A router on loopback defaults to an MTU of 9,000 bytes, and clients discover it."""
import re
import subprocess
import sys

import pytest

from client.javascript import build as builder
from e2e.javascript.javascript_lab import get_or_skip
from lab.socket_routers import socket_port
from testing import npm
from testkit.hosts import CLIENT

PORT = "[port a]\ndevice = socket\nrole = edge\naddresses = 127.0.0.1\n"
SECOND = "[port b]\ndevice = socket\nidentity = open\nudp_port = 4748\naddresses = "

ECHO = """
import asyncio, os, posthaste, sys
async def main(mtu):
    provider, caller = posthaste.Agent("127.0.0.1"), posthaste.Agent("127.0.0.1", mtu=mtu)
    provider.serve("echo", lambda message: message.data)
    async with provider, caller:
        for _ in range(40):
            data = os.urandom(65_536)
            assert (await caller.request("echo", data, wait_for_provider=True)).data == data
asyncio.run(main(int(sys.argv[1]) or None))
"""
NODE_ECHO = """
const { Agent } = require(process.argv[1] + "/dist/node.cjs");
(async (mtu) => {
  const provider = await Agent.open("127.0.0.1", { serve: { echo: ({ data }) => data } });
  const caller = await Agent.open("127.0.0.1", { mtu });
  for (let i = 0; i < 40; ++i) {
    const data = require("node:crypto").randomBytes(65536);
    require("node:assert")(data.equals((await caller.request("echo", data)).data));
  }
  await caller.close();
  await provider.close();
})(Number(process.argv[2]) || undefined);
"""


def check(build, folder, text, *prefix):
    (ini := folder / "router.ini").write_text(text)
    return subprocess.run([*prefix, build / "controlplane/posthaste", "--check", ini],
                          capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize("more, mtu", [
    ("", 9_000), (SECOND + "127.0.0.2", 9_000), ("[eal]\nmemory_mb = 200", 9_000),
    ("mtu = 1500", 1_500), (SECOND + "0.0.0.0", 1_500), (SECOND + "127.0.0.2\nmtu = 1400", 1_500),
    ("[eal]\nmemory_mb = 64", 1_500), ("[eal]\nmemory_mb = 200\n[lookup]\ncache_kb = auto", 1_500)])
def test_the_default_depends_on_ports_and_memory(lab, more, mtu):
    text = check(lab.build, lab.folder, f"{PORT}{more}\n", *lab.namespace("r").command())
    assert re.findall(r"for an MTU of (\d+)", text) == [str(mtu)]


def test_a_host_with_little_memory_keeps_the_standard_mtu(lab):
    (meminfo := lab.folder / "meminfo").write_text("MemAvailable: 131072 kB\n")
    small = lab.namespace("r").command("unshare", "--mount", "sh", "-ec",
                                       'mount --bind "$0" /proc/meminfo; exec "$@"', meminfo)
    assert "for an MTU of 1500" in check(lab.build, lab.folder, PORT, *small)


@pytest.mark.parametrize("keys, mtu", [({}, 9_000), ({"mtu": 1_500}, 1_500)])
def test_a_reload_without_the_key_keeps_the_mtu(lab, keys, mtu):
    router = lab.router("r", [socket_port("a", "edge", ["127.0.0.1"], **keys)],
                        lab.namespace("r")).start()
    router.configure([socket_port("a", "edge", ["127.0.0.1"], error_rate=500)])
    router.command("reload")
    assert router.ports()["a"]["mtu"] == mtu


@pytest.mark.parametrize("other_address, mtu, buffer, grows", [
    pytest.param("127.0.0.2", 0, 106_496, True, marks=pytest.mark.timed),
    ("127.0.0.2", 1_500, 106_496, False), ("0.0.0.0", 0, 106_496, False),
    ("127.0.0.2", 0, 32_768, False)])
def test_clients_discover_it_without_drops(lab, other_address, mtu, buffer, grows):
    space = lab.namespace("r")
    router = lab.router("r", [socket_port("a", "edge", ["127.0.0.1"]),
                              socket_port("b", "edge", [other_address], udp_port=4748)],
                        space).start()
    space.run("env", f"PYTHONPATH={CLIENT}", f"POSTHASTE_SOCKET_BUFFER={buffer}", sys.executable,
              "-c", ECHO, mtu)
    frames = router.ports()["a"]["received"]
    assert (frames < 80 * 65_536 / 1_472) == grows, frames
    assert router.drops("too_large") == 0


@pytest.mark.timed
@pytest.mark.parametrize("mtu, grows", [(0, True), (1_500, False)])
def test_nodejs_discovers_it_unless_mtu_is_set(lab, mtu, grows):
    space = lab.namespace("r")
    router = lab.router("r", [socket_port("a", "edge", ["127.0.0.1"])], space).start()
    space.run(get_or_skip(npm.node), "-e", NODE_ECHO, get_or_skip(builder.package), mtu)
    assert (router.ports()["a"]["received"] < 80 * 65_536 / 1_472) == grows
