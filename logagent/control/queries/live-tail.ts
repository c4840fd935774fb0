import { createHash, randomBytes } from "node:crypto";
import type { ClientRequest } from "node:http";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { dial } from "../../../base/net/dial.ts";
import { httpRequest, serverOf } from "../../../base/net/http-request.ts";
import { clientContext } from "../../../base/net/tls-client.ts";
import { readTlsFiles, withGrpcDefaultCa } from "../../../base/net/tls-files.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import {
  TAIL_ENDPOINT,
  TAIL_HEARTBEAT_MS,
  TAIL_LIMITS,
  type TailItem,
  type TailRefusal,
  type TailRequest,
} from "../../../conf/fleet/tail-query.ts";
import type { Delivery } from "../../outputs/output.ts";
import type { Taps } from "../../runtime/taps.ts";
import type { QueryResponse } from "./responder.ts";

/** Concurrent live tails per agent. */
export const TAILS_MAX = 4;
/** Timeout for the console to accept the request. */
const CONNECT_MS = 8_000;
const SEND_EVERY_MS = 200;
const SECOND_MS = 1_000;
/** The loopback addresses are normalized to this name. */
const LOCALHOST = "localhost";
const LOOPBACK_HOSTS = ["127.0.0.1", "[::1]"];

export interface LiveTailDeps {
  readonly config: TailRules;
  readonly taps: Taps;
  readonly hasTask: (path: string) => boolean;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Tail {
  readonly path: string;
  readonly target: URL;
  readonly secret: string;
}

const NO_TASK: TailRefusal = { why: "task", reason: "The agent has no task with this path" };
const BUSY: TailRefusal = {
  why: "busy",
  reason: `The agent is already serving the maximum of ${TAILS_MAX} live tails`,
};

/** Responds with a refusal, or with the hash of a secret. In that case it streams lines while the query key exists. */
export function handleTailQuery(request: TailRequest, deps: LiveTailDeps): QueryResponse {
  const { path } = request;
  const target = tailTarget(request, deps.config);
  if (!(target instanceof URL)) return JSON.stringify(target);
  if (!deps.hasTask(path)) return JSON.stringify(NO_TASK);
  if (deps.taps.size >= TAILS_MAX) return JSON.stringify(BUSY);
  const secret = randomBytes(32).toString("base64url");
  return {
    text: JSON.stringify({ secretHash: createHash("sha256").update(secret).digest("hex") }),
    run: async (signal) => {
      // Log it, because lines leave the host by an unusual route.
      const fields = { path, console: target.origin };
      deps.log.info(fields, "live tail started");
      const refusal = await send({ path, target, secret }, deps, signal);
      deps.log.info({ ...fields, reason: refusal?.reason }, "live tail stopped");
      return refusal && JSON.stringify(refusal);
    },
  };
}

/** Resolves with the reason if the tail failed, or undefined if the viewer has left. */
async function send(tail: Tail, deps: LiveTailDeps, canceled: AbortSignal): Promise<TailRefusal | undefined> {
  const { clock } = deps;
  const sampler = new LineSampler();
  using _tap = deps.taps.add(tail.path, (delivery) => sampler.offer(delivery, clock.monotonicMs()));
  const broken = new AbortController();
  const signal = AbortSignal.any([canceled, broken.signal]);
  let request: ClientRequest | undefined;
  let isAccepted = false;
  try {
    request = await post(tail, deps.config, canceled);
    request.on("error", (error) => broken.abort(error));
    request.on("response", (response) => {
      // Redirects are not followed.
      isAccepted = response.statusCode === 200;
      if (!isAccepted) broken.abort(new Error(`it responded with HTTP status ${response.statusCode}`));
      response.on("close", () => broken.abort(new Error("it closed the connection"))).resume();
    });
    const beganAtMs = clock.monotonicMs();
    for (let sentAtMs = beganAtMs; deps.hasTask(tail.path);) {
      await sleepUnlessAborted(clock, SEND_EVERY_MS, { signal });
      signal.throwIfAborted();
      const nowMs = clock.monotonicMs();
      if (!isAccepted && nowMs - beganAtMs > CONNECT_MS)
        throw new Error(`no response within ${CONNECT_MS / 1000} s`);
      if (!isAccepted || request.writableNeedDrain) continue;
      const items = sampler.fetch();
      if (items.length === 0 && nowMs - sentAtMs < TAIL_HEARTBEAT_MS) continue;
      request.write(`${JSON.stringify(items)}\n`);
      sentAtMs = nowMs;
    }
    return NO_TASK;
  } catch (error) {
    // Once connected, the console notices the end of the connection itself.
    if (canceled.aborted || isAccepted) return undefined;
    return {
      why: "unreachable",
      reason: `The agent cannot reach the console at ${tail.target.origin}: ${errorMessage(error)}`,
    };
  } finally {
    request?.destroy();
  }
}

/** Verifies the console against the store's CA. The agent authenticates with the secret, not a client certificate. */
async function post(
  { target, secret }: Tail,
  { store }: TailRules,
  signal: AbortSignal,
): Promise<ClientRequest> {
  const headers = { authorization: `Bearer ${secret}`, "content-type": "application/x-ndjson" };
  const files =
    target.protocol === "http:"
      ? undefined
      : await readTlsFiles(
          withGrpcDefaultCa({ ca: store.tls.ca }),
          ({ path, cause }) => new Error(`cannot read store.tls.ca ${path}: ${errorMessage(cause)}`),
        );
  const tls = files && { secureContext: clientContext(files) };
  const socket = await dial(serverOf(target), { tls, timeoutMs: CONNECT_MS, signal });
  const request = httpRequest(socket, target, { method: "POST", headers });
  request.flushHeaders();
  return request;
}

export interface TailRules {
  readonly liveTail: AgentConfig["liveTail"];
  readonly store: Pick<AgentConfig["store"], "endpoints" | "tls">;
}

/** The URL to post the lines to, or the reason why the agent's config forbids it. */
export function tailTarget({ url, id }: TailRequest, { liveTail, store }: TailRules): URL | TailRefusal {
  if (!liveTail.enabled) return { why: "off", reason: "Live tail is disabled in the agent config" };
  const requested = URL.parse(url);
  if (requested === null || !["http:", "https:"].includes(requested.protocol))
    return { why: "address", reason: "The console's address is not an http or https URL" };
  const allowed = new Set([...store.endpoints, ...liveTail.hosts].flatMap((one) => hostOf(one) ?? []));
  if (!allowed.has(hostOf(requested.origin) ?? "")) {
    const reason = `The agent sends lines only to ${[...allowed].join(", ")}, but the console is at ${requested.hostname}`;
    return { why: "address", reason };
  }
  if (requested.protocol === "http:" && store.endpoints.some((one) => /^(?:https|unixs):/.test(one))) {
    const reason = `The agent connects to the store with TLS, so it does not send lines unencrypted to ${requested.origin}`;
    return { why: "plain", reason };
  }
  return new URL(`${requested.origin}${requested.pathname.replace(/\/$/, "")}/agents/${TAIL_ENDPOINT}/${id}`);
}

function hostOf(address: string): string | undefined {
  if (/^unixs?:/.test(address)) return LOCALHOST;
  const host = URL.parse(address.includes("://") ? address : `http://${address}`)?.hostname;
  return host !== undefined && LOOPBACK_HOSTS.includes(host) ? LOCALHOST : host;
}

/** Samples lines up to the live tail's rate limit, and counts the rest. A skipped delivery costs one addition. */
export class LineSampler {
  #items: TailItem[] = [];
  #skipped = 0;
  #isFetched = true;
  #secondEndsAtMs = Number.NEGATIVE_INFINITY;
  #linesLeft = 0;
  #bytesLeft = 0;

