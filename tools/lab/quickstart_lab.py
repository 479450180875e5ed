#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""The quickstart's laboratory: two routers, four agents on kernel sockets, a table of flows."""
import argparse
import collections
import contextlib
import json
import math
import os
import pathlib
import shutil
import signal
import statistics
import struct
import sys
import textwrap
import threading
import time
import uuid
from collections.abc import Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from lab import quickstart_pcap  # noqa: E402
from lab.entry_point import run_command  # noqa: E402
from lab.laboratory import ROOT, Laboratory, TwoRouters, client, program  # noqa: E402
from lab.namespaces import CommandFailed, run, wait_until  # noqa: E402
from lab.quickstart_next_steps import print_next_steps  # noqa: E402
from lab.timing import HANG_SECONDS  # noqa: E402
import posthaste.blocking  # noqa: E402  (lab.laboratory has put its folder on the path)

KEPT = "posthaste"  # names of what --keep leaves begin so
STATE = pathlib.Path("/run/posthaste-quickstart.json")
ERRORS_MAX = 200  # well below a port's error_rate
STAMP = struct.Struct("!IQ")  # sequence number, time of sending in ns
PAYLOAD_BYTES = 256
CAPABILITY = "demo/reverse"
TOPOLOGY = """\
Each router and host has its own network namespace. Agents are programs that register with a
router and exchange messages through it. Here they are named after their hosts:

               a1 --+                                +-- b1
                    +-- router west -- router east --+
  n1 -- NAT -- a2 --+                                +-- b2"""
TABLE_LEGEND = """\
The first row calls a service by name, and times the round trip. The middle rows send one-way
messages to an agent's UUID, one at a time unless noted, and time their delivery. The last row
sends to a UUID that is not registered, so the router must return an error for each message.
p50 to max are latencies in microseconds. All figures include the Python agents and the kernel,
so they do not show the router's capacity."""

Flow = collections.namedtuple("Flow", "title sender receiver window want_error")


def say(text: str) -> None:
    print(f"quickstart: {text}", flush=True)


def begin_part(number: int, title: str) -> None:
    print(f"\nDemo {number} of 3: {title}", flush=True)


def explain(text: str, end: str = "\n\n") -> None:
    print(f"\n{textwrap.indent(text, '  ')}", end=end, flush=True)


class Measured:
    """What became of the messages of one flow."""

    def __init__(self, title: str) -> None:
        self.title = title
        self.sent = self.delivered = self.errors = 0
        self.latencies_us: list[float] = []
        self.seconds = 0.0
        self.error_names: set[str] = set()

    def row(self) -> list[str]:
        cells = [self.title, self.sent, self.delivered, self.errors]
        if self.latencies_us:
            ordered = sorted(self.latencies_us)
            cells += [f"{ordered[min(len(ordered) - 1, int(len(ordered) * share))]:.0f}"
                      for share in (0.5, 0.9, 0.99)] + [f"{ordered[-1]:.0f}"]
        else:
            cells += ["-"] * 4
        cells.append(f"{(self.delivered + self.errors) / self.seconds:.0f}")
        return [str(cell) for cell in cells]


def measure(flow: Flow, count: int) -> Measured:
    """Sends `count` messages with at most `window` unanswered; a timeout ends the flow."""
    result = Measured(flow.title)
    listener = flow.sender if flow.want_error else flow.receiver
    target = uuid.uuid4() if flow.want_error else flow.receiver.id
    filler = bytes(PAYLOAD_BYTES - STAMP.size)
    sent_ns: dict[int, int] = {}  # by number of the message
    began = time.perf_counter()
    while True:
        while result.sent < count and len(sent_ns) < flow.window:
            now = time.perf_counter_ns()
            message = flow.sender.send(target, STAMP.pack(result.sent, now) + filler,
                                       want_error=flow.want_error)
            sent_ns[message.message] = now
            result.sent += 1
        if not sent_ns:
            break
        message = listener.receive(timeout=HANG_SECONDS)
        if message is None:
            break
        stamp = sent_ns.pop(message.message, None)
        if stamp is None:
            continue
        result.latencies_us.append((time.perf_counter_ns() - stamp) / 1000)
        if message.error:
            result.errors += 1
            result.error_names.add(client.error_name(message.error[0]))
        elif message.payload[STAMP.size:] == filler:
            result.delivered += 1
    result.seconds = max(time.perf_counter() - began, 1e-9)
    return result


@contextlib.contextmanager
def library_agent(network: TwoRouters, host: str,
                  serves: bool = False) -> Iterator[posthaste.blocking.Agent]:
    """A registered agent of the client library, with its default settings, on a host."""
    agent = posthaste.blocking.Agent(network.gateway(host))
    if serves:
        agent.serve(CAPABILITY, reverse)
    with network.spaces[host].entered():
        agent.open()
    try:
        yield agent
    finally:
        agent.close()


