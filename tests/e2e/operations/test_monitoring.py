# SPDX-License-Identifier: BSD-3-Clause
"""Metrics, the HTTP server, and the commands of the person on call."""
import json
import re
import socket
import uuid

import pytest
import yaml
from prometheus_client.openmetrics.parser import text_string_to_metric_families

from lab.cluster import exchange
from lab.keyed import write_secrets
from lab.laboratory import ROOT, TwoRouters, program
from lab.namespaces import run, wait_until
from lab.router import HTTP, AdminError
from testkit.steady_cluster import steady_cluster

QUIET_PORT = ("port edge", {"device": "net_null0,no-rx=1", "role": "edge",
                            "addresses": "10.1.0.1/24"})


def samples(router):
    """As the strict parser of Prometheus' client reads them."""
    status, text = router.http("/metrics")
    assert status == 200, text
    return [sample for family in text_string_to_metric_families(text) for sample in family.samples]


def metric(router, name, **labels):
    (value,) = (sample.value for sample in samples(router)
                if sample.name == f"posthaste_{name}" and sample.labels == labels)
    return value


@pytest.fixture(name="table")
def metric_table(build):
    return json.loads(run(program(build, "posthaste"), "--print-metrics").stdout)


def test_names_and_labels_of_metrics_stay(table):
    assert [" ".join([row["name"], row["type"], *row["labels"]]) for row in table] == (
        ROOT / "tests/golden/metrics.txt").read_text().splitlines()


@pytest.mark.slow
def test_promtool_accepts_the_text_format_of_prometheus(lab):
    router = lab.router("r", [QUIET_PORT], lab.namespace("r")).start()
    run("promtool", "check", "metrics", input=router.http("/metrics", Accept="text/plain")[1])


def test_a_scraper_that_accepts_both_formats_gets_openmetrics(network):
    both = "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5"
    assert network.west.http("/metrics", Accept=both)[1].endswith("# EOF\n")


def test_a_router_with_everything_has_every_metric_and_agents_add_none(lab, table):
    secrets = write_secrets(lab.folder / "secrets", "s" * 32)
    cluster = steady_cluster(lab, 2, extra=[
        ("policy words", {"expression": "secret", "action": "count"}),
        ("tenant billing", {"secret_file": secrets, "bytes_per_second": 1})])
    router = cluster.routers[1]
    site = ("port site", {"device": "net_null0,no-rx=1", "addresses": "10.77.0.2/24",
                          "shared_address": "10.77.0.1", "kernel_interface": "bgp0",
                          "agent_bytes_per_second": 1})
    router.configure([*router.sections, site, ("store", {"path": router.folder / "store.db"})])
    cluster.start()
    wait_until(lambda: router.command("show", "routers"))
    before = samples(router)
    assert {re.sub("_(bucket|count|sum)$", "", sample.name) for sample in before} == {
        row["name"] for row in table if "member" not in row["labels"]}  # see test_bonds.py
    for number in range(20):
        cluster.agent(1, name=f"agent {number}", capabilities=[f"work/{number}"])
    assert len(samples(router)) == len(before)
    assert metric(router, "port_agents", port="edge1") == 20
    assert metric(router, "cluster_members", status="alive") == 2


@pytest.fixture(name="rule_files")
def alerts_and_dashboard_as_rules(tmp_path):
    alerts = ROOT / "configs/monitoring/alerts.yml"
    panels = json.loads((ROOT / "configs/monitoring/grafana.json").read_text())["panels"]
    rules = [{"record": "panel", "labels": {"n": f"{panel['id']}{target['refId']}"},
              "expr": target["expr"].replace("$__rate_interval", "1m")}
             for panel in panels for target in panel["targets"]]
    dashboard = tmp_path / "dashboard.yml"
    dashboard.write_text(yaml.safe_dump({"groups": [{"name": "panels", "rules": rules}]}))
    return alerts, dashboard


@pytest.mark.slow
def test_alerts_and_dashboard_are_valid_queries(rule_files):
    run("promtool", "check", "rules", *rule_files)


def test_alerts_and_dashboard_use_metrics_that_exist(table, rule_files):
    used = re.findall(r"posthaste_\w+", "".join(file.read_text() for file in rule_files))
    assert {re.sub("_(bucket|sum)$", "", name) for name in used} <= {row["name"] for row in table}


def test_lookups_are_timed_by_their_answer(network):
    sender = network.registered("a1")
    provider = network.registered("a2", capabilities=["timed"])
    for answer, send in {"local": lambda: sender.send(provider.id),
                         "remote": lambda: sender.send(network.agent_ids["b1"]),
                         "unknown": lambda: sender.send(uuid.uuid4()),
                         "capability": lambda: sender.call("timed")}.items():
        def seconds():
            return metric(network.west, "lookup_duration_seconds_sum", answer=answer)
        before = seconds()
        wait_until(lambda: send() and seconds() > before, what=f"a time for {answer}")


def test_clear_counters_clears_show_but_not_metrics(network):
    west, sender, receiver = network.west, network.registered("a1"), network.registered("a2")

    def drop(count):
        for _ in range(count):
            sender.send(receiver.id, hop_limit=0)
        wait_until(lambda: west.drops("hop_limit") == count)
    drop(5)
    exchange(sender, receiver, 100)
    assert not west.settle()
    west.command("clear", "counters")
    assert west.ports()["edge1"]["sent"] == west.drops("hop_limit") == 0
    drop(2)
    assert metric(west, "port_dropped_frames_total", port="edge1", reason="hop_limit") == 7
    rates = west.command("show", "rates", seconds=60)
    assert ("edge1", "hop_limit") in [(row["port"], row["reason"]) for row in rates["drops"]]
    assert west.command("show", "log", limit=1)[0]["message"].endswith("clear counters")


