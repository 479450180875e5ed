// SPDX-License-Identifier: BSD-3-Clause
// A plain send() arrives once, or is reported.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { createSocket } from "node:dgram";
import { on, once } from "node:events";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";

import {
  event, newName, open, pair, PATIENT, posthaste, range, startProvider, until,
} from "./agents.mjs";

const RAW = { id: "11111111-1111-4111-8111-111111111111", port: 5000 }; // see test_javascript.py

test("a slow handler gets every message once", async (t) => {
  const COUNT = 130_000, seen = new Uint8Array(COUNT), release = event(); // above the inbox's limit
  let handled = 0, sent = 0;
  const { name, caller } = await pair(t, async ({ data }) => {
    await release;
    ++seen[data.readUInt32LE()];
    ++handled;
  }, { handlersMax: 200 });
  const sending = (async () => {
    for (const data = Buffer.alloc(200); sent < COUNT; ++sent) {
      data.writeUInt32LE(sent);
      await caller.send(name, data, PATIENT);
    }
  })();
  await until(() => sent > 100_000);
  await assert.rejects(caller.flush({ timeout: 0 }), { name: "NoAnswer" });
  release.resolve();
  await sending;
  await caller.flush(PATIENT);
  await until(() => handled >= COUNT);
  assert.ok(seen.every((count) => count === 1));
  assert.deepEqual(caller.warnings, []);
});

for (const [report, size] of [["flush", 5], ["close", 5], ["flush", 100_000]]) {
  test(`${report}() and the callback report each failure of ${size} bytes once`, async (t) => {
    const told = [], agent = await open(t, { onUndelivered: (unsent) => told.push(unsent) });
    const [name, id] = [newName(), randomUUID()];
    const sent = [[name, "a", "NoProvider"], [name, "b", "NoProvider"], [id, "c", "UnknownAgent"]];
    for (const [to, letter] of sent) await agent.send(to, letter.repeat(size), PATIENT);
    const error = await agent[report](PATIENT).catch((cause) => cause);
    assert.ok(error instanceof posthaste.Undelivered && error.count === 3, error);
    for (const list of [error.messages, told]) {
      assert.deepEqual(
        list.map(({ to, data, error }) => [`${data}`, to, error.name, error.delivered]).sort(),
        sent.map(([to, letter, kind]) => [letter.repeat(size), to, kind, false]));
    }
    await agent.close(PATIENT);
    assert.deepEqual(agent.warnings, []);
  });
}

test("without a callback, a few warnings count all failures", async (t) => {
  const agent = await open(t), name = newName();
  const counted = () => agent.warnings.reduce((sum, text) => sum + (parseInt(text) || 1), 0);
  for (const number of range(3000)) await agent.send(name, `${number}`, PATIENT);
  await until(() => counted() === 3000);
  assert.ok(agent.warnings.length < 100 && agent.warnings.every((text) => text.includes(name)));
  await assert.rejects(agent.close(PATIENT),
    ({ count, messages }) => count === 3000 && messages.length === 1000);
});

test("messages to a name are balanced, and can wait for a provider", async (t) => {
  const name = newName(), counts = [0, 0], sender = await open(t);
  await sender.send(name, "", { ...PATIENT, waitForProvider: true });
  for (const index of [0, 1]) await open(t, { serve: { [name]: () => void ++counts[index] } });
  await until(async () => (await sender.providers(name, PATIENT)).length === 2);
  for (let i = 0; i < 200; ++i) await sender.send(name, "", PATIENT).then(() => sender.flush());
  await until(() => counts[0] + counts[1] === 201);
  assert.ok(Math.min(...counts) > 40, `${counts}`);
  await assert.rejects(
    sender.send(name, "", { acknowledge: false, waitForProvider: true }), TypeError);
});

test("a stalled receiver blocks no other, and its crash is reported", async (t) => {
  const { name, caller } = await pair(t, () => {}), stalled = await startProvider(t, newName());
  await caller.request(stalled.id, "", PATIENT);
  stalled.kill("SIGSTOP");
  const data = Buffer.alloc(100_000), controller = new AbortController();
  let sent = 0;
  const blocked = assert.rejects(async () => {
    for (; ; ++sent) await caller.send(stalled.id, data, { ...PATIENT, signal: controller.signal });
  }, { name: "AbortError" });
  for (let before = -1; before !== sent; await caller.providers(name, PATIENT)) before = sent;
  for (let i = 0; i < 100; ++i) await caller.send(name, data, PATIENT).then(nextTurn);
  controller.abort();
  await blocked;
  stalled.kill("SIGKILL");
  await assert.rejects(caller.flush(PATIENT), ({ count, messages }) =>
    count === sent && messages.every(({ to }) => to === stalled.id));
});

test("a receiver that sends no ACKs needs a bare datagram, and the error says so", async (t) => {
  const agent = await open(t), socket = createSocket("udp4").bind(RAW.port, "127.0.0.1");
  t.after(() => socket.close());
  await once(socket, "listening");
  const frames = on(socket, "message");
  await agent.send(RAW.id, "bare", { acknowledge: false });
  for await (const [frame] of frames) if (frame.includes("bare")) break;
  await agent.flush(PATIENT);
  await agent.send(RAW.id, "plain", { timeout: 300 });
  await assert.rejects(agent.flush(PATIENT),
    { name: "Undelivered", message: /needs \{ acknowledge: false \}/ });
});
