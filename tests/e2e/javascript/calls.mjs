// SPDX-License-Identifier: BSD-3-Clause
// The methods of an agent, by UDP or through a gate.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { spawnSync } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { test } from "node:test";

import {
  aborted, event, newName, open, pair, PATIENT, posthaste, until, untilOffered,
} from "./agents.mjs";

const echo = (message) => message.data;

test("requests of all sizes get their answers", async (t) => {
  const { name, caller, provider } = await pair(t, echo);
  for (const size of [0, 1, 1372, 1373, 4096, 4097, 65_536, 2 ** 20, 10 * 2 ** 20]) {
    const data = randomBytes(size), answer = await caller.request(name, data, PATIENT);
    assert.ok(data.equals(answer.data), `${size} bytes`);
    assert.equal(answer.source, provider.id);
  }
  const texts = Array.from({ length: 500 }, (_, number) => `ü${number}`);
  const answers = await Promise.all(texts.map((text) => caller.request(name, text, PATIENT)));
  assert.deepEqual(answers.map((answer) => answer.text()), texts);
  const view = new Uint16Array([1, 2, 3]).subarray(1);
  assert.deepEqual([...(await caller.request(name, view, PATIENT)).data], [2, 0, 3, 0]);
});

test("headers, trace context and conversation reach the handler", async (t) => {
  const seen = [], traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
  const { name, caller } = await pair(t, async (message) => {
    seen.push(message);
    assert.ok(message.remaining > 0 && message.remaining <= PATIENT.timeout);
    message.replyHeaders = { ...message.headers, more: "" };
  });
  const headers = { größe: "1" }, options = { ...PATIENT, headers, traceparent };
  const answer = await caller.request(name, "", { ...options, conversation: 2n ** 63n });
  assert.deepEqual(answer.headers, { größe: "1", more: "" });
  for (const conversation of ["a", "a", "b"]) {
    await caller.request(name, "", { ...PATIENT, conversation });
  }
  const [first, a, sameA, b] = seen;
  assert.deepEqual([first.traceparent, first.conversation, first.source, first.capability],
    [traceparent, 2n ** 63n, caller.id, name]);
  assert.ok(a.conversation === sameA.conversation && a.conversation !== b.conversation);
});

test("every call has a priority, and replies inherit it", async (t) => {
  const seen = [];
  const { name, caller } = await pair(t, (message) => {
    seen.push([message.text(), message.priority]);
    return Buffer.alloc(5000);
  });
  for (const priority of [undefined, "low", "high", "critical"]) {
    const options = { ...PATIENT, priority }, expected = priority ?? "normal";
    await caller.send(name, expected, { ...options, toAll: true });
    await caller.send(name, expected, { ...options, acknowledge: true });
    await (await caller.post(name, expected, options)).arrived;
    const replies = [await caller.request(name, expected, options),
      ...(await caller.gather(name, expected, options)).values()];
    for await (const part of caller.stream(name, expected, options)) replies.push(part);
    assert.deepEqual(replies.map((reply) => reply.priority), Array(3).fill(expected));
  }
  await until(() => seen.length === 24);
  for (const [expected, priority] of seen) assert.equal(priority, expected);
  await assert.rejects(caller.request(name, "", { priority: 50 }), TypeError);
});

