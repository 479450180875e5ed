# SPDX-License-Identifier: BSD-3-Clause
"""Start, reload and end of the process, good and bad."""
import contextlib
import os
import re
import signal
import subprocess

import pytest

from lab import clock
from lab.laboratory import TwoRouters, client, port
from lab.namespaces import link, run, wait_until
from lab.router import AdminError

EDGE = ["10.1.1.1/24", "fd00:1:1::1/64"]
NO_HTTP = ("http", {"listen": "off"})  # without a namespace, it would take a port of the machine


@pytest.fixture(name="space")
def one_link(lab):
    """A namespace 'west' with an interface edge1 whose peer eth0 is in namespace 'a1'."""
    west, host = lab.namespace("west"), lab.namespace("a1")
    link(host, "eth0", west, "edge1")
    host.address("eth0", "10.1.1.2/24")
    return west


# Offline runs.

def test_check_accepts_a_good_file_and_starts_nothing(lab, space):
    router = lab.router("west", [port("edge1", "edge", EDGE)], space)
    done = router.run("--check")
    assert (done.returncode, done.stderr) == (0, ""), done
    assert not router.socket.exists()


def test_check_warns_of_a_worker_without_a_queue(lab, space):
    router = lab.router("west", [port("edge1", "edge", EDGE), ("dataplane", {"workers": 2})], space)
    done = router.run("--check")
    assert done.returncode == 0 and "warning: worker 1 has no receive queue" in done.stderr, done


@pytest.mark.parametrize("text, status, words", [
    ("[system\nname = x\n", 1, [":1:"]),
    ("[port edge1]\ndevice = net_null0\naddresses = 10.0.0.300/24\n", 2,
     [":3:", "[port edge1]", "addresses", "10.0.0.300/24"]),
    ("[dataplane]\nworker = 2\n", 2, [":2:", "worker"]),
])
def test_check_names_the_place_of_an_error(lab, text, status, words):
    router = lab.router("west", [])
    router.ini.write_text(text, encoding="utf-8")
    done = router.run("--check")
    assert done.returncode == status, done
    for word in [router.ini.name, *words]:
        assert word in done.stderr, done.stderr


@pytest.mark.parametrize("section, problem", [
    (port("edge9", "edge", ["10.9.9.1/24"]), "device: there is no network interface 'edge9'"),
    (("port odd", {"device": "net_no_such0", "addresses": "10.9.9.1/24"}),
     "[port odd] device: DPDK has no driver for the device net_no_such0"),
    (("cluster", {"address": "192.0.2.1"}), "[cluster] address: 192.0.2.1: no interface of this"),
])
def test_check_and_start_name_the_same_problem(lab, space, section, problem):
    router = lab.router("west", [port("edge1", "edge", EDGE),
                                 port("fabric", "fabric", ["10.0.0.1/24"], device="net_null0"),
                                 section], space)
    checked, started = router.run("--check"), router.run()
    assert (checked.returncode, started.returncode) == (2, 1), (checked, started)
    assert problem in checked.stderr and problem in started.stderr, (checked, started)


def test_a_running_router_can_be_checked(lab, space):
    space.address("edge1", "10.9.0.1/24")
    router = lab.router("west", [port("edge1", "edge", EDGE),
                                 port("fabric", "fabric", ["10.0.0.1/24"], device="net_null0"),
                                 ("cluster", {"address": "10.9.0.1"})], space)
    router.configure([*router.sections, ("store", {"path": router.folder / "agents.db"})])
    router.start()
    done = router.run("--check")
    assert done.returncode == 0 and "west is running" in done.stdout, done
    assert router.command("show", "version")["pid"] == router.process.pid


def test_the_printed_defaults_are_a_good_file_with_a_port(lab):
    router = lab.router("west", [])
    defaults = run(router.binary, "--print-defaults")
    assert "[dataplane]" in defaults.stdout and "[port edge0]" in defaults.stdout
    router.ini.write_text(defaults.stdout, encoding="utf-8")
    assert router.run("--elsewhere", "--check").returncode == 0


# Start errors.

def test_a_missing_interface_is_a_start_error_that_names_the_port(lab, space):
    router = lab.router("west", [port("edge1", "edge", EDGE),
                                 port("edge9", "edge", ["10.9.9.1/24"])], space)
    done = router.run()
    assert done.returncode not in (0, -signal.SIGSEGV, -signal.SIGABRT), done
    assert "edge9" in done.stderr, done.stderr
    assert not router.socket.exists()


