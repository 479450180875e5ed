# SPDX-License-Identifier: BSD-3-Clause
"""The tables about the DPDK data plane, from the JSON of `tools/bench forward`."""
from benchmark.report.markdown import counted, factor, number, paragraph, table
from benchmark.report.results import Json, Run

MIX = "router"  # the row of the standard mix
RIVALS = {
    "software_checksums": "Posthaste, verifying UDP checksums in software",
    "hash_alone": "Posthaste without its route cache, on `rte_hash` alone",
    "l3fwd_exact": "DPDK l3fwd, exact match with one flow per agent",
    "l3fwd_fib": "DPDK l3fwd, FIB mode",
    "testpmd_csum": "`dpdk-testpmd` in csum mode, without lookups",
    "io": "Only receiving, writing and transmitting the frames",
}

# By their variants: the title, and the traffic.
SECURITY_FEATURES = {
    "default": ("The default: tags and closed tenants", "100 bytes"),
    "default_json": ("The default: tags and closed tenants", "JSON"),
    "json_tags": ("Tags", "JSON"),
    "access": ("Access rules that accept both directions", "100 bytes"),
    "ways_back": ("One-way access rules, with reply permissions", "100 bytes"),
    "isolated_tenants": ("Eight isolated groups of tenants that offer the same names",
                         "100 bytes, only requests"),
    "rate_limits": ("Three rate limits for each tenant, never reached", "JSON"),
    "priority_cap": ("A priority cap for one tenant", "JSON"),
    "unused_policy": ("A content policy for an unused capability", "JSON"),
    "content_policy": ("A content policy with one rule", "JSON"),
}

# By their variants: the set-up, and what it is compared with.
SWEEP = {
    "ports": ("32 ports", "2 ports"),
    "providers_50000": ("50,000 providers of a name", "200 providers"),
    "least_loaded_2000": ("Least-loaded among 2,000 providers", "200 providers, sticky"),
    "tenants_50x4": ("50 isolated tenants with 4 providers each of one name", "no tenants"),
    "tenants_250x4": ("250 isolated tenants with 4 providers each of one name", "no tenants"),
    "tenants_2x100": ("2 isolated tenants with 100 providers each of one name", "no tenants"),
    "tenants_250x20": ("Isolated tenants with 5,000 providers of one name", "no tenants"),
    "names_10000": ("10,000 names in frames", "1,000 names"),
    "pubsub_ipv6": ("Pub/sub over IPv6", "IPv4"),
    "pubsub_vlans": ("Pub/sub over VLANs", "untagged"),
    "pubsub_1023": ("Pub/sub to 1,023 subscribers, per copy", "30 subscribers"),
    "pubsub_one_way": ("Pub/sub under one-way rules, always to new subscribers", "no rules"),
    "pubsub_50x4": ("Pub/sub on a name that 50 isolated tenants share", "no tenants"),
    "pubsub_250x4": ("Pub/sub on a name that 250 isolated tenants share", "no tenants"),
    "six_rules": ("JSON under six rules", "no policy"),
    "keywords": ("JSON under 10,000 keywords", "no policy"),
    "costly_rule": ("JSON under a rule without fixed text", "no policy"),
    "batches_six_rules": ("Batches of 1,261 bytes under six rules", "no policy"),
    "batches_anchored": ("The same batches if one more rule has `^` or `$`", "six rules"),
}
CLIFF = 3  # times the baseline's time per frame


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


def security_costs(output: Json) -> str:
    return table(
        ["Feature", "Payloads", "Throughput relative to the same traffic without it (95% CI)"],
        ([*cells, speedup_cell(output, f"{key}_rate")] for key, cells in SECURITY_FEATURES.items()),
        text_columns=(0, 1))


def cliffs(output: Json) -> str:
    ratios = {key: output["ratios"][f"{key}_rate"] for key in SWEEP}
    times = {key: each["denominator_ns"] / each["numerator_ns"] for key, each in ratios.items()}
    slow = [key for key in SWEEP if times[key] > CLIFF]
    return table(
        ["Set-up", "Baseline", "Time per frame", "Relative to the baseline"],
        ([*SWEEP[key], f"{number(ratios[key]['denominator_ns'])} ns",
          f"{number(times[key])}×"] for key in slow), text_columns=(0, 1)
    ) + "\n\n" + paragraph(
        f"These take at most {CLIFF}× their baseline's time: "
        + "; ".join(f"{SWEEP[key][0]} ({factor(times[key])})"
                    for key in SWEEP if key not in slow) + ".")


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
    loads = table(["Offered load", "Median latency", "p99 latency", "Mean burst", "Median loss"],
                  ([f"{number(load['offered_mframes_per_s'])} Mpps",
                    f"{number(load['median_us'])} µs", f"{number(load['p99_us'])} µs",
                    f"{load['mean_burst']:.1f} frames", f"{100 * load['loss']:.3g}%"]
                   for load in result["loads"]), text_columns=())
    omitted = paragraph(f"The model leaves out: {'; '.join(model['omits'])}.")
    return f"{paragraph(text)}\n\n{loads}\n\n{omitted}"


def by_size(run: Run) -> dict[int, Json]:
    """The rows of the standard mix and of l3fwd, by ascending number of agents."""
    rows, options = run.steps["forward"]["rows"], run.steps["forward"]["options"]
    suffixes = {MIX: "", "l3fwd_exact": "_l3fwd_exact", "l3fwd_fib": "_l3fwd_fib"}
    return {size: {key: rows[f"size_{size}{suffix}"] for key, suffix in suffixes.items()
                   if key in rows} for size in options["sizes"]} | {options["agents"]: rows}