def reverse(request: posthaste.Message) -> bytes:
    return request.data[::-1]


def answer_requests(provider: posthaste.blocking.Agent) -> None:
    """Until the provider is closed."""
    for request in provider:
        request.reply(reverse(request))


def measure_requests(provider: posthaste.blocking.Agent, asker: posthaste.blocking.Agent,
                     count: int) -> Measured:
    """Requests to a capability, one after the other, each timed until its reply."""
    say(f"a2 offers the name {CAPABILITY}; a1 calls it {count:,} times with the client library ...")
    result = Measured("a1 -> a2  library: request and reply")
    threading.Thread(target=answer_requests, args=(provider,), daemon=True).start()
    began = time.perf_counter()
    while result.sent < count:
        now = time.perf_counter_ns()
        data = STAMP.pack(result.sent, now).ljust(PAYLOAD_BYTES)
        result.sent += 1
        try:
            reply = asker.request(CAPABILITY, data, timeout=HANG_SECONDS)
        except posthaste.PosthasteError as error:  # the library has tried again already
            say(f"{result.title}: {error}")
            result.errors += 1
            break
        result.latencies_us.append((time.perf_counter_ns() - now) / 1000)
        result.delivered += reply.data == data[::-1]
    result.seconds = max(time.perf_counter() - began, 1e-9)
    return result


def say_fast_path_share(network: TwoRouters) -> None:
    taken, messages = quickstart_pcap.fast_path_counts(network.west)
    say(f"the fast path took {taken / max(messages, 1):.1%} of the {messages:,} frames of these "
        "calls")


def print_speed(speed: quickstart_pcap.WorkerSpeed) -> None:
    rates, times = speed.rates, speed.own_times
    say("skipped: the fast path (this CPU lacks AVX2 or AES-NI)" if speed.fast_share is None else
        f"{speed.fast_share:.1%} of these frames were forwarded on the fast path (SIMD)")
    explain(f"One worker forwards {statistics.median(rates) / 1e6:.2f} million frames/s on "
            f"this machine (median of {len(rates)} samples: {min(rates) / 1e6:.2f} to "
            f"{max(rates) / 1e6:.2f}).\n"
            f"Its own time is {statistics.median(times):.0f} {speed.time_unit} per frame "
            f"({min(times):.0f} to {max(times):.0f}), without the ports' receive and transmit."
            f"\n\n{quickstart_pcap.LEFT_OUT}", end="\n")


def show_appliance(build: pathlib.Path, seconds: float) -> bool:
    """True where every frame was forwarded. Call it before other routers take processor time."""
    begin_part(1, "forward a packet capture")
    say("starting a router that reads one pcap file and writes another (configs/pcap.ini) ...")
    with Laboratory(build) as lab:
        complaints = quickstart_pcap.forward_example(lab)
    if not complaints:
        say(f"the output has all {quickstart_pcap.EXAMPLE_MESSAGES} messages, in order, each "
            "readdressed to its receiver")
        begin_part(2, "measure the throughput of one worker (a forwarding thread on one core)")
        say(f"replaying a capture in a loop for {seconds:g} s: {quickstart_pcap.AGENTS:,} agents, "
            f"payloads of 0 to {quickstart_pcap.PAYLOAD_MAX:,} bytes ...")
        with Laboratory(build) as lab:
            speed, complaints = quickstart_pcap.measure_worker(lab, seconds)
    for complaint in complaints:
        say(f"FAILED: {complaint}")
    if not complaints:
        print_speed(speed)
    return not complaints


def print_table(rows: list[list[str]]) -> None:
    head = ["flow", "sent", "delivered", "errors", "p50 us", "p90 us", "p99 us", "max us",
            "msgs/s"]
    widths = [max(len(row[column]) for row in [head, *rows]) for column in range(len(head))]
    print()
    for row in [head, ["-" * width for width in widths], *rows]:
        cells = [row[0].ljust(widths[0]),
                 *(cell.rjust(width) for cell, width in zip(row[1:], widths[1:]))]
        print("  " + "  ".join(cells))
    explain(TABLE_LEGEND)


