# SPDX-License-Identifier: BSD-3-Clause
"""What tools/bootstrap does if it cannot install. Scripts replace the package manager."""
import shutil
import subprocess

import pytest

from runner.report import ROOT


def lacking(package):
    return {"dpkg-query": f'[ "$4" = {package} ] || printf installed'}


@pytest.mark.parametrize("programs, status, text", [
    ({}, 0, "no apt-get and dpkg, so nothing is installed"),
    (lacking("libdpdk-dev"), 0, "no apt-get, so nothing is installed"),
    ({**lacking("shellcheck"), "apt-get": "exit 100"}, 0, "continuing without them"),
    ({**lacking("libdpdk-dev"), "apt-get": "exit 100"}, 1, "failed: reading the package lists")])
def test_only_a_failure_to_install_an_essential_package_stops_it(tmp_path, programs, status, text):
    for name in ("bash", "env", "mktemp", "tail"):
        (tmp_path / name).symlink_to(shutil.which(name))
    for name, line in {**programs, "sudo": 'shift; [ "$1" = true ] || exec "$@"'}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / name).chmod(0o755)
    done = subprocess.run([ROOT / "tools/bootstrap", "--lint", "--quiet"], capture_output=True,
                          text=True, env={"PATH": str(tmp_path), "TMPDIR": str(tmp_path)})
    assert done.returncode == status and text in done.stdout.splitlines()[-1], done


@pytest.mark.parametrize("absent, status", [("libhyperscan-dev", 0), ("libvectorscan-dev", 0),
                                            ("lib*scan-dev", 1)])
def test_either_hyperscan_or_vectorscan_is_enough(tmp_path, absent, status):
    (tmp_path / "bash").symlink_to(shutil.which("bash"))
    query = tmp_path / "dpkg-query"
    query.write_text(f"#!/bin/sh\ncase $4 in {absent}) ;; *) printf installed ;; esac\n")
    query.chmod(0o755)
    assert subprocess.call([ROOT / "tools/bootstrap", "--build", "--check"],
                           env={"PATH": str(tmp_path)}) == status
