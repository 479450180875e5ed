// SPDX-License-Identifier: BSD-3-Clause
// A session of the official MCP client with server-everything. Each call checks its answer.
import assert from "node:assert/strict";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StdioClientTransport } from "@modelcontextprotocol/sdk/client/stdio.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";
import { CreateMessageRequestSchema } from "@modelcontextprotocol/sdk/types.js";

export class Session {
  #client = new Client({ name: "lab", version: "1" }, { capabilities: { sampling: {} } });
  #onProgress = () => {};

  // `way` is {url} or {command}.
  async open({ url, command }) {
    const transport = url
      ? new StreamableHTTPClientTransport(new URL(url))
      : new StdioClientTransport({ command: command[0], args: command.slice(1) });
    // The SDK's own callback misses the steps that arrive in one read with the result.
    transport.onmessage = ({ method, params }) => {
      if (method === "notifications/progress") this.#onProgress(params.progress);
    };
    await this.#client.connect(transport);
    return this;
  }

  close() {
    return this.#client.close();
  }

  async #call(name, values, options) {
    const result = await this.#client.callTool({ name, arguments: values }, undefined, options);
    assert(!result.isError, result.content[0].text);
    return result.content[0].text;
  }

  async listTools() {
    const { tools } = await this.#client.listTools();
    assert(tools.some(({ name }) => name === "echo"), "the list of tools lacks echo");
  }

  async echo(message) {
    assert(await this.#call("echo", { message }) === `Echo: ${message}`, "the echo differs");
  }

  // A call whose progress is streamed. Each step must arrive once, and in order.
  async streamedCall(seconds, steps, onStep = () => {}) {
    const seen = [];
    this.#onProgress = (step) => {
      seen.push(step);
      onStep();
    };
    await this.#call("trigger-long-running-operation", { duration: seconds, steps },
      { onprogress() {} });
    assert.deepEqual(seen, Array.from({ length: steps }, (_, index) => index + 1));
  }

  // A call in which the server asks the client. The client answers when `onAsked` has finished.
  async sampledCall(text, onAsked = () => {}) {
    this.#client.setRequestHandler(CreateMessageRequestSchema, async () => {
      await onAsked();
      return { model: "none", role: "assistant", content: { type: "text", text } };
    });
    const result = await this.#call("trigger-sampling-request", { prompt: "?" });
    assert(result.includes(text), "the result lacks the client's answer");
  }
}
