# SPDX-License-Identifier: BSD-3-Clause
"""The quickstart's routers on captures: configs/pcap.ini, and the rate of one worker."""
import dataclasses
import itertools
import pathlib
import random
import re
import socket
import uuid

from lab import clock, replay
from lab.laboratory import ROOT, Laboratory, client, program
from lab.namespaces import wait_until
from lab.router import Router
from lab.testpmd import let_pass

EXAMPLE = pathlib.Path("configs/pcap.ini")
EXAMPLE_INPUT = pathlib.Path("configs/pcap-input.pcap")
EXAMPLE_OUTPUT = pathlib.Path("out.pcap")
EXAMPLE_MESSAGES = 32
EXAMPLE_AGENTS = {  # the MAC and IP address of each
    uuid.UUID("11111111-1111-4111-8111-111111111111"): ("02:00:00:00:00:02", "10.1.0.2"),
    uuid.UUID("22222222-2222-4222-8222-222222222222"): ("02:00:00:00:00:04", "10.1.0.4")}

AGENTS = 2_000  # half of them send, and the others receive
FRAMES = 4_096
SPARE_MBUFS = 4_096  # the port keeps each frame of the capture in an mbuf
PAYLOAD_MAX = 1_400
SAMPLES = 5
FAST_SHARE_MIN = 0.9
LOG_TSC_FREQUENCY = "--log-level=debug --log-level=lib.eal:debug"  # both levels must allow it
LEFT_OUT = """\
This is memory-to-memory forwarding: it excludes the NIC, its driver and PCIe. The messages have
no UDP checksum, no policy applies, and this small route table fits in the CPU cache. Throughput
includes the pcap port's copy of each frame, which a NIC does by DMA; the worker's own time does
not. Both suffer from 4 KiB pages and from other programs on the worker's core. For full
benchmarks, see tools/docs/performance.md."""

Delivery = tuple[str, str, int, bytes]  # MAC address, IP address, UDP port, message


def example_messages() -> list[client.Message]:
    receivers = list(EXAMPLE_AGENTS)
    return [client.Message(receivers[number % len(receivers)],
                           uuid.uuid5(client.NAMESPACE, f"sender/{number % 3}"),
                           f"message {number} ".encode() * (1 + number % 7),
                           conversation=1 + number % 6, message=1 + number)
            for number in range(EXAMPLE_MESSAGES)]


def example_capture() -> bytes:
    """The content of EXAMPLE_INPUT."""
    return replay.capture_of(replay.frame(message.encode(), site=1)
                             for message in example_messages())


def deliveries(capture: bytes) -> list[Delivery]:
    """The frames with UDP in IPv4. The router also announces its address by ARP."""
    return [(frame[:6].hex(":"), socket.inet_ntoa(frame[30:34]),
             int.from_bytes(frame[36:38], "big"), frame[42:])
            for frame in replay.frames_of(capture)
            if frame[12:14] == b"\x08\x00" and frame[23] == socket.IPPROTO_UDP]


def judge_example(output: pathlib.Path) -> list[str]:
    """Complaints, unless the capture has each message once and in order, with one hop less."""
    expected = [(*EXAMPLE_AGENTS[message.destination], client.PORT,
                 dataclasses.replace(message, hop_limit=message.hop_limit - 1).encode())
                for message in example_messages()]
    found = deliveries(output.read_bytes())
    if found == expected:
        return []
    right = sum(one == other for one, other in zip(found, expected))
    return [f"{output.name} has {len(found)} messages; {right} of {len(expected)} are as expected"]


class ExampleRouter(Router):
    """Runs the unchanged example in a folder of the laboratory, so the checkout gets no files."""

    def __init__(self, lab: Laboratory) -> None:
        super().__init__(program(lab.build, "posthaste"), "pcap", lab.folder / "pcap", [])
        (self.folder / "configs").symlink_to(ROOT / "configs")
        self.ini = EXAMPLE
        self.socket = self.folder / "build-pcap/pcap.sock"
        lab.routers.append(self)

    def configure(self, sections: object) -> None:
        """The file exists already."""


def stop(router: Router) -> list[str]:
    status = router.stop()
    return [f"the router exited with status {status}:\n{router.log_text()}"] if status else []


def forward_example(lab: Laboratory) -> list[str]:
    """Returns complaints. It waits for the router's counter, since --exit-when-idle could end the
    router too early on a busy machine."""
    router = ExampleRouter(lab).start()
    wait_until(lambda: router.ports()["edge"]["received"] >= EXAMPLE_MESSAGES,
               what=f"the router reads {EXAMPLE_INPUT}")
    return [*router.settle(), *stop(router), *judge_example(router.folder / EXAMPLE_OUTPUT)]