test("errors have their types, and say whether the message has arrived", async (t) => {
  const { name, caller, provider } = await pair(t, async (message) => {
    if (message.text() === "number") return 5;
    throw message.text() ? new posthaste.Failed("no page", "not-found") : new RangeError("oh");
  });
  const ask = (to, data) => caller.request(to, data, PATIENT);
  await assert.rejects(ask(name, "x"),
    { name: "Failed", message: "no page", code: "not-found", delivered: true });
  await assert.rejects(ask(name), { message: "RangeError: oh", code: "exception" });
  await assert.rejects(ask(name, "number"), { message: /^TypeError/ });
  assert.equal(provider.warnings.length, 2);
  await assert.rejects(ask(newName()), { name: "NoProvider", delivered: false });
  await assert.rejects(ask(randomUUID()), { name: "UnknownAgent", code: "unknown-agent" });
  await assert.rejects(ask(name, new Uint8Array(10 * 2 ** 20 + 1)), posthaste.TooLarge);
  await assert.rejects(caller.request(provider.id, "", { timeout: 20 }),
    { name: "NoAnswer", message: /in 20 ms/ });
  await caller.close();
  await assert.rejects(ask(name), { name: "Closed", delivered: false });
});

test("wrong arguments are refused with their cause", async (t) => {
  const agent = await open(t);
  for (const [options, message] of [
    [{ strategy: "x" }, /strategy must be/], [{ repeat: "x" }, /repeat must be/],
    [{ timeout: NaN }, /timeout/],
    [{ repeatsMax: 255 }, /repeatsMax/], [{ conversation: -1n }, /conversation/],
    [{ headers: { a: "\0" } }, /header/], [{ headers: { a: "x".repeat(16_382) } }, /16384/],
    [{ traceparent: "x" }, /traceparent/], [{ traceparent: "0".repeat(55) }, /traceparent/],
  ]) await assert.rejects(agent.request("a/b", "", options), { message });
  await assert.rejects(agent.request("No Name"), /not a valid capability name/);
  await assert.rejects(agent.request("a/b", {}), /a message must be a string/);
  await assert.rejects(agent.send("a/b", "", { toAll: true, acknowledge: true }), TypeError);
  await assert.rejects(agent.serve("a b", echo), /neither NAME/);
  await assert.rejects(agent.withdraw("a/b"), /not offered/);
  await assert.rejects(agent.tenantOf("a/b"), /not a valid agent id/);
  await assert.rejects(open(t, { mtu: 1 }), /mtu must be/);
  await assert.rejects(open(t, {}, []), /at least one/);
  await assert.rejects(open(t, {}, "https://localhost"), /not a valid router address/);
});

test("a signal cancels a request at both ends", async (t) => {
  const begun = event(), cancelled = event(), controller = new AbortController();
  const { name, caller } = await pair(t, async (message) => {
    begun.resolve();
    await aborted(message.signal);
    cancelled.resolve(message.cancelled);
  });
  const asked = caller.request(name, "", { timeout: Infinity, signal: controller.signal });
  await begun;
  controller.abort(new Error("enough"));
  await assert.rejects(asked, /enough/);
  assert.equal(await cancelled, true);
  await assert.rejects(caller.request(name, "", { signal: controller.signal }), /enough/);
  await assert.rejects(caller.receive({ signal: AbortSignal.timeout(1) }), /TimeoutError/);
});

test("a generator's parts are streamed in order, or joined", async (t) => {
  const numbers = Array.from({ length: 2000 }, (_, number) => `${number},`);
  const { name, caller } = await pair(t, function* (message) {
    yield* numbers;
    if (message.text()) throw new posthaste.Failed("late");
  });
  const parts = [];
  await assert.rejects(async () => {
    for await (const part of caller.stream(name, "fail", PATIENT)) parts.push(part.text());
  }, { name: "Failed", message: "late" });
  assert.deepEqual(parts, numbers);
  assert.equal((await caller.request(name, "", PATIENT)).text(), numbers.join(""));
});

test("an endless generator waits for its caller, and is closed when that leaves", async (t) => {
  const closed = event();
  let made = 0;
  const { name, caller } = await pair(t, async function* () {
    try {
      for (;;) yield `${++made}`;
    } finally {
      closed.resolve();
    }
  });
  for await (const part of caller.stream(name, "", { timeout: Infinity })) {
    assert.equal(part.text(), "1");
    await until(() => made > 256);
    for (let round = 0; round < 20; ++round) await caller.providers(name, PATIENT);
    break;
  }
  await closed;
  assert.ok(made <= 515, `${made} parts`);
});

