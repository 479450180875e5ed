// SPDX-License-Identifier: BSD-3-Clause
// How the scripts of this folder talk to sdk_programs.py. None of them knows Posthaste.
import { once } from "node:events";

export const settings = JSON.parse(process.argv[2]);

// Lets the test act, and waits until it has done so.
export async function ready() {
  console.log(JSON.stringify("ready"));
  await once(process.stdin, "data");
}

// Exits although connections may still be open.
export function finish(result) {
  process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit(0));
}

// "ok", or why the job failed.
export async function outcome(job) {
  try {
    await job();
    return "ok";
  } catch (error) {
    return [error.message, error.cause?.message].filter(Boolean).join(": ");
  }
}