def mixed_sections(folder: pathlib.Path) -> list[replay.Section]:
    """Ports and agents for a capture with random senders, receivers and lengths."""
    draw = random.Random(1)
    agents = [uuid.UUID(int=draw.getrandbits(128), version=4) for _ in range(AGENTS)]
    senders, receivers = agents[::2], agents[1::2]
    capture = folder / "mixed.pcap"
    capture.write_bytes(replay.capture_of(
        replay.frame(client.Message(draw.choice(receivers), draw.choice(senders),
                                    bytes(draw.randint(0, PAYLOAD_MAX)),
                                    conversation=draw.getrandbits(64), message=number).encode())
        for number in range(FRAMES)))
    sender = {"port": "edge", "address": "10.2.0.9", "mac": replay.SENDER_MAC}
    receiver = {"port": "out", "address": "10.3.0.2", "mac": replay.AGENT_MAC}
    return [*replay.replay_ports(capture, "strict"),
            *((f"agent {agent}", sender) for agent in senders),
            *((f"agent {agent}", {**receiver, "udp_port": str(10_000 + number)})
              for number, agent in enumerate(receivers))]


def fast_path_counts(router: Router) -> tuple[int, int]:
    """The messages that the fast path forwarded, and all messages."""
    ports = router.command("show", "fast-path")["ports"]
    return sum(port["taken"] for port in ports), sum(port["messages"] for port in ports)


@dataclasses.dataclass(frozen=True)
class Reading:
    """The router's counters at one time."""
    seconds: float
    transmitted: int
    timed_frames: int  # the worker times a sample of its bursts
    own_cycles: float  # for the timed frames


@dataclasses.dataclass(frozen=True)
class WorkerSpeed:
    """The lists have one value per sample."""
    rates: list[float]  # frames per second
    own_times: list[float]  # per frame
    time_unit: str
    fast_share: float | None  # None if the CPU cannot run the fast path


def read_counters(router: Router) -> Reading:
    """Only the stage `receive` includes a driver. `transmit` merely queues frames for a port."""
    stages = {row["stage"]: row for row in router.command("show", "stages")}
    timed_frames = stages.pop("receive")["frames"]
    own_cycles = sum(row["frames"] * (row["cycles_per_frame"] or 0) for row in stages.values())
    transmitted = router.ports()["out"]["transmitted"]
    return Reading(clock.now(), transmitted, timed_frames, own_cycles)


def speed_of(readings: list[Reading], log: str, fast_share: float | None) -> WorkerSpeed:
    """Times are in nanoseconds if the router's log has the TSC frequency, and else in cycles."""
    khz = re.search(r"TSC frequency is ~(\d+) KHz", log)
    per_cycle, unit = (1e6 / int(khz[1]), "ns") if khz else (1.0, "TSC cycles")
    rates, own_times = [], []
    for first, last in itertools.pairwise(readings):
        rates.append((last.transmitted - first.transmitted) / (last.seconds - first.seconds))
        own_times.append(per_cycle * (last.own_cycles - first.own_cycles) /
                         (last.timed_frames - first.timed_frames))
    return WorkerSpeed(rates, own_times, unit, fast_share)


def measure_worker(lab: Laboratory, seconds: float) -> tuple[WorkerSpeed, list[str]]:
    """The speed in SAMPLES parts of that time, and complaints."""
    router = lab.router("rate", [("dataplane", {"mbufs": FRAMES + SPARE_MBUFS}),
                                 ("agents", {"agents_max": 2 * AGENTS}),
                                 ("eal", {"extra": LOG_TSC_FREQUENCY}),
                                 ("http", {"listen": "off"}), ("system", {"drain_ms": 0}),
                                 *mixed_sections(lab.folder)]).start()
    wait_until(lambda: router.ports()["edge"]["received"] > 2 * FRAMES,
               what="the router replays the capture")
    readings = [read_counters(router)]
    for _ in range(SAMPLES):
        let_pass(seconds / SAMPLES)
        wait_until(lambda: read_counters(router).timed_frames > readings[-1].timed_frames,
                   what="the worker times a burst")
        readings.append(read_counters(router))
    complaints = [f"the router dropped {frames} frames: {reason}"
                  for reason, frames in router.drops().items() if frames]
    taken, messages = fast_path_counts(router)
    fast_share = None if "no_fast_path" in router.findings() else taken / messages
    if fast_share is not None and fast_share < FAST_SHARE_MIN:
        complaints.append(f"the fast path forwarded only {taken} of {messages} frames")
    complaints += stop(router)
    return speed_of(readings, router.log_text(), fast_share), complaints
