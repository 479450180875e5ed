# SPDX-License-Identifier: BSD-3-Clause
"""The description of the machine, and the headline results."""
from benchmark.report.forward_tables import MIX, modelled, ratio, speedup_cell, throughput
from benchmark.report.markdown import counted, factor, number, paragraph, table
from benchmark.report.message_tables import NATS, lines_of, systems_of
from benchmark.report.results import Run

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
    ("gate", "median_us"): "Median latency with TLS, back-to-back requests",
    ("many", "p99_us"): "p99 latency with 400 clients",
    ("mixed-1300", "per_second"): "One-way messages of 700–1,300 bytes",
}
TIE = 0.05  # smaller differences do not repeat from run to run


def hardware(run: Run) -> str:
    return (f"{'a virtual' if run.machine['virtual'] else 'a physical'} machine with "
            f"{counted(run.machine['cores'], 'core')}, {run.machine['cpu']}")


def machine(run: Run) -> str:
    options = run.steps["variants"]["options"]
    versions = [*map(" ".join, run.versions.items()), *systems_of(run).values(),
                f"Linux {run.machine['kernel']}"]
    return table(["Setup", "Value"], [
        ["Machine", hardware(run)],
        ["Versions", ", ".join(versions)],
        ["Date", ", ".join(run.dates)],
        ["Runs per row", str(options["repeat"])]], text_columns=(0, 1))


def forwarding_setup(run: Run) -> str:
    return paragraph(
        f"Forwarding was measured on {run.dates[0]} with Posthaste {run.versions['Posthaste']}, on "
        f"{hardware(run)}. The fast path uses "
        f"{VECTORS[run.steps['forward']['options']['vector_lanes']]}.")


def verdict(speedup: float | None, rival: str) -> list[str]:
    return [factor(speedup), "" if speedup is None else
            f"within {TIE:.0%}" if 1 - TIE < speedup < 1 + TIE else
            "Posthaste" if speedup > 1 else rival]


def forwarding_headlines(run: Run) -> str:
    forward = run.steps["forward"]
    rows = [[title, throughput(forward["rows"][ours]), throughput(forward["rows"][theirs]),
             speedup_cell(forward, key), verdict(ratio(forward, key), "l3fwd")[1]]
            for title, (ours, theirs, key) in FORWARDING.items()]
    rows.append(["Zero-loss throughput of the request mix on a modelled NIC",
                 f"{number(modelled(run)['zero_loss_mframes_per_s'])} Mpps", "", "", ""])
    return table([f"Forwarding on one core, {forward['options']['agents']:,} agents", "Posthaste",
                  "DPDK l3fwd", "Speedup (95% CI)", "Better"], rows,
                 text_columns=(0, 4)) + "\n\n" + paragraph(
        f"Measured from memory to memory, without a physical NIC, on {hardware(run)}. l3fwd makes "
        "one exact-match lookup per frame in both rows. Both programs leave checksums to the NIC. "
        "Only the NIC model excludes the time to generate frames.")


def headlines(run: Run) -> str:
    lines = lines_of(run)
    rows = [[title, line.cell("posthaste"), f"NATS: {line.cell(NATS)}",
             *verdict(line.data["ratio"], "NATS")]
            for key, title in HEADLINES.items() if (line := lines.get(key))]
    return table(["Measurement", "Posthaste", "Baseline", "Speedup", "Better"], rows,
                 text_columns=(0, 4)) + "\n\n" + paragraph(
        f"Measured with kernel sockets on loopback, C clients and {systems_of(run)[NATS]}, on "
        f"{hardware(run)}.")
