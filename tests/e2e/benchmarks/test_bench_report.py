# SPDX-License-Identifier: BSD-3-Clause
"""`tools/bench report` stores, resumes and renders a run. Sample data replaces the benchmarks."""
import re
import shutil
from xml.etree import ElementTree

import pytest

from benchmark import bench_messages, bench_report
from benchmark.messages import rivals, rows, servers, table
from benchmark.messages.turns import Turn
from benchmark.report import forward_tables, markdown, message_tables, pages, plots, steps, summary
from benchmark.report.results import ReportError, Results, this_machine
from e2e.benchmarks.commands import command
from lab.laboratory import ROOT

FORWARDING_STEPS = ["memif", "forward", *(f"launch-{number}" for number in range(1, 6)),
                    "security", "sweep"]


def forward_sample(given, slowdown=1.0):
    """`slowdown`: of l3fwd in this launch."""
    times = {forward_tables.MIX: 100, "l3fwd_exact": 80, "memif_huge_posthaste": 200,
             "memif_huge_l3fwd": 100}
    sizes = list(map(int, given["sizes"].split(","))) if "sizes" in given else []
    for size in sizes:
        times |= {f"size_{size}": 100, f"size_{size}_l3fwd_exact": 80}
    ratios = {"rate_to_l3fwd_exact": (80 * slowdown, 100), "secured_rate": (100, 800),
              "cold_10000_to_l3fwd": (50, 100), "memif_to_l3fwd": (100, 200),
              **{f"{key}_rate": (100, 125) for key in forward_tables.SWEEP},
              "keywords_rate": (100, 500),
              "no_source_check_to_l3fwd": (80 * slowdown, 50),
              **{f"{key}_rate": (100, 400) for key in forward_tables.SECURITY_FEATURES}}
    loads = [{"offered_mframes_per_s": load, "median_us": load / 2, "p99_us": load * 3,
              "mean_burst": load, "loss": loss} for load, loss in ((1, 0), (8, 0), (9, 0.00002))]
    return {
        "options": {"agents": int(given["agents"]), "capabilities": 10, "providers": 5, "burst": 64,
                    "hugepages": "hugepages" in given, "repeat": 3, "seconds": 1,
                    "vector_lanes": 8, "sizes": sizes},
        "rows": {key: {"ns_per_frame": ns, "ns_least": ns - 1, "ns_most": ns + 1,
                       "mframes_per_s": 1e3 / ns} for key, ns in times.items()},
        "ratios": {key: {"value": other / own, "ci95": [0.8 * other / own, 1.25 * other / own],
                         "numerator_ns": other, "denominator_ns": own}
                   for key, (other, own) in ratios.items()},
        "nic_model": {"trial_ms": 20, "interruption_us": 20, "omits": ["the wire"], "results": [
            {"rx_ring": 512, "zero_loss_mframes_per_s": 8, "zero_loss_least": 7,
             "zero_loss_most": 9, "interrupted_share": 0.01, "loads": loads,
             "peak_mframes_per_s": 9}], "rounds": 51}}


def messages_sample(given):
    """Posthaste is twice as good as the others, except for its p99 latency and a tie at 64k."""
    def turns(us, p99_us, lost=0):
        return [Turn(per_second=1e8 / us, median_us=us + more, p99_us=p99_us, longest_us=us,
                     server_us=us, of_highest=90 / us, lost=lost) for more in (-10, 0, 10)]

    titles = {"nats": "nats-server", "valkey": "Redis", "zeromq": "ZeroMQ"}
    systems = {name: rivals.Rival(title, "1.2", None, None) for name, title in titles.items()
               if name in given.get("beside", titles)}
    lines = []
    for row in map(message_tables.ROWS.get, given["only"].split(",")):
        others = {name: turns(200, 1000) for name in systems if row.applies_to(name)}
        ways = {"": turns(300, 2000), rows.SINGLE_THREADED: others.pop("nats")} if others else {}
        if row.name == "64k":
            ways[""] = turns(115, 2000)
        lines += table.results(row, turns(100, 4000, lost=row.name == "all"), ways, others)
    buffers = bench_messages.buffers_of(given["buffers"], servers.LARGE_BUFFER)
    return bench_messages.for_json(dict.fromkeys(buffers, lines), systems, "nats-server")


class Bench:
    def __init__(self, folder):
        self.results, self.ran, self.failing = Results(folder), [], None

    def run_step(self, step, _build):
        if step.name == self.failing:
            raise ReportError("the step failed")
        self.ran.append(step.name)
        given = dict(word[2:].partition("=")[::2] for word in step.arguments)
        if step.benchmark == "messages":
            return messages_sample(given)
        return forward_sample(given, 1.25 if step.name == "launch-4" else 1)

    def measure(self, *arguments):
        self.ran = []
        steps.measure(bench_report.parse(list(arguments)), self.results)
        return self.results.load()

    def blocks(self, *arguments):
        return pages.blocks_of(self.measure(*arguments))[pages.PERFORMANCE]


