// SPDX-License-Identifier: BSD-3-Clause
// Compiles the embedded WebAssembly when the first agent opens. Importing the package compiles
// nothing, so an application can catch the error if its host forbids WebAssembly.
import compressedCore from "./core.wasm.gz";
import { PosthasteError, textOf } from "./errors.js";
import type { Platform } from "./platform.js";

export interface Compiled {
  core: WebAssembly.Module;
  siphash24: (data: Uint8Array, key: Uint8Array) => Uint8Array;
}

async function compile(platform: Platform): Promise<Compiled> {
  const core = await WebAssembly.compile(await platform.decompress(compressedCore));
  const { default: siphash24 } = await import("siphash24"); // compiles its own module on import
  return { core, siphash24 };
}

let compiled: Promise<Compiled> | undefined;

export function compileOnce(platform: Platform): Promise<Compiled> {
  return compiled ??= compile(platform).catch((cause: unknown) => {
    compiled = undefined; // the next agent retries
    const reason = textOf(cause);
    const advice = /Content.Security.Policy|\bCSP\b/i.test(reason) ?
      " (add 'wasm-unsafe-eval' to the page's script-src)" : "";
    throw new PosthasteError(`cannot compile WebAssembly${advice}: ${reason}`, false);
  });
}