test("a part that is late ends the stream", async (t) => {
  const { name, caller } = await pair(t, (message) => aborted(message.signal));
  await assert.rejects(caller.stream(name, "", { ...PATIENT, partTimeout: 10 }).next(),
    { name: "NoAnswer", message: /no part/ });
});

test("gather has the answer or the error of each provider", async (t) => {
  const { name, caller, provider } = await pair(t, echo), other = await open(t);
  await other.serve(`${name}@50*9`, () => Promise.reject(new posthaste.Failed("no")), PATIENT);
  await untilOffered(caller, name, 2);
  const results = await caller.gather(name, "hi", PATIENT);
  assert.deepEqual([results.size, results.get(provider.id).text(), results.get(other.id).message],
    [2, "hi", "no"]);
  assert.equal(await other.drain(PATIENT), true);
  await untilOffered(caller, name, 1);
  const all = await caller.providers(name, { ...PATIENT, unavailable: true });
  const { priority, weight, state, router } = all.find(({ agent }) => agent === other.id);
  assert.deepEqual([priority, weight, state, router], [50, 9, "draining", ""]);
});

test("posted messages are received once and in order", async (t) => {
  const sender = await open(t), receiver = await open(t), posts = [];
  assert.equal(await receiver.receive({ timeout: 0 }), undefined);
  for (let i = 0; i < 5000; ++i) posts.push(await sender.post(receiver.id, `${i}`, PATIENT));
  await Promise.all(posts.map((posted) => posted.arrived));
  const asked = sender.request(receiver.id, "end", PATIENT);
  let count = 0;
  for await (const message of receiver) {
    if (!message.wantsReply) {
      assert.equal(message.text(), `${count++}`);
    } else {
      message.reply("done");
      assert.equal((await asked).text(), "done");
      await receiver.close();
    }
  }
  assert.equal(count, 5000);
  await assert.rejects((await sender.post(newName(), "", PATIENT)).arrived, posthaste.NoProvider);
  await sender.post(newName(), "", PATIENT);
  await until(() => sender.warnings.length !== 0);
  assert.match(sender.warnings.join(), /^a message to \S+ was not delivered[^,]*$/);
});

test("messages to all arrive in order, or count as missed", async (t) => {
  const got = [[], []], take = (index) => (message) => void got[index].push(message);
  const { name, caller, provider } = await pair(t, take(0));
  const other = await open(t, { serve: { [name]: take(1) } });
  await untilOffered(caller, name, 2);
  for (let i = 0; i < 3000; ++i) await caller.send(name, `${i}`, { ...PATIENT, toAll: true });
  await until(() => got[0].length + provider.missed + got[1].length + other.missed === 6000);
  for (const messages of got) {
    let next = 0;
    for (const message of messages) {
      next += message.missed;
      assert.equal(message.text(), `${next++}`);
    }
    assert.notEqual(next, 0);
  }
});

test("flush and close report published messages that are not confirmed", async (t) => {
  const { name, caller } = await pair(t, () => {});
  await caller.send(name, "first", { toAll: true });
  await caller.flush(PATIENT);
  await caller.send(name, "last", { toAll: true });
  await assert.rejects(caller.flush({ timeout: 0 }), { name: "NoAnswer" });
  await assert.rejects(caller.close({ timeout: 0 }), { name: "Undelivered" });
});

test("patterns and the id have handlers until they are withdrawn", async (t) => {
  const agent = await open(t), caller = await open(t), name = newName();
  const early = caller.request(`${name}/x`, "", { ...PATIENT, waitForProvider: true });
  await agent.serve(`${name}/*`, (message) => message.capability, PATIENT);
  assert.equal((await early).text(), `${name}/x`);
  await agent.withdraw(`${name}/*`, PATIENT);
  await untilOffered(caller, `${name}/x`, 0);
  await agent.serve(agent.id, () => "handled");
  assert.equal((await caller.request(agent.id, "", PATIENT)).text(), "handled");
  await agent.withdraw(agent.id);
  await caller.send(agent.id, "received", { ...PATIENT, acknowledge: true });
  assert.equal((await agent.receive()).text(), "received");
});