  /** Takes the last lines of a delivery that exceeds the limit. `nowMs` is monotonic. */
  offer({ spans, file, readAtMs }: Pick<Delivery, "spans" | "file" | "readAtMs">, nowMs: number): void {
    // The per-second budget refills only after a fetch, so a stalled reader cannot make the buffer grow.
    if (nowMs >= this.#secondEndsAtMs && this.#isFetched) {
      this.#isFetched = false;
      this.#secondEndsAtMs = nowMs + SECOND_MS;
      this.#linesLeft = TAIL_LIMITS.linesPerSecond;
      this.#bytesLeft = TAIL_LIMITS.bytesPerSecond;
    }
    const lines: TailItem[] = [];
    for (let line = spans.count - 1; line >= 0 && this.#linesLeft > 0 && this.#bytesLeft > 0; line--) {
      const value = spans.bytes.subarray(spans.starts[line], spans.ends[line]);
      const shown = shownBytes(value);
      const moreBytes = value.length - shown;
      const text = value.toString("utf8", 0, shown);
      lines.push({ atMs: readAtMs, source: file.path, text, ...(moreBytes > 0 && { moreBytes }) });
      this.#linesLeft -= 1;
      this.#bytesLeft -= shown + file.path.length;
    }
    this.#skipped += spans.count - lines.length;
    if (lines.length > 0) this.#items.push(...this.#takeSkipped(), ...lines.reverse());
  }

  /** Returns the items since the last call, in order. */
  fetch(): readonly TailItem[] {
    const items = [...this.#items, ...this.#takeSkipped()];
    this.#items = [];
    this.#isFetched = true;
    return items;
  }

  #takeSkipped(): TailItem[] {
    const skipped = this.#skipped;
    this.#skipped = 0;
    return skipped === 0 ? [] : [{ skipped }];
  }
}

/** Truncates a long line at a UTF-8 character boundary. */
function shownBytes(value: Buffer): number {
  const { lineBytes } = TAIL_LIMITS;
  if (value.length <= lineBytes) return value.length;
  let end = lineBytes;
  while (end > lineBytes - 3 && (value.readUInt8(end) & 0xc0) === 0x80) end -= 1;
  return end;
}
