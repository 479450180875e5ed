# SPDX-License-Identifier: BSD-3-Clause
"""Each function and option of the C API is used by the seeded histories, or is listed here."""
import contextlib
import pathlib
import re

from sim.clients.c_core import Context, Identity, Options
from sim.clients.changing import ChangingHistory
from sim.clients.history import SECONDS
from sim.clients.swarm.history import swarm

HEADER = pathlib.Path(__file__).resolve().parents[3] / "tools/client/c/posthaste.h"
NOT_DRAWN = {
    "needs threads or sockets; the histories use the ph_core functions below it": """
        ph_open ph_open_as ph_open_interruptible ph_open_as_interruptible ph_close ph_leave
        ph_request_stream ph_next_part_within ph_close_stream ph_flush ph_receive ph_fd ph_on_state
        ph_sockets_open ph_sockets_close ph_sockets_core ph_sockets_fd ph_sockets_read
        ph_sockets_work ph_fail_with ph_options.port ph_options.spread""",
    "a shorter form of a function that is drawn": """
        ph_to ph_to_agent ph_core_new ph_core_input ph_core_output ph_core_request
        ph_core_request_traced ph_core_send ph_core_send_traced ph_core_reply
        ph_publish ph_subscribe ph_unsubscribe""",
    "changes no behaviour": """
        ph_version ph_error_text ph_header_value ph_agent_id ph_agent_missed ph_agent_outages
        ph_agent_state ph_stream_parts ph_last_progress ph_remaining_ms ph_free_gathered
        ph_core_router ph_core_last_capability ph_core_last_provider ph_core_missed ph_core_outages
        ph_agent_unread ph_identity.context PH_REPEAT_RANGE""",
    "ph_core_new_as() uses it, with the library's own host": """
        ph_core_new_with ph_key_open ph_key_id ph_host ph_crypto ph_key""",
    "a type that has no options": """
        ph_error ph_id ph_address ph_header ph_provider ph_message ph_state ph_progress ph_gathered
        ph_event_kind ph_event ph_datagram ph_refusal_kind ph_refusal ph_datagram_receiver"""}
LISTED = {name for names in NOT_DRAWN.values() for name in names.split()}
STRUCTS = {Options: "ph_options", Identity: "ph_identity", Context: "ph_context"}
ENUM_ARGUMENTS = {"ph_to_any": ("ph_strategy", 1), "ph_core_send_in": ("ph_flags", 5),
                  "ph_with_priority": ("ph_message_priority", 1)}


def read_header():
    """The names of functions, types and members, and those of enumerators by type and value."""
    text = re.sub(r"/\*.*?\*/", "", HEADER.read_text(), flags=re.S)
    names, enumerators = {*re.findall(r"^(?!typedef)\w[\w *]*\b(ph_\w+)\(", text, re.M)}, {}
    for kind, name, body in re.findall(r"typedef (struct|enum) (\w+) {(.*?)}", text, re.S):
        if name in LISTED:
            names.add(name)
        elif kind == "struct":
            members = re.findall(r"(\w+)(?:\)\(.*?\)|\[\w+])?;", body, re.S)
            names.update(f"{name}.{member}" for member in members)
        else:
            value = -1
            for enumerator, given in re.findall(r"(PH_\w+)(?: = (\w+))?", body):
                value = int(given, 0) if given else value + 1
                enumerators[name, value] = enumerator
    # A function of ph_agent is covered by the function of ph_core with the same name.
    return {name for name in names if name in LISTED or f"ph_core{name[2:]}" not in names} | \
        {*enumerators.values()}, enumerators


class Recorder:
    """Wraps the library, and notes the functions, members and enumerators that reach it."""

    def __init__(self, library, enumerators):
        self.library, self.enumerators, self.used = library, enumerators, set()

    def __getattr__(self, name):
        function = getattr(self.library, name)
        self.used.add(name)
        if not re.search("new|request|send|stream|gather|to_any|with_priority", name):
            setattr(self, name, function)
        return lambda *arguments: self._note(name, arguments) or function(*arguments)

    def _note(self, name, arguments):
        if name in ENUM_ARGUMENTS:
            enum, index = ENUM_ARGUMENTS[name]
            self.used.add(self.enumerators[enum, arguments[index]])
        for struct in (getattr(argument, "_obj", None) for argument in arguments):
            if type(struct) in STRUCTS:
                self.used.update(f"{STRUCTS[type(struct)]}.{member}"
                                 for member, _ in struct._fields_ if getattr(struct, member))
            if isinstance(struct, Context):
                self.used.add(self.enumerators["ph_repeat", struct.repeat % 256])


def test_each_option_of_the_c_api_is_drawn_or_has_a_reason(core):
    names, enumerators = read_header()
    assert not LISTED - names
    assert {"ph_wait_for", "ph_identity.notify", "PH_NEVER"} <= names
    recorder = Recorder(core.c, enumerators)
    recorded = type("RecordedCore", (core,), {"c": recorder})
    for seed in range(20):
        with swarm(ChangingHistory, seed, recorded, density=0.8) as history, \
                contextlib.closing(history.without_receipts().world):
            history.clock.run(SECONDS)
        if not (missing := names - LISTED - recorder.used):
            break
    assert not missing, "draw these in sim/clients/swarm/, or add them to NOT_DRAWN"
