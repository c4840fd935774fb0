/**
 * Changes many keys atomically. A rollout stages each new value next to the old one, where it has no effect. One small
 * key, the switch, then sets the share of hosts that use the staged values. What a host runs depends only on the keys.
 */

import { hash } from "node:crypto";
import { z } from "zod";
import { tryParseJson } from "../../base/text/json.ts";

/** The value of the switch. Readers ignore other fields. */
const switchSchema = z.object({
  id: z.string().min(1),
  /** Hosts below this percentile run the staged values. It can be fractional in a small fleet. */
  percent: z.number().min(0).max(100),
});

/** The value of a staged key. */
const stagedSchema = z.object({
  /** The id of its rollout. */
  rollout: z.string(),
  /** The digest of the value that it replaces, or null. A put during the rollout thus takes effect immediately. */
  replaces: z.string().nullable(),
  /** Null deletes the key. */
  value: z.string().nullable(),
});

export type Switch = Readonly<z.output<typeof switchSchema>>;
export type Staged = Readonly<z.output<typeof stagedSchema>>;

/** Undefined if missing or invalid, in which case the plain keys apply. */
export function readSwitch(value: Uint8Array | undefined): Switch | undefined {
  return value && switchSchema.safeParse(tryParseJson(value)).data;
}

/** Undefined if missing or invalid. */
export function readStaged(value: Uint8Array | undefined): Staged | undefined {
  return stagedSchema.safeParse(tryParseJson(value)).data;
}

/** A host's position in a rollout, in [0, 100). Each rollout has a different order. */
export function rolloutPercentile(host: { readonly ip: string }, rollout: Pick<Switch, "id">): number {
  return (hash("sha256", `${rollout.id}\n${host.ip}`, "buffer").readUIntBE(0, 6) / 2 ** 48) * 100;
}

export function isReached(host: { readonly ip: string }, rollout: Switch): boolean {
  return rolloutPercentile(host, rollout) < rollout.percent;
}

/** The first 16 hex digits of the SHA-256. */
export function digestOf(value: Uint8Array | string): string {
  return hash("sha256", value).slice(0, 16);
}
