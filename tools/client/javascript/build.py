#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Builds the package for JavaScript, and prints its folder. `npm pack` calls it.

The results are kept in .cache/ of this tree, by a digest of their sources."""
from __future__ import annotations

import argparse
import concurrent.futures
import fcntl
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1]))
from testing import npm  # noqa: E402
from testing.jobs import COMPILE_JOBS  # noqa: E402

C = HERE.parent / "c"
# wasm/ precedes the C library, since it replaces one of its headers.
COMPILER = ["clang", "--target=wasm32-wasi", "--sysroot=/usr", "-O2", "-mbulk-memory"]
COMPILE = ["-std=c11", "-DNDEBUG", "-fvisibility=hidden", "-isystem", "/usr/include/wasm32-wasi",
           f"-I{HERE}/wasm", f"-I{C}"]
EXPORTS = ("malloc", "free", "pattern_matches", "ph_error_text", "ph_binding_call",
           "ph_binding_events", "ph_binding_next_result", "ph_binding_long_data", "ph_binding_hold",
           "ph_binding_is_cancelled")
# With the stack first, its overflow is a trap and overwrites nothing.
LINK = ["-L/usr/lib/wasm32-wasi", "-mexec-model=reactor",
        "-Wl,--strip-all,--stack-first,-z,stack-size=131072",
        *(f"-Wl,--export={name}" for name in EXPORTS)]
BUNDLED = ("@noble/curves", "@noble/hashes", "siphash24", "nanoassert")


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
        if not (shutil.which("clang") and os.path.isdir("/usr/include/wasm32-wasi")):
            raise npm.MissingProgram("clang or wasi-libc is missing (tools/bootstrap installs "
                                     "them)")
        sources = sorted(path for path in files if path.suffix == ".c")
        objects = [folder / f"{number}.o" for number in range(len(sources))]
        with concurrent.futures.ThreadPoolExecutor(COMPILE_JOBS) as pool:
            list(pool.map(lambda source, to: run(*COMPILER, *COMPILE, "-c", source, "-o", to),
                          sources, objects))
        run(*COMPILER, *LINK, *objects, "-o", folder / "core.wasm")
    return cached("core-wasm", files, fill) / "core.wasm"


def scripts() -> pathlib.Path:
    """The package without its WebAssembly. tsc checks the types."""
    files = [*HERE.glob("src/*.ts"), *HERE.glob("*.json")]

    def fill(folder: pathlib.Path) -> None:
        node, modules = npm.node(), npm.packages(HERE)
        (folder / "node_modules").symlink_to(modules)
        shutil.copytree(HERE / "src", folder / "src")
        for name in "package.json", "tsconfig.json":
            shutil.copy(HERE / name, folder)
        run(node, modules / "typescript/bin/tsc", "--pretty", "false", folder=folder)
        run(node, modules / "esbuild/bin/esbuild", "src/browser.ts", "--bundle", "--minify",
            "--keep-names", "--format=esm", "--target=es2022", "--outfile=dist/browser.js",
            folder=folder)
        (folder / "dist/browser.LICENSE.txt").write_text("\n".join(
            f"{name}:\n{next((modules / name).glob('LICENSE*')).read_text()}" for name in BUNDLED))
    return cached("package-js", files, fill)


def package() -> pathlib.Path:
    """The folder of the whole package. A program in it can import "posthaste"."""
    folder, module = scripts(), core()
    link = folder / f"core.{os.getpid()}"  # other processes may be reading the file
    shutil.copyfile(module, link)
    link.replace(folder / "dist/core.wasm")
    return folder


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="only print the errors of tsc")
    parser.add_argument("--copy-to", type=pathlib.Path, metavar="FOLDER",
                        help="copy the built files there, and print nothing")
    options = parser.parse_args()
    try:
        folder = scripts() if options.check else package()
    except (BuildFailure, npm.MissingProgram, npm.InstallFailure) as failure:
        is_finding = isinstance(failure, BuildFailure)
        print(failure, file=sys.stdout if is_finding and options.check else sys.stderr)
        return 1 if is_finding else 2
    if options.copy_to:
        shutil.copytree(folder / "dist", options.copy_to, dirs_exist_ok=True)
    elif not options.check:
        print(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
