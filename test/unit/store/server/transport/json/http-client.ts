import { once } from "node:events";
import { type ClientRequest, type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { type RequestOptions, request as secureRequest } from "node:https";

export interface HttpResult {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

export const base64 = (text: string): string => Buffer.from(text).toString("base64");

/** Starts a request on a new connection. The caller writes and ends the body. */
function open(url: string, options: RequestOptions = {}): ClientRequest {
  const begin = url.startsWith("https:") ? secureRequest : request;
  // A write may fail after the response has arrived.
  return begin(url, { method: "POST", agent: false, ...options }).on("error", () => undefined);
}

export async function send(
  url: string,
  body: string | Buffer,
  options?: RequestOptions,
): Promise<HttpResult> {
  const response: IncomingMessage = (await once(open(url, options).end(body), "response"))[0];
  const bytes = Buffer.concat(await response.toArray());
  return { status: response.statusCode, headers: response.headers, body: bytes.toString() };
}

/** A request with a streaming response. */
export class StreamingRequest implements Disposable {
  readonly request: ClientRequest;
  #text = "";

  constructor(url: string, options?: RequestOptions) {
    this.request = open(url, options);
    this.request.once("response", (response) =>
      response
        .on("error", () => undefined)
        .on("data", (piece) => {
          this.#text += piece;
        }),
    );
  }

  /** The complete lines received so far. */
  get lines(): string[] {
    return this.#text.split("\n").slice(0, -1);
  }

  [Symbol.dispose](): void {
    this.request.destroy();
  }
}
