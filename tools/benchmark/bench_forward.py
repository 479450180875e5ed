#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Runs `posthaste-bench forward`, with the baselines that must be compiled first. With `--traffic
requests`, it then runs the posthaste binary on pcap replay, memif and AF_XDP.

One worker runs between two net_null ports (rig.h), alternating with baselines (slices.h, l3fwd.h,
testpmd.h, plain_loops.h). Each slice follows 10 ms of untimed forwarding, which refills the caches.
The generator's time is part of each row (generator.h). A lost frame fails the run. The methods for
the router binary are in forward/: replay_bench.py, ports_bench.py, memif_bench.py and
heartbeat_bench.py.

A slice's time is that of its median millisecond; for testpmd it is the mean. A ratio is the median
over all rounds of slices, with a 95% confidence interval from six rounds on. The first row has its
median time, and rows that alternate with it have the times that follow from their ratios.

l3fwd is compiled from the unchanged sources in Debian's dpdk-doc, with -O3 -march=native. It has
bursts of 32, and a flow for each agent, at most 2,097,152. Compare with it on --hugepages: by
default DPDK gives each small page one buffer, so the buffers share a few sets of the L1 cache.
l3fwd keeps that default, while the buffers of the router and of testpmd are contiguous. The first
run compiles l3fwd and the reference into ~/.cache/posthaste.

Each variant changes one thing, and is compared with the same traffic without it (variants.cpp):
  cold         each frame is flushed from the CPU caches, which is not timed; also for l3fwd
  churn        about each millisecond, ten receivers move and one provider is replaced
  changes      the same with ten times the providers per capability
  zipf         senders, receivers and capabilities by Zipf's law; the busiest receivers provide
  small_table  zipf with `table = no`, and a route cache of at most a tenth of the full table's
               memory, which fills for 5 s first
  batches      each reply becomes a batch for one provider, as the client libraries send it
  json         requests and replies carry JSON of 200 to 1,400 bytes, which the generator writes
  default      what tenants get by default: tags, and 16 tenants that accept only themselves; also
               as default_json, and each with _cold
  secured      json with tags, access rules and rate limits for 256 tenants, and a policy of one
               rule; also compared with l3fwd
  no_source_check  header-only messages to ids with `source_check = off`; also compared with l3fwd
               at the same frame size and number of destinations
  providers_*, tenants_*, names_*, pubsub*  only requests or pub/sub, with at most 100,000 agents
Changes of tables and admission to the route cache run on the worker's core, and are not timed.

The request mix also runs on a modelled NIC, with Poisson arrivals, tail drop and checksum offload
(modelled_nic.h). Its results exclude the generator's time. Each round finds the zero-loss
throughput in eight trials, in the manner of RFC 2544. Latency is then measured at 1% to 110% of
the peak. Each trial follows its own measurement of the peak with `shed = no` (load_sweep.h). There
is one round per slice, up to 51 or --repeat. The output lists what the model leaves out.

--overload offers 30% low, 60% normal and 10% high priority, and normal priority alone, on the
modelled NIC: at twice the peak (overload.h), and in short trials at 90% to 110% (loss_trials.h).
The column no_shed has `shed = no`, and no_status a driver without rte_eth_rx_descriptor_status().

With --ini, the first port is the ingress, the second the egress, and further ones are idle. The
benchmark sets their devices, addresses and queues, the roles of the first two, `workers` and
`hugepages`. The agents are divided among the file's tenants, and send only what its access rules
allow. A limit, tenant or policy that no frame would meet is refused. No control thread runs, so
[agent], [cluster] and [store] have no effect. The router binary gets only [dataplane], [lookup] and
[capabilities]. It always has two edge ports and IPv4, and pages of 4 KiB except for memif_l3fwd.
"""
import argparse
import dataclasses
import json
import os
import pathlib
import subprocess
import sys
from typing import Any

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.common.options import command_parser, names_of
from benchmark.forward import rival_builds
from benchmark.forward.findings import Findings
from benchmark.forward.heartbeat_bench import measure_heartbeats
from benchmark.forward.memif_bench import measure_beside_l3fwd
from benchmark.forward.ports_bench import KINDS, measure_ports
from benchmark.forward.recording import record
from benchmark.forward.replay_bench import ReplayOptions, measure_replay
from lab.laboratory import Laboratory
from lab.namespaces import run
from testing import earlier_release

PORT_KINDS = ("pcap", *KINDS, "memif_l3fwd")
PROGRAM = "tools/benchmark/posthaste-bench"


def folder_or_commit(word: str) -> pathlib.Path | str:
    is_folder = os.path.isdir(word)
    return pathlib.Path(word).resolve() if is_folder else word or earlier_release.VERSION


def parser_of_own_options() -> argparse.ArgumentParser:
    parser = command_parser("forward", __doc__, add_help=False, allow_abbrev=False)
    parser.add_argument("--no-replay", action="store_true", help="do not run the router binary")
    parser.add_argument("--ports", type=names_of("kind", PORT_KINDS), default=",".join(PORT_KINDS),
                        metavar="KIND,...", help="port types for the router binary (%(default)s)")
    parser.add_argument("--reference", nargs="?", const="", type=folder_or_commit,
                        metavar="RELEASE|COMMIT|BUILD",
                        help=f"compare each row with release {earlier_release.VERSION} (the "
                        "default), a later commit or a build folder")
    parser.add_argument("--earlier", nargs="?", const="", metavar="BUILD",
                        help=f"also run release {earlier_release.VERSION}, or the router "
                        "of this build folder: on pcap replay and, as root, on tagged heartbeats")
    parser.add_argument("--heartbeat-agents", type=int, default=16_384, metavar="N",
                        help="agents with keys, for --earlier (%(default)s)")
    parser.add_argument("--devices", nargs=2, default=["0000:03:00.0", "0000:03:00.1"],
                        metavar=("IN", "OUT"), help="NICs in the router.ini that --record writes")
    parser.add_argument("--cores", default="1-2", metavar="LIST",
                        help="cores in that file: the control thread, then workers (%(default)s)")
    return parser


def peek(words: list[str]) -> argparse.Namespace:
    """The options of posthaste-bench that concern this program, too."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("-h", "--help", action="store_true")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--hugepages", action="store_true")
    parser.add_argument("--traffic")
    parser.add_argument("--variants", nargs="*")
    parser.add_argument("--l3fwd")
    parser.add_argument("--senders")
    parser.add_argument("--record", type=pathlib.Path)
    parser.add_argument("--testpmd", default="dpdk-testpmd")
    return parser.parse_known_args(words)[0]


def rival_options(own: argparse.Namespace, known: argparse.Namespace) -> list[str]:
    """Compiles the rivals, and returns the options that name them to posthaste-bench."""
    words = []
    if isinstance(own.reference, pathlib.Path):
        words.append(f"--reference-worker={own.reference / rival_builds.WORKER}")
    elif own.reference is not None:
        commit = rival_builds.commit_of(own.reference)
        words.append(f"--reference-worker={rival_builds.reference_worker(commit)}")
    if known.l3fwd is None and (known.traffic == "requests" or known.variants is not None):
        if program := rival_builds.l3fwd():
            words.append(f"--l3fwd={program}")
        else:
            print(f"forward: l3fwd is skipped: no sources in {rival_builds.L3FWD_SOURCES} "
                  "(Debian: dpdk-doc)", file=sys.stderr)
    return words


def builds_for_ports(own: argparse.Namespace) -> dict[str, pathlib.Path]:
    builds = {"posthaste": own.build}
    if isinstance(own.reference, pathlib.Path):
        builds["reference"] = own.reference
    elif own.reference is not None:
        builds["reference"] = earlier_release.build_of(rival_builds.commit_of(own.reference))
    return builds


def measure_program(bench: list[str], own: argparse.Namespace,
                    known: argparse.Namespace) -> Findings:
    builds = {"posthaste": own.build}
    if own.earlier:
        builds["earlier"] = pathlib.Path(own.earlier)
    elif own.earlier is not None:
        builds["earlier"] = earlier_release.build_of()
    findings = Findings()
    with Laboratory(own.build) as lab:
        print("forward: writing a capture and a store", file=sys.stderr)
        given = json.loads(run(*bench, "--record", lab.folder).stdout)
        others = sorted(os.sched_getaffinity(0) - {given["core"]})
        options = ReplayOptions(
            builds=builds, testpmd=known.testpmd, ini=given["ini"], agents=given["agents"],
            frames=given["replay_frames"], repeat=given["repeat"], seconds=given["seconds"],
            core=given["core"], other_core=others[0] if others else given["core"],
            earlier_name=own.earlier or earlier_release.VERSION)
        if kinds := [kind for kind in own.ports if kind in KINDS]:
            measure_ports(lab.folder, dataclasses.replace(options, builds=builds_for_ports(own)),
                          kinds, findings)
        if "memif_l3fwd" in own.ports:
            l3fwd = rival_builds.l3fwd() if known.hugepages and known.l3fwd != "off" else None
            if l3fwd is not None and others:
                measure_beside_l3fwd(lab.folder, options, l3fwd, findings)
            else:
                findings.notes.append("memif_l3fwd is skipped: it needs --hugepages, l3fwd and "
                                      "two CPUs")
        if "pcap" in own.ports:
            measure_replay(lab, options, findings)
    if "earlier" in builds and os.geteuid() != 0:
        findings.notes.append("heartbeats are skipped: their veth pairs need root")
    elif "earlier" in builds:
        with Laboratory(own.build) as lab:
            measure_heartbeats(lab, options, own.heartbeat_agents, findings)
    return findings


def main() -> int:
    parser = parser_of_own_options()
    own, words = parser.parse_known_args()
    known = peek(words)
    bench = [str(own.build / PROGRAM), "forward", *words]
    replays = known.traffic == "requests" and not own.no_replay
    if own.earlier is not None and not replays:
        parser.error("--earlier needs --traffic requests, without --no-replay")
    if known.help:
        print(parser.format_help(), flush=True)
        if not (own.build / PROGRAM).exists():
            print("Further options are listed here once posthaste-bench is built:\n"
                  f"  tools/bootstrap && tools/build_release {PROGRAM}")
            return 0
    try:
        if known.record and not known.help:
            bench += [] if known.senders else ["--senders=many"]
            return record(bench, known.record, own.cores, own.devices)
        bench += [] if known.help else rival_options(own, known)
        if known.help or not replays:
            os.execv(bench[0], bench)
        done = subprocess.run(bench, stdout=subprocess.PIPE if known.json else None, check=False)
        if done.returncode != 0:
            return done.returncode
        findings = measure_program(bench, own, known)
    except (RuntimeError, OSError, AssertionError, earlier_release.MissingCommit,
            earlier_release.BuildFailure) as error:
        print(f"forward: {error}", file=sys.stderr)
        return 1
    if known.json:
        report: dict[str, Any] = json.loads(done.stdout)
        findings.add_to(report)
        print(json.dumps(report, indent=2))
    else:
        print(findings.table(), end="")
    return 0


if __name__ == "__main__":
    sys.exit(main())
