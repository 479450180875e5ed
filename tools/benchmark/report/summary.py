# SPDX-License-Identifier: BSD-3-Clause
"""The description of the machine, and the headline results."""
from collections.abc import Callable, Iterable, Iterator

from benchmark.report.markdown import counted, number, paragraph, table
from benchmark.report.message_tables import NATS, Line, lines_of, systems_of
from benchmark.report.results import Json, Run

VECTORS = {16: "AVX-512 (16 frames per vector)", 8: "AVX2 (8 frames per vector)", 0: "no vectors"}
FEW_AGENTS = 10_000
LOOKUP, MIX = "One lookup per frame, header-only messages", "Request mix"
# By the key of their ratio to l3fwd: the title, and where frames arrive.
FORWARDING = {
    "no_source_check_to_l3fwd": (LOOKUP, "CPU cache"),
    "cold_no_source_check_to_l3fwd": (LOOKUP, "memory"),
    "rate_to_l3fwd_exact": (MIX, "CPU cache"),
    "cold_to_l3fwd": (MIX, "memory"),
    f"size_{FEW_AGENTS}_to_l3fwd_exact": (f"{MIX}, {FEW_AGENTS:,} agents", "CPU cache"),
    f"cold_{FEW_AGENTS}_to_l3fwd": (f"{MIX}, {FEW_AGENTS:,} agents", "memory"),
}
# The rows of the README. Forwarding: by the same keys, with {agents} for the largest table.
OVERVIEW_FORWARDING = {
    "rate_to_l3fwd_exact": "Forwarding, {agents:,} agents",
    "cold_to_l3fwd": "The same, frames outside the CPU cache",
    f"size_{FEW_AGENTS}_to_l3fwd_exact": f"Forwarding, {FEW_AGENTS:,} agents",
}
OVERVIEW_MESSAGES = {
    ("request", "median_us"): "Latency, back-to-back requests",
    ("rate-10000", "median_us"): "Latency at 10,000 requests/s",
    ("gate", "median_us"): "Latency with TLS",
    ("mixed-150", "per_second"): "One-way messages of 50–150 bytes",
    ("mixed-1300", "per_second"): "One-way messages of 700–1,300 bytes",
    ("slow-workers-16", "p99_us"): "p99 wait for slow workers, 16 callers",
}


def hardware(run: Run) -> str:
    return (f"{'a virtual' if run.machine['virtual'] else 'a physical'} machine with "
            f"{counted(run.machine['cores'], 'core')}, {run.machine['cpu']}")


def machine(run: Run) -> str:
    versions = [*map(" ".join, run.versions.items()), *systems_of(run).values(),
                f"Linux {run.machine['kernel']}"]
    return paragraph(f"Measured on {', '.join(run.dates)} with {', '.join(versions)}.")


def forwarding_setup(run: Run) -> str:
    return paragraph(
        f"Forwarding was measured on {run.dates[0]} with Posthaste {run.versions['Posthaste']}, on "
        f"{hardware(run)}. The fast path uses "
        f"{VECTORS[run.steps['forward']['options']['vector_lanes']]}.")


def span(values: Iterable[float], style: Callable[[float], str] = number) -> str:
    ordered = sorted(values)
    return "–".join(dict.fromkeys(map(style, (ordered[0], ordered[-1]))))


def mpps(times_ns: Iterable[float]) -> str:
    return f"{span(1e3 / ns for ns in times_ns)} Mpps"


def compared(own_ns: Iterable[float], other_ns: Iterable[float],
             ratios: Iterable[float]) -> list[str]:
    speedups = [round(ratio, 2) for ratio in ratios]
    return [mpps(own_ns), mpps(other_ns), f"{span(speedups, '{:.2f}'.format)}×",
            "Posthaste" if min(speedups) > 1 else "l3fwd" if max(speedups) < 1 else "tie"]


def launched(launches: list[Json], ratio: str) -> list[list[float]]:
    """Both times and their ratio. The times are those of the slices that the ratio compares."""
    return [[launch["ratios"][ratio][key] for launch in launches]
            for key in ("denominator_ns", "numerator_ns", "value")]


