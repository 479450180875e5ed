# SPDX-License-Identifier: BSD-3-Clause
"""The seeded runs of tests/runner/fuzzing.py."""
from runner.fuzzing import RUNS
from runner.report import ROOT


def test_each_target_gets_more_inputs_than_its_corpus_has():
    folder = ROOT / "tests/fuzz"
    assert set(RUNS) == {path.stem.removesuffix("_fuzz") for path in folder.glob("*_fuzz.c*")}
    for name, runs in RUNS.items():
        assert runs > len(list((folder / "corpus" / name).iterdir())) + 1, name
