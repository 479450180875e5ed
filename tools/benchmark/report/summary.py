# SPDX-License-Identifier: BSD-3-Clause
"""The description of the machine, and the headline results."""
from benchmark.report.forward_tables import MIX, modelled, ratio, throughput
from benchmark.report.markdown import counted, factor, number, paragraph, table
from benchmark.report.message_tables import NATS, lines_of, systems_of
from benchmark.report.results import Run

VECTORS = {16: "AVX-512 (16 frames per vector)", 8: "AVX2 (8 frames per vector)", 0: "no vectors"}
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
    options = run.steps["forward"]["options"]
    versions = [*map(" ".join, run.versions.items()), *systems_of(run).values(),
                f"Linux {run.machine['kernel']}"]
    return table(["Setup", "Value"], [
        ["Machine", hardware(run)],
        ["Fast path", VECTORS[options["vector_lanes"]]],
        ["Versions", ", ".join(versions)],
        ["Date", ", ".join(run.dates)],
        ["Runs per row", str(options["repeat"])]], text_columns=(0, 1))


def verdict(speedup: float | None, rival: str) -> list[str]:
    return [factor(speedup), "" if speedup is None else
            f"within {TIE:.0%}" if 1 - TIE < speedup < 1 + TIE else
            "Posthaste" if speedup > 1 else rival]


def headlines(run: Run) -> str:
    forward, lines = run.steps["forward"], lines_of(run)
    rows = [[f"Forwarding on one core, {forward['options']['agents']:,} agents",
             throughput(forward["rows"][MIX]),
             f"DPDK l3fwd, exact match: {throughput(forward['rows']['l3fwd_exact'])}",
             *verdict(ratio(forward, "rate_to_l3fwd_exact"), "l3fwd")],
            ["Zero-loss forwarding on a modelled NIC",
             f"{number(modelled(run)['zero_loss_mframes_per_s'])} Mpps", "", "", ""]]
    rows += [[title, line.cell("posthaste"), f"NATS: {line.cell(NATS)}",
              *verdict(line.data["ratio"], "NATS")]
             for key, title in HEADLINES.items() if (line := lines.get(key))]
    return table(["Measurement", "Posthaste", "Baseline", "Speedup", "Better"], rows,
                 text_columns=(0, 4)) + "\n\n" + paragraph(
        f"Measured on {hardware(run)}. Forwarding is from memory to memory, without a NIC. Its "
        "first row includes the time to generate frames and verify checksums; the NIC model does "
        "not. The other rows use kernel sockets on loopback, C clients and "
        f"{systems_of(run)[NATS]}.")
