import { createReadStream } from "node:fs";
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { z } from "zod";
import type { Clock } from "../../base/async/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import { dial } from "../../base/net/dial.ts";
import { httpRequest, openTunnel, serverOf } from "../../base/net/http-request.ts";
import { clientContext, startTls, type TlsClientOptions } from "../../base/net/tls-client.ts";
import { readTlsFiles } from "../../base/net/tls-files.ts";
import { tryParseJson } from "../../base/text/json.ts";
import { DeliveryError } from "../delivery-error.ts";
import { rootCause, tlsFileError } from "../errors.ts";
import type { KafkaOptions } from "../options.ts";
import { saslPassword } from "./secrets.ts";

const FETCH_TIMEOUT_MS = 10_000;
/** Applies to a token file and to a token endpoint's response. */
const TOKEN_BYTES_MAX = 256 * 1024;
/** Used if the endpoint omits `expires_in`. */
const LIFETIME_SECONDS_DEFAULT = 60;
/** RFC 6750 §2.1. */
const TOKEN = /^[\w.~+/-]+=*$/;

const grantSchema = z.object({
  access_token: z.string().regex(TOKEN),
  expires_in: z.coerce.number().positive().catch(LIFETIME_SECONDS_DEFAULT),
});
const refusalSchema = z.object({ error: z.string().max(100) });

interface Options {
  readonly signal: AbortSignal;
}

/** Gets bearer tokens from a file, a token endpoint or the MSK signer. Tokens never appear in error messages. */
export class OauthTokens {
  readonly #options: KafkaOptions;
  readonly #clock: Clock;
  #last: { readonly token: string; readonly atMs: number; readonly lifetimeMs: number } | undefined;
  #fetching: Promise<string> | undefined;

  constructor(options: KafkaOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
  }

  /** Refreshes at half the lifetime, but uses a token until it expires if the endpoint fails. Rejects with DeliveryError. */
  async get(options: Options): Promise<string> {
    const { mechanism, tokenFile, tokenProxy, tokenUrl = "" } = this.#options.sasl;
    if (mechanism === "aws-msk-iam") return await this.#sign(options);
    if (tokenFile !== undefined) return await readTokenFile(tokenFile);
    const fresh = this.#lastWithin(0.5);
    if (fresh !== undefined) return fresh;
    const url = new URL(tokenUrl);
    const proxy = tokenProxy === undefined ? undefined : new URL(tokenProxy);
    this.#fetching ??= this.#fetch(url, proxy, options).finally(() => {
      this.#fetching = undefined;
    });
    try {
      return await this.#fetching;
    } catch (error) {
      const valid = this.#lastWithin(1);
      if (valid !== undefined) return valid;
      const route = proxy === undefined ? "" : ` through the proxy ${proxy.host}`;
      throw tokenError(`sink.sasl.tokenUrl at ${url.host}${route}`, error);
    }
  }

  /** Discards the cached token after a broker has rejected it. */
  invalidate(): void {
    this.#last = undefined;
  }

  async #sign(options: Options): Promise<string> {
    const { mskToken } = await import("./msk-iam.ts");
    try {
      return await mskToken(this.#options, options);
    } catch (error) {
      throw tokenError("AWS IAM", error);
    }
  }

  #lastWithin(shareOfLifetime: number): string | undefined {
    const { token, atMs = 0, lifetimeMs = 0 } = this.#last ?? {};
    return this.#clock.monotonicMs() - atMs < lifetimeMs * shareOfLifetime ? token : undefined;
  }

  async #fetch(url: URL, proxy: URL | undefined, { signal }: Options): Promise<string> {
    const atMs = this.#clock.monotonicMs();
    const secret = saslPassword(this.#options.sasl);
    const server = proxy ?? url;
    const tls = server.protocol === "https:" ? await systemTls() : undefined;
    let socket = await dial(serverOf(server), { tls, timeoutMs: FETCH_TIMEOUT_MS, signal });
    const timeout = AbortSignal.timeout(FETCH_TIMEOUT_MS);
    const limited = { signal: AbortSignal.any([signal, timeout]) };
    try {
      if (proxy !== undefined) {
        await openTunnel(socket, { proxy, url, ...limited });
        socket = await startTls(socket, { ...(await systemTls()), host: serverOf(url).host }, limited);
      }
      const response = await requestToken(
        url,
        { ...this.#options.sasl, password: secret },
        { socket, ...limited },
      );
      const body = tryParseJson(await textOf(response));
      const grant = grantSchema.safeParse(body).data;
      if (grant === undefined)
        throw new Error(
          `HTTP ${response.statusCode}, ${refusalSchema.safeParse(body).data?.error ?? "no access_token"}`,
        );
      this.#last = { token: grant.access_token, atMs, lifetimeMs: grant.expires_in * 1000 };
      return grant.access_token;
    } catch (error) {
      throw timeout.aborted ? new Error(`no response within ${FETCH_TIMEOUT_MS} ms`) : error;
    } finally {
      socket.destroy();
    }
  }
}

/** Rejects with DeliveryError. */
export async function readTokenFile(path: string): Promise<string> {
  try {
    const token = (await textOf(createReadStream(path))).trim();
    if (!TOKEN.test(token))
      throw new Error(
        token === "" ? "it is empty" : "expected only the token, on one line, in ASCII or UTF-8",
      );
    return token;
  } catch (error) {
    throw tokenError(`sink.sasl.tokenFile ${path}`, error);
  }
}

async function systemTls(): Promise<TlsClientOptions> {
  return { secureContext: clientContext(await readTlsFiles({}, tlsFileError)) };
}

/** The client credentials grant (RFC 6749 §4.4). Redirects are not followed, because they could leak the secret. */
async function requestToken(
  url: URL,
  sasl: KafkaOptions["sasl"],
  { socket, signal }: Options & { readonly socket: Socket },
): Promise<IncomingMessage> {
  const form = new URLSearchParams({
    grant_type: "client_credentials",
    ...(sasl.scope !== undefined && { scope: sasl.scope }),
    ...(sasl.audience !== undefined && { audience: sasl.audience }),
  });
  const options = {
    method: "POST",
    auth: `${encodeURIComponent(sasl.username)}:${encodeURIComponent(sasl.password)}`,
    headers: { "content-type": "application/x-www-form-urlencoded", accept: "application/json" },
    signal,
  };
  return await new Promise((resolve, reject) => {
    httpRequest(socket, url, options).on("response", resolve).on("error", reject).end(form.toString());
  });
}

async function textOf(stream: AsyncIterable<Buffer>): Promise<string> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of stream) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > TOKEN_BYTES_MAX) throw new Error(`it is larger than ${TOKEN_BYTES_MAX} bytes`);
  }
  return bytes.toString();
}

function tokenError(source: string, cause: unknown): DeliveryError {
  return new DeliveryError("ETOKEN", `Cannot get a token from ${source}: ${errorMessage(rootCause(cause))}`, {
    remedy: "wait",
    cause,
  });
}