def test_a_port_without_link_is_a_warning_and_joins_when_it_has_one(lab, space):
    space.ip("link", "set", "edge1", "down")
    router = lab.router("west", [port("edge1", "edge", EDGE, link_wait_ms=100)], space).start()
    router.await_logged("no link yet")
    assert re.search("warning port edge1 .*no link yet", router.log_text())
    assert not router.ports()["edge1"]["up"]
    space.ip("link", "set", "edge1", "up")
    wait_until(lambda: router.ports()["edge1"]["up"], what="the port is used")


def test_an_unknown_driver_is_a_start_error_that_names_the_port(lab):
    router = lab.router("west", [("port odd", {"device": "net_no_such0", "addresses": EDGE}),
                                 NO_HTTP])
    done = router.run()
    assert done.returncode > 0 and "odd" in done.stderr, done


def test_more_queues_than_a_device_has_is_a_start_error_that_says_how_many(lab, space):
    router = lab.router("west", [("port many", {"device": "net_ring0", "queues": 64,
                                                "addresses": EDGE})], space)
    done = router.run()
    assert done.returncode > 0, done
    assert "many" in done.stderr and re.search(r"queues.*allowed.*16", done.stderr), done


# One instance, and what a killed one leaves.

def test_a_second_instance_is_refused_with_the_pid_of_the_first(lab, space):
    router = lab.router("west", [port("edge1", "edge", EDGE)], space).start()
    done = router.run()
    assert done.returncode > 0 and str(router.process.pid) in done.stderr, done
    assert router.command("show", "version")["pid"] == router.process.pid


def test_a_killed_router_starts_again_at_once(lab):
    network = TwoRouters(lab).start()
    sender, receiver = network.registered("a1"), network.registered("a2")
    sender.send(receiver.id)
    assert receiver.receive(2.0) is not None
    for _ in range(3):
        network.west.kill()
        assert network.west.socket.exists()  # stale: nobody could take it away
        network.west.start()
        for agent in (sender, receiver):
            agent.register()
        sender.send(receiver.id, b"back")
        assert receiver.receive(2.0).payload == b"back"


def test_nothing_is_left_behind_by_a_router_that_ends(lab, space):
    router = lab.router("west", [port("edge1", "edge", EDGE)], space).start()
    assert router.stop() == 0
    left = {path.name for path in router.folder.iterdir()} - {"west.ini", "west.log", "west.lock"}
    assert left == {"west.agents"}  # it shows the next run that there were no sessions


# The end.

@pytest.mark.smoke
@pytest.mark.timed  # the drain ends after 100 ms without a message
def test_sigterm_drains_and_ends_with_status_0(lab):
    network = TwoRouters(lab).start()
    sender, receiver = network.registered("a1"), network.registered("a2")
    for _ in range(200):
        sender.send(receiver.id, b"in flight", want_error=True)
    network.west.signal(signal.SIGTERM)
    assert network.west.wait() == 0
    delivered = 0
    while receiver.receive(0) is not None:
        delivered += 1
    assert delivered == 200
    assert sender.receive(0) is None, "no error"
    assert "mbufs out 0" in network.west.log_text()


def test_sigint_ends_with_status_0(lab, space):
    router = lab.router("west", [port("edge1", "edge", EDGE)], space).start()
    router.signal(signal.SIGINT)
    assert router.wait() == 0


@pytest.mark.virtual
def test_a_router_without_traffic_does_not_use_up_its_drain_time(lab, space):
    router = lab.router("west", [port("edge1", "edge", EDGE), ("system", {"drain_ms": 10_000})],
                        space).start()
    began = clock.now()
    assert router.stop() == 0
    assert clock.now() - began < 5


def test_a_log_that_nobody_reads_stops_nothing(lab, space):
    router = lab.router("west", [port("edge1", "edge", EDGE)], space)
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    with contextlib.suppress(BlockingIOError):
        while os.write(writer, bytes(4096)):
            pass
    os.set_blocking(writer, True)
    router.process = subprocess.Popen(space.command(router.binary, router.ini), stderr=writer)
    router.await_ready()
    assert router.stop() == 0
    os.close(writer)
    with os.fdopen(reader, "rb") as log:
        assert b"ready: 1 ports" not in log.read(), "the pipe was full"


