// SPDX-License-Identifier: BSD-3-Clause
// Compiled without @types/node, as in a browser project.
import { Agent, NoProvider, type Message, type Undelivered } from "posthaste";

declare const process: { env: { ROUTER: string } };

export const openAsTenant = () => Agent.open([new URL("wss://gate"), "host"], { secretFile: "a" });
export const unsentData = (error: Undelivered) => new Blob(error.messages.map(({ data }) => data));
export async function firstPrice(agent: Agent, seen: string[]): Promise<Message | undefined> {
  await agent.subscribe("news", (message) => seen.push(message.text()));
  return (await agent.subscribe("prices/*")).receive({ timeout: 1000 });
}
// @ts-expect-error A number is not valid message data.
export const sendNumber = (agent: Agent) => agent.request("text/words", 5);
// @ts-expect-error The data must not have the type `any`.
export const dataAsText = (message: Message): string => message.data;

Agent.open(process.env.ROUTER).then(async (agent) => {
  let answered = 0;
  for (let count = 0; count < 200; ++count) {
    const { data } = await agent.request("text/words", `b ${count}`, { waitForProvider: true });
    const body = count % 2 ? new Blob([data]) : new Response(data);
    answered += Number(await body.text() === `b${count}`);
  }
  const error = await agent.request("no/body").catch((cause: unknown) => cause);
  console.log(`${answered} of 200 answered, ${error instanceof NoProvider && error.name}`);
  await agent.close();
});
