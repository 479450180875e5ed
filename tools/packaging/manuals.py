# SPDX-License-Identifier: BSD-3-Clause
"""Writes manual pages and bash completion from what the programs print about themselves."""
from __future__ import annotations

import argparse
import dataclasses
import json
import os
import pathlib
import re
import shlex
import sys
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from build_steps import HERE, ROOT, exit_status, run

Row = dict[str, Any]  # of a table that the router prints as JSON
PAGES = {"posthaste.1": "kernel-bypass message router for agents",
         "posthastectl.1": "inspect and control a Posthaste router",
         "posthaste-agent.1": "send and receive Posthaste messages from the command line",
         "posthaste-gate.1": "TLS and WebSocket gateway for a Posthaste router",
         "posthaste-link.1": "end-to-end encrypted tunnels to named services",
         "posthaste.ini.5": "Posthaste router configuration file",
         "posthaste-metrics.7": "Prometheus metrics of the Posthaste router"}
FILES = {"/etc/posthaste/posthaste.ini": "Configuration file for posthaste.service.",
         "/run/posthaste/posthaste.sock": "Admin socket, accessible to the posthaste group.",
         "$XDG_RUNTIME_DIR/posthaste/, /tmp/posthaste-UID/": "Lock and admin socket for --listen.",
         "/var/lib/posthaste/": "Persistent state and the cluster keyring.",
         "/usr/share/doc/posthaste/configs/": "Example configurations."}
GATE_FILES = {
    "/etc/posthaste-gate/gate.conf": "Settings for posthaste-gate.service.",
    "/run/posthaste-gate/": "The service's copies of the certificate and the key.",
    "/usr/share/doc/posthaste-gate/": "User guide and reference."}
LINK_FILES = {
    "/etc/posthaste-link/INSTANCE.conf": "Settings for posthaste-link@INSTANCE.service.",
    "/etc/posthaste-link/INSTANCE.secret": "Tenant secret for token authentication. "
    "Only root needs to read it.",
    "/etc/posthaste-link/INSTANCE.tls": "Client certificate and key for a gate (mode 600).",
    "/etc/posthaste-link/INSTANCE.key": "Private key shared by replicas (mode 600).",
    "/var/lib/posthaste-link/INSTANCE/key.pem": "Instance key, generated on first start.",
    "/var/lib/posthaste-link/INSTANCE/home/": "Home and working directory of exposed commands.",
    "/usr/share/doc/posthaste-link/": "MCP and A2A guide, and the wire protocol."}
LINK_VERBS = ("expose", "connect", "id")
LOCAL_COMMANDS = ("doctor", "selftest")  # posthastectl runs them without a router
MANUAL = "/usr/share/doc/posthaste/tools/docs/README.md"
INI_SYNTAX = (
    "The configuration file consists of section headers in brackets and KEY = VALUE lines. Lines "
    "that start with '#' or ';' are comments. Quote any value that contains ';', '#' or a "
    "quotation mark. The only required section is one [port NAME]. Run posthaste --check FILE to "
    "validate a file.")
# CLI11 2.4 prints "--port N [5] " where 2.1 prints "--port N=5". A range follows the word "in".
BRACKETED_DEFAULT = re.compile(r"^(  -\S+(?: \S+)*?)(?<! in) \[(\S*)\](?: (?= \(Env:| \.\.\.))?",
                               flags=re.M)


@dataclasses.dataclass
class Help:
    """The parts of a --help text of CLI11 or argparse."""
    usage: str = ""
    description: str = ""
    arguments: dict[str, str] = dataclasses.field(default_factory=dict)
    notes: list[str] = dataclasses.field(default_factory=list)

    def options(self) -> dict[str, str]:
        """Each option, and the kind of its value."""
        kinds = {}
        for term in self.arguments:
            names, _, value = term.replace(", ", ",").partition(" ")
            kind = "file" if value.startswith(("FILE", "PATH")) else "text" if value else "flag"
            kinds.update({name: kind for name in names.split(",") if name.startswith("-")})
        return kinds


def read_help(*command: object) -> Help:
    text = run(*command, "--help",
               env={**os.environ, "COLUMNS": "1000", "PYTHONPATH": str(ROOT / "tools/client")})
    text = BRACKETED_DEFAULT.sub(r"\1=\2", text)
    found = Help()
    for block in re.split(r"\n\n+|\n(?=Usage: )", text.strip()):
        first, _, rest = block.partition("\n")
        if first.lower().startswith("usage: "):
            found.usage = " ".join(block.split()[1:])
        elif first.lower() in ("options:", "positionals:", "positional arguments:"):
            for entry in re.split(r"\n(?= {2,4}\S)", rest):
                term, *words = re.split(r"\s{2,}", entry.strip())
                found.arguments[re.sub(r",(?=-)", ", ", term)] = " ".join(words)
        elif first == "Subcommands:":
            continue  # each has a help of its own
        elif not found.description:
            found.description = block
        else:
            found.notes.append(block)
    return found


