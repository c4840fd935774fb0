import assert from "node:assert/strict";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import { readStoredWatermarks, type StoredWatermarks } from "../../../conf/fleet/watermark.ts";
import type { WatermarkWriter } from "../../../logagent/control/watermark/watermark-writer.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import type { KeyValue } from "../../../store/client/types.ts";

/** The store, as far as the watermarks use it. It is always up, and outlives the agents and their data directories. */
export class ModelStore {
  /** The values that agents have put, and that are not checked yet. */
  readonly published: StoredWatermarks[] = [];
  readonly #keys = new Map<string, KeyValue>();
  #revision = 0;
  #instances = 0;

  readonly txn: StoreClient["txn"] = async ({ success = [] }) => {
    for (const put of success) {
      assert.ok(put.kind === "put");
      const value = Buffer.from(put.value);
      this.#keys.set(`${put.key}`, { value, modRevision: ++this.#revision } as KeyValue);
      this.published.push(readStoredWatermarks(value) ?? assert.fail(`invalid watermarks: ${value}`));
    }
    return { succeeded: true } as never;
  };

  readonly leaseGrant: StoreClient["leaseGrant"] = async () => ({ id: 1n }) as never;

  /** An ID for an agent process. */
  newInstance(): string {
    return `run ${++this.#instances}`;
  }

  /** What the config watch does after it has read a host's keys. */
  showKeys(ip: string, writer: WatermarkWriter): void {
    writer.observe(hostKeys("/logagent", ip), this.#keys);
  }
}
