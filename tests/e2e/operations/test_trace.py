# SPDX-License-Identifier: BSD-3-Clause
"""posthastectl trace and capture on running routers, and trace context in the clients."""
import json
import re
import signal
import subprocess
import sys
import uuid

import pytest
from scapy.utils import rdpcap

from lab.cluster import Cluster, exchange
from lab.laboratory import client, program
from lab.timing import HANG_SECONDS
from testkit.python_programs import Provider, with_agent
from testkit.tshark import DISSECTOR, read_fields

TRACE_ID, PARENT_ID = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
TRACEPARENT = f"00-{TRACE_ID}-{PARENT_ID}-01"
CONTEXT = (3, bytes.fromhex(f"0000{TRACE_ID}01{PARENT_ID}0201"))


class Recorder:
    """posthastectl, from the moment at which the router records or refuses."""

    def __init__(self, lab, build, router, words):
        self.process = subprocess.Popen(
            [program(build, "posthastectl"), "--socket", router.socket, *map(str, words)],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0, start_new_session=True)
        lab.processes.append(self.process)
        self.notes = ""
        assert self.process.stderr is not None
        while "Ctrl-C" not in self.notes and (line := self.process.stderr.readline()):
            self.notes += line.decode()

    def output(self, status=0):
        output, notes = self.process.communicate(timeout=HANG_SECONDS)
        self.notes += notes.decode()
        assert self.process.returncode == status, self.notes
        return output

    def lines(self):
        return [json.loads(line) for line in self.output().splitlines()]


@pytest.fixture(name="record")
def recorder(lab, build):
    return lambda router, *words: Recorder(lab, build, router, words)


@pytest.fixture(name="agents")
def an_agent_on_each_host(lab, hosts):
    made = [lab.agent(hosts.hosts[name], f"10.61.{number}.2", hosts.addresses[name], uuid.uuid4())
            for number, name in enumerate("ab")]
    made[0].register(lease_ms=600_000)
    made[1].register(capabilities=["vision/ocr"], lease_ms=600_000)
    hosts.await_capability("vision/ocr")
    return made


def tshark(capture, *fields, **options):
    return read_fields(capture, fields, **options)


def test_a_trace_shows_the_verdict_of_each_stage(hosts, agents, record):
    sender, provider = agents
    calls = record(hosts.router, "--json", "trace", "--capability", "vision/ocr", "--count", 1)
    drops = record(hosts.router, "trace", "--drop", "unknown_agent", "--port", "edge0", "--count=1")
    exchange(sender, provider)
    sender.call("vision/ocr", b"page")
    sender.send(uuid.uuid4(), want_error=True, tlvs=[(1, b"\x1b[2J\xff")])
    assert provider.receive(5).payload == b"page"
    assert calls.lines()[0]["hops"][0]["stages"].items() >= {
        "parse": "passed", "lookup": "capability", "capability": f"provider {provider.id}",
        "resolve": "local agent", "rewrite": "forwarded to port edge1"}.items()
    text = " ".join(drops.output().decode().split())
    assert text.endswith("resolve dropped: unknown_agent answer error sent: unknown-agent")
    assert "capability \\x1b[2J" in text


def test_a_drop_by_the_control_thread_shows_the_request(hosts, agents, record):
    trace = record(hosts.router, "-j", "trace", "--drop=any", "--agent", agents[0].id, "--count=1")
    agents[0].send(client.ROUTER_ID, b"\x20\xff", type=client.REGISTER)
    [frame] = trace.lines()
    assert frame["type"] == "register"
    assert frame["hops"][0]["stages"] == {"control": "dropped: control_refused"}


