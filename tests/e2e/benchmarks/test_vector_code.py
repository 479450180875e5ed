# SPDX-License-Identifier: BSD-3-Clause
"""The workers' generic vector code is compiled to vector instructions at every width.

A compiler that gives up on an expression handles it element by element, which shows as moves of
single elements. The tests read the object code, so they need no CPU with AVX-512."""
import collections
import functools
import re

import pytest

from lab.namespaces import run

ELEMENT_MOVES_MAX = 24  # results need up to 6; one selection by element in the hash made it 105
ROUTING = "routing/librouting.a"
STEPS = ("check_headers", "verify_checksums", "search_lines", "search_rings", "check_senders",
         "rewrite")


@functools.cache
def instructions_by_function(library):
    functions, lines = collections.defaultdict(list), []
    for line in run("objdump", "-dC", "--no-show-raw-insn", library).stdout.splitlines():
        if label := re.fullmatch(r"[0-9a-f]+ <.*?::(\w+)\([^a].*>:", line):
            lines = functions[label[1]]
        elif line.endswith(">:"):
            lines = []
        else:
            lines.append(line.partition("\t")[2])
    return functions


def count(instructions, pattern):
    return sum(re.match(pattern, each) is not None for each in instructions)


@pytest.mark.parametrize("function, register", [
    ("verify_avx2", "ymm"), ("verify_avx512_narrow", "ymm"), ("verify_avx512", "zmm")])
def test_the_hash_of_tags_stays_in_vectors(build, function, register):
    instructions = instructions_by_function(build / ROUTING)[function]
    additions = count(instructions, "vpaddq")
    assert count(instructions, f"vpaddq.*%{register}") > 0.9 * additions > 0
    assert count(instructions, "ro[lr]") == 0, "a round of the hash uses scalar rotations"
    assert count(instructions, "vp(extr|insr)") <= ELEMENT_MOVES_MAX


@pytest.mark.parametrize("lanes, register", [(8, "ymm"), (16, "zmm")])
def test_the_steps_of_the_fast_path_stay_in_vectors(build, lanes, register):
    functions = instructions_by_function(build / f"dataplane/libvector{lanes}.a")
    for step in STEPS:
        assert count(functions[step], f"v.*%{register}") > 0, step
        assert count(functions[step], "vp(extr|insr)") <= ELEMENT_MOVES_MAX, step
