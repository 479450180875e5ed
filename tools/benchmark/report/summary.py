# SPDX-License-Identifier: BSD-3-Clause
"""The description of the machine, and the headline results."""
from collections.abc import Callable, Iterable

from benchmark.report.markdown import counted, number, paragraph, table
from benchmark.report.message_tables import NATS, lines_of, systems_of
from benchmark.report.results import Json, Run

VECTORS = {16: "AVX-512 (16 frames per vector)", 8: "AVX2 (8 frames per vector)", 0: "no vectors"}
# Titles, with the key of their ratio to l3fwd.
FORWARDING = {
    "One lookup per frame, header-only messages": "no_source_check_to_l3fwd",
    "Request mix, with source check and load balancing": "rate_to_l3fwd_exact",
    "Secured request mix, JSON payloads of 200–1,400 bytes": "secured_to_l3fwd",
}
DRIVER_NS = (51, 63)  # for each frame; tools/docs/appliance.md has the method
HEADLINES = {
    ("rate-1000", "median_us"): "Median latency at 1,000 requests/s",
    ("rate-10000", "median_us"): "Median latency at 10,000 requests/s",
    ("mixed-1300", "per_second"): "One-way messages of 700–1,300 bytes",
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


def forwarding_row(launches: list[Json], ratio: str) -> list[str]:
    """The times are those of the slices that the ratios compare."""
    ratios = [launch["ratios"][ratio] for launch in launches]
    own, other = ([each[key] for each in ratios] for key in ("denominator_ns", "numerator_ns"))
    speedups = [round(each["value"], 2) for each in ratios]
    return [f"{span(1e3 / ns for ns in own)} Mpps", f"{span(1e3 / ns for ns in other)} Mpps",
            f"{span(speedups, '{:.2f}'.format)}×",
            "Posthaste" if min(speedups) > 1 else "l3fwd" if max(speedups) < 1 else "tie",
            span((1e3 / (ns + more) for ns in own for more in DRIVER_NS), "{:.1f}".format)
            + " Mpps"]


def forwarding_headlines(run: Run) -> str:
    launches = run.of_kind("launch")
    return table(
        [f"Forwarding on one core, {launches[0]['options']['agents']:,} agents", "Posthaste",
         "DPDK l3fwd", "Speedup", "Better", "Posthaste with a NIC driver (estimate)"],
        ([title, *forwarding_row(launches, ratio)] for title, ratio in FORWARDING.items()),
        text_columns=(0, 4)) + "\n\n" + paragraph(
        f"Each range covers {len(launches)} separate launches, from memory to memory without a "
        f"physical NIC, on {hardware(run)}. The secured mix has tags, access rules, rate limits "
        "and a content policy. l3fwd makes one exact-match lookup per frame in all rows, and reads "
        "no payload. Both programs leave checksums to the NIC. The results include the time to "
        f"generate frames. The estimate adds {span(DRIVER_NS, str)} ns per frame for DPDK's ice "
        "driver.")


def headlines(run: Run) -> str:
    lines = lines_of(run)
    rows = [[title, line.cell("posthaste"), line.cell(NATS), line.speedup(), line.winner()]
            for key, title in HEADLINES.items() if (line := lines.get(key))]
    return table(["End to end, on kernel sockets", "Posthaste", "NATS", "Speedup", "Better"], rows,
                 text_columns=(0, 4)) + "\n\n" + paragraph(
        f"Measured on loopback with {systems_of(run)[NATS]}, on {hardware(run)}. Each NATS figure "
        "is the better of two C clients: libnats and a minimal single-threaded one. In a tie, the "
        "ranges of the runs overlap.")


def pools(run: Run) -> str:
    rows = [[line.title(), *(line.cell(side, with_range=True) for side in ("posthaste", NATS)),
             line.speedup(), line.winner().replace("NATS", "JetStream")]
            for line in lines_of(run).values() if line.block() == "pools"]
    return table(["Wait for a worker at 80% load", "Posthaste", "JetStream", "Speedup", "Better"],
                 rows, text_columns=(0, 4)) + "\n\n" + paragraph(
        "The wait is latency minus service time, as the median or p99 of a run. Handlers take a "
        f"median of 100 ms. Measured on loopback with pull consumers of {systems_of(run)[NATS]} "
        f"and memory storage, on {hardware(run)}.")
