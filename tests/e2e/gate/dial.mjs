// SPDX-License-Identifier: BSD-3-Clause
// The Node.js client of test_dialling.py.
import { createInterface } from "node:readline";
import { inspect } from "node:util";

const { Agent } = await import(`${process.env.PACKAGE}/dist/node.js`);

for await (const line of createInterface({ input: process.stdin })) {
  const [address, variables, timeout, stays] = JSON.parse(line), shown = [];
  const show = (...values) => shown.push(inspect(values, { depth: 9, showHidden: true }));
  Object.assign(process.env, variables);
  const options = { timeout: timeout * 1000, onState: show, onWarning: show };
  const agent = await Agent.open(address, options).catch((error) => void show(error));
  show(agent);
  if (!stays) await agent?.close();
  console.log(JSON.stringify([agent !== undefined, shown.join()]));
}
