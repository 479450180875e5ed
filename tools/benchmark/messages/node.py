# SPDX-License-Identifier: BSD-3-Clause
"""The clients of the rows for Node.js."""
import functools
import pathlib

from testing import npm

HERE = pathlib.Path(__file__).resolve().parent


@functools.cache
def node_clients(package: pathlib.Path) -> list[str]:
    """Installs nats.js. Returns the first words of the command."""
    try:
        return [str(npm.node()), str(HERE / "node_requests.mjs"), str(package),
                str(npm.packages(HERE / "nats_js"))]
    except (npm.MissingProgram, npm.InstallFailure) as failure:
        raise RuntimeError(f"the rows for Node.js: {failure}") from None