def roff(text: str) -> str:
    """The text with nothing in it that roff would interpret or replace."""
    escaped = text.translate({ord("\\"): r"\e", ord("-"): r"\-", ord("'"): r"\(aq",
                              ord('"'): r"\(dq", ord("`"): r"\(ga", ord("^"): r"\(ha"})
    return re.sub(r"^\.", r"\\&.", escaped, flags=re.M)


def items(entries: Mapping[str, str]) -> Iterator[str]:
    for term, text in entries.items():
        yield f".TP\n\\fB{roff(term)}\\fR\n{roff(text)}"


def notes(blocks: Iterable[str]) -> Iterator[str]:
    for block in blocks:
        yield ".PP"
        for line in block.splitlines():
            example = re.fullmatch(r" +(\S.*?)  +(.*)", line)
            if example:
                yield from items({example[1]: example[2]})
            else:
                yield roff(line) + ("\n.br" if line.endswith(".") else "")


def program_sections(told: Help, commands: Iterable[str] = ()) -> Iterator[str]:
    yield from (".SH SYNOPSIS", roff(told.usage), ".SH DESCRIPTION", roff(told.description),
                ".SH OPTIONS", *items(told.arguments), ".SH USAGE", *notes(told.notes))
    if lines := list(commands):
        yield from (".SH COMMANDS", *lines)


def command_entry(told: Help) -> list[str]:
    return [*items({told.usage: told.description}), ".RS", *items(told.arguments),
            *notes(told.notes), ".RE"]


def argument_help(argument: Row) -> str:
    """A range in the help may be narrower than that of the argument's kind."""
    text: str = argument["help"]
    if argument["kind"] == "flag" or re.search(r"\d to \d", text):
        return text
    return f"{text} Allowed: {argument['allowed']}."


def command_help(command: Row) -> Help:
    arguments = {**{each["name"].upper(): each for each in command["parameters"]},
                 **{"--" + each["name"]: each for each in command["options"]}}
    return Help(command["usage"], command["help"],
                {term: argument_help(each) for term, each in arguments.items()})


def read_defaults(router: pathlib.Path) -> Iterator[tuple[str, str]]:
    """Each header and each setting of --print-defaults, with the comment above it."""
    comment: list[str] = []
    for line in run(router, "--print-defaults").splitlines():
        if line.startswith("#"):
            comment.append(line[1:].strip())
            continue
        if line:
            yield line.lstrip(";"), " ".join(comment)
        comment = []


def read_commands(router: pathlib.Path) -> dict[str, Row]:
    return {" ".join(each["words"]): each
            for each in json.loads(run(router, "--print-commands"))["commands"]}


def configuration_sections(router: pathlib.Path) -> Iterator[str]:
    yield from (".SH DESCRIPTION", roff(INI_SYNTAX),
                "Each key is shown with its default, or with an example if it has none.",
                ".SH SECTIONS")
    for setting, text in read_defaults(router):
        if setting.startswith("["):
            yield f".SS {roff(setting)}\n{roff(text)}"
        else:
            yield from items({setting: text})


def metric_sections(metrics: Iterable[Row]) -> Iterator[str]:
    yield from (".SH DESCRIPTION", "The router exposes these metrics in OpenMetrics format at "
                "/metrics, on the address set by [http] listen. Labels are shown in braces.",
                ".SH METRICS")
    for metric in metrics:
        labels = "{" + ", ".join(metric["labels"]) + "}" if metric["labels"] else ""
        yield from items({f"{metric['name']}{labels} ({metric['type']})": metric["help"]})


def service_section(settings: str) -> Iterator[str]:
    """The comments of a file of settings. Their indented lines are examples."""
    yield ".SH SERVICE"
    for line in re.findall(r"^# ?(.*)", settings, flags=re.M):
        yield f".RS\n{roff(line.strip())}\n.RE" if line.startswith(" ") else roff(line) or ".PP"


def page(file: str, version: str, body: Iterable[str]) -> str:
    name, section = file.rsplit(".", 1)
    day = time.strftime("%F", time.gmtime(float(os.environ.get("SOURCE_DATE_EPOCH", time.time()))))
    others = ["\\fB{}\\fR({})".format(*roff(other).rsplit(".", 1))
              for other in PAGES if other != file]
    return "\n".join([f'.TH {name.upper()} {section} {day} "Posthaste {version}"', ".nh", ".ad l",
                      ".nr HY 0", ".ds AD l",  # groff 1.24 resets both to these at each paragraph
                      ".SH NAME", roff(f"{name} - {PAGES[file]}"), *body,
                      ".SH SEE ALSO", ", ".join(others), ".PP",
                      roff(f"Full manual (in the posthaste package): {MANUAL}"), ""])