def forwarding_headlines(run: Run) -> str:
    launches = run.of_kind("launch")
    rows = [[*cells, *compared(*launched(launches, ratio))]
            for ratio, cells in FORWARDING.items() if ratio in launches[0]["ratios"]]
    if memif := run.steps.get("memif"):
        times = ([memif["rows"][f"memif_huge_{name}"][key] for key in ("ns_least", "ns_most")]
                 for name in ("posthaste", "l3fwd"))
        ratio = memif["ratios"]["memif_to_l3fwd"]
        rows.append([f"{MIX}, complete programs", "memif ports",
                     *compared(next(times), next(times), ratio.get("ci95", [ratio["value"]]))])
    secured, _, share = launched(launches, "secured_rate")
    rows.append(["Secured request mix, JSON of 200–1,400 bytes", "CPU cache", mpps(secured), "",
                 f"{span(share, '{:.2f}'.format)}× of the request mix", ""])
    return table(
        [f"Forwarding on one core, {launches[0]['options']['agents']:,} agents",
         "Frames arrive in", "Posthaste", "DPDK l3fwd", "Speedup", "Better"],
        rows, text_columns=(0, 1, 5)) + "\n\n" + paragraph(
        f"Measured without a physical NIC, on {hardware(run)}. A NIC writes frames to memory, or "
        "with Intel's DDIO to the CPU cache. The request mix has a source check and load "
        "balancing, and the secured mix adds tags, access rules, rate limits and a content policy. "
        "l3fwd makes one exact-match lookup per frame. Ranges cover "
        f"{counted(len(launches), 'separate run')}, include the time to generate frames, and leave "
        "checksums to the NIC. The memif row is one run with its 95% confidence interval; there, "
        "both programs copy each frame twice, and only Posthaste verifies checksums.")


def outcome(ratio: float, is_tie: bool) -> str:
    """`ratio`: above 1 if Posthaste is better."""
    text = f"{ratio:.2f}× better" if ratio >= 1 else f"{1 / ratio:.2f}× worse"
    return f"{text}, within noise" if is_tie else f"**{text}**" if ratio >= 1 else text


def message_outcome(line: Line) -> str:
    if (ratio := line.data["ratio"]) is None:
        return ""
    if ratio < 1:  # it is rounded down, so its inverse would be too large
        low, high = sorted(line.data[side]["median"] for side in ("posthaste", NATS))
        ratio = low / high
    return outcome(ratio, line.data["tie"])


def median_launch(run: Run, ratio: str) -> list[float]:
    """Both times and their ratio. All rows come from the launch with the median time of the request
    mix, because the speed of a virtual machine changes between launches."""
    launches = sorted(run.of_kind("launch"),
                      key=lambda each: each["ratios"]["rate_to_l3fwd_exact"]["denominator_ns"])
    return [value for value, in launched([launches[(len(launches) - 1) // 2]], ratio)]


def headline(run: Run) -> str:
    own_ns, _, ratio = median_launch(run, "rate_to_l3fwd_exact")
    return paragraph(
        f"**One core forwards {number(1e3 / own_ns)} million frames per second** among "
        f"{run.steps['forward']['options']['agents']:,} agents, {ratio:.2f}× the throughput of "
        "DPDK's l3fwd in exact-match mode ([measured](#results) without a physical NIC).")


def forwarding_overview(run: Run) -> Iterator[list[str]]:
    launches = run.of_kind("launch")
    for key, title in OVERVIEW_FORWARDING.items():
        if key in launches[0]["ratios"]:
            own_ns, other_ns, ratio = median_launch(run, key)
            is_tie = compared(*launched(launches, key))[-1] == "tie"
            yield [title.format(agents=launches[0]["options"]["agents"]), mpps([own_ns]),
                   f"l3fwd: {mpps([other_ns])}", outcome(ratio, is_tie)]
    secured_ns, _, share = median_launch(run, "secured_rate")
    yield ["Forwarding JSON, authenticated and scanned", mpps([secured_ns]), "the first row",
           outcome(share, False)]


def overview(run: Run) -> str:
    """The one table of the README."""
    lines = lines_of(run)
    rows = [*forwarding_overview(run), *(
        [title, line.cell("posthaste"),
         f"{'JetStream' if line.block() == 'pools' else 'NATS'}: {line.cell(NATS)}",
         message_outcome(line)]
        for key, title in OVERVIEW_MESSAGES.items() if (line := lines.get(key)))]
    return table(["Workload", "Posthaste", "Compared with", "Result"], rows,
                 text_columns=(0,)) + "\n\n" + paragraph(
        f"Medians on {hardware(run)}, without a physical NIC. Forwarding uses one core; Mpps is "
        "millions of frames per second. The other rows use kernel sockets, "
        f"{systems_of(run)[NATS]} and its faster C client.")


def pools(run: Run) -> str:
    rows = [[line.title(), *(line.cell(side, with_range=True) for side in ("posthaste", NATS)),
             line.speedup(), line.winner().replace("NATS", "JetStream")]
            for line in lines_of(run).values() if line.block() == "pools"]
    return table(["Wait for a worker at 80% load", "Posthaste", "JetStream", "Speedup", "Better"],
                 rows, text_columns=(0, 4)) + "\n\n" + paragraph(
        "The wait is latency minus service time, as the median or p99 of a run. Handlers take a "
        f"median of 100 ms. Measured on loopback with pull consumers of {systems_of(run)[NATS]} "
        f"and memory storage, on {hardware(run)}.")
