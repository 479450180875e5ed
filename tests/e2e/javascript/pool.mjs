// SPDX-License-Identifier: BSD-3-Clause
// Providers with few slots: moves of queued requests, handover, and what a timeout reports.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { event, newName, open, pair, PATIENT, until } from "./agents.mjs";

const CALL = { timeout: 10_000, repeat: "never" }, TURN = { ...CALL, conversation: "chat" };

/** Its handler records the `started` requests, and finishes those named "hold" at `release`. */
function worker() {
  const started = [], release = event();
  return { started, release, async handler(message) {
    started.push(message.text());
    if (message.text().startsWith("hold")) await release;
    return message.data;
  } };
}

/** Two round trips, since a request that is never retried follows a probe. */
async function untilAccepted(caller, provider) {
  for (let i = 0; i < 2; ++i) await caller.send(provider, "", { ...PATIENT, acknowledge: true });
}

/** A provider that runs the first turn of a conversation, and has accepted three more. */
async function busyConversation(t, options) {
  const old = worker(), { name, caller, provider } = await pair(t, old.handler, options);
  const turns = ["hold", "1", "2", "3"].map((text) => caller.request(name, text, TURN));
  await until(() => old.started.length !== 0);
  await untilAccepted(caller, provider.id);
  return { old, name, caller, provider, turns };
}

async function addProvider(t, name, options) {
  const added = worker();
  await open(t, { serve: { [name]: added.handler }, ...options });
  return added;
}

test("queued requests and streams move to a process with a free slot", async (t) => {
  const old = worker(), { name, caller } = await pair(t, old.handler, { handlersMax: 2 });
  const held = ["hold", "hold"].map((text) => caller.request(name, text, CALL));
  await until(() => old.started.length === 2);
  const queued = [..."abc"].map((text) => caller.request(name, text, CALL));
  const stream = caller.stream(name, "de", CALL), first = stream.next();
  const replica = spawn(process.execPath,
    [fileURLToPath(new URL("replica.mjs", import.meta.url)), name], { stdio: "inherit" });
  t.after(() => replica.kill("SIGKILL"));
  assert.deepEqual((await Promise.all(queued)).map((reply) => reply.text()), [..."ABC"]);
  const parts = [(await first).value.text()];
  for await (const part of stream) parts.push(part.text());
  assert.deepEqual(parts, [..."DE"]);
  replica.kill();
  assert.deepEqual(await once(replica, "exit"), [0, null]);
  old.release.resolve();
  await Promise.all(held);
  assert.deepEqual(old.started, ["hold", "hold"]);
});

test("a handover moves queued and later turns while a handler runs", async (t) => {
  const { old, name, caller, provider, turns } = await busyConversation(t, { handlersMax: 1 });
  const next = await addProvider(t, name);
  const drained = provider.drain({ ...PATIENT, handover: true });
  await Promise.all(turns.slice(1));
  await caller.request(name, "4", TURN);
  old.release.resolve();
  assert.equal((await turns[0]).source, provider.id);
  assert.deepEqual([await drained, old.started, next.started], [true, ["hold"], [..."1234"]]);
});

for (const handlersMax of [1, 10]) {
  test(`ordered turns move after the running one, with ${handlersMax} slots`, async (t) => {
    const { old, name, caller, provider, turns } =
      await busyConversation(t, { ordered: true, handlersMax });
    const next = await addProvider(t, name, { ordered: true });
    assert.equal(await provider.drain({ timeout: 800, handover: true }), false);
    assert.deepEqual([next.started, provider.warnings], [[], []]);
    turns.push(caller.request(name, "4", TURN));
    old.release.resolve();
    assert.equal(await provider.drain({ ...PATIENT, handover: true }), true);
    await provider.close();
    await Promise.all(turns);
    assert.deepEqual([old.started, next.started], [["hold"], [..."1234"]]);
  });
}

test("a sole provider serves its conversations during a handover", async (t) => {
  const { old, name, caller, provider, turns } = await busyConversation(t, { ordered: true });
  assert.equal(await provider.drain({ timeout: 400, handover: true }), false);
  old.release.resolve();
  await Promise.all([...turns, caller.request(name, "4", TURN)]);
  assert.equal(await provider.drain({ ...PATIENT, handover: true }), true);
  assert.deepEqual(old.started, ["hold", ..."1234"]);
});

test("a plain drain keeps conversations, and its timeout names the option", async (t) => {
  const { old, name, caller, provider, turns } = await busyConversation(t, { handlersMax: 1 });
  const standalone = caller.request(name, "standalone", CALL);
  await untilAccepted(caller, provider.id);
  const next = await addProvider(t, name);
  assert.equal(await provider.drain({ timeout: 400 }), false);
  old.release.resolve();
  await Promise.all([...turns, standalone]);
  assert.equal(await provider.drain(PATIENT), true);
  assert.deepEqual([old.started, next.started], [["hold", ..."123"], ["standalone"]]);
  assert.equal(provider.warnings.length, 1);
  assert.match(provider.warnings[0], /handover: true/);
});

test("the next ordered turn takes the slot of the previous one", async (t) => {
  const releases = new Map();
  const { name, caller, provider } = await pair(t, (message) =>
    new Promise((resolve) => releases.set(message.text(), resolve)),
  { ordered: true, handlersMax: 2 });
  const calls = [];
  for (const text of ["a1", "a2", "b1", "c1"]) {
    calls.push(caller.request(name, text, { ...CALL, conversation: text[0] }).catch(() => {}));
    await untilAccepted(caller, provider.id);
  }
  releases.get("a1")();
  await calls[0];
  assert.deepEqual([...releases.keys()], ["a1", "b1", "a2"]);
});

test("a timed-out handler keeps its slot, and timeouts say queued or running", async (t) => {
  const old = worker(), { name, caller } = await pair(t, old.handler, { handlersMax: 1 });
  await assert.rejects(caller.request(name, "hold", { timeout: 300 }),
    { name: "NoAnswer", progress: "running", parts: 0, message: /which was still running$/ });
  const queued = { name: "NoAnswer", progress: "queued", parts: 0, message: /was still queued/ };
  await Promise.all([
    assert.rejects(caller.request(name, "", { timeout: 300 }), queued),
    assert.rejects(caller.stream(name, "", { timeout: 300 }).next(), queued),
    assert.rejects(caller.stream(name, "", { partTimeout: 300 }).next(), queued),
  ]);
  assert.deepEqual(old.started, ["hold"]);
  await assert.rejects(
    caller.stream(newName(), "", { partTimeout: 10, waitForProvider: true }).next(),
    { name: "NoAnswer", progress: undefined, parts: 0 });
});

for (const option of ["timeout", "partTimeout"]) {
  test(`the ${option} of a stream counts parts, and the generator keeps its slot`, async (t) => {
    const release = event();
    const { name, caller } = await pair(t, async function* () {
      yield* "ab";
      await release;
    }, { handlersMax: 1 });
    await assert.rejects(async () => {
      for await (const part of caller.stream(name, "", { [option]: 300 })) assert.ok(part);
    }, { progress: "running", parts: 2, message: /still running; 2 parts had arrived$/ });
    await assert.rejects(caller.request(name, "", { timeout: 300 }), { progress: "queued" });
    release.resolve();
    assert.equal((await caller.request(name, "", CALL)).text(), "ab");
  });
}
