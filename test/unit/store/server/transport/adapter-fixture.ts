import assert from "node:assert/strict";
import { Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { pino } from "pino";
import type { Handler } from "../../../../../store/server/rpc/service.ts";
import { OwnAdapter } from "../../../../../store/server/transport/grpc/own-adapter.ts";
import type {
  GrpcAdapter,
  GrpcAdapterClass,
  GrpcAdapterOptions,
} from "../../../../../store/server/transport/grpc-adapter.ts";
import { GrpcJsAdapter } from "../../../../../store/server/transport/grpc-js/grpc-js-adapter.ts";

/** Every adapter test runs against both implementations. */
export const ADAPTERS = [OwnAdapter, GrpcJsAdapter].map((Adapter) => ({
  name: Adapter.name,
  withAdapter: withAdapterOf.bind(undefined, Adapter),
}));

export const REQUEST_BYTES_MAX = 4096;

export async function withAdapterOf(
  Adapter: GrpcAdapterClass,
  table: Readonly<Record<string, Handler>>,
  use: (fixture: {
    client: Client;
    adapter: GrpcAdapter;
    port: number;
    logs: string[];
    handled: string[];
  }) => Promise<void>,
  options: Partial<GrpcAdapterOptions> = {},
): Promise<void> {
  const logs: string[] = [];
  const handled: string[] = [];
  const adapter = new Adapter({
    table: new Map(Object.entries(table)),
    logger: pino({ level: "info" }, { write: (line: string) => void logs.push(line) }),
    httpHandler: async ({ method, url }) => ({
      status: 200,
      type: "text/plain",
      body: `asked with ${method} for ${url}\n`,
    }),
    requestBytesMax: REQUEST_BYTES_MAX,
    concurrentStreamsMax: 1000,
    keepaliveIntervalMs: 0,
    keepaliveTimeoutMs: 0,
    onHandled: (path, kind, code) => handled.push(`${path} ${kind} ${code}`),
    ...options,
  });
  const port = await adapter.listen("127.0.0.1:0");
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
    "grpc.max_receive_message_length": -1,
  });
  try {
    await use({ client, adapter, port, logs, handled });
  } finally {
    client.close();
    await adapter.stop();
  }
}

export const MIB = 1024 * 1024;

export const identity = (bytes: Buffer) => bytes;

/** A non-repeating pattern of the given length. */
export function patterned(bytes: number): Buffer {
  const words = new Uint32Array(Math.ceil(bytes / 4)).map((_, index) => Math.imul(index, 2654435761));
  return Buffer.from(words.buffer, 0, bytes);
}

export function unary(client: Client, path: string, request: Uint8Array, options = {}): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(
      path,
      identity,
      identity,
      Buffer.from(request),
      new Metadata(),
      options,
      (error, value) => (error === null && value !== undefined ? resolve(value) : reject(error)),
    );
  });
}

export async function failure(call: Promise<unknown>): Promise<{ code: number; details: string }> {
  try {
    await call;
  } catch (error) {
    const { code, details } = error as ServiceError;
    return { code, details };
  }
  return assert.fail("the call succeeded");
}