@pytest.fixture
def bench(tmp_path, monkeypatch):
    made = Bench(tmp_path / "results")
    monkeypatch.setattr(steps, "run_step", made.run_step)
    monkeypatch.setattr(steps, "digest", lambda program: "first")
    monkeypatch.setattr(steps, "versions_of", lambda options: {"Posthaste": "9.9"})
    return made


def test_only_the_marked_blocks_of_the_real_pages_change(bench):
    for page, text in pages.texts(bench.measure(), ROOT).items():
        assert markdown.BLOCK.sub("", text) == markdown.BLOCK.sub("", (ROOT / page).read_text())
        if page == pages.SECURITY:
            assert "| Tags | JSON | 0.25× (0.20–0.31) |" in text
        if page != pages.PERFORMANCE:
            continue
        assert "mix | CPU cache | 10.0 Mpps | 10.0–12.5 Mpps | 0.80–1.00× | tie |" in text
        assert "CPU cache | 20.0 Mpps | 10.0–12.5 Mpps | 1.60–2.00× | Posthaste |" in text
        assert "10,000 agents | memory | 10.0 Mpps | 20.0 Mpps | 0.50× | l3fwd |" in text
        assert "memif ports | 4.98–5.03 Mpps | 9.90–10.1 Mpps | 0.40–0.62× | l3fwd |" in text
        assert re.search(r"1.25 Mpps \| +\| 0.12× of the request mix", text)
        assert "| Zero-loss" not in text and "| p99 wait" not in text
        assert re.search(r"16 callers, p99 \| 4.00 ms .* 0.25× \| JetStream \|", text)
        assert this_machine()["cpu"] in " ".join(text.split())


def test_the_readme_has_one_table_with_wins_ties_and_losses(bench):
    text = pages.texts(bench.measure(), ROOT)[pages.README]
    headline = text.index("**One core forwards 10.0 million frames per second** among 1,000,000")
    assert text.count("\n", 0, headline) < 12 and "agents, 0.80× the throughput" in text
    assert "1,000,000 agents | 10.0 Mpps | l3fwd: 12.5 Mpps | 1.25× worse, within noise |" in text
    assert "and scanned | 1.25 Mpps | the first row | 8.00× worse |" in text
    assert "10,000 requests/s | 100 µs | NATS: 200 µs | **2.00× better** |" in text
    assert "16 callers | 4.00 ms | JetStream: 1.00 ms | 4.00× worse |" in text
    assert this_machine()["cpu"] in " ".join(text.split())
    typed = markdown.BLOCK.sub("", text)
    assert not re.findall(r"\d ?(?:[nµm]s|Mpps|[kM]/s|×|%)", typed)


def test_a_loss_in_the_readme_is_the_quotient_of_the_printed_figures():
    ours, theirs = ([Turn(median_us=us)] for us in (308, 190))
    result, = table.results(message_tables.ROWS["gate"], ours, {"": theirs}, {})
    line = message_tables.Line(result.for_json(message_tables.NATS), None)
    assert summary.message_outcome(line) == "1.62× worse"


def test_every_row_is_published_with_defeats_and_losses(bench):
    blocks = bench.blocks()
    assert sum(blocks[name].count("\n") - 1 for name in ("latency", "throughput")) \
        + blocks["pools"].count("slow workers") == \
        sum(len(message_tables.ROWS[name].lines) for name in message_tables.PUBLISHED)
    assert "Of 26 comparisons, Posthaste wins 22 and NATS wins 3, with 1 tie." in blocks["nats"]
    assert "(90.0–110) | 115 µs (105–125) | 200 µs (190–210) | tie |" in blocks["latency"]
    assert "copies delivered | 1.00 M/s (1.00–1.00); 3 lost |" in blocks["throughput"]
    assert "| 9.00 Mpps | 4.50 µs | 27.0 µs | 9.0 frames | 0.002% |" in blocks["load"]


def test_the_table_of_cliffs_has_what_takes_over_three_times_as_long(bench):
    rows, others = bench.blocks()["cliffs"].split("\n\n")
    assert rows.splitlines()[2:] == [
        "| JSON under 10,000 keywords | no policy | 500 ns | 5.00× |"]
    assert "32 ports (1.25×)" in others and "keywords" not in others


