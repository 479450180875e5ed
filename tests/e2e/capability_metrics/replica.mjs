// SPDX-License-Identifier: BSD-3-Clause
// The provider of replica.py, for Node.js: node replica.mjs ROUTER NAME FAILURES
import { PATIENT, posthaste } from "../javascript/agents.mjs";

const [router, name, failures] = process.argv.slice(2);
const agent = await posthaste.Agent.open(router, { ...PATIENT, name });
process.once("SIGTERM", () => agent.drain({ handover: true }).finally(() => agent.close()));
let served = 0;
await agent.serve("tool/search", () => {
  const fails = served++ % 5 < Number(failures);
  console.error(fails ? "> failed" : "> ok");
  if (fails) throw new posthaste.Failed("no index");
  return "found";
});