def top_with_a_sender(router, send):
    def shown():
        send()
        top = router.command("top")
        return top["senders"] and top
    return wait_until(shown, what="a sender in top")


def test_top_names_a_slow_sender_and_its_receiver(lab):
    network = TwoRouters(lab).start()
    sender, receiver = network.registered("a1"), network.registered("b1")
    top = top_with_a_sender(network.west, lambda: sender.send(receiver.id))
    assert [(row["name"], row["port"]) for row in top["senders"]] == [("a1", "edge1")]
    assert [(row["agent"], row["port"]) for row in top["receivers"]] == [(str(receiver.id), None)]


@pytest.mark.parametrize("reason", ["unknown_agent", "no_provider"])
def test_top_has_a_sender_whose_frames_are_all_dropped(lab, reason):
    network = TwoRouters(lab).start()
    sender = network.registered("a1")
    network.registered("a2", capabilities=["idle"], state="stopped")

    def send():
        return sender.call("idle") if reason == "no_provider" else sender.send(uuid.uuid4())
    top = top_with_a_sender(network.west, send)
    assert ([row["name"] for row in top["senders"]], top["receivers"]) == (["a1"], [])
    wait_until(lambda: network.west.drops(reason))


def test_agents_are_listed_by_a_part_of_their_name(network):
    network.agent("a1").register(name="Billing-7")
    network.registered("a2")
    for part, names in (("bILL", ["Billing-7"]), ("g-7", ["Billing-7"]), ("*", [])):
        assert [row["name"] for row in
                network.west.command("show", "agents", name=part)["agents"]] == names


def test_http_has_the_answers_of_show(network):
    west, agent = network.west, network.registered("a1", capabilities=["vision/ocr"])
    assert json.loads(west.http("/show/config")[1]) == west.command("show", "config")
    assert json.loads(west.http(f"/show/agent/{agent.id}")[1])["name"] == "a1"
    assert json.loads(west.http("/show/agents?port=edge2")[1])["total"] == 0
    wait_until(lambda: str(agent.id) in west.http("/show/capability/vision/ocr?all")[1])
    assert west.http("/livez") == west.http("/readyz") == (200, "ok\n")
    assert west.http("/", "HEAD") == (200, "")


@pytest.mark.parametrize("path, status", [
    ("/reload", 404), ("/show/../reload", 400), ("/show/", 400), ("/show/agents?limit=0", 400),
    ("/show/agent/%ff%0a", 400), (f"/show/agent/{uuid.UUID(int=5)}", 404), ("/show/peers", 409),
    ("/show/rates?seconds=61", 400)])
def test_http_refuses_with_a_status(network, path, status):
    assert network.west.http(path)[0] == status


def test_http_changes_nothing_and_is_closed_to_web_sites(network):
    assert network.west.http("/show/ports", "POST")[0] == 405
    assert network.west.http("/show/ports", Host="rebound.example:9747")[0] == 403
    assert network.west.http("/show/ports", Host="localhost:8000")[0] == 200
    assert network.west.http("/show/ports", Host="LocalHost")[0] == 200


def test_a_client_that_stops_in_its_request_delays_nobody(network):
    with network.spaces["west"].socket() as stuck:
        stuck.connect(HTTP)
        stuck.sendall(b"GET /metr")
        assert network.west.http("/livez")[0] == 200


def test_a_router_starts_without_its_http_address_and_takes_it_later(lab):
    space = lab.namespace("r")
    router = lab.router("r", [QUIET_PORT, ("http", {"listen": HTTP[0]})], space)
    with space.entered(), socket.create_server(HTTP):
        assert "[http] listen = 127.0.0.1: another process" in router.run("--check").stderr
        router.start().await_logged("warning no status page and no metrics: address 127.0.0.1:9747")
    router.await_logged("status page and metrics: http://127.0.0.1:9747/")
    assert router.http("/readyz")[0] == 200


def test_http_can_be_off(lab):
    router = lab.router("r", [QUIET_PORT, ("http", {"listen": "off"})], lab.namespace("r")).start()
    with pytest.raises(ConnectionRefusedError):
        router.http("/")


def test_the_monitor_socket_serves_check_and_refuses_changes_and_secrets(lab, build):
    path = lab.folder / "monitor.sock"
    network = TwoRouters(lab)
    west = network.west
    west.configure([*west.sections, ("admin", {"monitor_socket": path})])
    network.start()

    def ctl(line):
        return run(program(build, "posthastectl"), "-s", path, *line.split(), check=False)
    for line in ("reload", "clear counters", "cluster keys list", "handover", "trace --count 1"):
        assert "needs the admin socket" in ctl(line).stderr
    wait_until(lambda: ctl("check").returncode == 0)
    west.ini.write_text("[nonsense")
    with pytest.raises(AdminError):
        west.command("reload")
    assert ctl("check").returncode == 1
    for name in west.ports():
        network.spaces["west"].ip("link", "set", name, "down")
    wait_until(lambda: west.http("/readyz") == (503, "no port is up\n"))
    assert west.http("/livez")[0] == 200
    assert ctl("check").stdout.startswith("POSTHASTE CRITICAL - port edge1 is down")
    assert west.stop() == 0
    assert ctl("check").returncode == 2
