// SPDX-License-Identifier: BSD-3-Clause
// Errors name their capability and provider, and nested calls inherit the trace context.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { inspect } from "node:util";

import { aborted, event, open, pair, posthaste, until } from "./agents.mjs";

const [FIRST, SECOND] = [..."12"].map((digit) => `00-${digit.repeat(32)}-${digit.repeat(16)}-01`);
const errorOf = (promise) => promise.then(() => assert.fail("no error"), (error) => error);
const ask = async ({ caller, name }, traceparent) =>
  (await caller.request(name, "", { traceparent })).text();
const traceEcho = (t) => pair(t, (message) => message.traceparent ?? "none");

function assertLocation(error, kind, { name, provider }) {
  assert.deepEqual([error.name, error.capability, error.provider], [kind, name, provider.id]);
  for (const text of [error.stack, inspect(error)]) {
    assert.ok(text.includes(`capability ${name}, provider ${provider.id}`), text);
  }
}

test("a failure names its location, and keeps its text through an outer handler", async (t) => {
  const inner = await pair(t, () => { throw new posthaste.Failed("index offline", "index"); });
  for (const each of [inner, await pair(t, () => ask(inner))]) {
    const { caller, name, provider } = each;
    for (const error of [await errorOf(ask(each)), await errorOf(caller.stream(name).next()),
      (await caller.gather(name)).get(provider.id)]) {
      assertLocation(error, "Failed", each);
      assert.deepEqual([error.message, error.code], ["index offline", "index"]);
    }
  }
});

test("a timeout names its location", async (t) => {
  const slow = await pair(t, (message) => aborted(message.signal).then(event));
  const { caller, name } = slow;
  for (const call of [(timeout) => caller.request(name, "", { timeout }),
    (timeout) => caller.stream(name, "", { timeout }).next(),
    (partTimeout) => caller.stream(name, "", { partTimeout }).next()]) {
    let error; // on a busy machine, the provider's ACK may come too late
    for (let ms = 100; !error?.provider && ms < 20_000; ms *= 2) error = await errorOf(call(ms));
    assertLocation(error, "NoAnswer", slow);
  }
});

test("an absent destination is named", async (t) => {
  const agent = await open(t), id = "10000000-0000-4000-8000-000000000001";
  for (const [to, ...location] of [["absent", "absent", undefined], [id, undefined, id]]) {
    for (const error of [await errorOf(agent.request(to)),
      await errorOf(agent.send(to, "", { acknowledge: true })),
      await errorOf((await agent.post(to, "")).arrived)]) {
      assert.deepEqual([error.capability, error.provider], location);
    }
  }
});

test("each kind of handler passes on its own trace", async (t) => {
  const inner = await traceEcho(t), traces = [FIRST, undefined, SECOND, undefined];
  for (const handler of [() => ask(inner), () => nextTurn().then(() => ask(inner)),
    async function* () {
      yield "";
      for await (const part of inner.caller.stream(inner.name)) yield part.data;
    }]) {
    for (const ordered of [false, true]) {
      const { caller, name } = await pair(t, handler, { ordered });
      const replies = await Promise.all(traces.map((traceparent) =>
        caller.request(name, "", { traceparent, conversation: "chat" })));
      assert.deepEqual(replies.map((reply) => reply.text()), [FIRST, "none", SECOND, "none"]);
    }
  }
});

test("each call of a subscriber inherits, unless it passes a trace", async (t) => {
  const seen = {};
  const { caller, name } =
    await pair(t, (message) => { seen[message.text()] = message.traceparent; });
  const outer = await pair(t, async () => {
    await caller.gather(name, "gather");
    await caller.send(name, "publish", { toAll: true });
    await caller.post(name, "post");
    await caller.send(name, "own", { traceparent: SECOND });
    await caller.send(name, "none", { traceparent: "" });
  });
  await outer.caller.send(outer.name, "", { toAll: true, traceparent: FIRST });
  await until(() => Object.keys(seen).length === 5);
  assert.deepEqual(seen,
    { gather: FIRST, publish: FIRST, post: FIRST, own: SECOND, none: undefined });
});

test("work that outlives a handler has no trace", async (t) => {
  const inner = await traceEcho(t);
  for (const result of ["", Promise.resolve("")]) {
    let background;
    const resume = event(), outer = await pair(t, () => {
      if (background) return resume.resolve() ?? background;
      background = resume.then(() => ask(inner));
      return result;
    });
    await ask(outer, FIRST);
    assert.equal(await ask(outer, SECOND), "none");
  }
});

test("an agent that a handler opens does not adopt its trace", async (t) => {
  const inner = await traceEcho(t), outer = await pair(t, async () => {
    let fromCallback;
    const opened = await pair(t, () => ask(inner), { onState: () => fromCallback ??= ask(inner) });
    return [await ask(opened, ""), await fromCallback, await ask(inner)].join();
  });
  assert.equal(await ask(outer, FIRST), `none,none,${FIRST}`);
});
