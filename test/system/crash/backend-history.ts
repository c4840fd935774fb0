import { createHash } from "node:crypto";
import { type Backend, BUCKETS, type Bucket } from "../../../store/backend/backend.ts";
import { below, pick } from "../../simulation/fuzz/seeds.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";

/** Generates a store-like workload: appends of small and large values, compactions, and overwrites in small buckets. */
export class BackendHistory {
  readonly #random;
  readonly #keys: Buffer[] = [];
  #revision = 0;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  /** The writes of one commit. */
  write(backend: Pick<Backend, "put" | "delete">): void {
    const random = this.#random;
    for (let left = 1 + below(random, 40); left > 0; left -= 1) {
      this.#revision += 1;
      const key = Buffer.alloc(17, "_");
      key.writeBigUInt64BE(BigInt(this.#revision));
      this.#keys.push(key);
      backend.put("key", key, this.#value(random.next() < 0.04 ? 14_000 : 300));
    }
    for (let left = random.next() < 0.3 ? below(random, this.#keys.length) : 0; left > 0; left -= 1)
      for (const key of this.#keys.splice(below(random, this.#keys.length), 1)) backend.delete("key", key);
    for (let left = below(random, 6); left > 0; left -= 1) {
      const bucket = pick<Bucket>(random, ["lease", "members", "authUsers"]);
      const key = Buffer.from([below(random, 12)]);
      if (random.next() < 0.3) backend.delete(bucket, key);
      else backend.put(bucket, key, this.#value(random.next() < 0.1 ? 9_000 : 40));
    }
    backend.put("meta", "consistent_index", Buffer.from(String(this.#revision)));
  }

  #value(bytesMax: number): Buffer {
    return Buffer.alloc(below(this.#random, bytesMax), `value ${this.#revision} `);
  }
}

/** A hash of a backend's whole content, read both by range and by key. */
export function contentHash(backend: Pick<Backend, "range" | "get">): string {
  const hash = createHash("sha256");
  for (const bucket of BUCKETS) {
    for (const { key, value } of [...backend.range(bucket, Buffer.from([0]), undefined, 0)]) {
      hash.update(`${bucket} ${key.length} ${value.length}`).update(key).update(value);
      hash.update(backend.get(bucket, key) ?? "absent");
    }
  }
  return hash.digest("hex");
}
