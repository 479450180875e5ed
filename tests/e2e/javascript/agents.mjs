// SPDX-License-Identifier: BSD-3-Clause
// What the tests in this folder share. ../test_javascript.py starts them, with a router.
import { fork } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, readFileSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";

export const posthaste = await import(`${process.env.PACKAGE}/dist/node.js`);
export const { ROUTER } = process.env;
export const PATIENT = { timeout: 60_000 };
/** For a call that must end by itself: a test that passes cannot have waited for the timeout. */
export const FOREVER = { timeout: Infinity };

export const range = (length) => [...Array(length).keys()];

let count = 0;
export const newName = () => `test/${process.pid}/${++count}`;

/** An agent that is closed after the test. It collects its `warnings`. */
export async function open(test, options = {}, router = ROUTER) {
  const warnings = [];
  const agent = await posthaste.Agent.open(
    router, { ...PATIENT, onWarning: (text) => warnings.push(text), ...options });
  test.after(() => agent.close({ timeout: 0 }).catch(() => {}));
  return Object.assign(agent, { warnings });
}

export async function until(condition) {
  while (!await condition()) await nextTurn();
}

export const untilOffered = (agent, name, providers = 1) =>
  until(async () => (await agent.providers(name, PATIENT)).length === providers);

/** A provider, and a caller that can reach it. */
export async function pair(test, handler, options = {}) {
  const name = newName(), provider = await open(test, { serve: { [name]: handler }, ...options });
  const caller = await open(test);
  await untilOffered(caller, name);
  return { name, provider, caller };
}

/** A process of charging.mjs, with its agent's `id`. All providers of a name share `charges()`. */
export async function startProvider(test, name) {
  const ledger = name.replaceAll("/", "-");
  appendFileSync(ledger, "");
  const child = fork(new URL("charging.mjs", import.meta.url), [name, ledger], { execArgv: [] });
  test.after(() => child.kill("SIGKILL"));
  const [id] = await once(child, "message");
  const charges = () => readFileSync(ledger, "utf8").match(/.+/g) ?? [];
  return Object.assign(child, { id, charges });
}

/** A promise with its function `resolve`. */
export function event() {
  const { promise, resolve } = Promise.withResolvers();
  return Object.assign(promise, { resolve });
}

export const aborted = (signal) => new Promise((resolve) =>
  signal.aborted ? resolve() : signal.addEventListener("abort", resolve));
