# SPDX-License-Identifier: BSD-3-Clause
"""Many workers: how they get their queues, and what each of them costs."""
import collections
import re

from lab.laboratory import ROOT, port
from lab.namespaces import link, run


def start(lab, space, ports, **dataplane):
    sections = [(f"port p{n}", {"addresses": f"10.{n}.0.1/24", **keys})
                for n, keys in enumerate(ports)]
    return lab.router("r", [("dataplane", dataplane), *sections], space,
                      idle_sleep_us=10_000).start()


def queues_by_worker(router):
    return [row["queues"] for row in router.command("show", "lcores") if row["role"] == "worker"]


def null(number, **keys):
    return {"device": f"net_null{number},no-rx=1", **keys}


def test_ports_with_few_queues_take_different_workers(lab):
    router = start(lab, lab.namespace("r"),
                   [null(0, queues=2), null(1, queues=2), null(2, workers=0)], workers=5)
    assert queues_by_worker(router) == [["p2/0"], ["p0/0"], ["p0/1"], ["p1/0"], ["p1/1"]]


def test_auto_gives_each_device_the_queues_that_it_can_serve(lab):
    space, host = lab.namespace("r"), lab.namespace("h")
    for name in ("e0", "e1", "e2"):
        link(host, name, space, name)
    devices = [
        (5, null(0)),
        (0, {"parent": "p0", "vlan": 7}),
        (2, {"device": "net_af_packet0,iface=e0,qpairs=2"}),
        (5, {"bond": "active-backup",
             "members": "net_af_packet1,iface=e1, net_af_packet2,iface=e2"}),
        (1, {"device": f"net_vhost0,iface={lab.folder}/vhost"}),
        (1, {"device": f"net_pcap0,tx_pcap={lab.folder}/out.pcap"})]
    router = start(lab, space, [{**keys, "queues": "auto"} for _, keys in devices], workers=5)
    polled = queues_by_worker(router)
    counts = collections.Counter(queue.split("/")[0] for row in polled for queue in row)
    assert [counts[f"p{n}"] for n in range(len(devices))] == [count for count, _ in devices]
    assert sorted(map(len, polled)) == [2, 3, 3, 3, 3]
    assert not router.command("reload")["changes"]


def test_auto_stays_within_the_limit_of_tap(lab):
    router = start(lab, lab.namespace("r"), [{"device": "net_tap0", "queues": "auto"}], workers=17)
    assert 4 <= sum(map(len, queues_by_worker(router))) <= 16
    router.stop()


def test_the_ring_budget_spares_registrations_and_the_first_inject_ring(lab):
    router = start(lab, lab.namespace("r"), [null(0, queues="auto")],
                   workers=4, punt_ring=2047, inject_ring=2047, ring_budget=4096)
    rings = {row["ring"]: row["capacity"] for row in router.command("show", "memory")["rings"]}
    assert rings["punted registrations"] == 4 * 2047
    assert rings["punted to neighbours"] == rings["punted to be held"] == 4 * 1023
    assert rings["injected"] == 2047 + 3 * 511


def test_a_further_worker_of_the_production_example_takes_at_most_64_mb(lab):
    router = lab.router("r", [port("e0", "edge", ["10.0.0.1/24"])])
    text = (ROOT / "configs/production.ini").read_text(encoding="utf-8")

    def megabytes(workers):
        router.ini.write_text(text.replace("cores = 1, 2, 3", f"cores = 0-{workers}"))
        done = run(router.binary, "--check", router.ini, "--elsewhere")
        assert "no receive queue" not in done.stderr
        return int(re.findall(r"(\d+) MB in hugepages", done.stdout)[0])
    two = megabytes(2)
    for workers in (3, 8, 32, 63):
        assert 0 < megabytes(workers) - two <= 64 * (workers - 2)
