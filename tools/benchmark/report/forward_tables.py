# SPDX-License-Identifier: BSD-3-Clause
"""The tables about the DPDK data plane, from the JSON of `tools/bench forward`."""
from benchmark.report.markdown import counted, factor, number, paragraph, table
from benchmark.report.results import Json, Run

MIX = "router"  # the row of the standard mix
RIVALS = {
    "software_checksums": "Posthaste, verifying UDP checksums in software",
    "l3fwd_exact": "DPDK l3fwd, exact match with one flow per agent",
    "l3fwd_fib": "DPDK l3fwd, FIB mode",
    "hash_loop": "A loop with two `rte_hash` lookups, without validation or provider selection",
    "memory_limit": "A loop that only touches the necessary cache lines",
    "testpmd_csum": "`dpdk-testpmd` in csum mode, without lookups",
    "io": "Only receiving, writing and transmitting the frames",
}
# In each group, the first variant is the baseline of the others.
VARIANTS = (
    *({f"burst_{size}": f"Bursts of {counted(size, 'frame')}"} for size in (32, 16, 8, 4, 1)),
    {"few_agents": "10,000 agents", "one_provider": "One provider per capability"},
    {"batches": "A third of the frames are batches"},
    {"weighted": "Weighted load balancing"},
    {"priority": "Load balancing by priority"},
    {"least_loaded": "Least-loaded load balancing"},
    {"no_source_check": "Header-only messages to ids, `source_check = off`"},
    {"requests": "Requests only", "names": "Carrying capability names"},
    {"long": "1,356-byte messages", "fragments": "As fragments",
     "small_mtu": "With an MTU of 1,280 on another port"},
    {"trace": "Trace context"},
    {"ipv6": "IPv6"},
    {"two_addresses": "Two addresses on the egress port"},
    {"vlans": "VLANs"},
    {"trunk": "Two VLANs on one device"},
    {"partial_checksums": "Partial checksums"},
    {"policy": "A content policy on another port"},
    {"ports": "32 ports", "last_port": "Egress on the last port"},
    {"one_path": "To another router", "paths": "Over four paths"},
    {"from_router": "From another router"},
    {"tags": "`source_check = tag`"},
    {"access": "Access rules for 256 tenants"},
    {"partners": "Replies between fixed partners", "ways_back": "Through one-way access rules"},
    {"some_heartbeats": "3% heartbeats"},
    {"heartbeats": "Heartbeats only"},
    {"avx2": "Limited to AVX2"},
    {"cold": "Frames not in the CPU cache"},
    {"churn": "Route and provider churn"},
    {"large_sets": "Ten times as many providers", "changes": "With route and provider churn"},
    {"zipf": "Zipf-distributed ids", "small_table": "With a route cache of at most 10% of the "
                                                    "full size"},
    {"hash_alone": "`rte_hash` without the route cache"},
)
LOSS_COLUMNS = {"default": "Default", "no_shed": "`shed = no`",
                "no_status": "Default, without descriptor status"}
OVERLOAD = {
    "overload_one_priority_rate": "Throughput with one priority, relative to the peak",
    "overload_rate": "Throughput with mixed priorities, relative to the peak",
    "overload_high_share": "High-priority frames delivered",
}


def ratio(output: Json, key: str) -> float | None:
    return float(output["ratios"][key]["value"]) if key in output["ratios"] else None


def interval(figure: Json, style: str, power: int = 1) -> str:
    bounds = sorted(bound ** power for bound in figure.get("ci95", ()))
    return f" ({bounds[0]:{style}}–{bounds[1]:{style}})" if bounds else ""


def speedup_cell(output: Json, key: str, power: int = 1) -> str:
    """A ratio with its confidence interval. A power of -1 inverts it."""
    figure = output["ratios"].get(key)
    return factor(figure["value"] ** power) + interval(figure, ".2f", power) if figure else ""


def frame_time(row: Json) -> str:
    return f"{number(row['ns_per_frame'])} ns ({number(row['ns_least'])}–{number(row['ns_most'])})"


def throughput(row: Json) -> str:
    return f"{number(row['mframes_per_s'])} Mpps"


def duration(output: Json) -> str:
    options = output["options"]
    return f"Each row has {counted(options['repeat'], 'run')} of {options['seconds']:g} s."


def rivals(output: Json) -> str:
    options, rows = output["options"], output["rows"]
    pages = "2 MiB hugepages" if options["hugepages"] else "**4 KiB pages, which slow l3fwd down**"
    return paragraph(
        f"The router has {options['agents']:,} agents, and {options['capabilities']:,} "
        f"capabilities with {counted(options['providers'], 'provider')} each. It receives bursts "
        f"of {options['burst']} frames. All programs use {pages}. {duration(output)} The range "
        "of their times is in parentheses."
    ) + "\n\n" + table(
        ["Program", "Time per frame", "Throughput",
         "Posthaste's throughput relative to this program (95% CI)"],
        ([title, frame_time(rows[key]), throughput(rows[key]),
          speedup_cell(output, f"rate_to_{key.removeprefix('testpmd_')}")
          or speedup_cell(output, f"{key}_rate", -1)]
         for key, title in {MIX: "**Posthaste**", **RIVALS}.items() if key in rows))