def flows_of(agents: dict[str, client.Agent]) -> list[Flow]:
    a1, a2, b1, b2 = (agents[host] for host in ("a1", "a2", "b1", "b2"))
    return [
        Flow("a1 -> a2  one router, IPv4", a1, a2, 1, False),
        Flow("b1 -> b2  one router, IPv6", b1, b2, 1, False),
        Flow("a1 -> b1  two routers, IPv4 to IPv6", a1, b1, 1, False),
        Flow("b2 -> a2  two routers, IPv6 to IPv4", b2, a2, 1, False),
        Flow("a2 -> b2  two routers, 32 in flight", a2, b2, 32, False),
        Flow("a1 -> n1  to an agent behind NAT", a1, agents["n1"], 1, False),
        Flow("a1 -> ?   unknown UUID, must fail", a1, None, 1, True),
    ]


def send_and_judge(network: TwoRouters, count: int) -> bool:
    """Runs the flows, prints the table; True where everything arrived and adds up."""
    with (library_agent(network, "a2", serves=True) as provider,
          library_agent(network, "a1") as asker):
        requests = measure_requests(provider, asker, count)  # first: nothing else is counted yet
    say_fast_path_share(network)
    agents = {}
    for host in network.HOSTS:
        agents[host] = network.registered(host, v6=host.startswith("b"), capabilities=["demo/echo"])
    agents["n1"] = network.lab.agent(network.behind_nat("a2"), "192.168.0.2",
                                     network.gateway("a2"))
    agents["n1"].register(name="n1")
    return judge_flows(network.lab, requests, flows_of(agents), count)


def judge_flows(lab: Laboratory, requests: Measured, flows: list[Flow], count: int) -> bool:
    """The last flow is the one to an unknown agent."""
    agents = {agent for flow in flows for agent in (flow.sender, flow.receiver) if agent}
    say(f"registered {len(agents)} agents; sending {count:,} messages of {PAYLOAD_BYTES} bytes per "
        "flow ...")
    results = [requests, *(measure(flow, min(count, ERRORS_MAX) if flow.want_error else count)
                           for flow in flows)]
    print_table([result.row() for result in results])
    complaints = [f"{result.title}: {result.sent} sent, {result.delivered} delivered"
                  for result in results[:-1] if result.delivered != result.sent]
    unknown = results[-1]
    if unknown.errors != unknown.sent or unknown.error_names != {"unknown-agent"}:
        complaints.append(f"{unknown.title}: {unknown.sent} sent, {unknown.errors} errors "
                          f"{sorted(unknown.error_names)}")
    complaints += lab.settle()
    for complaint in complaints:
        say(f"FAILED: {complaint}")
    if not complaints:
        say("every flow behaved as expected, every frame is accounted for, and no buffer leaked")
    return not complaints


def leave_running(network: TwoRouters, build: pathlib.Path) -> None:
    """Echo agents in place of ours, and how to look at what runs."""
    lab = network.lab
    while lab.closing:  # the same agents register again, from other sockets
        agent = lab.closing.pop()
        agent.deregister()
        agent.close()
    listeners = []
    for host in network.HOSTS:
        log = lab.folder / f"{host}.log"
        command = network.spaces[host].command(
            ROOT / "tools/client/posthaste_client.py", "--router", network.gateway(host),
            "--agent", network.agent_ids[host], "listen", "--name", host, "--echo")
        with open(log, "wb") as stream:
            listeners.append(lab.spawn(command, stream))
    for router in lab.routers:
        wait_until(lambda router=router: sum(agent["state"] == "running" for agent in
                                             router.agents().values()) == 2,
                   what=f"agents of {router.name}")
    state = {"pids": [[pid, start_of(pid)] for pid in
                      [router.process.pid for router in lab.routers] +
                      [listener.pid for listener in listeners]],
             "namespaces": [space.name for space in lab.namespaces.values()],
             "folder": str(lab.folder)}
    STATE.write_text(json.dumps(state), encoding="utf-8")
    control = os.path.relpath(program(build, "posthastectl"))
    west, east = (router.socket for router in lab.routers)
    b1 = network.agent_ids["b1"]
    agent = " ".join(network.spaces["a1"].command(
        "tools/client/posthaste_client.py", "--router", network.gateway("a1"),
        "send", network.agent_ids["a2"], "hello"))
    sudo = "sudo " if "SUDO_USER" in os.environ else ""
    print(f"""
Still running: two routers (west, east) and four echo agents (a1, a2 at west; b1, b2 at east).

  Inspect:  {sudo}{control} --socket {west} show agents
            {sudo}{control} --socket {east} show ports
            {sudo}{control} --socket {west} lookup {b1}
            {sudo}{control} --socket {west}  # interactive; try: help, show drops
  Send:     {sudo}{agent}
  Capture:  {sudo}{' '.join(network.spaces['a2'].command('tcpdump', '-ni', 'eth0', 'udp'))}
  Logs:     {lab.folder}/*/*.log, {lab.folder}/*.log
  Stop:     {sudo}tools/quickstart --stop
""", flush=True)


