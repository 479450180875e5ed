// SPDX-License-Identifier: BSD-3-Clause
// Answers with one word after the other: node words.mjs ROUTER
import { Agent } from "posthaste";

const agent = await Agent.open(process.argv[2] ?? "127.0.0.1");
await agent.serve("text/words", function* (message) {
  yield* message.text().split(/\s+/);
});
console.log("serving text/words");
for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => agent.drain({ handover: true }).finally(() => agent.close()));
}