def completion(program: str, options: Mapping[str, Mapping[str, str]],
               parameters: Mapping[str, list[str]]) -> str:
    """Both tables have the words of a command as their key; "" is the program itself."""
    following: dict[str, dict[str, None]] = {}
    kinds = {}
    for command, own in options.items():
        words = [program, *command.split()]
        path = " ".join(words)
        for count in range(1, len(words)):
            following.setdefault(" ".join(words[:count]), {})[words[count]] = None
        kinds.update({f"{path} {name}": kind for name, kind in own.items()})
        kinds.update({f"{path} {at}": kind for at, kind in enumerate(parameters.get(command, []))})
    tables = {"following": {path: " ".join(words) for path, words in following.items()},
              "kinds": kinds}
    text = (HERE / "completion.bash").read_text().replace("PROGRAM", program)
    for name, table in tables.items():
        rows = "".join(f"        [{shlex.quote(key)}]={shlex.quote(value)}\n"
                       for key, value in table.items())
        text = text.replace(f"{name}=()", f"{name}=(\n{rows}    )")
    return text


def write_service_manual(program: pathlib.Path, settings: str, files: Mapping[str, str],
                         output: pathlib.Path, verbs: Iterable[str] = (),
                         sections: Iterable[str] = ()) -> None:
    """Page and completion of a program whose service has a file of settings. `sections` are
    further lines of roff."""
    told = read_help(program)
    commands = {verb: read_help(program, verb) for verb in verbs}
    body = [*program_sections(told, (line for command in commands.values()
                                     for line in command_entry(command))),
            *sections, *service_section((HERE / settings).read_text()), ".SH FILES", *items(files)]
    file, version = f"{program.name}.1", run(program, "--version").split()[1]
    (output / file).write_text(page(file, version, body), encoding="utf-8")
    options = {name: each.options() for name, each in {"": told, **commands}.items()}
    (output / "completions" / program.name).write_text(completion(program.name, options, {}))


def write_manuals(build: pathlib.Path, output: pathlib.Path) -> None:
    router, ctl = build / "controlplane/posthaste", build / "tools/posthastectl"
    agent = (sys.executable, "-B", HERE / "posthaste-agent")
    router_help, ctl_help, agent_help = read_help(router), read_help(ctl), read_help(*agent)
    commands = read_commands(router)
    local = {name: read_help(ctl, name) for name in LOCAL_COMMANDS}
    agent_commands = re.findall(r"\{(.*?)\}", agent_help.usage)[-1].split(",")
    agent_help.arguments = {term: text for term, text in agent_help.arguments.items()
                            if term.startswith("-")}
    bodies = {
        "posthaste.1": [*program_sections(router_help), ".SH FILES", *items(FILES)],
        "posthastectl.1": program_sections(ctl_help, (
            line for told in (*map(command_help, commands.values()), *local.values())
            for line in command_entry(told))),
        "posthaste-agent.1": program_sections(agent_help, (
            line for name in agent_commands for line in command_entry(read_help(*agent, name)))),
        "posthaste.ini.5": configuration_sections(router),
        "posthaste-metrics.7": metric_sections(json.loads(run(router, "--print-metrics")))}
    (output / "completions").mkdir(parents=True, exist_ok=True)
    version = run(router, "--version").split()[1]
    for file, body in bodies.items():
        (output / file).write_text(page(file, version, body), encoding="utf-8")
    write_service_manual(build / "tools/gate/posthaste-gate", "gate/gate.conf", GATE_FILES, output)
    write_service_manual(build / "tools/link/posthaste-link", "link/example.conf", LINK_FILES,
                         output, LINK_VERBS, (HERE / "link/rules.man").read_text().splitlines())

    options = {name: told.options() for name, told in {"": ctl_help, **local}.items()}
    parameters = {}
    for name, command in commands.items():
        options[name] = {"--" + each["name"]: each["kind"] for each in command["options"]}
        parameters[name] = [each["kind"] for each in command["parameters"]]
    (output / "completions/posthastectl").write_text(
        completion("posthastectl", options, parameters))
    (output / "completions/posthaste").write_text(
        completion("posthaste", {"": router_help.options()}, {"": ["file"]}))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="build folder with the programs")
    parser.add_argument("output", type=pathlib.Path, help="folder for the files")
    options = parser.parse_args()
    write_manuals(options.build, options.output)


if __name__ == "__main__":
    sys.exit(exit_status("manuals", main))
