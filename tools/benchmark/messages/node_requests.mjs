// SPDX-License-Identifier: BSD-3-Clause
// Requests and streams of Node.js programs, with the package for JavaScript or with nats.js. It has
// the words and the output of message-load, after the folders of the package and of nats.js:
//
//   PACKAGE NODE_MODULES (posthaste|nats) (ask|answer|send|receive) host=ADDRESS port=PORT
//       name=NAME bytes=BYTES count=MESSAGES warm_ms=TIME send_ms=TIME patience_ms=TIME
//       [acknowledged=1]
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createRequire } from "node:module";

const TIMEOUT_MS = 20_000;
const NUMBER_BYTES = 4; // a message begins with its number
const NATS_BURST = 1024; // publish() has no backpressure, so a flush follows this many messages
const [folder, modules, library, role, ...words] = process.argv.slice(2);
const keys = Object.fromEntries(words.map((word) => word.split("=")));
const server = `${keys.host}:${keys.port}`;
const nowNs = () => Number(process.hrtime.bigint());
const template = Buffer.alloc(Number(keys.bytes), "abcdefghijklmnopqrstuvw");
const arrivals = { all: [], lastNs: 0, expected: 0, complete() {} };

function take({ data }) {
  arrivals.lastNs = nowNs();
  if (arrivals.all.push(data) === arrivals.expected) arrivals.complete();
}

async function inputLine() {
  const [line] = await once(process.stdin, "data");
  return String(line);
}

const libraries = {
  async posthaste() {
    const { Agent } = await import(`${folder}/dist/node.js`);
    const handler = { answer: (message) => message.data, receive: take }[role];
    const agent = await Agent.open(server, { serve: handler ? { [keys.name]: handler } : {} });
    return [agent, (keys.acknowledged ? agent.post : agent.send).bind(agent, keys.name)];
  },
  async nats() {
    const { connect } = createRequire(`${modules}/`)("@nats-io/transport-node");
    const nats = await connect({ servers: server, reconnect: false });
    const callback = {
      answer: (_, message) => message.respond(message.data),
      receive: (_, message) => take(message),
    }[role];
    if (callback) nats.subscribe(keys.name, { queue: "providers", callback });
    await nats.flush();
    let count = 0;
    return [nats, (data) => {
      nats.publish(keys.name, data);
      return ++count % NATS_BURST === 0 && nats.flush();
    }];
  },
};

const roles = {
  async ask(client) {
    const data = randomBytes(Number(keys.bytes)), times = [], count = Number(keys.count);
    const warmNs = nowNs() + keys.warm_ms * 1e6, untilNs = warmNs + keys.send_ms * 1e6;
    let sent = 0, damaged = 0, lastNs = 0;
    while (count ? sent < count : lastNs < untilNs) {
      data.writeUInt32LE(++sent);
      const startNs = nowNs();
      const answer = await client.request(keys.name, data, { timeout: TIMEOUT_MS });
      lastNs = nowNs();
      if (!data.equals(answer.data)) ++damaged;
      else if (lastNs >= warmNs) times.push(lastNs - startNs);
    }
    times.sort((a, b) => a - b);
    const at = (share) => times[Math.floor((times.length - 1) * share)] ?? 0;
    return {
      sent, damaged, received: sent - damaged, early: sent - damaged - times.length, repeated: 0,
      errors: 0, last_ns: lastNs, median_ns: at(0.5), p99_ns: at(0.99), longest_ns: at(1),
    };
  },
  async answer() {
    console.log(keys.name);
    await inputLine();
    return {};
  },
  async send(client, send) {
    const untilNs = nowNs() + keys.send_ms * 1e6, count = Number(keys.count);
    let sent = 0;
    while (count ? sent < count : nowNs() < untilNs) {
      const data = Buffer.from(template);
      data.writeUInt32LE(++sent);
      await send(data);
    }
    await client.flush();
    return { sent, errors: 0 };
  },
  async receive() {
    console.log(keys.name);
    arrivals.expected = Number(await inputLine());
    const { all, expected } = arrivals;
    for (let before = -1; before < all.length && all.length < expected;) {
      before = all.length;
      await new Promise((resolve) => {
        arrivals.complete = resolve;
        setTimeout(resolve, Number(keys.patience_ms)).unref();
      });
    }
    return { last_ns: arrivals.lastNs, early: 0, median_ns: 0, p99_ns: 0, longest_ns: 0 };
  },
};

function checkArrivals() {
  const rest = template.subarray(NUMBER_BYTES);
  const intact = arrivals.all.filter((data) => rest.equals(data.subarray(NUMBER_BYTES)));
  const received = new Set(intact.map((data) => Buffer.from(data).readUInt32LE())).size;
  return {
    received, repeated: intact.length - received, damaged: arrivals.all.length - intact.length,
  };
}

const [client, send] = await libraries[library]();
const before = process.resourceUsage(), beganNs = nowNs();
const figures = await roles[role](client, send), after = process.resourceUsage();
const used = (name) => after[name] - before[name];
console.log(JSON.stringify({
  ...checkArrivals(), ...figures,
  began_ns: beganNs, processor_us: used("userCPUTime") + used("systemCPUTime"),
  sleeps: used("voluntaryContextSwitches"),
}));
if (role === "send") await once(process.stdin.resume(), "end"); // until the receiver has its result
await client.close();
