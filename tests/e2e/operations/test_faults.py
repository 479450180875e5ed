# SPDX-License-Identifier: BSD-3-Clause
"""Faults of the machine in turn, while agents send messages and heartbeats.

POSTHASTE_FAULT_SECONDS=3600 makes it an hour.
"""
import contextlib
import os
import signal
import struct
import subprocess
import threading
import uuid

import pytest

from lab import clock
from lab.laboratory import TwoRouters, client
from lab.namespaces import link, wait_until
from testkit.loop_disk import LoopDisk

pytestmark = [pytest.mark.timed, pytest.mark.slow]

SECONDS = float(os.environ.get("POSTHASTE_FAULT_SECONDS", "1"))  # one round takes longer
HOLD_SECONDS = 2.0  # of a fault
LEASE_MS = 4_000
BEAT_SECONDS = 0.4
AGENTS = 4  # on each host


class LogPipe(threading.Thread):
    """Reads the log of a router from a pipe into its file, unless it is held up."""

    def __init__(self, path):
        super().__init__(daemon=True)
        self.reader, self.writer = os.pipe()
        self.path = path
        self.may_read = threading.Event()
        self.may_read.set()
        self.waits = threading.Event()
        self.start()

    def run(self):
        with open(self.path, "ab", buffering=0) as log:
            while chunk := os.read(self.reader, 65_536):
                log.write(chunk)
                if not self.may_read.is_set():
                    self.waits.set()
                    self.may_read.wait()
                    self.waits.clear()

    @contextlib.contextmanager
    def stuck(self):
        """Nobody reads, and the pipe is full."""
        self.may_read.clear()
        os.write(self.writer, b"\n")
        assert self.waits.wait(10)
        # Opened again, so that the router's own writes still wait.
        own = os.open(f"/proc/self/fd/{self.writer}", os.O_WRONLY | os.O_NONBLOCK)
        with contextlib.suppress(BlockingIOError):
            while os.write(own, b"\n" * 4096):
                pass
        os.close(own)
        try:
            yield
        finally:
            self.may_read.set()


class Traffic:
    """Each agent sends to the next one, and heartbeats."""

    def __init__(self, agents):
        self.agents = agents
        self.heard = {agent.id: 0.0 for agent in agents}  # when the last message there was sent
        self.refused = []
        self.beat_at = 0.0

    def turn(self):
        now = clock.now()
        beat = now >= self.beat_at
        self.beat_at = now + BEAT_SECONDS if beat else self.beat_at
        for agent, following in zip(self.agents, [*self.agents[1:], self.agents[0]]):
            with contextlib.suppress(OSError):  # its interface may be away
                agent.send(following.id, struct.pack("!d", now))
                if beat:
                    agent.send(client.ROUTER_ID, bytes(client.REASON_ROOM), type=client.HEARTBEAT)
            while (message := agent.receive(0)) is not None:
                if message.type == client.MESSAGE:
                    self.heard[agent.id] = struct.unpack("!d", message.payload)[0]
                elif message.type == client.ERROR:
                    self.refused.append(client.error_name(message.error[0]))

    def flows(self, since):
        """Whether every agent has got a message that was sent after `since`."""
        self.turn()
        return all(sent > since for sent in self.heard.values())

    def await_flow(self):
        since = clock.now()
        wait_until(lambda: self.flows(since), 20, "a message to every agent")


class Box:
    """The router west with all that can fail around it."""

    def __init__(self, lab, disk):
        self.disk = disk
        self.network = TwoRouters(lab)
        self.router = self.network.west
        self.router.configure(self.network.sections(
            "west", extra=[("store", {"path": disk.folder / "agents.db"})]))
        self.log = LogPipe(self.router.log)
        self.router.process = subprocess.Popen(
            self.network.spaces["west"].command(self.router.binary, self.router.ini),
            stderr=self.log.writer)
        self.router.await_ready()
        self.agents = [self.network.agent(host, agent=uuid.uuid4())
                       for host in ("a1", "a2") for _ in range(AGENTS)]
        for agent in self.agents:
            agent.register(lease_ms=LEASE_MS)

    def make_interface_again(self):
        """As when a container restarts that keeps its addresses."""
        host = self.network.spaces["a2"]
        mac = host.mac("eth0")
        host.ip("link", "del", "eth0")
        link(host, "eth0", self.network.spaces["west"], "edge2")
        host.ip("link", "set", "eth0", "address", mac)
        host.address("eth0", f"{self.network.address('a2')}/24")

    @contextlib.contextmanager
    def paused(self):
        self.router.signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.router.signal(signal.SIGCONT)


@pytest.fixture(name="box")
def box_with_a_disk(lab):
    disk = LoopDisk(lab.folder / "image", lab.folder / "disk")
    try:
        yield Box(lab, disk)
    finally:
        lab.stop()
        disk.close()


def test_forwarding_and_agents_survive_faults_in_turn(box):
    traffic = Traffic(box.agents)
    end = clock.now() + SECONDS
    rounds = 0
    while rounds == 0 or clock.now() < end:
        for fault in (box.log.stuck, box.disk.full, box.disk.hanging):
            with fault():
                began = clock.now()
                while clock.now() < began + HOLD_SECONDS:
                    traffic.await_flow()
        with box.paused():
            began = clock.now()
            wait_until(lambda: clock.now() > began + 1.2 * LEASE_MS / 1_000, 60, "a lease")
        traffic.await_flow()
        box.make_interface_again()
        traffic.await_flow()
        rounds += 1
        assert {str(agent.id) for agent in box.agents} == set(box.router.agents())
    print(f"{rounds} rounds")
    assert not traffic.refused
