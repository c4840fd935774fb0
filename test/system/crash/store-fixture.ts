import assert from "node:assert/strict";
import { join } from "node:path";
import { PutRequest, PutResponse, RangeRequest, RangeResponse } from "../../../store/proto/gen/rpc.ts";
import { RawClient } from "../../support/etcd/raw-client.ts";
import {
  freePort,
  PROGRAMS,
  type RunningProcess,
  type StartOptions,
  startProcess,
} from "../../support/process.ts";

export const READY = "ready to serve client requests";

/** The data folder of a single-member store, and the puts that it has acknowledged. */
export class StoreFixture {
  readonly dataFolder: string;
  readonly acknowledged = new Map<string, Buffer>();
  url = "";

  constructor(dataFolder: string) {
    this.dataFolder = dataFolder;
  }

  get db(): string {
    return join(this.dataFolder, "member/db");
  }

  /** Waits until the store is ready, or for `readyLine`. `sources` is the checkout of another release. */
  async start(options: StartOptions & { readonly sources?: string } = {}): Promise<RunningProcess> {
    this.url = `http://127.0.0.1:${await freePort()}`;
    const args = [
      join(options.sources ?? PROGRAMS, "store/bin.js"),
      `--data-dir=${this.dataFolder}`,
      `--listen-client-urls=${this.url}`,
      `--advertise-client-urls=${this.url}`,
      "--listen-peer-urls=http://127.0.0.1:0",
    ];
    return startProcess(process.execPath, args, { readyLine: READY, ...options });
  }

  /** Puts values of these sizes under new keys. */
  async put(sizes: Iterable<number>): Promise<void> {
    using client = new RawClient(this.url);
    for (const size of sizes) {
      const key = `k${this.acknowledged.size}`;
      const value = Buffer.alloc(size, `value of ${key};`);
      await client.call("KV/Put", [PutRequest, PutResponse], { key: Buffer.from(key), value }, 60_000);
      this.acknowledged.set(key, value);
    }
  }

  async hasAllAcknowledged(): Promise<void> {
    using client = new RawClient(this.url);
    const all = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };
    const { kvs } = await client.call("KV/Range", [RangeRequest, RangeResponse], all, 60_000);
    const found = new Map(kvs.map(({ key, value }) => [String(key), value]));
    for (const [key, value] of this.acknowledged) assert.ok(found.get(key)?.equals(value), `${key} is kept`);
  }
}
