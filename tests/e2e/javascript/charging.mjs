// SPDX-License-Identifier: BSD-3-Clause
// A provider with one slot that logs each request in a file: node charging.mjs NAME LEDGER
// The first request of all providers may stop this one ("pause") or kill it ("crash").
import { appendFileSync, readFileSync } from "node:fs";

import { PATIENT, posthaste, ROUTER } from "./agents.mjs";

const [name, ledger] = process.argv.slice(2);
const agent = await posthaste.Agent.open(ROUTER, { ...PATIENT, handlersMax: 1 });

function charge(message) {
  const [word, routerPid] = message.text().split(" ");
  if (!word) return "";
  appendFileSync(ledger, `${word}\n`);
  if (readFileSync(ledger, "utf8") !== `${word}\n`) return "charged";
  if (routerPid) process.kill(Number(routerPid), "SIGKILL");
  if (word === "hold") return new Promise(() => {});
  process.kill(process.pid, word === "pause" ? "SIGSTOP" : "SIGKILL");
  return "charged";
}

await agent.serve(agent.id, charge);
await agent.serve(name, charge, PATIENT);
process.send(agent.id);
