# SPDX-License-Identifier: BSD-3-Clause
"""The constants that the Python and JavaScript packages copy from the C headers are right."""
import ctypes
import re

import pytest

from posthaste import errors, native
from testkit.c_programs import CLIENT, compile_c, output_of

HEADERS = "api/binding.h", "posthaste.h", "protocol/state/events.h"
SCRIPTS = CLIENT / "javascript/src"
STRUCTS = "binding_call", "binding_batch", "binding_record", "binding_extra", "binding_settings", \
    "key", "ph_address", "ph_provider", "ph_key", "program_counters"
OTHERS = "PRIORITY_SHIFT", "FOR_HANDLERS", "FOR_RECEIVE", "offsetof(ph_address, addressing)", \
    *(f"offsetof(struct program_counters, {name})" for name in ("lent", "held", "receivers"))


@pytest.fixture(name="c", scope="module")
def values_in_c(tmp_path_factory):
    """All enumerators of HEADERS, the sizes of STRUCTS, and OTHERS."""
    text = re.sub(r"/\*.*?\*/", "", "".join((CLIENT / "c" / name).read_text() for name in HEADERS),
                  flags=re.S)
    names = [name for body in re.findall(r"enum\s*\w*\s*\{(.*?)\}", text, re.S)
             for name in re.findall(r"(?:^|,)\s*([A-Z]\w+)", body)]
    values = {name: name for name in (*names, *OTHERS)} | \
        {name: f"sizeof(struct {name})" for name in STRUCTS}
    program = tmp_path_factory.mktemp("constants") / "constants"
    program.with_suffix(".c").write_text(
        '#include <stdio.h>\n#include "api/binding.h"\nint main(void) {' +
        "".join(f'printf("%ld\\n", (long)({value}));' for value in values.values()) + "}")
    compile_c(program, program.with_suffix(".c"), "-D_GNU_SOURCE", "-w")
    return dict(zip(values, map(int, output_of(program).split()), strict=True))


def with_prefix(c, prefix):
    return {name.removeprefix(prefix): value for name, value in c.items()
            if name.startswith(prefix)}


def javascript_enum(file, name):
    members, value = {}, -1
    body = re.search(rf"const enum {name} \{{(.*?)\}}", (SCRIPTS / file).read_text(), re.S)[1]
    for member, given in re.findall(r"(\w+)(?: = (\d+))?", re.sub("//.*", "", body)):
        value = int(given) if given else value + 1
        members[re.sub(r"\B(?=[A-Z])", "_", member).upper()] = value
    return members


def javascript_number(file, name):
    return int(re.search(rf"\b{name} = (\d+)", (SCRIPTS / file).read_text())[1])


@pytest.mark.parametrize("prefix", ["VERB_", "CALL_", "RECORD_"])
def test_python_has_every_verb_kind_and_flag(c, prefix):
    expected = with_prefix(c, prefix)
    assert expected and {name: getattr(native, name) for name in expected} == expected


def test_the_errors_and_states_of_python(c):
    expected = {name: value for name, value in with_prefix(c, "PH_").items()
                if value >= native.NO_ANSWER and value <= native.INCOMPLETE_SEARCH or
                name in ("UNKNOWN_AGENT", "RATE_LIMITED", "TOO_LARGE", "CONFLICT", "FORBIDDEN")}
    assert {name: getattr(native, name) for name in expected} == expected
    assert native.REPEATS == {name: c[f"PH_{name.upper().replace('-', '_')}"]
                              for name in native.REPEATS}
    assert errors.ROUTER_IS_SILENT == c["ROUTER_SILENT"]
    assert errors.PROGRESS_BY_CAUSE == {c["STILL_QUEUED"]: "queued", c["STILL_RUNNING"]: "running"}


def test_the_layouts_of_python(c):
    counters = [c[f"offsetof(struct program_counters, {name})"] // 8
                for name in ("lent", "held", "receivers")]
    assert [native.LENT, native.HELD, native.RECEIVERS] == counters
    pairs = {
        "program_counters": 8 * native.COUNTERS, "binding_call": native.CALL.size - 2,
        "binding_batch": native.BATCH.size, "binding_record": native.RECORD.size,
        "binding_extra": native.EXTRA.size, "binding_settings": ctypes.sizeof(native.Settings),
        "ph_address": native.ADDRESS_BYTES, "ph_key": native.KEY_BYTES,
        "ph_provider": native.PROVIDER.size, "BINDING_TEXT_BYTES": native.TEXT_BYTES,
        "offsetof(ph_address, addressing)": native.ADDRESSING_AT,
        "PRIORITY_SHIFT": native.ADDRESS_PRIORITY_SHIFT, "FOR_HANDLERS": native.HANDLED,
        "BINDING_PRIORITY_SHIFT": native.RECORD_PRIORITY_SHIFT, "FOR_RECEIVE": native.RECEIVED,
        **{name: getattr(native, name)
           for name in ("TAKE_EVENTS", "READ_SOCKET", "TAKE_MESSAGES", "HOLD_QUEUED")}}
    assert pairs == {name: c[name] for name in pairs}


def test_javascript_has_every_verb_kind_and_flag(c):
    assert javascript_enum("core.ts", "Verb") == with_prefix(c, "VERB_")
    assert javascript_enum("core.ts", "CallFlag") == with_prefix(c, "CALL_")
    assert javascript_enum("core.ts", "Kind") | javascript_enum("core.ts", "Flag") == \
        with_prefix(c, "RECORD_")
    assert javascript_enum("core.ts", "Take") == {
        "EVENTS": c["TAKE_EVENTS"], "FOR_HANDLERS": c["TAKE_MESSAGES"],
        "FOR_RECEIVE": c["TAKE_MESSAGES"] << 1}


def test_the_errors_and_layouts_of_javascript(c):
    codes = javascript_enum("errors.ts", "Code")
    assert codes == {name: c[f"PH_{name}"] for name in codes}
    sizes = {"CALL_BYTES": "binding_call", "RECORD_BYTES": "binding_record", "KEY_BYTES": "key",
             "EXTRA_BYTES": "binding_extra", "ADDRESS_BYTES": "ph_address"}
    assert {name: javascript_number("core.ts", name) for name in sizes} == \
        {name: c[struct] for name, struct in sizes.items()}
    assert javascript_number("arguments.ts", "PRIORITY_SHIFT") == c["BINDING_PRIORITY_SHIFT"]
