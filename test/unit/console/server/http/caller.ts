import { once } from "node:events";
import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import type { Frame } from "../../../../../console/protocol/api.ts";
import { eventually } from "../../../../support/process.ts";

export const LONG_TIMEOUT = { timeoutMs: 90_000 };
type Headers = Readonly<Record<string, string>>;

/** Calls the console's API as the page does, and keeps the cookie. Unlike `fetch`, it can set any header. */
export class Caller {
  cookie = "";
  readonly #url: string;
  readonly #ca: Buffer | undefined;

  constructor(url: string, ca?: Buffer) {
    this.#url = new URL(url).origin;
    this.#ca = ca;
  }

  async send(
    path: string,
    { body, headers }: { readonly body?: unknown; readonly headers?: Headers } = {},
  ): Promise<IncomingMessage> {
    const request = (this.#url.startsWith("https") ? https : http).request(`${this.#url}/${path}`, {
      method: body === undefined ? "GET" : "POST",
      headers: { "content-type": "application/json", cookie: this.cookie, ...headers },
      agent: false,
      ...(this.#ca && { ca: this.#ca }),
    });
    const [response] = await once(
      request.end(typeof body === "string" ? body : JSON.stringify(body)),
      "response",
    );
    this.cookie = response.headers["set-cookie"]?.[0]?.split(";")[0] ?? this.cookie;
    return response;
  }

  async post(path: string, body: unknown, headers: Headers = {}) {
    const response = await this.send(`api/${path}`, { body, headers });
    return {
      status: response.statusCode,
      cookie: response.headers["set-cookie"]?.[0],
      ...JSON.parse(await text(response)),
    };
  }

  /** The error that a stream request is rejected with, or the code "open" if it is accepted. */
  async refusal(headers: Headers = {}): Promise<{ readonly code: string; readonly message: string }> {
    const response = await this.send("api/stream/header", { headers });
    if (response.statusCode !== 200) return JSON.parse(await text(response));
    response.destroy();
    return { code: "open", message: "" };
  }

  async follow(view: string) {
    const response = await this.send(`api/stream/${view}`);
    const stream = {
      frames: [] as Frame[],
      hasEnded: false,
      shows: (pattern: RegExp) =>
        eventually(() => {
          if (!pattern.test(JSON.stringify(stream.frames)))
            throw new Error(`no ${pattern} in ${JSON.stringify(stream.frames)}`);
        }, LONG_TIMEOUT),
      [Symbol.dispose]: () => void response.destroy(),
    };
    response.on("close", () => Object.assign(stream, { hasEnded: true }));
    createInterface(response)
      .on("line", (line) => line.startsWith("data: ") && stream.frames.push(JSON.parse(line.slice(6))))
      .on("error", () => undefined);
    return stream;
  }
}
