# SPDX-License-Identifier: BSD-3-Clause
"""tools/tidy.py applies the same rules to C and C++."""
import pathlib

import pytest

from scratch import Repository


@pytest.mark.parametrize("name", ["tools/client/c/bad.c", "tools/client/c/bad.cpp"])
def test_a_source_that_breaks_the_rules_is_reported(tmp_path: pathlib.Path, name: str) -> None:
    tree = Repository(tmp_path)
    tree.write({name: '#include "routing/rib.h"\nvoid f(void) {' + "\n" * 500 + "}" + ";" * 100})
    lines = tree.run("tidy").stdout.splitlines()
    rules = {line.split(": ")[1] for line in lines if line.startswith(f"{name}:")}
    assert rules == {"build", "columns", "layers", "licence", "size", "text"}
