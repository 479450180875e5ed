// SPDX-License-Identifier: BSD-3-Clause
// The adapter of the package for JavaScript; suite.py says what it does. Its first argument is the
// folder that ../javascript/build.py prints.
import { pathToFileURL } from "node:url";

const [folder, routers, port] = process.argv.slice(2);
const { Agent, Closed, Failed, PosthasteError, Refused, Undelivered } =
  await import(pathToFileURL(`${folder}/dist/node.js`));

const show = (...words) => console.log(words.join(" "));
const zeros = (count) => new Uint8Array(Number(count));
const conversationOf = (number) => BigInt(number) || undefined;
const posts = [], subscriptions = new Map();
let order; // the suite expects a program that does one thing at a time

async function work(request) {
  await order;
  if (request.cancelled) return undefined;
  const [word, ...rest] = request.text().trim().split(/\s+/);
  show("begun", word);
  if (!request.wantsReply) return undefined;
  if (word === "fail") throw new Failed("as ordered");
  if (word === "parts") {
    let count = 0;
    while (count < Number(rest[0]) && await request.replyPart(zeros(rest[1]))) ++count;
    show("parts", count);
    return "";
  }
  if (word === "keep") {
    const { signal } = request;
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
    show("given up");
  }
  request.replyHeaders = request.headers;
  return request.data;
}

async function flush() {
  while (posts.length !== 0) await posts.shift().arrived;
  await agent.flush();
  show("delivered");
}

const shownOrders = {
  note: (word) => show("note", word),
  async call(to, bytes, timeout, conversation, how) {
    const answer = await agent.request(to, zeros(bytes), {
      timeout: Number(timeout),
      conversation: conversationOf(conversation),
      strategy: how === "weighted" ? how : "sticky",
      headers: how === "headers" ? { key: "value" } : undefined,
      repeat: ["if-gone", "never", "if-silent"].includes(how) ? how : undefined,
    });
    show("answer", answer.text(), answer.headers.key ?? "");
  },
  async stream(to, limit) {
    let count = 0;
    for await (const part of agent.stream(to)) {
      show("part", part.text());
      if (++count === 1) await agent.receive();
      if (count === Number(limit)) break;
    }
    show(count !== 0 && count === Number(limit) ? "closed" : "complete");
  },
  async post(to, bytes, conversation) {
    posts.push(await agent.post(to, zeros(bytes), { conversation: conversationOf(conversation) }));
    show("posted");
  },
  flush,
  async burst(to, count) {
    for (let i = 0; i < Number(count); ++i) posts.push(await agent.post(to, zeros(10)));
    await flush();
  },
  once: (to) => agent.send(to, "once", { acknowledge: false }),
  plain: (to, bytes) => agent.send(to, zeros(bytes)).then(() => show("posted")),
  async subscribe(name) {
    const take = (message) => show("published", message.text());
    subscriptions.set(name, await agent.subscribe(name, take).catch(() => {}));
    show("changed");
  },
  unsubscribe: (name) => subscriptions.get(name).close().then(() => show("changed")),
  offer: (name) => agent.serve(name, work).catch(() => {}).then(() => show("changed")),
  withdraw: (name) => agent.withdraw(name).then(() => show("changed")),
  drain: () => agent.drain().then(() => show("drained")),
  "hand-over": () => agent.drain({ handover: true }).then(() => show("drained")),
};

async function obey(source, word, ...rest) {
  const tell = (text) => agent.send(source, text, { acknowledge: true });
  if (word === "request") {
    await tell(await agent.request(rest[0], zeros(rest[1]), { timeout: 5000 }).then(
      (answer) => `answer ${answer.data.length}`,
      (error) => error instanceof Refused ? `error ${error.number}` : Promise.reject(error)));
  } else if (word === "send") {
    for (let i = 0; i < Number(rest[0]); ++i) posts.push(await agent.post(source, zeros(rest[1])));
    while (posts.length !== 0) await posts.shift().arrived;
    await tell("sent");
  } else if (word === "end") {
    await agent.close();
  } else {
    try {
      await shownOrders[word]?.(...rest);
    } catch (error) {
      if (!(error instanceof PosthasteError)) throw error;
      const causes = error instanceof Undelivered ? error.messages.map((m) => m.error) : [error];
      if (error instanceof Failed) show("failed", error.message);
      else if (causes.every(({ delivered }) => delivered === false)) show("not delivered");
      else show("not known");
    }
  }
}

const agent = await Agent.open(routers, {
  port: Number(port),
  lease: 3000,
  handlersMax: process.env.ONE_SLOT ? 1 : undefined,
  onWarning() {},
  secretFile: process.env.SECRET_FILE,
  serve: { "conformance/echo": (message) => message.data },
});
try {
  for await (const message of agent) {
    await (order = obey(message.source, ...message.text().trim().split(/\s+/)));
  }
} catch (error) {
  if (!(error instanceof Closed)) throw error;
  show("ended");
  process.exitCode = 1;
}
