import assert from "node:assert/strict";
import { Peer, type Watching } from "./proxy-fixture.ts";

/** A simulated agent, with its own connection, watch and lease. Each renewal opens a new stream. */
export interface SimulatedAgent {
  readonly peer: Peer;
  readonly key: string;
  readonly lease: bigint;
  readonly own: Watching;
  /** A watch on the key that all agents share. */
  readonly group: Watching;
}

export const GROUP_KEY = "/fleet/group";
const AT_ONCE = 100;

export async function startFleet(endpoint: string, size: number): Promise<SimulatedAgent[]> {
  const fleet: SimulatedAgent[] = [];
  await forAll(
    Array.from({ length: size }, (_, index) => `/fleet/${index}`),
    async (key) => {
      const peer = new Peer(endpoint, { hasleader: "true" });
      const [lease, own, group] = await Promise.all([
        peer.grant(3_600),
        peer.watch(key),
        peer.watch(GROUP_KEY),
      ]);
      fleet.push({ peer, key, lease, own, group });
    },
  );
  return fleet;
}

export async function renew({ peer, lease }: SimulatedAgent): Promise<void> {
  const { ID, TTL } = await peer.call("LeaseKeepAlive", { ID: lease });
  assert.deepEqual({ ID, TTL }, { ID: lease, TTL: 3_600 });
}

export async function forAll<Item>(
  items: readonly Item[],
  act: (item: Item) => Promise<unknown>,
  atOnce = AT_ONCE,
): Promise<void> {
  const rest = items.values();
  const work = async () => {
    for (const item of rest) await act(item);
  };
  await Promise.all(Array.from({ length: atOnce }, work));
}
