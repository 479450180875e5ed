#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Builds the package for JavaScript, and prints its folder. `npm pack` calls it.

The results are kept in .cache/ of this tree, by a digest of their sources."""
from __future__ import annotations

import argparse
import concurrent.futures
import fcntl
import gzip
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1]))
from testing import npm  # noqa: E402
from testing.jobs import COMPILE_JOBS  # noqa: E402
from testing.toolchain import CLANG  # noqa: E402

C = HERE.parent / "c"
COMPILER = [CLANG, "--target=wasm32-wasip1", "--sysroot=/usr"]
# Clang's defaults grow with each release, but browsers and Debian's wasm-opt must accept these.
FEATURES = ("bulk-memory", "sign-ext")
# wasm/ precedes the C library, since it replaces one of its headers.
COMPILE = ["-Oz", "-std=c23", "-DNDEBUG", "-fvisibility=hidden", "-mcpu=mvp",
           *(f"-m{name}" for name in FEATURES), "-isystem", "/usr/include/wasm32-wasi",
           f"-I{HERE}/wasm", f"-I{C}"]
EXPORTS = ("malloc", "free", "pattern_matches", "ph_error_text", "ph_binding_call",
           "ph_binding_events", "ph_binding_next_result", "ph_binding_long_data", "ph_binding_hold",
           "ph_binding_is_cancelled")
# With the stack first, its overflow is a trap and overwrites nothing.
LINK = ["-B/usr/lib/wasm32-wasi", "-L/usr/lib/wasm32-wasi", "-mexec-model=reactor",
        "-Wl,--strip-all,--compress-relocations,--stack-first,-z,stack-size=131072",
        *(f"-Wl,--export={name}" for name in EXPORTS)]
# Bundled libraries try to load these, and work without them.
OPTIONAL_DEPENDENCIES = ("bufferutil", "kerberos", "supports-color", "utf-8-validate")
# The bundled libraries get their own `require`, which loads only built-in modules: an application
# that is bundled as an ES module has none.
COMMONJS_START = """"use strict";
const builtin = process.getBuiltinModule("node:module").createRequire(process.execPath);
const {{ {names} }} = load({{}}, (name) => builtin(name.replace(/^(node:)?/, "node:")));
module.exports = {{ {names} }};
function load(module, require) {{"""
COMMONJS_END = "return module.exports;\n}"
# `import` and `require` must return the same classes.
ESM_ENTRY = """import library from "./node.cjs";
export const {{ {names} }} = library;
"""


class BuildFailure(Exception):
    """The text has the output of the program."""


def run(*command: object, folder: pathlib.Path = HERE) -> None:
    done = subprocess.run([str(word) for word in command], cwd=folder, text=True, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if done.returncode != 0:
        raise BuildFailure(done.stdout)


def cached(name: str, sources: Iterable[pathlib.Path],
           fill: Callable[[pathlib.Path], None]) -> pathlib.Path:
    """A folder that is filled once for these sources. Those of other sources are removed."""
    digest = hashlib.sha256()
    for path in sorted({*sources, HERE / "build.py"}):
        digest.update(os.fsencode(path) + b"\0" + path.read_bytes())
    folder = npm.CACHE / f"{name}-{digest.hexdigest()[:12]}"
    npm.CACHE.mkdir(parents=True, exist_ok=True)
    with open(npm.CACHE / f"{name}.lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / ".complete").exists():
            for old in npm.CACHE.glob(f"{name}-*"):
                shutil.rmtree(old)
            folder.mkdir()
            fill(folder)
            (folder / ".complete").touch()
    return folder


def core() -> pathlib.Path:
    """The client core as WebAssembly."""
    files = [*C.glob("frames/*.[ch]"), *C.glob("protocol/**/*.[ch]"), *HERE.glob("wasm/**/*.[ch]"),
             C / "posthaste.h", C / "api/binding.h", C / "api/binding_calls.c",
             C / "api/binding_events.c"]

    def fill(folder: pathlib.Path) -> None:
        if not (shutil.which(CLANG) and os.path.isdir("/usr/include/wasm32-wasi")):
            raise npm.MissingProgram(f"{CLANG} or wasi-libc is missing (tools/bootstrap installs "
                                     "them)")
        sources = sorted(path for path in files if path.suffix == ".c")
        objects = [folder / f"{number}.o" for number in range(len(sources))]
        with concurrent.futures.ThreadPoolExecutor(COMPILE_JOBS) as pool:
            list(pool.map(lambda source, to: run(*COMPILER, *COMPILE, "-c", source, "-o", to),
                          sources, objects))
        run(*COMPILER, *LINK, *objects, "-o", folder / "core.wasm")
        if shutil.which("wasm-opt"):  # saves a few percent of the browser bundle
            run("wasm-opt", "-Oz", *(f"--enable-{name}" for name in FEATURES), "core.wasm",
                "-o", "core.wasm", folder=folder)
    return cached("core-wasm", files, fill) / "core.wasm"


def typescript_sources() -> list[pathlib.Path]:
    return [*HERE.glob("src/*.ts"), *HERE.glob("*.json")]


def copy_project(folder: pathlib.Path) -> None:
    (folder / "node_modules").symlink_to(npm.packages(HERE))
    shutil.copytree(HERE / "src", folder / "src")
    for name in "package.json", "tsconfig.json":
        shutil.copy(HERE / name, folder)


def declarations() -> pathlib.Path:
    """Checks the types, and returns the folder of the declaration files. Needs no C compiler."""
    def fill(folder: pathlib.Path) -> None:
        copy_project(folder)
        run(npm.node(), "node_modules/typescript/bin/tsc", "--pretty", "false", folder=folder)
        # Both module formats can import CommonJS declarations, so they share one set.
        (folder / "types/package.json").write_text('{ "type": "commonjs" }\n')
        for file in folder.glob("types/*.d.ts"):  # TypeScript 5 rejects #private by default
            file.write_text(file.read_text().replace("#private;", 'private "#private";'))
    return cached("types-js", typescript_sources(), fill) / "types"


def bundle(folder: pathlib.Path, platform: str, output: str, *options: str) -> list[str]:
    """Writes a script with all its dependencies, and their licences. Returns its ES exports."""
    run(npm.node(), "node_modules/esbuild/bin/esbuild", f"src/{platform}.ts", "--bundle",
        f"--platform={platform}", "--loader:.gz=base64", "--preserve-symlinks",
        "--metafile=meta.json", f"--outfile={output}", *options, folder=folder)
    result = json.loads((folder / "meta.json").read_text())["outputs"][output]
    libraries = {match[1]: folder / match[0] for path in result["inputs"]
                 if (match := re.match(r".*node_modules/((@[^/]+/)?[^/]+)", path))}
    (folder / f"dist/{platform}.LICENSE.txt").write_bytes(b"\n".join(
        f"{name}:\n".encode() + next(path.glob("[Ll][Ii][Cc][Ee]*")).read_bytes()
        for name, path in sorted(libraries.items())))
    return list(result["exports"])


def compressed(file: pathlib.Path) -> bytes:
    """In gzip format. Zopfli, if it is installed, saves a few percent of the browser bundle."""
    if shutil.which("zopfli"):
        return subprocess.check_output(["zopfli", "-c", file])
    return gzip.compress(file.read_bytes(), mtime=0)


def package() -> pathlib.Path:
    """The folder of the whole package. A program in it can import "posthaste"."""
    types, module = declarations(), core()

    def fill(folder: pathlib.Path) -> None:
        dist = folder / "dist"
        copy_project(folder)
        (folder / "src/core.wasm.gz").write_bytes(compressed(module))
        names = ", ".join(bundle(folder, "browser", "dist/browser.js", "--format=esm", "--minify",
                                 "--target=es2022"))
        # Without import(), an application's bundler does not look for the optional dependencies.
        bundle(folder, "node", "dist/node.cjs", "--format=cjs", f"--target=node{npm.NODE_MAJOR}",
               "--supported:dynamic-import=false",
               *(f"--external:{name}" for name in OPTIONAL_DEPENDENCIES),
               f"--banner:js={COMMONJS_START.format(names=names)}", f"--footer:js={COMMONJS_END}")
        (dist / "node.js").write_text(ESM_ENTRY.format(names=names))
        shutil.copytree(types, dist / "types")
        for entry, suffix in ("browser", "ts"), ("node", "ts"), ("node", "cts"):
            (dist / f"{entry}.d.{suffix}").write_text(
                f'/// <reference lib="es2020" />\nexport * from "./types/{entry}.js";\n')
        shutil.copy(module, dist)  # never loaded, but existing deployment scripts copy it
    return cached("package-js", [*typescript_sources(), module], fill)


def copy_atomically(source: str, destination: str) -> None:
    """Another `npm pack` may be reading the destination."""
    temporary = pathlib.Path(destination).with_name(f"._{os.getpid()}")  # npm ignores ._*
    shutil.copyfile(source, temporary)
    temporary.replace(destination)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="only print the errors of tsc")
    parser.add_argument("--copy-to", type=pathlib.Path, metavar="FOLDER",
                        help="copy the built files there, and print nothing")
    options = parser.parse_args()
    try:
        folder = declarations() if options.check else package()
    except (BuildFailure, npm.MissingProgram, npm.InstallFailure) as failure:
        is_finding = isinstance(failure, BuildFailure)
        print(failure, file=sys.stdout if is_finding and options.check else sys.stderr)
        return 1 if is_finding else 2
    if options.copy_to:
        shutil.copytree(folder / "dist", options.copy_to, dirs_exist_ok=True,
                        copy_function=copy_atomically)
    elif not options.check:
        print(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
