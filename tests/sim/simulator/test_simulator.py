# SPDX-License-Identifier: BSD-3-Clause
"""No compiler setting lets a simulated program call the real kernel."""
import re

from lab.namespaces import run
from sim.sites.simulator import PROGRAM


def functions_of(binary):
    listed = run("nm", "--dynamic", "--defined-only", "--just-symbols", binary).stdout
    return {name.partition("@")[0] for name in listed.split()}


def test_the_fortified_variant_of_each_simulated_function_is_simulated(build):
    simulated = functions_of(build / PROGRAM)
    library, = re.findall(r"libc\.so\S* => (\S+)", run("ldd", build / PROGRAM).stdout)
    variants = {f"__{name}_chk" for name in simulated} & functions_of(library)
    assert "__read_chk" in variants
    assert variants <= simulated
