import { once } from "node:events";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Abortable } from "../../base/async/abort.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { dial } from "../../base/net/dial.ts";
import { httpRequest, openTunnel, proxyHeaders, serverOf } from "../../base/net/http-request.ts";
import { clientContext, startTls, type TlsClientOptions } from "../../base/net/tls-client.ts";
import type { V2Discovery } from "../../conf/store/discovery.ts";
import { discoveryError, unreachable } from "./errors.ts";
import { readServiceTls } from "./service-tls.ts";

const RESPONSE_BYTES_MAX = 1024 * 1024;
const REDIRECTS_MAX = 10;
const REDIRECT_STATUSES: readonly number[] = [301, 302, 307, 308];

export interface RequestOptions extends Abortable {
  /** Form fields for a PUT. Without them, the request is a GET. */
  readonly put?: Readonly<Record<string, string>>;
  /** A long poll, which has no response timeout. */
  readonly isWait?: boolean;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** HTTP client for v2 discovery. Node's `fetch` supports neither a proxy nor custom CAs. */
export class HttpClient {
  readonly #proxy: URL | undefined;
  readonly #tls: TlsClientOptions;
  readonly #timeoutMs: number;
  readonly #closing = new AbortController();

  private constructor({ proxy, dialTimeoutMs, requestTimeoutMs }: V2Discovery, tls: TlsClientOptions) {
    this.#proxy = proxy === undefined ? undefined : new URL(proxy);
    this.#tls = tls;
    this.#timeoutMs = dialTimeoutMs + requestTimeoutMs;
  }

  /** Throws CodedError EDISCOVERY if the TLS files are unusable. */
  static async open(discovery: V2Discovery): Promise<HttpClient> {
    const secureContext = clientContext(await readServiceTls(discovery));
    return new HttpClient(discovery, { secureContext, rejectUnauthorized: !discovery.skipsVerify });
  }

  /** Follows redirects. Throws CodedError EUNREACHABLE or EDISCOVERY. */
  async request(first: URL, options: RequestOptions): Promise<HttpResponse> {
    let url = first;
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects += 1) {
      const reply = await this.#requestOnce(url, options);
      const { location } = reply.headers;
      if (!REDIRECT_STATUSES.includes(reply.status) || location === undefined) return reply;
      const next = URL.parse(location, url.href);
      if (next === null || !["https:", url.protocol].includes(next.protocol))
        throw discoveryError(
          `Cannot use ${url.origin}: it redirects to "${location}", expected ${url.protocol}//`,
        );
      url = next;
    }
    throw discoveryError(`Cannot use ${first.origin}: it redirects more than ${REDIRECTS_MAX} times`);
  }

  close(): void {
    this.#closing.abort();
  }

  async #requestOnce(url: URL, { put, isWait, signal: callerSignal }: RequestOptions): Promise<HttpResponse> {
    const proxy = this.#proxy;
    let signal = AbortSignal.any([callerSignal, this.#closing.signal]);
    let deadline: AbortSignal | undefined;
    let socket: Socket | undefined;
    try {
      const server = proxy ?? url;
      const tls = server.protocol === "https:" ? this.#tls : undefined;
      socket = await dial(serverOf(server), { tls, timeoutMs: this.#timeoutMs, signal });
      deadline = isWait ? undefined : AbortSignal.timeout(Math.ceil(this.#timeoutMs));
      if (deadline !== undefined) signal = AbortSignal.any([signal, deadline]);
      if (proxy !== undefined && url.protocol === "https:") {
        await openTunnel(socket, { proxy, url, signal });
        socket = await startTls(socket, { ...this.#tls, host: serverOf(url).host }, { signal });
      }
      const isForwarded = proxy !== undefined && url.protocol === "http:";
      const request = httpRequest(socket, url, {
        method: put ? "PUT" : "GET",
        ...(isForwarded && { path: `${url.origin}${url.pathname}${url.search}` }),
        headers: {
          ...(put && { "content-type": "application/x-www-form-urlencoded" }),
          ...(isForwarded && proxyHeaders(proxy)),
        },
        signal,
      });
      // An error after the headers also fails the body read, which reports it.
      request.on("error", () => request.destroy());
      request.end(put && new URLSearchParams(put).toString());
      const [response] = (await once(request, "response", { signal })) as [IncomingMessage];
      return { status: response.statusCode ?? 0, headers: response.headers, body: await bodyOf(response) };
    } catch (error) {
      const isLate = deadline?.aborted === true || errorCode(error) === "ETIMEDOUT";
      const reason = isLate ? `no response within ${this.#timeoutMs} ms` : errorMessage(error);
      throw unreachable(`Request to ${url.origin} failed: ${reason}`, error);
    } finally {
      socket?.destroy();
    }
  }
}

async function bodyOf(response: IncomingMessage): Promise<string> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    bytes += piece.length;
    if (bytes > RESPONSE_BYTES_MAX)
      throw new Error(`the response is larger than ${RESPONSE_BYTES_MAX} bytes`);
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString();
}
