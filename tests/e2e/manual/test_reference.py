# SPDX-License-Identifier: BSD-3-Clause
"""The generated pages of the manual say what the programs say. These tests need no root."""
import configparser
import json
import os
import tempfile

import pytest

import manuals
import reference
from lab.laboratory import program
from lab.listening import ListeningRouter
from lab.namespaces import run


def test_the_pages_are_current(build):
    pages = reference.pages(build)
    assert {path.name for path in reference.FOLDER.iterdir()} == set(pages)
    for file, text in pages.items():
        assert (reference.FOLDER / file).read_text() == text, f"run: {reference.REWRITE} {build}"


def test_every_finding_has_a_cause_and_a_fix(build):
    findings = json.loads(run(program(build, "posthaste"), "--print-findings").stdout)
    assert findings
    assert [each["code"] for each in findings if not (each["cause"] and each["fix"])] == []


def test_a_router_on_sockets_has_the_stated_defaults(build, tmp_path):
    binary = program(build, "posthaste")
    running = configparser.ConfigParser(interpolation=None)
    with tempfile.TemporaryDirectory() as folder:  # tmp_path is too long for run_dir
        router = ListeningRouter(binary, "alone", tmp_path,
                                 environment={**os.environ, "XDG_RUNTIME_DIR": folder})
        try:
            router.start("--listen", "127.0.0.1:0")
            running.read_string(router.command("show", "config")["text"])
        finally:
            router.kill()
    set_by_listen = {("system", "name"), ("system", "run_dir"), ("dataplane", "udp_port"),
                     ("http", "listen")}
    stated = {}
    for setting, comment in manuals.read_defaults(binary):
        name = setting.partition(" = ")[0]
        if setting.startswith("["):
            section = setting.strip("[]")
        elif section in running and (section, name) not in set_by_listen:
            key = reference.KEY_COMMENT.fullmatch(comment)
            assert key
            value = key["sockets"].partition(",")[0] if key["sockets"] else key["default"]
            stated[section, name] = value
    assert ("agents", "agents_max") in stated
    assert stated.pop(("cluster", "keyring")).startswith("off on loopback")  # it has no cluster
    assert {(section, name): running[section].get(name) for section, name in stated} == stated


@pytest.mark.parametrize("text, cell", [
    ("a | b, 2 * 3 and\n<b>", r"a \| b, 2 \* 3 and \<b\>"),
    ("NAME[@PRIORITY][*WEIGHT], with '_'", r"`NAME[@PRIORITY][*WEIGHT]`, with '\_'"),
    ("See [agents] agents_max (or --all).", "See `[agents] agents_max` (or `--all`).")])
def test_text_is_escaped(text, cell):
    assert reference.table([reference.markdown(text)], []) == f"| {cell} |\n| --- |"
