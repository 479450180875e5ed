// SPDX-License-Identifier: BSD-3-Clause
// Sends 200 requests to the package's example provider, and one that must fail.
import { Agent } from "posthaste";

export async function sendRequests(address) {
  const agent = await Agent.open(address);
  let answered = 0;
  for (let number = 0; number < 200; ++number) {
    const answer = await agent.request("text/words", `a ${number}`, { waitForProvider: true });
    if (answer.text() === `a${number}`) ++answered;
  }
  const errorName = await agent.request("no/body").catch((error) => error.name);
  await agent.close();
  return `${answered} of 200 answered, ${errorName}`;
}
