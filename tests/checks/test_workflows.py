# SPDX-License-Identifier: BSD-3-Clause
"""The workflows for hosted CI pass actionlint."""
import shutil
import subprocess

import pytest

from runner.report import ROOT
from testing import npm


@pytest.fixture(name="actionlint")
def installed_actionlint():
    """Debian has no package of it, but conda-forge does."""
    if found := shutil.which("actionlint"):
        return found
    if not shutil.which("micromamba"):
        pytest.skip("actionlint is not installed")
    folder = npm.CACHE / "actionlint"
    try:
        npm.installed(folder, lambda: ["micromamba", "create", "--yes", "--quiet", "--prefix",
                                       str(folder), "--channel", "conda-forge", "actionlint"])
    except npm.MissingProgram:
        pytest.skip("actionlint is not installed")
    return folder / "bin/actionlint"


@pytest.mark.slow
def test_the_workflows_pass_actionlint(actionlint):
    workflows = sorted(ROOT.glob(".github/workflows/*.yml"))
    assert workflows
    subprocess.run([actionlint, *workflows], cwd=ROOT, check=True)
