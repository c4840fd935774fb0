import { Rng } from "../fleet/rollouts/dice.ts";
import { POSITIONS_TOPIC } from "./invariants.ts";
import type { World } from "./world.ts";

const SEED_OFFSET = 1_000_000_007;
const SHARE = 0.2;
const BEGINS_WITHIN_MS = 3_000;
const TIMEOUT_MS = 8_000;

/**
 * In some sequences, another producer abandons a transaction in the positions topic. That holds back the last stable
 * offset until the transaction times out.
 */
export function addAbandonedTransaction(world: World, seed: number): void {
  const { cluster, timeline } = world;
  const rng = new Rng(seed + SEED_OFFSET);
  if (!rng.chance(SHARE)) return;
  timeline.after(rng.below(BEGINS_WITHIN_MS), () => {
    const [partition] = cluster.topics.get(POSITIONS_TOPIC)?.partitions ?? [];
    if (partition === undefined) return;
    const { producerId, epoch } = cluster.coordinator.init("stranger", TIMEOUT_MS, undefined);
    const records = [{ delta: 0, key: Buffer.from("stranger/file"), value: Buffer.from("1") }];
    cluster.coordinator.add("stranger", { producerId, epoch }, [partition]);
    partition.append({
      producerId,
      epoch,
      firstSequence: 0,
      lastDelta: 0,
      isTransactional: true,
      isControl: false,
      records,
    });
    world.note("a stranger leaves a transaction open");
  });
}
