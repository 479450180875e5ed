# SPDX-License-Identifier: BSD-3-Clause
"""What the Python package's wheel contains, and how it installs."""
import pathlib
import subprocess
import sys
import zipfile

from lab.hosts import CLIENT


def test_the_wheel_is_built_without_tomllib_and_has_types_and_licence(
        tmp_path: pathlib.Path) -> None:
    source = ("import sys; sys.modules['tomllib'] = None; import wheel_builder; "
              "wheel_builder.build_wheel(sys.argv[1])")
    subprocess.run([sys.executable, "-Bc", source, tmp_path / "new"], cwd=CLIENT, check=True)
    with zipfile.ZipFile(next(tmp_path.glob("new/*.whl"))) as wheel:
        files = {name.rpartition(".dist-info/")[2]: wheel.read(name) for name in wheel.namelist()}
    assert "posthaste/py.typed" in files
    assert files["LICENSE"] == (CLIENT.parents[1] / "LICENSE").read_bytes()
    assert {b"License: BSD-3-Clause", b"Requires-Python: >=3.10"} < \
        set(files["METADATA"].splitlines())


def test_an_editable_install_uses_the_sources(tmp_path: pathlib.Path) -> None:
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-index", "--target",
                    tmp_path, "-e", CLIENT], check=True)
    source = ("import site, sys; site.addsitedir(sys.argv[1]); import posthaste; "
              "print(posthaste.__file__)")
    shown = subprocess.check_output([sys.executable, "-ISBc", source, tmp_path], text=True)
    assert shown == f"{CLIENT}/posthaste/__init__.py\n"
