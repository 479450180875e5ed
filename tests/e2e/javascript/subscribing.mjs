// SPDX-License-Identifier: BSD-3-Clause
// subscribe() and publish().
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";

import { event, FOREVER, newName, open, pair, PATIENT, range, until } from "./agents.mjs";

async function publishAll(publisher, topic, texts) {
  for (const text of texts) await publisher.publish(topic, `${text}`, PATIENT);
  await publisher.flush(PATIENT);
}

const into = (list) => (message) => list.push(message.text());

test("a subscriber gets no requests or sent messages, and is no provider", async (t) => {
  const heard = [], served = [], audit = await open(t), base = newName();
  const [running, stopped] = [`${base}/create`, `${base}/refund`], caller = await open(t);
  const service = await open(t, { serve: { [running]: (message) => {
    served.push(message.text());
    return "created";
  } } });
  for (const topic of [running, `${base}/*`]) await audit.subscribe(topic, into(heard), PATIENT);
  for (let i = 0; i < 40; ++i) {
    assert.equal((await caller.request(running, "call", PATIENT)).text(), "created");
    await caller.send(running, "call", PATIENT);
  }
  await assert.rejects(caller.request(stopped, "", PATIENT), { name: "NoProvider" });
  const listed = await caller.providers(running, { ...PATIENT, unavailable: true });
  assert.deepEqual(listed.map(({ agent }) => agent), [service.id]);
  assert.deepEqual([...(await caller.gather(running, "call", PATIENT)).keys()], [service.id]);
  await publishAll(caller, running, ["both"]);
  await publishAll(caller, stopped, ["pattern"]);
  await until(() => heard.length === 3 && served.length === 82);
  assert.deepEqual([heard, served.filter((text) => text !== "call")],
    [["both", "both", "pattern"], ["both"]]);
});

test("a subscription is iterated in order, and leaving the loop closes it", async (t) => {
  const topic = newName(), publisher = await open(t), subscriber = await open(t), got = [];
  const subscription = await subscriber.subscribe(topic, undefined, PATIENT);
  assert.equal(subscription.topic, topic);
  assert.equal(await subscription.receive({ timeout: 0 }), undefined);
  await assert.rejects(subscription.receive({ signal: AbortSignal.timeout(1) }), /TimeoutError/);
  const published = publishAll(publisher, topic, range(3000));
  for await (const message of subscription) if (got.push(Number(message.text())) === 3000) break;
  await published;
  assert.deepEqual([got, subscriber.missed], [range(3000), 0]);
  await assert.rejects(subscription.receive(), { name: "Closed" });
});

test("a loop ends at an orderly close, and fails if the id is taken", async (t) => {
  const key = crypto.getRandomValues(new Uint8Array(32));
  const agent = await open(t), taken = await open(t, { key });
  const subscriptions = await Promise.all(
    [agent, agent, taken].map((each) => each.subscribe(newName(), undefined, PATIENT)));
  const loops = subscriptions.map((subscription) => Array.fromAsync(subscription));
  const failed = assert.rejects(loops[2], { name: "Closed", message: /is taken/ });
  await subscriptions[0].close(PATIENT);
  assert.deepEqual(await loops[0], []);
  await agent.close(PATIENT);
  assert.deepEqual(await loops[1], []);
  await open(t, { key });
  await failed;
  await subscriptions[2].close();
});

test("subscriptions and an offer of one name end separately", async (t) => {
  const [served, first, second] = [[], [], []];
  const { name, caller, provider } = await pair(t, (message) => void served.push(message.text()));
  const one = await provider.subscribe(name, into(first), PATIENT);
  const two = await provider.subscribe(name, into(second), PATIENT);
  async function publish(text, witness) {
    await publishAll(caller, name, [text]);
    await until(() => witness.includes(text));
  }
  await publish("a", second);
  await one.close(PATIENT);
  await caller.request(name, "request", PATIENT);
  await provider.withdraw(name, PATIENT);
  await publish("b", second);
  await provider.serve(name, (message) => void served.push(message.text()), PATIENT);
  await two.close(PATIENT);
  await publish("c", served);
  assert.deepEqual([served, first, second], [["a", "request", "c"], ["a"], ["a", "b"]]);
});

test("an unread subscription applies backpressure, and reading relieves it", async (t) => {
  const topic = newName(), publisher = await open(t), subscriber = await open(t);
  const subscription = await subscriber.subscribe(topic, undefined, PATIENT);
  const data = Buffer.alloc(2 ** 20);
  let sent = 0;
  await assert.rejects(async () => {
    for (; sent < 400; ++sent) await publisher.publish(topic, data, { timeout: 2000 });
  }, /backpressure/);
  assert.ok(subscriber.unread <= 257, `${subscriber.unread} MiB`);
  for (let read = 0; read + subscriber.missed < sent; ++read) await subscription.receive(PATIENT);
});

test("publications that have arrived are handled or counted", async (t) => {
  const topic = newName(), release = event(), handled = [], publisher = await open(t);
  const slow = await open(t, { handlersMax: 1 }), idle = await open(t);
  const handling = await slow.subscribe(topic, async (message) => {
    await release;
    await nextTurn();
    handled.push(Number(message.text()));
  }, PATIENT);
  const reading = await idle.subscribe(topic, undefined, PATIENT);
  await publishAll(publisher, topic, range(20));
  await Promise.all([handling.close(PATIENT), reading.close(PATIENT)]);
  assert.equal((await reading.receive()).text(), "0");
  const closed = Promise.all([slow.close(FOREVER), idle.close(FOREVER)]);
  release.resolve();
  await closed;
  assert.deepEqual([handled, slow.unread, idle.unread, idle.warnings],
    [range(20), 0, 19, ["closed with 19 unhandled messages"]]);
});

test("a failing handler is logged, and keeps its subscription", async (t) => {
  const topic = newName(), publisher = await open(t), subscriber = await open(t);
  await subscriber.subscribe(topic, () => Promise.reject(new Error("oh")), PATIENT);
  await publishAll(publisher, topic, "ab");
  await until(() => subscriber.warnings.length === 2);
  assert.match(subscriber.warnings[1], /the handler of \S+ failed/);
});

test("wrong arguments and refusals leave no subscription", async (t) => {
  const agent = await open(t), publisher = await open(t), topic = newName(), got = [];
  for (const text of ["", "a b", "+a", "a@5", "a*5", 5, undefined]) {
    await assert.rejects(agent.subscribe(text), TypeError, `${text}`);
  }
  await assert.rejects(agent.subscribe(topic, {}), /must be a function/);
  await assert.rejects(agent.serve(`+${topic}`, () => {}), TypeError);
  await assert.rejects(agent.publish(agent.id, ""), TypeError);
  const stop = new AbortController();
  const aborted = agent.subscribe(topic, into(got), { signal: stop.signal });
  stop.abort();
  await assert.rejects(aborted, { name: "AbortError" });
  const all = await Promise.all(range(64).map(() => agent.subscribe(newName(), into([]), PATIENT)));
  await assert.rejects(agent.subscribe(topic, into(got), PATIENT), /at most 64/);
  await assert.rejects(Array.fromAsync(all[0]), /with a handler/);
  await all[0].close(PATIENT);
  const subscription = await agent.subscribe(topic, undefined, PATIENT);
  await publishAll(publisher, topic, ["one"]);
  assert.deepEqual([(await subscription.receive(PATIENT)).text(), got], ["one", []]);
});
