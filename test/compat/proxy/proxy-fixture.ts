import assert from "node:assert/strict";
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type IncomingHttpHeaders,
} from "node:http2";
import { pino } from "pino";
import { systemClock } from "../../../base/async/clock.ts";
import { loadProxyConfig } from "../../../conf/store/proxy-command-line.ts";
import type { WatchResponse } from "../../../store/proto/gen/rpc.ts";
import { Gateway } from "../../../store/proxy/gateway/gateway.ts";
import { GrpcProxy } from "../../../store/proxy/grpc/grpc-proxy.ts";
import { startEtcd } from "../../support/etcd/etcd.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { type Message, method } from "../../unit/store/auth/methods.ts";

export const LONG_TIMEOUT = { timeoutMs: 60_000, intervalMs: 100 };

export interface Store extends AsyncDisposable {
  readonly endpoint: string;
}

export const STORES: Readonly<Record<string, (args?: readonly string[]) => Promise<Store>>> = {
  logstore: (args = []) => startLogstore({ folder: temporaryFolder("store"), args }),
  etcd: (args = []) => startEtcd({ args }),
};

export interface RunningProxy extends Store {
  readonly address: string;
  readonly metrics: string | undefined;
  /** Its log lines. */
  readonly lines: readonly Message[];
  /** Reads the metric `logstore_proxy_NAME`. */
  count(name: string): Promise<number>;
}

/** Starts a proxy in this process, on a free port. It connects to its first endpoint first. */
export async function startProxy(
  kind: "gateway" | "grpc-proxy",
  flags: readonly string[],
): Promise<RunningProxy> {
  const command = loadProxyConfig(kind, ["start", "--listen-addr=127.0.0.1:0", ...flags], {});
  assert.ok(command.kind === "run");
  const { settings } = command;
  const lines: Message[] = [];
  const logger = pino({}, { write: (line) => void lines.push(JSON.parse(line)) });
  let draws = 0;
  const random = { next: () => (draws++ === 0 ? 0 : 0.5), uint64: () => 1n };
  const world = { logger, clock: systemClock, random };
  const proxy = await (settings.kind === "gateway"
    ? Gateway.open(settings, world)
    : GrpcProxy.open(settings, world));
  const { address, metrics } = (await proxy.listen()) as { address: string; metrics?: string };
  const endpoint = `http://${address}`;
  return {
    endpoint,
    address,
    metrics,
    lines,
    count: (name) => metric(`${endpoint}/proxy/metrics`, `logstore_proxy_${name}`),
    [Symbol.asyncDispose]: async () => {
      await proxy[Symbol.asyncDispose]();
      assert.deepEqual(
        lines.filter(({ level }) => Number(level) >= 50),
        [],
      );
    },
  };
}

/** Sums the samples of the metric `name` whose line contains `part`. */
export async function metric(url: string, name: string, part = ""): Promise<number> {
  const lines = (await (await fetch(url)).text()).split("\n");
  const start = new RegExp(`^${name}[ {]`);
  const found = lines.filter((line) => start.test(line) && line.includes(part));
  return found.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}

export const bytes = (text: string): Buffer => Buffer.from(text);

/** A client connection without retries, light enough to open thousands. */
export class Peer implements Disposable {
  readonly #session: ClientHttp2Session;
  readonly #headers: Readonly<Record<string, string>>;

  constructor(endpoint: string, headers: Readonly<Record<string, string>> = {}) {
    this.#session = connect(endpoint).on("error", () => undefined);
    this.#headers = headers;
  }

