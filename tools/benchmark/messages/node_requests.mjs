// SPDX-License-Identifier: BSD-3-Clause
// Requests of Node.js programs, with the package for JavaScript or with nats.js. It has the words
// and the output of message-load, after the folders of the package and of nats.js:
//
//   PACKAGE NODE_MODULES (posthaste|nats) (ask|answer) host=ADDRESS port=PORT name=NAME bytes=BYTES
//       count=MESSAGES warm_ms=TIME send_ms=TIME
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createRequire } from "node:module";

const TIMEOUT_MS = 20_000;
const [folder, modules, library, role, ...words] = process.argv.slice(2);
const keys = Object.fromEntries(words.map((word) => word.split("=")));
const server = `${keys.host}:${keys.port}`;
const nowNs = () => Number(process.hrtime.bigint());

const libraries = {
  async posthaste() {
    const { Agent } = await import(`${folder}/dist/node.js`);
    return Agent.open(server,
      { serve: role === "answer" ? { [keys.name]: (message) => message.data } : {} });
  },
  async nats() {
    const { connect } = createRequire(`${modules}/`)("@nats-io/transport-node");
    const nats = await connect({ servers: server, reconnect: false });
    if (role === "answer") {
      nats.subscribe(keys.name,
        { queue: "providers", callback: (_, message) => message.respond(message.data) });
    }
    await nats.flush();
    return nats;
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
    await once(process.stdin, "data");
    return {};
  },
};

const client = await libraries[library]();
const before = process.resourceUsage(), beganNs = nowNs();
const figures = await roles[role](client), after = process.resourceUsage();
const used = (name) => after[name] - before[name];
console.log(JSON.stringify({
  ...figures, began_ns: beganNs, processor_us: used("userCPUTime") + used("systemCPUTime"),
  sleeps: used("voluntaryContextSwitches"),
}));
await client.close();
