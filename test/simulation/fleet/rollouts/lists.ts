/** Generates the values that operators write. */
import type { Rng } from "../../shared/rng.ts";
import type { WrittenEntry } from "./oracle.ts";

export const GROUPS = ["web", "db", "eu", "canary"];
/** The set is small, so that entries often override each other and move between lists. */
const PATHS = ["a", "b", "c", "d", "e"].map((name) => `/var/log/${name}.log`);
const TOPICS = ["t1", "t2", "t3"];

/** A task misbehaves in the way that its topic names. There is one such topic for each rollout gate. */
const HARMS = ["failing", "losing", "lagging", "deadly"] as const;
type Harm = (typeof HARMS)[number];

export const FAULTS = [...HARMS, "refused"] as const;
export type Fault = (typeof FAULTS)[number];

export function harmOf(topic: string): Harm | undefined {
  return HARMS.find((harm) => harm === topic);
}

/** The released agent does not support `off`, so its lists need `mayTurnOff: false`. */
export function goodList(rng: Rng, { mayTurnOff }: { readonly mayTurnOff: boolean }): string {
  const entries = rng
    .some(PATHS, 0.4)
    .map((path) =>
      mayTurnOff && rng.chance(0.15) ? { path, off: true } : { path, topic: rng.pick(TOPICS) },
    );
  return JSON.stringify(entries);
}

/** A good list plus one bad entry that no other list overrides. */
export function badList(rng: Rng, fault: Fault): string {
  const entry: WrittenEntry =
    fault === "refused"
      ? { path: "/not/allowed.log", topic: "t1" }
      : { path: "/var/log/bad.log", topic: fault };
  return JSON.stringify([...JSON.parse(goodList(rng, { mayTurnOff: false })), entry]);
}

export function memberList(rng: Rng): string {
  const names = rng.some(GROUPS, 0.4);
  return rng.chance(0.5) ? JSON.stringify(names) : names.join();
}
