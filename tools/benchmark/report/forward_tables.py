# SPDX-License-Identifier: BSD-3-Clause
"""The tables about the DPDK data plane, from the JSON of `tools/bench forward`."""
from benchmark.report.markdown import counted, factor, number, paragraph, table
from benchmark.report.results import Json, Run

MIX = "router"  # the row of the standard mix
RIVALS = {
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
    {"large_sets": "Ten times as many providers", "changes": "With route and provider churn"},
    {"zipf": "Zipf-distributed ids", "small_table": "With a route cache of at most 10% of the "
                                                    "full size"},
    {"hash_alone": "`rte_hash` without the route cache"},
)
OVERLOAD = {
    "overload_one_priority_rate": "Throughput with one priority, relative to the peak",
    "overload_rate": "Throughput with mixed priorities, relative to the peak",
    "overload_high_share": "High-priority frames delivered",
}


def ratio(output: Json, key: str) -> float | None:
    return float(output["ratios"][key]["value"]) if key in output["ratios"] else None


def frame_time(row: Json) -> str:
    return f"{number(row['ns_per_frame'])} ns ({number(row['ns_least'])}–{number(row['ns_most'])})"


def throughput(row: Json) -> str:
    return f"{number(row['mframes_per_s'])} Mpps"


def duration(output: Json) -> str:
    options = output["options"]
    return (f"Times are medians of {counted(options['repeat'], 'run')} of {options['seconds']:g} "
            "s, with the range in parentheses.")


def rivals(output: Json) -> str:
    options, rows = output["options"], output["rows"]
    pages = "2 MiB hugepages" if options["hugepages"] else "**4 KiB pages, which slow l3fwd down**"
    return paragraph(
        f"The router has {options['agents']:,} agents, and {options['capabilities']:,} "
        f"capabilities with {counted(options['providers'], 'provider')} each. It receives bursts "
        f"of {options['burst']} frames. All programs use {pages}. {duration(output)}"
    ) + "\n\n" + table(
        ["Program", "Time per frame", "Throughput",
         "Posthaste's throughput relative to this program"],
        ([title, frame_time(rows[key]), throughput(rows[key]),
          factor(ratio(output, f"rate_to_{key.removeprefix('testpmd_')}"))]
         for key, title in {MIX: "**Posthaste**", **RIVALS}.items() if key in rows))


def variants(output: Json) -> str:
    rows, lines = output["rows"], []
    for group in VARIANTS:
        for position, (key, title) in enumerate(group.items()):
            if key in rows:
                time = ratio(output, f"{key}_time")
                lines.append([f"↳ {title}" if position else title, frame_time(rows[key]),
                              factor(1 / time if time else ratio(output, f"{key}_rate"))])
    text = (f"{duration(output)} The baseline is the standard mix. A row marked ↳ modifies the "
            "nearest unmarked row above it, which is then its baseline.")
    if (to_l3fwd := ratio(output, "no_source_check_to_l3fwd")) is not None:
        text += (" Without the source check, a message to an id needs one lookup, as a packet does "
                 f"in l3fwd; Posthaste then has **{factor(to_l3fwd)} the throughput of l3fwd** in "
                 "exact-match mode.")
    return f"{paragraph(text)}\n\n" + table(
        ["Variant", "Time per frame", "Throughput relative to the baseline"],
        [["Standard mix", frame_time(rows[MIX]), ""], *lines])


def overload(output: Json) -> str:
    return table(["At twice the peak load", "Result"],
                 ([title, f"{output['ratios'][key]['value']:.0%}"]
                  for key, title in OVERLOAD.items()))


def modelled(run: Run) -> Json:
    """The NIC model's results for this build, with the default ring."""
    return dict(run.steps["forward"]["nic_model"]["results"][0])


def latency_by_load(run: Run) -> str:
    output, result = run.steps["forward"], modelled(run)
    model, runs = output["nic_model"], counted(output["options"]["repeat"], "run")
    text = (f"With a receive ring of {result['rx_ring']:,} descriptors, the zero-loss throughput "
            f"is **{number(result['zero_loss_mframes_per_s'])} Mpps** "
            f"({number(result['zero_loss_least'])}–{number(result['zero_loss_most'])}). Figures "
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
    """The outputs for the standard mix, by ascending number of agents."""
    return {output["options"]["agents"]: output
            for output in (*run.of_kind("size"), run.steps["forward"])}


def sizes(run: Run) -> str:
    return table(["Agents or flows", "Posthaste", "l3fwd, exact match", "l3fwd, FIB mode",
                  "Posthaste relative to exact match"],
                 ([f"{agents:,}", *(throughput(output["rows"][key]) if key in output["rows"] else ""
                                    for key in (MIX, "l3fwd_exact", "l3fwd_fib")),
                   factor(ratio(output, "rate_to_l3fwd_exact"))]
                  for agents, output in by_size(run).items()), text_columns=())
