# SPDX-License-Identifier: BSD-3-Clause
"""Evaluates queries and the shipped alert rules with promtool."""
from __future__ import annotations

import pathlib

import yaml

from lab.laboratory import ROOT
from lab.namespaces import run

FIRING = 'count by (alertname, capability) (ALERTS{alertstate="firing"})'


def assert_query(folder: pathlib.Path, series: dict[str, str], minute: int, query: str,
                 expected: dict[str, float]) -> None:
    """`series` has one value per minute, in promtool's notation. `expected` is by label set."""
    test = folder / "promtool.yml"
    test.write_text(yaml.safe_dump({
        "rule_files": [str(ROOT / "configs/monitoring/*alerts.yml")],
        "tests": [{
            "interval": "1m",
            "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [{"expr": query, "eval_time": f"{minute}m", "exp_samples": [
                {"labels": labels, "value": value} for labels, value in expected.items()]}]}]}))
    done = run("promtool", "test", "rules", test, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def assert_firing(folder: pathlib.Path, series: dict[str, str], minute: int, alert: str,
                  *capabilities: str) -> None:
    """No other alert may fire."""
    assert_query(folder, series, minute, FIRING, {
        f'{{alertname="PosthasteCapability{alert}",capability="{name}"}}': 1
        for name in capabilities})
