# SPDX-License-Identifier: BSD-3-Clause
"""The description of the machine, and the headline results."""
from benchmark.report.forward_tables import MIX, speedup_cell, throughput
from benchmark.report.markdown import counted, paragraph, table
from benchmark.report.message_tables import NATS, lines_of, systems_of
from benchmark.report.results import Json, Run

VECTORS = {16: "AVX-512 (16 frames per vector)", 8: "AVX2 (8 frames per vector)", 0: "no vectors"}
# Titles, with the keys of Posthaste's row, l3fwd's row and their ratio.
FORWARDING = {
    "One lookup per frame, header-only messages":
        ("no_source_check", "no_source_check_l3fwd", "no_source_check_to_l3fwd"),
    "Request mix, with source check and load balancing":
        (MIX, "l3fwd_exact", "rate_to_l3fwd_exact"),
}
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


def forwarding_winner(ratio: Json) -> str:
    low, high = ratio.get("ci95", [ratio["value"]] * 2)
    return "Posthaste" if round(low, 2) > 1 else "l3fwd" if round(high, 2) < 1 else "tie"


def forwarding_headlines(run: Run) -> str:
    forward = run.steps["forward"]
    rows = [[title, throughput(forward["rows"][ours]), throughput(forward["rows"][theirs]),
             speedup_cell(forward, key), forwarding_winner(forward["ratios"][key])]
            for title, (ours, theirs, key) in FORWARDING.items()]
    return table([f"Forwarding on one core, {forward['options']['agents']:,} agents", "Posthaste",
                  "DPDK l3fwd", "Speedup (95% CI)", "Better"], rows,
                 text_columns=(0, 4)) + "\n\n" + paragraph(
        f"Measured from memory to memory, without a physical NIC, on {hardware(run)}. l3fwd makes "
        "one exact-match lookup per frame in both rows. Both programs leave checksums to the NIC. "
        "The results include the time to generate frames.")


def headlines(run: Run) -> str:
    lines = lines_of(run)
    rows = [[title, line.cell("posthaste"), line.cell(NATS), line.speedup(), line.winner()]
            for key, title in HEADLINES.items() if (line := lines.get(key))]
    return table(["End to end, on kernel sockets", "Posthaste", "NATS", "Speedup", "Better"], rows,
                 text_columns=(0, 4)) + "\n\n" + paragraph(
        f"Measured on loopback with {systems_of(run)[NATS]}, on {hardware(run)}. Each NATS figure "
        "is the better of two C clients: libnats and a minimal single-threaded one. In a tie, the "
        "ranges of the runs overlap.")
