# SPDX-License-Identifier: BSD-3-Clause
"""The two SVG plots, drawn by gnuplot. They have their own background, for dark pages."""
import re
import shutil
import subprocess
from collections.abc import Mapping

from benchmark.report.forward_tables import MIX, by_size, modelled
from benchmark.report.markdown import number
from benchmark.report.results import ReportError, Run

STYLE = """
set encoding utf8
set terminal svg size 720,400 font "sans-serif,13" noenhanced background "white"
set border 3 linecolor "#57606a"
set tics nomirror out scale 0.5,0 textcolor "black"
set grid ytics linetype 1 linecolor "#e1e4e8"
set key below Left reverse samplen 2
set rmargin 6
set bmargin 5.5
set style line 1 linecolor "#0072b2" linewidth 2.5 pointtype 7 pointsize 0.8
set style line 2 linecolor "#d55e00" linewidth 2 pointtype 5 pointsize 0.7
set style line 3 linecolor "#6e7781" linewidth 2 pointtype 9 pointsize 0.8
"""


def require_gnuplot() -> None:
    if not shutil.which("gnuplot"):
        raise ReportError("gnuplot is missing; tools/bootstrap installs it (Debian: gnuplot-nox)")


def script(settings: str, curves: Mapping[str, list[tuple[float, float]]]) -> str:
    drawn = {title: points for title, points in curves.items() if points}
    plots = ", ".join(f'"-" title "{title}" with linespoints linestyle {style}'
                      for style, title in enumerate(drawn, 1))
    data = "".join("".join(f"{x} {y}\n" for x, y in points) + "e\n" for points in drawn.values())
    return f"{STYLE}{settings}\nplot {plots}\n{data}"


def latency_by_load(run: Run) -> str:
    result = modelled(run)
    limit, agents = result["zero_loss_mframes_per_s"], run.steps["forward"]["options"]["agents"]
    return script(f"""
set title "Forwarding latency on a modelled NIC: one core, {agents:,} agents"
set xlabel "Offered load (Mpps)"
set ylabel "Latency (µs, logarithmic)"
set xrange [0:*]
set logscale y
set arrow from {limit}, graph 0 to {limit}, graph 1 nohead dashtype 2 linecolor "#57606a"
set label "zero loss: {number(limit)} Mpps" at {limit}, graph 0.05 right offset -1,0
""", {title: [(load["offered_mframes_per_s"], load[key]) for load in result["loads"]]
      for title, key in (("Median", "median_us"), ("99th percentile", "p99_us"))})


def throughput_by_size(run: Run) -> str:
    outputs = by_size(run)
    ticks = ", ".join(f'"{agents:,}" {agents}' for agents in outputs)
    titles = {MIX: "Posthaste", "l3fwd_exact": "l3fwd, exact match", "l3fwd_fib": "l3fwd, FIB"}
    return script(f"""
set title "Forwarding throughput on one core, from memory to memory"
set xlabel "Agents (Posthaste) or flows (l3fwd)"
set ylabel "Throughput (Mpps)"
set logscale x
set xrange [{min(outputs) / 1.3}:{max(outputs) * 1.3}]
set xtics ({ticks})
set yrange [0:*]
""", {title: [(agents, rows[key]["mframes_per_s"]) for agents, rows in outputs.items()
              if key in rows] for key, title in titles.items()})


def draw(commands: str) -> str:
    done = subprocess.run(["gnuplot", "--default-settings"], input=commands, capture_output=True,
                          encoding="utf-8", check=False)
    if done.returncode != 0:
        raise ReportError(f"gnuplot failed: {done.stderr.strip()}")
    svg = re.sub(r"<title>Gnuplot</title>|<desc>.*?</desc>|<g [^>]*>\s*</g>", "", done.stdout)
    return "".join(" ".join(line.split()) + "\n" for line in svg.splitlines() if line.strip())
