import { PutRequest, RangeRequest } from "../../store/proto/gen/rpc.ts";
import type { Cluster } from "./cluster.ts";
import { LeanClient } from "./lean-client.ts";

const CONNECTIONS = 10;
const IN_FLIGHT = 100;

export interface Load {
  readonly method: string;
  /** Sent round-robin. */
  readonly requests: readonly Uint8Array[];
}

const KEYS = numberedKeys(10_000);
export const PUTS: Load = {
  method: "KV/Put",
  requests: KEYS.map((key) => putOf(key, Buffer.alloc(256, "v"))),
};
export const RANGES: Load = {
  method: "KV/Range",
  requests: KEYS.map((key) => rangeOf({ key: Buffer.from(key) })),
};

/** Keeps 100 requests in flight on each of 10 connections while `shouldContinue`. Returns the count. Throws if one fails. */
export async function leanLoad(
  port: number,
  { method, requests }: Load,
  shouldContinue: (sent: number) => boolean,
): Promise<number> {
  using clients = new DisposableStack();
  let sent = 0;
  const caller = (client: LeanClient) =>
    new Promise<void>((resolve, reject) => {
      const fail = () => reject(new Error(`${method} has failed after ${sent} requests`));
      const unary = { onEnd: (hadResponse: boolean) => (hadResponse ? next() : fail()) };
      function next(): void {
        if (shouldContinue(sent))
          client.send(client.open(method, unary), requests[sent++ % requests.length]!, true);
        else resolve();
      }
      next();
    });
  await Promise.all(
    Array.from({ length: CONNECTIONS }, async () => {
      const client = clients.use(await LeanClient.connect({ port }));
      await Promise.all(Array.from({ length: IN_FLIGHT }, () => caller(client)));
    }),
  );
  return sent;
}

/** Warms up for `ms / 2`, then measures for `ms`. Returns the requests per CPU second of the store. */
export async function measureLoad(cluster: Cluster, load: Load, ms: number): Promise<number> {
  const { port } = await cluster.leader();
  const runUntil = (endMs: number) => leanLoad(port, load, () => performance.now() < endMs);
  await runUntil(performance.now() + ms / 2);
  const startCpu = cluster.cpuSeconds;
  const count = await runUntil(performance.now() + ms);
  return count / (cluster.cpuSeconds - startCpu);
}

export function putOf(key: string, value: Buffer): Buffer {
  return PutRequest.encode(PutRequest.fromPartial({ key: Buffer.from(key), value })).finish();
}

export function rangeOf(request: Partial<RangeRequest>): Buffer {
  return RangeRequest.encode(RangeRequest.fromPartial(request)).finish();
}

/** Returns 8-byte keys, starting at "k0000000". */
export function numberedKeys(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `k${String(i).padStart(7, "0")}`);
}
