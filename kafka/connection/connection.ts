import type { Socket } from "node:net";
import type { Clock } from "../../base/async/clock.ts";
import { CodedError } from "../../base/errors.ts";
import { sendQueueBytes } from "../../base/net/send-queue.ts";
import { DeliveryError } from "../delivery-error.ts";
import { CODES } from "../error-codes.ts";
import { protocolError } from "../errors.ts";
import {
  type Api,
  commonVersion,
  decodeResponse,
  encodeRequest,
  type VersionRange,
} from "../protocol/api.ts";
import { API_VERSIONS } from "../protocol/session.ts";
import { FrameReader } from "./frame-reader.ts";
import { Watchdog, type WatchedRequest } from "./watchdog.ts";

const ID_MAX = 0x7fff_ffff;

type Pending = PromiseWithResolvers<Buffer> & WatchedRequest;

interface Options {
  readonly clock: Clock;
  /** The connection is closed if a request makes no progress for this long. */
  readonly requestTimeoutMs: number;
  /** In UTF-8. */
  readonly clientId: Buffer;
  readonly onThrottle: (throttleTimeMs: number) => void;
}

/** Pipelined requests on one socket, matched by correlation id. Times are monotonic. */
export class KafkaConnection {
  /** When to replace the connection, before its SASL session expires. */
  renewAtMs = Number.POSITIVE_INFINITY;
  readonly openedAtMs: number;
  readonly #socket: Socket;
  readonly #options: Options;
  readonly #frames = new FrameReader();
  readonly #pending = new Map<number, Pending>();
  readonly #ended = new AbortController();
  readonly #watchdog: Watchdog;
  #versions: ReadonlyMap<number, VersionRange> = new Map([[API_VERSIONS.key, API_VERSIONS.versions]]);
  #lastId = 0;
  /** A pending request that a later one has overtaken. Brokers respond in order, so its response is probably lost. */
  #overtakenId = 0;

  constructor(socket: Socket, options: Options) {
    this.#socket = socket;
    this.#options = options;
    this.openedAtMs = options.clock.monotonicMs();
    this.#watchdog = new Watchdog({
      ...options,
      signal: this.#ended.signal,
      oldest: () => this.#pending.values().next().value,
      sendQueueBytes: () => sendQueueBytes(socket),
      onTimeout: (error) => this.close(error),
    });
    const onEnd = () => this.close(new CodedError("ECONNRESET", "the connection was closed"));
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket
      .on("error", (error) => this.close(error))
      .on("end", onEnd)
      .on("close", onEnd);
  }

  get isOpen(): boolean {
    return !this.#ended.signal.aborted;
  }

  /** Sends ApiVersions. Must be the first request. */
  async negotiate(): Promise<void> {
    const { errorCode, byKey } = await this.request(API_VERSIONS, undefined);
    if (errorCode !== CODES.NONE) throw protocolError(errorCode, "the ApiVersions request failed");
    this.#versions = byKey;
  }

  /** The highest version that both sides support. Throws DeliveryError if there is none. */
  versionOf(api: Api<never, unknown>): number {
    const theirs = this.#versions.get(api.key);
    const version = commonVersion(api.versions, theirs);
    if (version === undefined) throw versionError(api, theirs);
    return version;
  }

  /** Writes immediately. The request's buffers must not change until this settles. Rejects if the connection closes. */
  async request<Request, Response>(
    api: Api<Request, Response>,
    request: Request,
    { timeoutMs }: Pick<WatchedRequest, "timeoutMs"> = {},
  ): Promise<Response> {
    this.#ended.signal.throwIfAborted();
    const version = this.versionOf(api);
    const id = (this.#lastId % ID_MAX) + 1;
    const parts = encodeRequest(api, request, { version, id, clientId: this.#options.clientId });
    const pending = {
      ...Promise.withResolvers<Buffer>(),
      sentAtMs: this.#options.clock.monotonicMs(),
      timeoutMs,
    };
    this.#lastId = id;
    this.#pending.set(id, pending);
    writeRequest(this.#socket, parts);
    this.#watchdog.start();
    const { response, throttleTimeMs } = decodeResponse(api, await pending.promise, version);
    if (throttleTimeMs > 0) {
      // A throttling broker responds, then mutes the connection (KIP-219).
      this.#watchdog.restart(throttleTimeMs);
      this.#options.onThrottle(throttleTimeMs);
    }
    return response;
  }

  /** Closes the connection once no request is pending. */
  async drain(): Promise<void> {
    while (this.#pending.size > 0)
      await Promise.allSettled(this.#pending.values().map(({ promise }) => promise));
    this.close(new CodedError("ECANCELED", "the connection was replaced"));
  }

  /** Rejects all pending requests with `reason`. Idempotent. */
  close(reason: unknown): void {
    this.#ended.abort(reason);
    this.#socket.destroy();
    for (const { reject } of this.#pending.values()) reject(reason);
    this.#pending.clear();
  }

  #receive(chunk: Buffer): void {
    if (!this.#pending.has(this.#overtakenId)) this.#watchdog.restart();
    try {
      for (const { id, body } of this.#frames.push(chunk)) {
        const pending = this.#pending.get(id);
        if (pending === undefined)
          throw new CodedError("EPROTO", `it sent a response with the unknown correlation ID ${id}`);
        const [oldestId = id] = this.#pending.keys();
        if (oldestId !== id) this.#overtakenId = oldestId;
        this.#pending.delete(id);
        pending.resolve(body);
      }
    } catch (error) {
      this.close(error);
    }
  }
}

/** Brokers don't report their release, so the message lists API versions. */
function versionError(
  { name, versions }: Api<never, unknown>,
  theirs: VersionRange | undefined,
): DeliveryError {
  const supported =
    theirs === undefined ? `no version of ${name}` : `${name} versions ${theirs.min} to ${theirs.max}`;
  const fix =
    theirs !== undefined && theirs.min > versions.max
      ? "upgrade the agent"
      : "upgrade the broker to Kafka 2.1 or later";
  return new DeliveryError(
    "UNSUPPORTED_VERSION",
    `it supports ${supported}, but the agent needs a version from ${versions.min} to ${versions.max}: ${fix}`,
    { remedy: "wait" },
  );
}

/** Writes all parts with one `writev`. They are not copied, so they must not change until the response arrives. */
function writeRequest(socket: Socket, parts: readonly Buffer[]): void {
  socket.cork();
  for (const part of parts) socket.write(part);
  socket.uncork();
}