  open<Response = Message>(name: string, codec: Codec = method(name)): Stream<Response> {
    const head = {
      ":method": "POST",
      ":path": codec.path,
      "content-type": "application/grpc",
      te: "trailers",
    };
    return new Stream(this.#session.request({ ...head, ...this.#headers }), codec);
  }

  /** Rejects with the gRPC status as the message, such as "14 etcdserver: no leader". */
  async call<Response = Message>(name: string, request: object = {}, codec?: Codec): Promise<Response> {
    const stream = this.open<Response>(name, codec);
    stream.send(request);
    stream.raw.end();
    const status = await stream.ended;
    if (status !== "0 ") throw new Error(status);
    return stream.responses[0] as Response;
  }

  /** Resolves with the revision. */
  async put(key: string, value = "", more: object = {}): Promise<number> {
    const request = { key: bytes(key), value: bytes(value), ...more };
    return (await this.call<{ header: { revision: number } }>("Put", request)).header.revision;
  }

  async grant(seconds: number): Promise<bigint> {
    return (await this.call<{ ID: bigint }>("LeaseGrant", { TTL: seconds })).ID;
  }

  /** Opens a stream with one watcher, and waits for the create response. */
  async watch(key: string, more: object = {}): Promise<Watching> {
    const stream = this.open<WatchResponse>("Watch");
    await createOn(stream, key, more);
    return stream;
  }

  [Symbol.dispose](): void {
    this.#session.destroy();
  }
}

export interface Codec {
  readonly path: string;
  encode(request: object): Buffer;
  decode(bytes: Uint8Array): unknown;
}

export class Stream<Response> {
  readonly raw: ClientHttp2Stream;
  readonly responses: Response[] = [];
  /** Resolves with the status code and message. */
  readonly ended: Promise<string>;
  status: string | undefined;
  readonly #codec: Codec;
  #unread: Buffer = Buffer.alloc(0);
  #onChange: (() => void) | undefined;

  constructor(raw: ClientHttp2Stream, codec: Codec) {
    this.raw = raw;
    this.#codec = codec;
    let status = "broken";
    const see = (head: IncomingHttpHeaders) => {
      if ("grpc-status" in head)
        status = `${head["grpc-status"]} ${decodeURIComponent(`${head["grpc-message"] ?? ""}`)}`;
    };
    raw
      .on("response", see)
      .on("trailers", see)
      .on("error", () => undefined);
    raw.on("data", (chunk: Buffer) => this.#take(chunk));
    this.ended = new Promise((resolve) => {
      const end = () => {
        this.status = status;
        resolve(status);
        this.#onChange?.();
      };
      raw.once("end", end).once("close", end);
    });
  }

  send(request: object): void {
    const message = this.#codec.encode(request);
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(message.length, 1);
    this.raw.write(Buffer.concat([prefix, message]));
  }

  /** Sends a request and resolves with the first new matching response. Rejects if the stream ends first. */
  request(request: object, fits: (response: Response) => boolean = () => true): Promise<Response> {
    const { length } = this.responses;
    this.send(request);
    return this.until(() => this.responses.slice(length).find(fits));
  }

  /** Calls `find` after each response until it returns a value. Rejects with the status if the stream ends first. */
  async until<Found>(find: () => Found | undefined): Promise<Found> {
    for (;;) {
      const found = find();
      if (found !== undefined) return found;
      if (this.status !== undefined) throw new Error(this.status);
      await new Promise<void>((resolve) => {
        this.#onChange = resolve;
      });
    }
  }

  #take(chunk: Buffer): void {
    this.#unread = Buffer.concat([this.#unread, chunk]);
    while (this.#unread.length >= 5 && this.#unread.length >= 5 + this.#unread.readUInt32BE(1)) {
      const end = 5 + this.#unread.readUInt32BE(1);
      this.responses.push(this.#codec.decode(this.#unread.subarray(5, end)) as Response);
      this.#unread = this.#unread.subarray(end);
    }
    this.#onChange?.();
  }
}

export type Watching = Stream<WatchResponse>;

export function createOn(stream: Watching, key: string, more: object = {}): Promise<WatchResponse> {
  const requestUnion = { $case: "createRequest", value: { key: bytes(key), ...more } };
  return stream.request({ requestUnion }, ({ created }) => created);
}

export function revisionsOf({ responses }: Watching): number[] {
  return responses.flatMap(({ events }) => events.map(({ kv }) => kv?.modRevision ?? 0));
}

/** Waits until a stream has received events for exactly these revisions. */
export async function receivesRevisions(stream: Watching, revisions: readonly number[]): Promise<void> {
  await stream.until(() => revisionsOf(stream).length >= revisions.length || undefined);
  assert.deepEqual(revisionsOf(stream), revisions);
}

export function becomes(read: () => unknown, expected: unknown): Promise<void> {
  return eventually(async () => assert.deepEqual(await read(), expected), LONG_TIMEOUT);
}
