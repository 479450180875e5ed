// SPDX-License-Identifier: BSD-3-Clause
// Gives a2a_server.mjs at `url` a number of `tasks` at once, and prints their outcomes.
// With `cancel`, each task is cancelled while its stream is open.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { SendMessageRequest, TaskState } from "@a2a-js/sdk";
import { ClientFactory } from "@a2a-js/sdk/client";
import { finish, outcome, settings } from "./script.mjs";

const client = await new ClientFactory().createFromUrl(settings.url);

// The id of the task, and the name of each event: a state, or "artifact".
async function follow(text, onWorking = () => {}) {
  const request = SendMessageRequest.fromJSON(
    { message: { messageId: randomUUID(), role: "ROLE_USER", parts: [{ text }] } });
  const events = [];
  let id;
  for await (const { payload: { value } } of client.sendMessageStream(request)) {
    id ??= value.id;
    events.push(value.status ? TaskState[value.status.state].split("_").at(-1) : "artifact");
    if (events.at(-1) === "WORKING") await onWorking(id);
  }
  return { id, events };
}

async function complete() {
  const text = randomUUID();
  const { id, events } = await follow(text);
  assert.deepEqual(events, ["SUBMITTED", "WORKING", "artifact", "COMPLETED"]);
  const found = await client.getTask({ id });
  assert.equal(found.artifacts[0].parts[0].content.value, text);
}

// It ends only if events arrive while the response is still open.
async function cancel() {
  const { id, events } = await follow("wait", (working) => client.cancelTask({ id: working }));
  assert.deepEqual(events, ["SUBMITTED", "WORKING", "CANCELED"]);
  assert.equal((await client.getTask({ id })).status.state, TaskState.TASK_STATE_CANCELED);
}

const job = settings.cancel ? cancel : complete;
finish(await Promise.all(Array.from({ length: settings.tasks }, () => outcome(job))));