test("no more handlers run than the limit allows, and drain waits for them", async (t) => {
  const release = event();
  let running = 0, most = 0, done = 0;
  const { name, caller, provider } = await pair(t, async () => {
    most = Math.max(most, ++running);
    await release;
    --running;
    ++done;
  }, { handlersMax: 1 });
  for (let i = 0; i < 5; ++i) await caller.send(name, "", { ...PATIENT, acknowledge: true });
  assert.equal(await provider.drain({ timeout: 50 }), false);
  release.resolve();
  assert.equal(await provider.drain(PATIENT), true);
  assert.deepEqual([most, done], [1, 5]);
});

for (const ordered of [false, true]) {
  test(`a queue timeout rejects a waiting request, ordered: ${ordered}`, async (t) => {
    const release = event(), started = [], options = { ...PATIENT, conversation: "one" };
    const { name, caller } = await pair(t, async (message) => {
      started.push(message.text());
      await release;
    }, { queueTimeout: 20, ordered, handlersMax: ordered ? 5 : 1 });
    for (const text of "ab") await caller.send(name, text, { ...options, acknowledge: true });
    await assert.rejects(caller.request(name, "c", options),
      { name: "Failed", code: "overloaded", delivered: false });
    await caller.send(name, "d", { ...options, acknowledge: true });
    release.resolve();
    await until(() => started.includes("d"));
    assert.deepEqual(started, [..."abd"]);
    await assert.rejects(open(t, { queueTimeout: 0 }), RangeError);
  });
}

test("requests that keep expiring in the queue cause advice", async (t) => {
  const release = event(), warning = event();
  const { name, caller } = await pair(t, () => release,
    { handlersMax: 1, onWarning: warning.resolve });
  await caller.send(name, "", { ...PATIENT, acknowledge: true });
  await Promise.allSettled(
    Array.from({ length: 20 }, () => caller.request(name, "", { timeout: 300 })));
  assert.match(await warning, /queueTimeout/);
  release.resolve();
});

test("close fails begun requests, returns the others, and tells of unsent messages", async (t) => {
  const begun = event(), states = [];
  const { name, caller, provider } = await pair(t, (message) => {
    begun.resolve(message.signal);
    return new Promise(() => {});
  }, { onState: (state) => states.push(state) });
  const running = assert.rejects(caller.request(name, "", PATIENT),
    { name: "Failed", code: "closed", delivered: true });
  const ordered = { ...PATIENT, conversation: "order" };
  const waiting = assert.rejects(caller.request(provider.id, "", ordered), { delivered: false });
  await caller.send(provider.id, "", { ...ordered, acknowledge: true });
  const signal = await begun;
  await Promise.all([provider.close({ ...PATIENT, drain: false }), running, waiting]);
  assert.equal(signal.reason.name, "Closed");
  assert.deepEqual([states[0], states.at(-1)], ["registered", "closed"]);
  await caller.post("no/body", "lost", { ...PATIENT, waitForProvider: true });
  await assert.rejects(caller.close({ timeout: 10 }), (error) =>
    error instanceof posthaste.Undelivered && error.messages.length === 1 &&
    error.messages[0].to === "no/body" && `${Buffer.from(error.messages[0].data)}` === "lost");
});

test("a second agent with the same key takes the id", async (t) => {
  const key = randomBytes(32), first = await open(t, { key }), second = await open(t, { key });
  assert.equal(first.id, second.id);
  await assert.rejects(first.receive(), { name: "Closed", message: /is taken/ });
  const { id } = await open(t);
  await assert.rejects(open(t, { id }), posthaste.IdInUse);
});