@pytest.mark.timed
@pytest.mark.parametrize("far", ["build", pytest.param("earlier_build", marks=pytest.mark.slow)])
def test_a_flagged_frame_is_followed_over_routers_and_exported(lab, record, request, far):
    cluster = Cluster(lab, 3)
    cluster.routers[2].binary = program(request.getfixturevalue(far), "posthaste")
    cluster.start()
    sender, receiver = cluster.agent(1), cluster.agent(2)
    cluster.await_route(receiver.id, 2)
    exchange(sender, receiver)
    text = record(cluster.routers[1], "trace", "--agent", receiver.id, "--count", 2)
    spans = record(cluster.routers[2], "trace", "--flagged", "--otlp", "--count", 1)
    exchange(sender, receiver)
    sender.send(receiver.id, flags=client.TRACE, tlvs=[CONTEXT])
    assert list(receiver.receive(5).tlvs) == [CONTEXT]
    plain, flagged = text.output().decode().strip().split("\n\n")
    assert plain.endswith("no report from router r2: the frame has no trace flag")
    assert flagged.index("router r1, port edge1") < flagged.index("router r2, port fabric")
    assert [(router["resource"]["attributes"][1]["value"]["stringValue"], span["traceId"],
             span["parentSpanId"]) for router in spans.lines()[0]["resourceSpans"]
            for span in router["scopeSpans"][0]["spans"]] == [
                ("r1", TRACE_ID, PARENT_ID), ("r2", TRACE_ID, PARENT_ID)]
    assert cluster.peers(3) == {"r1": "linked", "r2": "linked"}


def test_the_span_of_a_failure_reply_is_an_error(hosts, record):
    Provider(hosts, "def handle(message): message.fail('offline')")
    trace = record(hosts.router, "trace", "--flagged", "--otlp")
    with_agent(hosts, True, f" outcome(agent.request, 'job', traceparent='{TRACEPARENT}')")
    spans = {}
    while not {"request", "failure"} <= spans.keys():
        [router] = json.loads(trace.process.stdout.readline())["resourceSpans"]
        [span] = router["scopeSpans"][0]["spans"]
        kind = span["attributes"][0]["value"]["stringValue"]
        spans[kind] = span["name"], span["traceId"], span.get("status", {}).get("code")
    assert spans["request"] == ("route message", TRACE_ID, None)
    assert spans["failure"] == ("route message", TRACE_ID, 2)


def test_a_capture_has_the_frames_of_an_agent_and_their_fates(hosts, agents, record, tmp_path):
    sender, receiver = agents
    path = tmp_path / "frames.pcapng"
    capture = record(hosts.router, "capture", "--agent", sender.id, "--count", 2, "--write", path)
    sent = [sender.send(to, b"captured").encode() for to in (receiver.id, uuid.uuid4())]
    assert capture.output() == b""
    assert path.stat().st_mode & 0o077 == 0
    assert [bytes(frame)[42:] for frame in rdpcap(str(path))] == sent
    for comment in (b"forwarded to port edge1", b"dropped: unknown_agent"):
        assert comment in path.read_bytes()


@pytest.mark.slow
def test_tshark_reads_a_capture_with_ports_directions_and_reasons(hosts, agents, record, tmp_path):
    sender, receiver = agents
    path = tmp_path / "frames.pcapng"
    capture = record(hosts.router, "capture", "--agent", sender.id, "--sent", "--bytes", 201,
                     "--count", 3, "--write", path)
    exchange(sender, receiver)
    sender.send(uuid.uuid4(), bytes(1_000))
    assert capture.output() == b""
    assert path.stat().st_mode & 0o077 == 0
    assert tshark(path.read_bytes(), "frame.interface_name", "frame.packet_flags_direction",
                  "ip.dst", "frame.len", "frame.cap_len", "frame.comment") == [
        ["edge0", "0x00000001", "10.61.0.1", "110", "110", "forwarded to port edge1"],
        ["edge1", "0x00000002", "10.61.1.2", "110", "110", "sent"],
        ["edge0", "0x00000001", "10.61.0.1", "1106", "201", "dropped: unknown_agent"]]


@pytest.mark.timed
@pytest.mark.slow
def test_a_reader_that_pauses_stops_nothing_and_is_told_what_it_lost(hosts, agents, record):
    sender, receiver = agents
    capture = record(hosts.router, "capture", "--agent", sender.id, "--seconds", 5)
    for _ in range(75):
        for _ in range(20):
            sender.send(receiver.id, bytes(1_400))
        assert all(receiver.receive(5) for _ in range(20))
    # Longer than the admin socket waits for other clients that do not read.
    assert record(hosts.router, "trace", "--flagged", "--seconds", 6).output() == b""
    rows = tshark(capture.output(), "frame.drop_count")
    lost = sum(int(row[0] or 0) for row in rows)
    assert lost > 0 and len(rows) + lost == 1_500
    assert f"{len(rows):,} frames, {lost:,} not recorded" in capture.notes