def test_a_forwarding_run_keeps_the_results_of_messages(bench):
    for page, text in pages.texts(bench.measure("--forwarding-only"), ROOT).items():
        for block in markdown.BLOCK.finditer((ROOT / page).read_text()):
            # The block "sizes" only links to its plot, so its text never changes.
            stays = page == pages.README or block[1] in (*pages.MESSAGE_BLOCKS, "sizes")
            assert (block[0] in text) == stays, block[1]
    assert bench.ran == FORWARDING_STEPS
    bench.measure("--forwarding-only", "--variants=all")
    assert bench.ran == ["variants"]


def test_forwarding_has_at_least_50_rounds():
    for step in steps.forward_steps(bench_report.parse(["--runs=2", "--variants=all"])):
        assert "--seconds=0.5" in step.arguments


def test_tables_have_only_what_was_measured(bench):
    blocks = bench.blocks("--beside=nats,valkey,zeromq", "--buffers=both",
                          f"--only={','.join(message_tables.ROWS)}")
    assert "| Speedup, default buffers | Redis 1.2 | ZeroMQ 1.2 |" in blocks["latency"]
    blocks = bench.blocks("--only=request", "--small-pages")
    assert blocks["latency"].splitlines() == [
        "| Workload | Posthaste | NATS, library | NATS, single-threaded | Speedup |",
        "|---|---:|---:|---:|---:|", "| Back-to-back requests | 100 µs (90.0–110) | "
        "300 µs (290–310) | 200 µs (190–210) | 2.00× |"]
    assert blocks["throughput"] == "Not measured in this run."
    assert "Not measured in this run: 64 KiB each way;" in " ".join(blocks["nats"].split())
    assert "4 KiB pages" in " ".join(blocks["forwarding"].split())


def test_a_run_resumes_and_repeats_only_outdated_steps(bench, monkeypatch):
    bench.failing = "messages-node"
    with pytest.raises(ReportError, match="the step failed"):
        bench.measure()
    with pytest.raises(ReportError, match="lacks messages-node;"):
        bench.results.load()
    bench.failing = None
    bench.measure()
    assert bench.ran == ["messages-node"]
    bench.measure("--seconds=2", "--skip=64k")
    assert bench.ran == [*FORWARDING_STEPS[:-2], "messages-names-50"]
    monkeypatch.setattr(steps, "digest", lambda program: "rebuilt")
    assert list(bench.measure().steps) == bench.ran


def test_results_of_another_machine_are_refused(bench):
    bench.measure()
    bench.results.write("forward", bench.results.read("forward")
                        | {"machine": this_machine() | {"cpu": "Z80"}})
    for action in (bench.measure, bench.results.load):
        with pytest.raises(ReportError, match=r"forward.json is from another machine \(cpu is Z8"):
            action()


@pytest.mark.parametrize("markers", ["", "a", "a a /", "a / a /", "a / b /"])
def test_missing_unclosed_duplicate_and_unknown_markers_are_refused(markers):
    text = "".join("<!-- /report -->\n" if name == "/" else f"<!-- report: {name} -->\nold\n"
                   for name in markers.split())
    with pytest.raises(ReportError, match="<!-- report: "):
        markdown.replace_blocks("page", text, {"a": "new"})


def test_the_plots_have_the_measured_points(bench):
    run = bench.measure("--agents=500,20")
    assert plots.latency_by_load(run).endswith("\n1 0.5\n8 4.0\n9 4.5\ne\n1 3\n8 24\n9 27\ne\n")
    assert plots.throughput_by_size(run).endswith("\n20 10.0\n500 10.0\ne\n20 12.5\n500 12.5\ne\n")


@pytest.mark.bench  # gnuplot comes with tools/bootstrap --rest
@pytest.mark.skipif(not shutil.which("gnuplot"), reason="gnuplot is not installed")
def test_render_needs_no_build_and_is_repeatable(bench, tmp_path):
    root = tmp_path / "pages"
    (root / pages.DOCS).mkdir(parents=True)
    for page in (pages.README, pages.PERFORMANCE, pages.SECURITY):
        shutil.copyfile(ROOT / page, root / page)
    first = {name: (root / name).read_text() for name in pages.update(bench.measure(), root)}
    plot = root / pages.DOCS / re.search(r"load\]\((\S+\.svg)\)", first[pages.PERFORMANCE])[1]
    assert "zero loss: 8.00 Mpps" in "".join(ElementTree.parse(plot).getroot().itertext())
    plot.unlink()
    done = command("report")(tmp_path / "no-build", "--render", "--pages", root,
                             "--results", bench.results.folder)
    assert done.returncode == 0, done.stderr
    assert first == {name: (root / name).read_text() for name in first}
