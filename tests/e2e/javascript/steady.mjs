// SPDX-License-Identifier: BSD-3-Clause
// Asks without a pause until its input ends. For each line of input, it prints the longest wait in
// milliseconds after 100 further answers. A request that fails or is handled twice ends it.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";

import { pair, PATIENT, until } from "./agents.mjs";

const closing = [], test = { after: (close) => closing.push(close) };
let handled = 0, answers = 0, longest = 0, goesOn = true;
const { name, caller } = await pair(test, () => `${++handled}`);
const asking = (async () => {
  while (goesOn) {
    const start = performance.now();
    assert.equal((await caller.request(name, "", PATIENT)).text(), `${++answers}`);
    longest = Math.max(longest, performance.now() - start);
  }
})();
for await (const line of createInterface({ input: process.stdin })) {
  const wanted = answers + 100;
  await until(() => answers > wanted);
  console.log(line, longest);
  longest = 0;
}
goesOn = false;
await asking;
await Promise.all(closing.map((close) => close()));