test("a message that is published after serve() reaches the subscriber", async (t) => {
  const name = `${newName()}/topic`, publisher = await open(t);
  for (const offer of [name, name, `${name}*`]) {
    const subscriber = await open(t), received = event();
    await subscriber.serve(offer, received.resolve, PATIENT);
    await publisher.send(name, "", { toAll: true });
    assert.equal((await received).capability, name);
  }
});

test("a refused offer and a missing provider are named", async (t) => {
  const agent = await open(t);
  await Promise.all(Array.from({ length: 64 }, () => agent.serve(newName(), echo, PATIENT)));
  await assert.rejects(agent.serve("one/more", echo, PATIENT), /\(for one\/more\)$/);
  await assert.rejects(agent.request("no/body", "", PATIENT), /\(for no\/body\)$/);
});

test("ordered handlers overlap only across conversations", async (t) => {
  const ended = [], other = event(), options = { ...PATIENT, conversation: "one" };
  const { name, caller } = await pair(t, async (message) => {
    if (message.text() === "0") await other;
    ended.push(message.text());
    if (message.text() === "other") other.resolve();
  }, { ordered: true, handlersMax: 3 });
  for (const text of "012") await caller.send(name, text, { ...options, acknowledge: true });
  await caller.request(name, "other", PATIENT);
  await caller.request(name, "3", options);
  assert.deepEqual(ended, ["other", ..."0123"]);
});

test("a handler runs in a copy of the context of open()", async (t) => {
  const user = new AsyncLocalStorage();
  t.after(() => user.disable());
  const { name, caller } = await user.run("opener", pair, t, () => {
    const seen = user.getStore();
    user.enterWith("another request");
    return seen;
  });
  const answers = await Promise.all(
    Array.from({ length: 200 }, () => caller.request(name, "", PATIENT)));
  assert.deepEqual(new Set(answers.map((answer) => answer.text())), new Set(["opener"]));
});

test("close() and process.exit() report what they drop", async (t) => {
  const begun = event();
  const { name, caller, provider } = await pair(t, (message) => {
    begun.resolve();
    return aborted(message.signal);
  });
  await caller.send(name, "", { ...PATIENT, acknowledge: true });
  await begun;
  await provider.close({ drain: false });
  assert.deepEqual(provider.warnings, ["cancelled the handlers of 1 accepted messages"]);
  const { stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", `
    const { Agent } = await import(process.env.PACKAGE + "/dist/node.js");
    await (await Agent.open(process.env.ROUTER)).post("no/body", "");
    process.exit();`], { encoding: "utf8" });
  assert.match(stderr, /exiting without close\(\): 1 pending calls/);
});

test("a refusal keeps the working offer and its handler", async (t) => {
  const { name, caller, provider } = await pair(t, () => "first");
  await provider.serve(name, () => "old", PATIENT);
  const texts = [name, `${name}@50*7`, ...Array.from({ length: 64 }, newName)];
  await Promise.all(texts.map((text) =>
    assert.rejects(provider.serve(text, () => "new", PATIENT), /at most 64/)));
  await assert.rejects(provider.serve(name, () => "new", { timeout: "soon" }));
  await provider.serve(newName(), echo, PATIENT);
  assert.equal((await caller.request(name, "", PATIENT)).text(), "old");
  assert.equal((await caller.providers(name, PATIENT))[0].weight, 100);
  await assert.rejects(provider.withdraw(texts.at(-1)), /is not offered/);
});

test("a subscriber counts suspended time as an outage", async (t) => {
  const notice = event(), { now } = Date;
  const agent = await open(t, { serve: { [newName()]: echo }, onMissed: notice.resolve });
  t.mock.method(Date, "now", () => now() + 10_000);
  await notice;
  assert.equal(agent.outages, 1);
});
