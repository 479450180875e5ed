// SPDX-License-Identifier: BSD-3-Clause
// What close() does with the messages that the agent has acknowledged.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";

import { aborted, event, FOREVER, open, pair, PATIENT, range, until } from "./agents.mjs";

async function sendAll(sender, to, count, options = {}) {
  for (const number of range(count)) await sender.send(to, `${number}`, { ...PATIENT, ...options });
  await sender.flush(PATIENT);
}

/** A provider that has acknowledged 20 messages, and whose handlers wait for `release`. */
async function busyProvider(t, options, sending) {
  const release = event(), saved = [], running = { now: 0, most: 0 };
  const made = await pair(t, async (message) => {
    running.most = Math.max(running.most, ++running.now);
    await Promise.race([release, aborted(message.signal)]);
    await nextTurn();
    --running.now;
    if (!message.signal.aborted) saved.push(Number(message.text()));
  }, options);
  await sendAll(made.caller, made.name, 20, sending);
  await until(() => running.now !== 0);
  return { ...made, release, saved, running };
}

for (const [options, sending, most] of [
  [{}, { acknowledge: true }, 20], [{ handlersMax: 1 }, {}, 1], [{ handlersMax: 3 }, {}, 3],
  [{ ordered: true }, { conversation: "one" }, 1], [{ handlersMax: 2 }, { toAll: true }, 2],
]) {
  test(`close() runs the handlers first: ${JSON.stringify([options, sending])}`, async (t) => {
    const { provider, release, saved, running } = await busyProvider(t, options, sending);
    const closed = provider.close(FOREVER);
    release.resolve();
    await closed;
    assert.deepEqual(sending.conversation ? saved : saved.sort((a, b) => a - b), range(20));
    assert.deepEqual([provider.unread, provider.warnings, running.most], [0, [], most]);
  });
}

for (const [how, close] of Object.entries({
  "its timeout": (agent) => agent.close({ timeout: 20 }),
  "its signal": (agent) => agent.close({ ...FOREVER, signal: AbortSignal.timeout(20) }),
  "drain: false": (agent) => agent.close({ ...FOREVER, drain: false }),
  "a drain() that has timed out": (agent) =>
    agent.drain({ timeout: 20, handover: true }).then(() => agent.close(FOREVER)),
})) {
  for (const options of [{ handlersMax: 1 }, { ordered: true }]) {
    test(`close() counts what is left after ${how}: ${Object.keys(options)}`, async (t) => {
      const { provider, saved } = await busyProvider(t, options, { conversation: "one" });
      await close(provider);
      assert.deepEqual([saved, provider.unread, provider.warnings], [[], 19, [
        "closed with 19 unhandled messages", "cancelled the handlers of 1 accepted messages"]]);
    });
  }
}

test("close() counts the messages for receive(), and does not wait for them", async (t) => {
  const sender = await open(t), receiver = await open(t);
  await sendAll(sender, receiver.id, 300);
  await receiver.receive();
  await receiver.close(FOREVER);
  assert.deepEqual([receiver.unread, receiver.warnings],
    [299, ["closed with 299 unhandled messages"]]);
});

test("an agent whose id is taken counts its messages too", async (t) => {
  const key = crypto.getRandomValues(new Uint8Array(32));
  const sender = await open(t), first = await open(t, { key });
  await sendAll(sender, first.id, 300);
  await first.receive();
  await open(t, { key });
  await until(() => first.state === "taken");
  await first.close();
  assert.equal(first.unread, 299);
});

test("a sender that keeps sending is refused in time, and loses nothing silently", async (t) => {
  let handled = 0, sent = 0, next = event();
  const receiver = await open(t, { handlersMax: 1 }), sender = await open(t);
  await receiver.serve(receiver.id, async () => { // never idle while further messages are accepted
    if (sent < handled + 3) await Promise.race([next = event(), aborted(AbortSignal.timeout(200))]);
    ++handled;
  });
  const sending = assert.rejects(async () => {
    for (; ; next.resolve(++sent)) await sendAll(sender, receiver.id, 1);
  }, { name: "Undelivered", count: 1 });
  await until(() => handled > 10);
  await receiver.close({ timeout: 6000 });
  await sending;
  assert.deepEqual([handled, receiver.unread, receiver.warnings], [sent, 0, []]);
});

test("the next turn of a conversation does not overtake at another provider", async (t) => {
  const turn = { ...PATIENT, conversation: "one" };
  const { name, caller, provider, release, saved } = await busyProvider(t, { ordered: true }, turn);
  await open(t, { serve: { [name]: () => void saved.push("other") } });
  const closed = provider.close(FOREVER);
  await until(async () =>
    (await caller.providers(name, PATIENT)).every(({ agent }) => agent !== provider.id));
  await caller.send(name, "20", { ...turn, acknowledge: true });
  release.resolve();
  await closed;
  assert.deepEqual(saved, range(21));
});

test("a running request gets its reply, and its handler may still call others", async (t) => {
  const begun = event(), release = event(), inner = await pair(t, () => "inner");
  const { name, caller, provider } = await pair(t, async () => {
    begun.resolve();
    await release;
    return (await provider.request(inner.name, "", PATIENT)).data;
  });
  const reply = caller.request(name, "", PATIENT);
  await begun;
  const closed = provider.close(FOREVER);
  await until(async () => (await caller.providers(name, PATIENT)).length === 0);
  release.resolve();
  assert.equal((await reply).text(), "inner");
  await closed;
});

for (const awaitsFirst of [false, true]) {
  test(`close() waits for all but the handler that calls it, later: ${awaitsFirst}`, async (t) => {
    const { caller, provider, release, saved } = await busyProvider(t), closed = event();
    await provider.serve(provider.id, async () => {
      if (awaitsFirst) await nextTurn();
      release.resolve();
      closed.resolve(await provider.close(FOREVER));
    });
    await caller.send(provider.id, "stop", PATIENT);
    await closed;
    assert.equal(saved.length, 20);
  });
}

test("a handler that calls close() does not drop the rest of its batch", async (t) => {
  const seen = [], closed = event();
  const { name, caller, provider } = await pair(t, (message) => {
    if (seen.push(message.text()) === 500) closed.resolve(provider.close(FOREVER));
  });
  const failed = await sendAll(caller, name, 1000, { conversation: 1n })
    .then(() => 0, (error) => error.count);
  await closed;
  assert.deepEqual([seen.length + failed, provider.unread], [1000, 0]);
});
