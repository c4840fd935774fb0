import { partitionHash, partitionOf } from "../../../../../logagent/outputs/batching/partitioner.ts";
import type { ShippedFile } from "../../../../../logagent/outputs/output.ts";

/** The partition that the `hash` partitioner chooses. */
export function partitionFor(file: ShippedFile, key: Uint8Array | undefined, partitions: number): number {
  return partitionOf({ hash: partitionHash(file, key) }, { partitions });
}