def start_of(pid: int) -> str | None:
    """When a process began, in clock ticks since boot; None where there is none."""
    try:
        text = pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="ascii")
    except OSError:
        return None
    return text.rsplit(")", 1)[1].split()[19]


def stop(file: pathlib.Path) -> int:
    """Ends what --keep left: those processes, if they still are the same ones, and namespaces."""
    if not file.exists():
        say("nothing was left running")
        return 0
    state = json.loads(file.read_text(encoding="utf-8"))
    for pid, began in state["pids"]:
        if start_of(pid) == began:
            os.kill(pid, signal.SIGTERM)
    for pid, began in state["pids"]:
        try:
            wait_until(lambda pid=pid, began=began: start_of(pid) != began, 10, f"end of {pid}")
        except TimeoutError:
            os.kill(pid, signal.SIGKILL)
    for name in state["namespaces"]:
        run("ip", "netns", "del", name, check=False)
    shutil.rmtree(state["folder"], ignore_errors=True)
    file.unlink()
    say("stopped; nothing left running")
    return 0


def probe(build: pathlib.Path) -> int:
    """Tries to make the network of the two routers. Prints the cause if that fails."""
    try:
        with Laboratory(build) as lab:
            network = TwoRouters(lab)
            network.behind_nat("a2")
            network.spaces["west"].mac("fabric")  # opens a packet socket, as the ports do
    except (CommandFailed, OSError) as error:
        print(": ".join(str(error).splitlines()[:2]))
        return 1
    return 0


def conclude(build: pathlib.Path, good: bool, began: float, kept: bool,
             running_port: int | None = None) -> int:
    """Prints the outcome and, after a success, the next steps. Returns the exit status."""
    say(f"{'done' if good else 'FAILED'} in {time.monotonic() - began:.1f} s" +
        ("" if kept else "; everything that the demo started has been stopped"))
    if good:
        print_next_steps(build, running_port)
    return 0 if good else 1


def interrupted(number: int, _: object) -> None:
    raise SystemExit(128 + number)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="tools/quickstart",
        description="Build the router, forward a packet capture with configs/pcap.ini, and measure "
        "the throughput of one worker. Then connect two routers in network namespaces, send "
        "messages between five agents on kernel sockets, print the results, and clean up. If "
        "namespaces are unavailable, a single router runs with posthaste --listen instead.",
        epilog="Exit status: 0 all messages delivered, 1 failure, 3 root must install packages.")
    parser.add_argument("--build", type=pathlib.Path, metavar="FOLDER",
                        default=ROOT / "build-release",
                        help="use the binaries in this directory; skip installing and compiling")
    parser.add_argument("--probe", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--count", type=int, default=1000,
                        help="messages per flow (default: %(default)s)")
    parser.add_argument("--seconds", type=float, default=2.0,
                        help="duration of the throughput measurement (default: %(default)s)")
    parser.add_argument("--listen", action="store_true",
                        help="run one unprivileged router on loopback; also build "
                        "posthastectl, the link and the gate")
    parser.add_argument("--keep", action="store_true",
                        help="leave the routers running and print how to inspect them")
    parser.add_argument("--stop", action="store_true", help="stop the routers left by --keep")
    options = parser.parse_args()
    if not 0 < options.seconds < math.inf:
        parser.error("--seconds must be a number above 0")
    if options.count < 1:
        parser.error("--count must be above 0")
    return options


def main() -> int:
    options = parse_arguments()
    if options.stop:
        return stop(STATE)
    if options.keep and STATE.exists():
        say("an earlier --keep run is still active; stop it first: tools/quickstart --stop")
        return 1
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, interrupted)
    if options.probe:
        return probe(options.build)
    began = time.monotonic()
    good = show_appliance(options.build, options.seconds)
    lab = Laboratory(options.build, prefix=KEPT if options.keep else None)
    kept = False
    try:
        begin_part(3, "send messages between agents through two routers")
        explain(TOPOLOGY)
        network = TwoRouters(lab)
        say("starting two routers ...")
        started = time.monotonic()
        network.start()
        say(f"both routers ready after {time.monotonic() - started:.2f} s")
        good &= send_and_judge(network, options.count)
        if options.keep:
            leave_running(network, options.build)
            kept = True
        else:
            statuses = [router.stop() for router in lab.routers]
            if any(statuses):
                say(f"FAILED: the routers exited with statuses {statuses}")
                good = False
    except Exception:
        for router in lab.routers:
            say(f"log of {router.name}:\n{router.log_text()}")
        raise
    finally:
        if not kept:
            lab.close()
    return conclude(options.build, good, began, kept)


if __name__ == "__main__":
    run_command("quickstart", main)
