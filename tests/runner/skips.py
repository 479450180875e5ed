# SPDX-License-Identifier: BSD-3-Clause
"""Why a test case was not run, and which of these reasons CI accepts."""
from __future__ import annotations

import dataclasses
import re

NOT_QUICK = "they check real time or take long (run: tools/test --rest)"
PRERELEASE = "they run before a release (run: sudo tools/test --only prerelease)"
# Regular expressions for whole reasons. Installing a package or fetching history fixes none of
# them, except for the programs that tools/bootstrap lacks: actionlint, micromamba and the
# compilers of two examples.
ACCEPTED_IN_CI = (
    r"this CPU has no (AVX-512|vectors for 16 frames)",
    r"(this kernel|its last step needs a kernel)\b.*",
    r"(actionlint|go|rustc) is not installed",
    r"the (MCP|OpenTelemetry) SDK for Python needs micromamba",
    r"the newest Python needs micromamba",
    r"a sanitizer brings its own malloc",  # it runs in build-test
    # Not other Meson options: a change of their defaults must not disable this check unnoticed.
    r"the recorded instruction counts need ((g\+\+|DPDK) \S+|a build without extra compiler flags)",
)


@dataclasses.dataclass(frozen=True)
class Skip:
    """A test case that was not run. Unless it is `deferred` to another part of the full suite, it
    cannot run on this machine."""
    name: str
    reason: str
    deferred: bool = False

    @property
    def is_accepted_in_ci(self) -> bool:
        return self.deferred or any(re.fullmatch(each, self.reason) for each in ACCEPTED_IN_CI)