def variant_cells(output: Json, key: str) -> list[str]:
    """The times of a variant and of the baseline slices that alternated with it."""
    for name, power in ((f"{key}_rate", 1), (f"{key}_time", -1)):
        if figure := output["ratios"].get(name):
            times = [f"{number(figure[side])} ns" for side in ("denominator_ns", "numerator_ns")]
            return [*times[::power], speedup_cell(output, name, power)]
    return ["", "", ""]


def variants(output: Json) -> str:
    text = (f"{duration(output)} The baseline is the standard mix. A row marked ↳ modifies the "
            "nearest unmarked row above it, which is then its baseline.")
    return f"{paragraph(text)}\n\n" + table(
        ["Variant", "Time per frame", "Baseline's time", "Relative throughput (95% CI)"],
        ([f"↳ {title}" if position else title, *variant_cells(output, key)] for group in VARIANTS
         for position, (key, title) in enumerate(group.items()) if key in output["rows"]))


def overload(output: Json) -> str:
    loss, ratios = output["loss"], output["ratios"]
    kinds = {"one": "one priority", "mixed": "mixed priorities"}
    return "\n\n".join((
        paragraph(f"Figures near the peak are medians of {counted(loss['rounds'], 'trial')} of "
                  f"{loss['trial_ms']:g} ms. Parentheses give the 95% confidence interval."),
        table(["Frames lost", *LOSS_COLUMNS.values()],
              ([f"{row['load_percent']}% of the peak, {kinds[row['priorities']]}",
                *(f"{row[key]['loss']:.1%}{interval(row[key], '.1%')}" for key in LOSS_COLUMNS)]
               for row in loss["results"])),
        table(["Delivered: low / normal / high priority", *LOSS_COLUMNS.values()],
              ([f"{row['load_percent']}% of the peak",
                *(" / ".join(f"{row[key][f'{priority}_delivered']:.0%}"
                             for priority in ("low", "normal", "high")) for key in LOSS_COLUMNS)]
               for row in loss["results"] if row["priorities"] == "mixed")),
        table(["At twice the peak load", "Result"],
              ([title, f"{ratios[key]['value']:.0%}{interval(ratios[key], '.0%')}"]
               for key, title in OVERLOAD.items()))))


def modelled(run: Run) -> Json:
    """The NIC model's results for this build, with the default ring."""
    return dict(run.steps["forward"]["nic_model"]["results"][0])


def latency_by_load(run: Run) -> str:
    output, result = run.steps["forward"], modelled(run)
    model, runs = output["nic_model"], counted(output["nic_model"]["rounds"], "run")
    text = (f"With a receive ring of {result['rx_ring']:,} descriptors, the zero-loss throughput "
            f"is **{number(result['zero_loss_mframes_per_s'])} Mpps** "
            f"({number(result['zero_loss_least'])}–{number(result['zero_loss_most'])}), and the "
            f"peak is {number(result['peak_mframes_per_s'])} Mpps. Figures "
            f"are medians of {runs}, with trials of {model['trial_ms']:g} ms. Interruptions of the "
            f"worker longer than {number(model['interruption_us'])} µs are excluded; they "
            f"amounted to {result['interrupted_share']:.1%} of the modelled time.")
    loads = table(["Offered load", "Median latency", "p99 latency", "Mean burst", "Frame loss"],
                  ([f"{number(load['offered_mframes_per_s'])} Mpps",
                    f"{number(load['median_us'])} µs", f"{number(load['p99_us'])} µs",
                    f"{load['mean_burst']:.1f} frames", f"{100 * load['loss']:.3g}%"]
                   for load in result["loads"]), text_columns=())
    omitted = "\n".join(f"- {each}" for each in model["omits"])
    return f"{paragraph(text)}\n\n{loads}\n\nThe model leaves out:\n\n{omitted}"


def by_size(run: Run) -> dict[int, Json]:
    """The rows of the standard mix and of l3fwd, by ascending number of agents."""
    rows, options = run.steps["forward"]["rows"], run.steps["forward"]["options"]
    suffixes = {MIX: "", "l3fwd_exact": "_l3fwd_exact", "l3fwd_fib": "_l3fwd_fib"}
    return {size: {key: rows[f"size_{size}{suffix}"] for key, suffix in suffixes.items()
                   if key in rows} for size in options["sizes"]} | {options["agents"]: rows}


def sizes(run: Run) -> str:
    output = run.steps["forward"]
    return table(["Agents or flows", "Posthaste", "l3fwd, exact match",
                  "Posthaste relative to exact match (95% CI)", "l3fwd, FIB mode"],
                 ([f"{agents:,}", throughput(rows[MIX]), throughput(rows["l3fwd_exact"]),
                   speedup_cell(output, f"size_{agents}_to_l3fwd_exact")
                   or speedup_cell(output, "rate_to_l3fwd_exact"),
                   throughput(rows["l3fwd_fib"]) if "l3fwd_fib" in rows else ""]
                  for agents, rows in by_size(run).items()), text_columns=())