@pytest.mark.slow
def test_a_signal_or_a_closed_pipe_ends_a_capture_and_frees_its_place(hosts, record):
    running = [record(hosts.router, "capture", "--flagged") for _ in range(4)]
    assert "already running" in record(hosts.router, "trace").notes
    running[0].process.send_signal(signal.SIGINT)
    assert tshark(running[0].output(), "frame.len") == []
    running[1].process.stdout.close()
    assert running[1].process.wait(HANG_SECONDS) == 0
    assert "Ctrl-C" in record(hosts.router, "trace").notes


def test_wrong_usage_is_explained_and_leaves_the_file_alone(hosts, record, tmp_path):
    path = tmp_path / "kept"
    path.write_text("kept")
    for words, status, text in [(["--drop", "lost"], 2, "show drops --all"),
                                (["--count", 0], 2, "a number from 1"),
                                (["--capability", "A B"], 2, "name of a capability"),
                                (["--port", "edge9"], 1, "no port"),
                                (["--write", path / "below"], 1, "cannot write")]:
        capture = record(hosts.router, "capture", "--write", path, *words)
        assert capture.output(status) == b"" and text in capture.notes
    assert path.read_text() == "kept"


ECHO_CONTEXT = """
import posthaste, sys
agent = posthaste.blocking.Agent(sys.argv[1])
agent.serve("context", lambda message: f"{message.traceparent} {len(message.data)}".encode())
agent.run()
"""
ASK_IN_C = """
import ctypes as c, sys
class Address(c.Structure):
    _fields_ = [("bytes", c.c_ubyte * 118)]
library = c.CDLL("libposthaste.so")
library.ph_open.restype, library.ph_to.restype = c.c_void_p, Address
agent, answer = c.c_void_p(library.ph_open(sys.argv[1].encode(), None)), c.c_void_p()
to, context, text = library.ph_to(b"context"), sys.argv[2].encode(), c.create_string_buffer(56)
for given in (context[:-1], context + b"0", context):
    print(library.ph_send_traced(agent, to, b"x", c.c_size_t(1), given, 0))
assert library.ph_request_traced(agent, to, bytes(5000), c.c_size_t(5000), context, 60_000,
                                 c.byref(answer)) == 0
library.ph_traceparent(answer, text)
print(text.value.decode())
library.ph_close(agent)
"""


def test_the_clients_send_and_receive_trace_context(hosts, record):
    hosts.start("b", sys.executable, "-c", ECHO_CONTEXT, "ROUTER")
    hosts.await_capability("context")
    command = [sys.executable, "-m", "posthaste", "--router", "ROUTER", "--timeout", HANG_SECONDS,
               "request", "context"]
    unsampled = TRACEPARENT[:-1] + "0"
    for words, expected in [
            ([*command, "x" * 5_000, "--traceparent", TRACEPARENT], [TRACEPARENT, "5000"]),
            ([sys.executable, "-c", ASK_IN_C, "ROUTER", TRACEPARENT],
             ["105", "105", "0", TRACEPARENT])]:
        trace = record(hosts.router, "--json", "trace", "--flagged", "--port=edge0", "--count=4")
        assert hosts.run("a", *command, "x", "--traceparent", unsampled) == f"{unsampled} 1"
        assert hosts.run("a", *words).split() == expected
        assert [frame["traceparent"] for frame in trace.lines()] == [TRACEPARENT] * 4
    assert hosts.router.drops("too_large") == 0
    later = "01" + TRACEPARENT[2:-2] + "ff-more"
    assert hosts.run("a", *command, "x", "--traceparent", later) == f"{TRACEPARENT} 1"
    assert TRACEPARENT in hosts.run("a", sys.executable, "-c", ASK_IN_C, "ROUTER", later)


TAX = """
import posthaste, sys
def tax(message):
    assert message.data != b"fail"
    return (part for part in (b"1", b"2")) if message.data == b"parts" else b"19"
agent = posthaste.blocking.Agent(sys.argv[1])
agent.serve("billing/tax", tax)
agent.run()
"""
ASK_TAX = """
import contextlib, posthaste, sys
with posthaste.blocking.Agent(sys.argv[1]) as agent:
    for _ in range(2):  # the second request goes to the provider's id
        agent.request("billing/tax", b"x", conversation=7)
    with contextlib.suppress(posthaste.Failed):
        agent.request("billing/tax", b"fail")
    list(agent.stream("billing/tax", b"parts"))
"""


