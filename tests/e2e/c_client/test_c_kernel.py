# SPDX-License-Identifier: BSD-3-Clause
"""The C library and the kernel: trains (UDP GSO and GRO), buffers, and who reads the socket."""
import collections
import errno
import os
import pathlib
import re
import select
import socket
import struct
import threading

import pytest

from fields import HEARTBEAT, MESSAGE
from frames import Frame
from harness import router_ack
from lab.namespaces import wait_until
from testkit.c_programs import Scenario, program_of, run_scenario

UDP_SEGMENT, UDP_GRO, SO_MEMINFO = 103, 104, 55
DEFAULT_BUFFER = 212_992


class Relay:
    """A router on the loopback interface that sees trains, and forwards them as such. With
    `loses_trains` it drops them, as a router on a veth pair may."""

    def __init__(self, loses_trains=False, buffer=4 << 20):
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
        self.socket.setsockopt(socket.SOL_UDP, UDP_GRO, 1)
        self.socket.bind(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        self.loses_trains = loses_trains
        self.agents = {}
        self.trains = collections.Counter()  # by the type of their frames
        self.single_messages = self.longest_train = 0
        self.runs = True
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.runs = False
        self.thread.join()
        self.socket.close()

    def overflows(self):
        return struct.unpack("9I", self.socket.getsockopt(socket.SOL_SOCKET, SO_MEMINFO, 36))[8]

    def serve(self):
        while self.runs:
            if select.select([self.socket], [], [], 0.05)[0]:
                data, notes, _, sender = self.socket.recvmsg(65_536, 64)
                self.take(data, struct.unpack("i", notes[0][2])[0] if notes else len(data), sender)

    def take(self, data, each, sender):
        kind = data[3]
        if each < len(data):
            self.trains[kind] += 1
            self.longest_train = max(self.longest_train, len(data))
            if self.loses_trains:
                return
        elif kind == MESSAGE:
            self.single_messages += 1
        frames = [data[at:at + each] for at in range(0, len(data), each)]
        if kind != MESSAGE:
            for frame in frames:
                self.acknowledge(Frame.decode(frame), sender)
        elif len({frame[16:32] for frame in frames}) == 1:
            self.forward(data, [(socket.SOL_UDP, UDP_SEGMENT, struct.pack("H", each))]
                         if each < len(data) else [])
        else:
            for frame in frames:
                self.forward(frame, [])

    def forward(self, data, notes):
        if data[16:32] in self.agents:
            self.socket.sendmsg([data], notes, 0, self.agents[data[16:32]])

    def acknowledge(self, request, sender):
        self.agents[request.source] = sender
        self.socket.sendto(router_ack(request, 60_000).encode(), sender)


@pytest.fixture(name="program", scope="module")
def compiled_program(build):
    return program_of("kernel", build)


def started(program, name, relay, *prefix):
    return Scenario(*prefix, program, name, "127.0.0.1", relay.port)


def ask_until(scenario, condition):
    """Lets a scenario go on round by round, and leaves it after one."""
    scenario.expect("answered")
    while not condition():
        scenario.go_on()
        scenario.expect("answered")


def end(scenario):
    scenario.go_on("enough")
    scenario.finish()


def test_long_messages_leave_and_arrive_in_trains(program):
    with Relay() as relay, started(program, "long_requests", relay) as scenario:
        ask_until(scenario, lambda: relay.trains[MESSAGE] > 50)
        end(scenario)


@pytest.mark.timed
def test_packs_of_messages_of_mixed_lengths_form_trains(program):
    with Relay() as relay, started(program, "mixed_lengths", relay) as scenario:
        ask_until(scenario, lambda: relay.longest_train > 30_000)
        end(scenario)


def test_a_router_that_loses_trains_gets_none_but_heartbeats(program):
    with Relay(loses_trains=True) as relay, started(program, "long_requests", relay) as scenario:
        ask_until(scenario, lambda: relay.trains[HEARTBEAT] > 2)
        end(scenario)
    assert relay.trains[MESSAGE] == 0


def test_requests_outlast_a_change_to_a_router_that_loses_trains(program):
    with Relay() as relay, started(program, "long_requests", relay) as scenario:
        ask_until(scenario, lambda: relay.trains[MESSAGE] > 50)
        relay.loses_trains = True
        scenario.go_on()
        scenario.expect("answered")
        relay.loses_trains = False
        before = relay.trains[MESSAGE]
        scenario.go_on()
        ask_until(scenario, lambda: relay.trains[MESSAGE] > before + 20)
        end(scenario)


@pytest.mark.slow
def test_messages_that_are_sent_once_outlast_such_a_change(program):
    with Relay() as relay, started(program, "bursts_sent_once", relay):
        wait_until(lambda: relay.trains[MESSAGE], what="a train")
        relay.loses_trains = True
        before = relay.single_messages, relay.trains[MESSAGE]
        wait_until(lambda: relay.single_messages - before[0] >
                   300 + 10 * (relay.trains[MESSAGE] - before[1]), what="single frames")


@pytest.mark.parametrize("error", ["EIO", "EINVAL", "EMSGSIZE", "ENOPROTOOPT"])
def test_the_datagrams_of_a_refused_train_leave_singly(program, error):
    with Relay() as relay, started(program, "refused_trains", relay) as scenario:
        scenario.go_on(str(getattr(errno, error)))
        scenario.finish()


def test_a_device_with_a_small_mtu_takes_the_datagrams_singly(program, lab):
    host = lab.namespace("a")
    host.run("ip", "link", "set", "lo", "mtu", "1300")
    with host.entered():
        relay = Relay()
    with relay, started(program, "long_requests", relay, *host.command()) as scenario:
        ask_until(scenario, lambda: relay.trains[HEARTBEAT] > 2)
        end(scenario)


@pytest.mark.timed
def test_long_messages_fit_the_buffers_of_a_default_linux(program):
    """Copies after a stall may overflow a buffer, so ten requests in a row must have no loss."""
    setting = "env", f"POSTHASTE_SOCKET_BUFFER={DEFAULT_BUFFER}"
    with Relay(buffer=DEFAULT_BUFFER) as relay, \
            started(program, "long_requests", relay, *setting) as scenario:
        overflows = []

        def ten_without_loss():
            overflows.append(relay.overflows())
            return overflows[-10:] == overflows[-1:] * 10

        ask_until(scenario, ten_without_loss)
        end(scenario)


@pytest.mark.parametrize("name", [
    pytest.param("the_thread_sleeps_on", marks=pytest.mark.timed), "the_thread_takes_over",
    "threads_share_agents", "cancelled_readers", "handlers_of_both_kinds",
    "answers_do_not_wait_for_a_handler",
    pytest.param("a_signal_handler_holds_the_reader_up", marks=pytest.mark.timed)])
def test_callers_read_the_socket(program, name):
    if name == "cancelled_readers" and "sanitize=thread" in os.environ.get("CC", ""):
        pytest.skip("ThreadSanitizer sees no locks in a thread that is cancelled in ppoll()")
    with Relay() as relay:
        run_scenario(program, name, relay)


@pytest.mark.slow
def test_an_agent_is_small(program):
    def resident_kb():
        status = pathlib.Path(f"/proc/{scenario.process.pid}/status").read_text()
        return int(re.search(r"RssAnon:\s+(\d+)", status)[1])

    with Relay() as relay, started(program, "crowd", relay) as scenario:
        scenario.expect("alone")
        before = resident_kb()
        scenario.go_on()
        scenario.expect("crowd")
        each = (resident_kb() - before) / 400
        scenario.go_on()
        scenario.finish()
    huge = "[always]" in pathlib.Path("/sys/kernel/mm/transparent_hugepage/enabled").read_text()
    assert each < 120 or huge or "sanitize" in os.environ.get("CC", "")
