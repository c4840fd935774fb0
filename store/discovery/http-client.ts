import { once } from "node:events";
import http, { type IncomingHttpHeaders, type IncomingMessage } from "node:http";
import https from "node:https";
import { errorMessage } from "../../base/errors.ts";
import type { Abortable } from "../../base/until-aborted.ts";
import type { V2Discovery } from "../../conf/discovery-settings.ts";
import { refusal, unreachable } from "./failures.ts";
import { readServiceTls } from "./service-tls.ts";

const ANSWER_BYTES_MAX = 1024 * 1024;
const REDIRECTS_MAX = 10;
const REDIRECT_STATUSES: readonly number[] = [301, 302, 307, 308];

export interface HttpAsking extends Abortable {
  /** The form of a PUT. Without one, the request is a GET. */
  readonly put?: Readonly<Record<string, string>>;
  /** Only the signal limits how long the answer takes. */
  readonly isWait?: boolean;
}

export interface HttpReply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** Requests to an old discovery service. Node's `fetch` can be given neither a proxy nor authorities. */
export class HttpClient {
  readonly #plain: http.Agent;
  readonly #secure: https.Agent;
  readonly #timeoutMs: number;

  private constructor(plain: http.Agent, secure: https.Agent, timeoutMs: number) {
    this.#plain = plain;
    this.#secure = secure;
    this.#timeoutMs = timeoutMs;
  }

  /** Throws CodedError EDISCOVERY for files that can't be used. */
  static async open(discovery: V2Discovery): Promise<HttpClient> {
    const { proxy, skipsVerify, dialTimeoutMs, requestTimeoutMs } = discovery;
    const way = proxy === undefined ? {} : { proxyEnv: { HTTP_PROXY: proxy, HTTPS_PROXY: proxy } };
    const tls = { ...(await readServiceTls(discovery)), rejectUnauthorized: !skipsVerify };
    return new HttpClient(
      new http.Agent(way),
      new https.Agent({ ...way, ...tls }),
      dialTimeoutMs + requestTimeoutMs,
    );
  }

  /** Follows redirects. Throws CodedError EUNREACHABLE or EDISCOVERY. */
  async ask(first: URL, asking: HttpAsking): Promise<HttpReply> {
    let url = first;
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects += 1) {
      const reply = await this.#askOnce(url, asking);
      const { location } = reply.headers;
      if (!REDIRECT_STATUSES.includes(reply.status) || location === undefined) return reply;
      const next = URL.parse(location, url.href);
      if (next === null || !["https:", url.protocol].includes(next.protocol))
        throw refusal(`Cannot use ${url.origin}: it redirects to "${location}", expected ${url.protocol}//`);
      url = next;
    }
    throw refusal(`Cannot use ${first.origin}: it redirects more than ${REDIRECTS_MAX} times`);
  }

  close(): void {
    this.#plain.destroy();
    this.#secure.destroy();
  }

  async #askOnce(url: URL, { put, isWait, signal }: HttpAsking): Promise<HttpReply> {
    const deadline = isWait ? undefined : AbortSignal.timeout(Math.ceil(this.#timeoutMs));
    const options = {
      ...(put && { method: "PUT", headers: { "content-type": "application/x-www-form-urlencoded" } }),
      signal: deadline === undefined ? signal : AbortSignal.any([signal, deadline]),
    };
    const request =
      url.protocol === "https:"
        ? https.request(url, { ...options, agent: this.#secure })
        : http.request(url, { ...options, agent: this.#plain });
    // An error after the head also ends the reading of the body, which reports it.
    request.on("error", () => request.destroy());
    try {
      request.end(put && new URLSearchParams(put).toString());
      const [response] = (await once(request, "response", { signal: options.signal })) as [IncomingMessage];
      return { status: response.statusCode ?? 0, headers: response.headers, body: await bodyOf(response) };
    } catch (error) {
      const reason = deadline?.aborted ? `no answer within ${this.#timeoutMs} ms` : errorMessage(error);
      throw unreachable(`Cannot ask ${url.origin}: ${reason}`, error);
    }
  }
}

async function bodyOf(response: IncomingMessage): Promise<string> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    bytes += piece.length;
    if (bytes > ANSWER_BYTES_MAX) throw new Error(`its answer has more than ${ANSWER_BYTES_MAX} bytes`);
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString();
}