@pytest.mark.slow
def test_traces_and_the_dissector_name_capabilities_requests_and_answers(hosts, record):
    hosts.start("b", sys.executable, "-c", TAX, "ROUTER", stderr=subprocess.DEVNULL)
    hosts.await_capability("billing/tax")
    recorders = [record(hosts.router, *words) for words in (
        ["trace", "--seconds", 60], ["trace", "--capability", "billing/tax", "--seconds", 60],
        ["capture"])]
    hosts.run("a", sys.executable, "-c", ASK_TAX, "ROUTER")
    record(hosts.router, "trace", "--flagged", "--seconds", 1).output()  # the others have caught up
    for each in recorders:
        each.process.send_signal(signal.SIGINT)
    titles = [{re.sub(r"[-0-9a-f]{36}", "ID", line.rpartition(", ")[0])
               for line in each.output().decode().splitlines() if line.endswith(" bytes")}
              for each in recorders[:2]]
    requests = {"request from ID to capability billing/tax",
                "request from ID to ID, capability billing/tax"}
    assert titles[0] >= {*requests, "report from ID to ID", "register from ID to ID", *(
        f"{kind} from ID to ID, capability billing/tax" for kind in ("answer", "failure", "part"))}
    assert titles[1] >= requests and all("billing/tax" in title for title in titles[1])
    rows = tshark(recorders[2].output(), "_ws.col.Info", "frame.number", "posthaste.request_in",
                  dissector=DISSECTOR)
    assert {row[0] for row in rows} >= {"request to billing/tax", "report", "register", *(
        f"{kind} for billing/tax" for kind in ("request", "answer", "failure", "part"))}
    first = {row[0]: row for row in reversed(rows)}
    assert first["answer for billing/tax"][2] == first["request to billing/tax"][1]


@pytest.mark.slow
def test_the_dissector_learns_names_from_registers_and_from_its_preference(tmp_path):
    names = ["a", "b" * 39, "c" * 40, "d" * 48, "e/" + "f" * 96 + ":2"]  # around SHA-1's blocks
    agent = uuid.uuid4()
    frames = [client.Message(client.ROUTER_ID, agent, type=client.REGISTER,
                             payload=client.encode_tlvs([client.encode_offer(name)]))
              for name in names[1:]]
    frames += [client.Message(client.capability_id(name), agent, addressing=client.CAPABILITY_ANY)
               for name in (*names, "other")]
    frames.append(client.Message(agent, client.ROUTER_ID, type=client.ERROR, performative=1))
    subprocess.run(["text2pcap", "-q", "-u", "1024,4747", "-", tmp_path / "pcap"], text=True,
                   input="".join(f"000000 {frame.encode().hex(' ')}\n" for frame in frames),
                   check=True)
    rows = tshark((tmp_path / "pcap").read_bytes(), "_ws.col.Info",
                  dissector=DISSECTOR, options=("-o", "posthaste.capabilities:x, a"))
    assert [row[0] for row in rows] == [
        *(f"register {name}" for name in names[1:]), *(f"message to {name}" for name in names),
        f"message to capability {client.capability_id('other').hex[:8]}...", "error unknown-agent"]


def test_drop_takes_an_error_as_agents_report_it(hosts, agents, record):
    sender, provider = agents
    traces = [record(hosts.router, "trace", "--drop", error, "--count", 1, *words)
              for error, *words in (["unknown-agent"], ["no-available-provider"],
                                    ["unknown-capability", "--capability", "no/such"])]
    provider.register(state="stopped")
    sender.send(uuid.uuid4())
    sender.send(provider.id)
    sender.send(client.capability_id("no/such"), addressing=client.CAPABILITY_ANY)
    texts = [trace.output().decode() for trace in traces]
    for text, reason in zip(texts, ("unknown_agent", "agent_stopped", "unknown_capability")):
        assert f"dropped: {reason}" in text
    assert " to capability no/such, " in texts[2]
