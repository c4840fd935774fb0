/** Host faults, store faults, and manual edits of the keys. */
import type { Operation } from "../../../../store/client/types.ts";
import { History } from "../store/history.ts";
import type { Host } from "./host.ts";
import { badList, GROUPS, goodList, memberList } from "./lists.ts";
import { groupKey, memberKey, ownKey } from "./oracle.ts";
import type { World } from "./world.ts";

/** Returns a description for the scenario log. */
export type WorldEvent = (world: World) => string;

/** Some are shorter than a lease, and some longer than a rollout. */
const OUTAGES_MS = [50, 3_000, 20_000, 45_000, 300_000];

export const MANUAL_EVENTS: Readonly<Record<string, WorldEvent>> = {
  put: (world) => write(world, [anySetting(world)]),
  transaction: (world) => write(world, [anySetting(world), anySetting(world), anySetting(world)]),
  "lists change places": (world) => {
    const [one = "", other = ""] = world.rng.some([...GROUPS, "all"], 1).map(groupKey);
    const valueAt = (key: string) => world.store.get(key)?.value.toString();
    return write(world, [
      [one, valueAt(other)],
      [other, valueAt(one)],
    ]);
  },
  "put nonsense": (world) => {
    const [key] = anySetting(world);
    const invalid = key.endsWith("/groups") ? ["[", "no/name"] : ["{", badList(world.rng, "refused")];
    return write(world, [[key, world.rng.pick(invalid)]]);
  },
};

export const HOST_EVENTS: Readonly<Record<string, WorldEvent>> = {
  restart: (world) =>
    injectOutage(world, (host) => {
      if (world.rng.chance(0.3)) host.shutDown();
      else host.kill();
      // Some come back as a newer version.
      host.isLegacy &&= world.rng.chance(0.7);
      return () => host.start();
    }),
  "cut off": (world) =>
    injectOutage(world, (host) => {
      host.cutOff(true);
      return () => host.cutOff(false);
    }),
};

export const STORE_EVENTS: Readonly<Record<string, WorldEvent>> = {
  "store away": (world) => {
    const ms = world.rng.pick(OUTAGES_MS.slice(0, -1));
    world.setStoreOffline(true);
    world.storeOutageEndMs = Math.max(world.storeOutageEndMs, world.now.atMs + ms);
    world.after(ms, () => world.setStoreOffline(false));
    return `for ${ms} ms`;
  },
  compact: (world) => {
    world.store.compact();
    return "";
  },
  "back up": (world) => {
    world.backup = world.store.backup();
    return "";
  },
};

export const STORE_LOSSES: Readonly<Record<string, WorldEvent>> = {
  restore: (world) => {
    world.loseStore(world.backup.backup());
    return "";
  },
  wipe: (world) => {
    world.loseStore(new History());
    return "";
  },
};

/** A key and its new value. Undefined deletes the key. */
export type Setting = readonly [key: string, value: string | undefined];

export function anySetting({ rng, hosts }: World): Setting {
  const { ip, isLegacy } = rng.pick(hosts);
  const [key, value] = rng.pick<Setting>([
    [groupKey(rng.pick(GROUPS)), goodList(rng, { mayTurnOff: true })],
    [groupKey(rng.pick([...GROUPS, "all"])), goodList(rng, { mayTurnOff: true })],
    [ownKey(ip), goodList(rng, { mayTurnOff: !isLegacy })],
    [memberKey(ip), memberList(rng)],
  ]);
  return [key, rng.chance(0.2) ? undefined : value];
}

function write({ store }: World, settings: readonly Setting[]): string {
  const distinct = [...new Map(settings)];
  const success = distinct.map(
    ([key, value]): Operation =>
      value === undefined ? { kind: "delete", key } : { kind: "put", key, value },
  );
  store.txn({ success });
  return distinct.map(([key, value]) => `${key} = ${value}`).join(", ");
}

/** Starts an outage on one host or on about 30% of them. `begin` returns the function that ends it. */
function injectOutage(world: World, begin: (host: Host) => () => void): string {
  const { rng, hosts } = world;
  const affected = rng.chance(0.7) ? [rng.pick(hosts)] : rng.some(hosts, 0.3);
  const ms = rng.pick(OUTAGES_MS);
  for (const host of affected) {
    host.outageEndMs = Math.max(host.outageEndMs, world.now.atMs + ms);
    world.after(ms, begin(host));
  }
  return `${affected.length > 5 ? `${affected.length} hosts` : affected.map(({ ip }) => ip).join()} for ${ms} ms`;
}