def test_a_reload_while_the_configuration_is_read_does_no_harm(lab):
    router = lab.router("west", [
        ("port ring0", {"device": "net_ring0", "role": "edge", "addresses": "10.1.0.1/16"}),
        NO_HTTP])
    text = router.ini.read_text(encoding="utf-8")
    router.ini.unlink()
    os.mkfifo(router.ini)
    router.launch()
    with open(router.ini, "w", encoding="utf-8") as ini:  # goes on when the router has opened it
        router.signal(signal.SIGHUP)
        ini.write(text)
    router.ini.unlink()
    router.ini.write_text(text, encoding="utf-8")  # for the reload, which follows the start
    router.await_ready()


@pytest.mark.virtual
def test_a_pause_of_the_router_is_not_the_silence_of_its_agents(lab, space):
    router = lab.router("west", [port("edge1", "edge", EDGE)], space).start()
    agent = lab.agent(lab.namespaces["a1"], "10.1.1.2", "10.1.1.1")
    lease = agent.register(lease_ms=3_000) / 1_000
    router.signal(signal.SIGSTOP)
    began = clock.now()
    wait_until(lambda: clock.now() > began + 1.3 * lease, 10.0, "the lease is over")
    router.signal(signal.SIGCONT)
    router.await_logged("the router was paused")
    assert str(agent.id) in router.agents()
    agent.heartbeat()
    wait_until(lambda: not router.agents(), 3 * lease, "the lease ends as ever")


@pytest.mark.timed
def test_the_start_is_quick(lab, space):
    router = lab.router("west", [port("edge1", "edge", EDGE)], space)
    began = clock.now()
    router.start()
    assert clock.now() - began < 5


# Reload.

def test_a_reload_applies_what_can_change_while_running(lab):
    network = TwoRouters(lab).start()
    sender = network.registered("a1")
    target = network.agent("b1")
    guest = client.uuid.uuid4()
    target.id = guest
    target.register()
    sender.send(guest, want_error=True)
    assert client.error_name(sender.receive(2.0).error[0]) == "unknown-agent"
    network.west.configure(network.sections(
        "west", extra=[(f"route {guest}", {"router": "east"})]))
    network.west.signal(signal.SIGHUP)
    wait_until(lambda: str(guest) in {route["agent"] for route in
                                      network.west.command("show", "routes")["routes"]},
               what="the route")
    sender.send(guest, b"by reload")
    assert target.receive(2.0).payload == b"by reload"
    assert str(sender.id) in network.west.agents()


@pytest.mark.parametrize("change", ["bad value", "bad syntax", "needs a restart"])
def test_a_bad_reload_changes_nothing(lab, change):
    network = TwoRouters(lab).start()
    sender, receiver = network.registered("a1"), network.registered("b1")
    before = network.west.command("show", "config")["text"]
    good = network.west.ini.read_text()
    extra = f"[route {client.uuid.uuid4()}]\nrouter = east\n"
    changed = good.replace("idle_sleep_us = ", "idle_sleep_us = 1")
    worse = {"bad value": good + extra + "[neighbours]\nretry_ms = soon\n",
             "bad syntax": good + extra + "[neighbours\n",
             "needs a restart": changed + extra}[change]
    network.west.ini.write_text(worse, encoding="utf-8")
    network.west.signal(signal.SIGHUP)
    network.west.await_logged("error reload: ")
    with pytest.raises(AdminError) as refusal:
        network.west.command("reload")
    assert refusal.value.code in ("bad_config", "refused")
    assert network.west.command("show", "config")["text"] == before
    assert network.west.command("show", "routes")["total"] == 2
    sender.send(receiver.id, b"as before")
    assert receiver.receive(2.0).payload == b"as before"


@pytest.mark.parametrize("descriptors, loses", [
    (512, True), pytest.param(4096, False, marks=pytest.mark.real_root)])
def test_frames_wait_in_the_ring_of_a_port_and_losses_there_are_counted(
        lab, space, descriptors, loses):
    router = lab.router("west", [port("edge1", "edge", EDGE),
                                 ("dataplane", {"rx_descriptors": descriptors})], space).start()
    agent = lab.agent(lab.namespaces["a1"], "10.1.1.2", "10.1.1.1")
    agent.register()
    router.signal(signal.SIGSTOP)
    os.waitid(os.P_PID, router.process.pid, os.WSTOPPED)  # until then, the worker still receives
    for _ in range(2000):
        agent.send(client.ROUTER_ID, b"to nobody")
    router.signal(signal.SIGCONT)
    missed = router.ports()["edge1"]["missed"]
    assert (missed > 1000) if loses else missed == 0, missed
