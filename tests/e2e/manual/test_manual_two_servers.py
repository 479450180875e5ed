# SPDX-License-Identifier: BSD-3-Clause
"""The manual's throughput test between two servers, with veth pairs in place of the cables."""
import json
import re
import shutil

import pytest

from e2e.benchmarks.commands import command
from lab.namespaces import link, wait_until
from lab.router import CPUS, af_packet
from testkit.page import MANUAL, code_blocks
from testkit.terminal import Server, Terminal

WORKERS = 8
forward = command("forward", "--agents", 2000, "--capabilities", 10, "--replay-frames", 2048)


def replaced(text, replacements):
    for old, new in replacements.items():
        assert old in text
        text = text.replace(old, new)
    return text


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("dpdk-testpmd"),
                    reason="needs dpdk-testpmd (Debian: dpdk-dev)")
def test_eight_workers_share_the_recorded_load(lab):
    set_up, replay, show = code_blocks(MANUAL / "appliance.md", "two-servers")
    router, sender = Server(lab, "router"), Terminal(lab, "sender")
    for machine in (router, sender):
        machine.space.disable_ipv6()
    for name in ("eth0", "eth1"):
        link(router.space, name, sender.space, name)
    devices = {f"0000:03:00.{n}": af_packet(f"eth{n}") for n in (0, 1)}

    folder = router.home / "load"
    record, start = replaced(set_up, {"/srv/load": str(folder)}).split("\n", 1)
    words = record.removeprefix("tools/bench forward").split()
    done = forward(lab.build, *words)
    assert done.returncode == 0, done.stderr
    assert "frames.pcap exists" in forward(lab.build, *words).stderr
    ini = folder / "router.ini"
    assert "shed = no" in ini.read_text()
    router.run(f"posthaste --check {ini} --elsewhere")
    ini.write_text(replaced(ini.read_text(), {
        **devices, "cores = 1-2": "hugepages = no\nshare_cores = yes", "= auto": f"= {WORKERS}",
        "[dataplane]": "[dataplane]\nidle_sleep_us = 1000"}))
    router.type(replaced(start, {"/usr/share/posthaste/": "python3 tools/packaging/"}))

    shutil.copy(folder / "frames.pcap", sender.home)
    sender.run("timeout 120 " + replaced(replay.strip(), {
        **{f"-a {address}": f"--vdev {device},qpairs=3" for address, device in devices.items()},
        "-l 1-7": f"--lcores '(0-6)@{CPUS[-1]}' --no-pci --no-huge --no-shconf -m 256",
        "2460000": "24576 --no-mlockall"}) + " &", ready="Port statistics")
    cores = sender.log.read_text().split("Logical Core")[1:]
    assert sum("RX P=2/" in streams and "RX P=1/" not in streams for streams in cores) == 3, \
        "three cores replay the capture, and others receive"

    def shown(line):
        output = router.run(line.replace("posthastectl", "posthastectl --json"))
        return json.loads(output[output.index("{"):output.rindex("}") + 1])

    def all_have_a_share():
        rates = [row["transmitted_per_second"] for row in shown(show.splitlines()[0])["workers"]]
        return len(rates) == WORKERS and min(rates) > max(10, sum(rates) / WORKERS / 4)
    wait_until(all_have_a_share, what="a share for each worker", pause=0.2)
    wait_until(lambda: re.search(r"for port 1 .*\s+RX-packets: \d{4}", sender.log.read_text()),
               what="frames back at testpmd", pause=0.1)
    sender.run("kill $! && wait $!", status=None)
    assert re.search("PORTS.*missed.*WORKERS.*transmitted.*dropped", router.type(show), re.S | re.I)
    reasons = {row["reason"] for row in shown("posthastectl show drops")["drops"]}
    assert reasons <= {"tx_full"}, "only overload may drop frames"
