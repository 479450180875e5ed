# SPDX-License-Identifier: BSD-3-Clause
"""Measures the time that the worker of a running router takes for a heartbeat with a tag.

A capture cannot have these frames: a router makes session keys when agents register, and keeps them
in no file. So agents register over a veth pair. Then all of them send a heartbeat into the port's
ring while the router stands still. The kernel's part would hide the router's, so the time is that
of `show stages`, without the stage `receive`. Needs root.
"""
import ctypes
import ctypes.util
import os
import socket
import statistics
import struct
import sys
import uuid

from benchmark.forward.findings import Findings, Ratio, paired_ratios
from benchmark.forward.replay_bench import (
    REFERENCE_GOAL, MeasuredRouter, ReplayOptions, worker_settings)
from lab.keyed import HELLO, Prover
from lab.laboratory import Laboratory, client
from lab.namespaces import link, wait_until
from lab.router import af_packet

BATCH = 128  # requests on their way; they fit the rings of the router
PADDING = 160  # of a heartbeat, as the client libraries send it
TAG_AT, MESSAGE_ID_AT = 66, 56
FRAMES_OF_A_TURN = 16_384  # at least; a worker times one burst in 16


class SipHash:
    """Of libcrypto, since one in Python is too slow for so many frames."""

    class Parameter(ctypes.Structure):  # OSSL_PARAM
        _fields_ = [("key", ctypes.c_char_p), ("type", ctypes.c_uint), ("data", ctypes.c_void_p),
                    ("bytes", ctypes.c_size_t), ("returned", ctypes.c_size_t)]

    def __init__(self) -> None:
        unsigned_integer = 2
        self.mac = ctypes.CDLL(ctypes.util.find_library("crypto")).EVP_Q_mac
        self.mac.restype = ctypes.c_void_p
        self.size = ctypes.c_size_t(8)
        self.parameters = (self.Parameter * 2)(
            self.Parameter(b"size", unsigned_integer, ctypes.addressof(self.size), 8, 0))
        self.result = ctypes.create_string_buffer(8)

    def tag(self, key: bytes, data: bytes) -> bytes:
        if not self.mac(None, b"SIPHASH", None, None, self.parameters, key,
                        ctypes.c_size_t(len(key)), data, ctypes.c_size_t(len(data)), self.result,
                        self.size, None):
            raise RuntimeError("libcrypto computes no SipHash")
        return self.result.raw


class KeyedHost:
    """A router, and a host behind its port whose agents have session keys."""

    def __init__(self, lab: Laboratory, options: ReplayOptions, build: str, agents: int) -> None:
        space, host = lab.namespace(build), lab.namespace(f"{build}-host")
        space.disable_ipv6()
        host.disable_ipv6()
        link(host, "eth0", space, "edge")
        host.address("eth0", "10.1.0.2/24")
        self.socket = host.udp("10.1.0.2")
        lab.closing.append(self.socket)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2**20)
        self.socket.connect(("10.1.0.1", client.PORT))
        self.socket.settimeout(20.0)
        settings = worker_settings(options)
        settings.setdefault("dataplane", {})["shed"] = False  # the ring is full on purpose
        settings["agents"] = {"agents_max": max(options.agents, agents),
                              "lease_default_ms": 3_600_000}
        settings["port edge"] = {"device": f"{af_packet('edge')},framecnt={(agents // 4 + 16) * 4}",
                                 "role": "edge", "addresses": "10.1.0.1/24", "identity": "open"}
        self.router = MeasuredRouter(lab, options, build, settings, space)
        self.hash = SipHash()
        self.message_id = 0
        self.sessions: list[tuple[bytes, bytes]] = []  # a heartbeat without tag, and its key
        with self.router.running_now():
            for first in range(0, agents, BATCH):
                self.register([uuid.uuid4() for _ in range(min(BATCH, agents - first))])
            # The stopped router could not answer ARP.
            host.ip("neigh", "replace", "10.1.0.1", "lladdr", self.router.ports()["edge"]["mac"],
                    "dev", "eth0", "nud", "permanent")

    def exchange(self, datagrams: list[bytes]) -> dict[uuid.UUID, client.Message]:
        for datagram in datagrams:
            self.socket.send(datagram)
        answers = [client.Message.decode(self.socket.recv(2048)) for _ in datagrams]
        if refused := [answer.error for answer in answers if answer.error]:
            raise RuntimeError(f"{self.router.binary} refused an agent: {refused[0]}")
        return {answer.destination: answer for answer in answers}

    def register(self, agents: list[uuid.UUID]) -> None:
        prover = Prover()
        answers = self.exchange([client.Message(client.ROUTER_ID, agent, bytes(60), HELLO).encode()
                                 for agent in agents])
        cookies = {agent: dict(client.decode_tlvs(answers[agent].payload))[44] for agent in agents}
        self.exchange([
            prover.prove(client.Message(client.ROUTER_ID, agent, type=client.REGISTER), cookie)
            for agent, cookie in cookies.items()])
        for agent, cookie in cookies.items():
            blank = client.Message(client.ROUTER_ID, agent, bytes(PADDING), client.HEARTBEAT,
                                   tlvs=[(4, bytes(8))])
            self.sessions.append((blank.encode(), cookie[-16:]))

    def beat(self) -> None:
        """Each agent sends a heartbeat, and the router then answers them all."""
        self.message_id += 1
        number = struct.pack(">Q", self.message_id)
        with self.router.running_now():
            expected = self.router.ports()["edge"]["received"] + len(self.sessions)
        os.waitid(os.P_PID, self.router.launched().pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        for blank, key in self.sessions:
            data = blank[:MESSAGE_ID_AT] + number + blank[MESSAGE_ID_AT + 8:]
            self.socket.send(data[:TAG_AT] + self.hash.tag(key, data) + data[TAG_AT + 8:])
        with self.router.running_now():
            wait_until(lambda: self.router.ports()["edge"]["received"] >= expected, 20.0,
                       "all heartbeats received", pause=0.05)

    def cycles_of_a_heartbeat(self) -> float:
        with self.router.running_now():
            self.router.command("clear", "counters")
        for _ in range(0, FRAMES_OF_A_TURN, len(self.sessions)):
            self.beat()
        with self.router.running_now():
            stages = {row["stage"]: row for row in self.router.command("show", "stages")}
            self.router.check_nothing_dropped()
        frames = stages.pop("receive")["frames"]
        return float(sum(row["frames"] * (row["cycles_per_frame"] or 0)
                         for row in stages.values()) / frames)


def measure_heartbeats(lab: Laboratory, options: ReplayOptions, agents: int,
                       findings: Findings) -> None:
    print(f"forward: registering {agents} agents with keys", file=sys.stderr)
    hosts = {build: KeyedHost(lab, options, build, agents) for build in options.builds}
    os.sched_setaffinity(0, {options.other_core})  # after the routers have chosen their cores
    cycles: dict[str, list[float]] = {build: [] for build in hosts}
    for _ in range(options.repeat):
        for build, host in hosts.items():
            cycles[build].append(host.cycles_of_a_heartbeat())
    findings.ratios["heartbeat_time_to_earlier"] = Ratio(
        f"tagged heartbeat: time vs {options.earlier_name}",
        paired_ratios(cycles["posthaste"], cycles["earlier"]), 1 / REFERENCE_GOAL, at_most=True)
    told = ", ".join(f"{options.name_of(build)} {statistics.median(each):.0f}"
                     for build, each in cycles.items())
    findings.notes.append(f"a heartbeat of one of {agents} agents over veth, with shed = no, in "
                          f"cycles of the worker's stages after receive: {told}")
