# SPDX-License-Identifier: BSD-3-Clause
"""posthaste-bench lookup with the flags that choose streams, batches and contenders."""
import json
import os
import pathlib
import subprocess

import pytest

from lab.namespaces import run

pytestmark = pytest.mark.bench

CORE = min(os.sched_getaffinity(0))
QUICK = ("--agents", 1000, "--seconds", 0.001, "--repeat", 1, "--core", CORE)
CONTENDERS = ["resolver", "resolver-uncached", "resolver-single", "fib-rte-hash", "rte-hash-bulk",
              "rte-hash-single"]


def bench(build: pathlib.Path, *words: object) -> subprocess.CompletedProcess[str]:
    return run(build / "tools/benchmark/posthaste-bench", "lookup", *QUICK, *words, check=False,
               timeout=300)


def test_every_contender_answers_every_stream(build: pathlib.Path, tmp_path: pathlib.Path) -> None:
    done = bench(build, "--stream", "hits,zipf,misses,churn", "--batch", 100, "--seed", 7,
                 "--subject", CONTENDERS[0], "--rivals", ",".join(CONTENDERS),
                 "--writer-core", CORE, "--changes-per-second", 5000,
                 "--json", "--save", tmp_path / "saved")
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    assert report == json.loads((tmp_path / "saved").read_text())
    assert [(row["stream"], row["batch"], row["contender"]) for row in report["lookups"]] == [
        (stream, 100, name) for stream in ("hits", "zipf", "misses") for name in CONTENDERS]
    assert report["rows"]["router_cached_zipf_1000_batch_100"]["ns_per_lookup"] > 0
    assert [row["contender"] for row in report["churn"]] == CONTENDERS
    assert all(row["changes_per_second"] > 0 for row in report["churn"])


@pytest.mark.parametrize("flag", ["--rivals", "--subject"])
def test_a_removed_contender_is_named_as_such(build: pathlib.Path, flag: str) -> None:
    done = bench(build, "--stream", "hits", flag, "tbb")
    assert done.returncode == 0, done.stderr
    assert "tbb was removed" in done.stdout and "1000 agents, hits, router" in done.stdout


@pytest.mark.parametrize("words", [("--stream", "hit"), ("--rivals", "dashmap"), ("--batch", "0")])
def test_an_unknown_value_is_wrong_usage(build: pathlib.Path, words: tuple[str, str]) -> None:
    done = bench(build, *words)
    assert done.returncode == 2 and done.stderr.startswith(f"{words[0]}: ")


def test_a_file_that_cannot_be_written_fails(build: pathlib.Path, tmp_path: pathlib.Path) -> None:
    done = bench(build, "--stream", "hits", "--save", tmp_path / "none/saved")
    assert done.returncode == 1 and "cannot write" in done.stderr
