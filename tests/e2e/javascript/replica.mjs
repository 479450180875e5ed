// SPDX-License-Identifier: BSD-3-Clause
// A provider with one slot, which streams each request back in capitals: node replica.mjs NAME
import { PATIENT, posthaste, ROUTER } from "./agents.mjs";

const agent = await posthaste.Agent.open(ROUTER, { ...PATIENT, handlersMax: 1 });
process.once("SIGTERM", () => agent.drain({ handover: true }).finally(() => agent.close()));
await agent.serve(process.argv[2], function* (message) {
  yield* message.text().toUpperCase();
});
