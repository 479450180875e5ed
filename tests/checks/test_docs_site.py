# SPDX-License-Identifier: BSD-3-Clause
"""tools/build_docs builds a complete, searchable site without broken links."""
import ast
import json
import pathlib
import re
import subprocess

import pytest

from docsite.links import SEARCH_INDEX
from pages import MANUAL, copy_manual
from runner.report import ROOT
from testing import npm

CLIENT = ROOT / "tools/client"
KEY_TERMS = ("at-least-once", "idempotent", "load balancing", "pub/sub", "authentication",
             "secret rotation", "high availability", "slow consumer", "NIC", "throughput",
             "latency", "rollback", "NATS")


def names_in(file: str, pattern: str) -> list[str]:
    code = re.sub(r"/\* .*?\*/", "", (CLIENT / file).read_text(), flags=re.S)
    names = re.findall(pattern, code, flags=re.M)
    assert names, f"{file} has no match for {pattern}"
    return names


def public_names() -> dict[str, set[str]]:
    """Read from the sources, independently of the generators."""
    python = ["Agent.serve", "Agent.state", "Message.data",  # inherited, or set by __init__()
              *ast.literal_eval(names_in("posthaste/__init__.py", r"__all__ = ([^]]*\])")[0])]
    for module, owner in (("agent", "Agent"), ("blocking", "blocking.Agent")):
        body, = names_in(f"posthaste/{module}.py", r"^class Agent\b.*\n((?: .*\n|\n)*)")
        python += [f"{owner}.{name}"
                   for name in re.findall(r"^    (?:async )?def ([a-z]\w*)", body, flags=re.M)]
    body, = names_in("javascript/src/agent.ts", r"^export class AgentBase .*\n((?: .*\n|\n)*)")
    methods = re.findall(r"^  (?:async \*?|get )?(?!constructor)(\w+)\(", body, flags=re.M)
    return {"python": {f"posthaste.{name}" for name in python},
            "c": set(names_in("c/posthaste.h", r"(?<!#ifndef )\b(?:ph|PH)_\w+")),
            "javascript": {*(f"Agent.{name}" for name in ("open", *methods)),
                           *names_in("javascript/src/exports.ts", r"\b([A-Z]\w+)(?:,| })"),
                           *names_in("javascript/src/types.ts", r"^export \w+ (\w+)"),
                           *names_in("javascript/src/node.ts", r"^export \w+ (\w+)")}}


def test_the_installed_manual_has_every_page_and_omits_the_sites_code(tmp_path):
    copy_manual(tmp_path)
    installed = tmp_path / MANUAL.relative_to(ROOT)
    assert (MANUAL / "docsite").is_dir() and not (installed / "docsite").exists()
    assert not [page for page in MANUAL.rglob("*.md")
                if not (installed / page.relative_to(MANUAL)).is_file()]


@pytest.mark.slow
def test_the_site_is_complete_and_searchable(tmp_path: pathlib.Path) -> None:
    if subprocess.call([ROOT / "tools/bootstrap", "--docs", "--check"]) != 0:
        pytest.skip("needs the documentation tools: run tools/bootstrap --rest")
    try:
        npm.packages(npm.TYPEDOC)
        npm.packages(CLIENT / "javascript")
    except npm.MissingProgram as missing:
        pytest.skip(str(missing))
    built = subprocess.run([ROOT / "tools/build_docs", "--output", tmp_path], text=True,
                           capture_output=True, check=False)
    assert (tmp_path / SEARCH_INDEX).exists(), built.stderr
    entries = json.loads((tmp_path / SEARCH_INDEX).read_bytes())["docs"]
    for language, names in public_names().items():
        assert not names - {entry["title"] for entry in entries
                            if entry["location"].startswith(f"api/{language}/")}
        assert f"api/{language}/index.html" in (tmp_path / "tools/docs/api.html").read_text()
    manual = " ".join(f"{entry['title']} {entry['text']}" for entry in entries
                      if entry["location"].startswith(("index", "tools/docs/", "tools/client/")))
    assert not [term for term in KEY_TERMS if not re.search(rf"\b{term}s?\b", manual, flags=re.I)]
    c_guide, = re.findall(r'href="([^"]+)"[^>]*>C library<', (tmp_path / "index.html").read_text())
    assert c_guide == "tools/client/c-library.html"
    assert built.returncode == 0, built.stderr  # lists the broken links
