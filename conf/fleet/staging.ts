/**
 * How many keys change at once. A rollout writes each new value beside the old one, where it does nothing. Then one small key, the
 * switch, says for which share of the hosts the new values count. What a host runs follows from the keys alone.
 */

import { hash } from "node:crypto";
import { z } from "zod";
import { jsonOf } from "../../base/text/json.ts";

/** The value of the switch. Readers ignore other fields. */
const switchSchema = z.object({
  /** Of the rollout. */
  id: z.string().min(1),
  /** Hosts whose place is below it run the staged values. Not whole, in a small fleet. */
  percent: z.number().min(0).max(100),
});

/** The value of a staged key. */
const stagedSchema = z.object({
  /** The id of its rollout. */
  rollout: z.string(),
  /** The digest of the value that it replaces; null: there was none. So a put in the middle of a rollout counts at once. */
  replaces: z.string().nullable(),
  /** Null: the key goes. */
  value: z.string().nullable(),
});

export type Switch = Readonly<z.output<typeof switchSchema>>;
export type Staged = Readonly<z.output<typeof stagedSchema>>;

/** Undefined: there is none, or it cannot be read. The plain keys count then. */
export function readSwitch(value: Uint8Array | undefined): Switch | undefined {
  return value && switchSchema.safeParse(jsonOf(value)).data;
}

/** Undefined: as for {@link readSwitch}. */
export function readStaged(value: Uint8Array | undefined): Staged | undefined {
  return stagedSchema.safeParse(jsonOf(value)).data;
}

/** Where a host stands in a rollout, in [0, 100). Each rollout has other hosts in front. */
export function placeOf(host: { readonly ip: string }, rollout: Pick<Switch, "id">): number {
  return (hash("sha256", `${rollout.id}\n${host.ip}`, "buffer").readUIntBE(0, 6) / 2 ** 48) * 100;
}

export function isReached(host: { readonly ip: string }, rollout: Switch): boolean {
  return placeOf(host, rollout) < rollout.percent;
}

/** 16 hex digits that tell values apart. */
export function digestOf(value: Uint8Array | string): string {
  return hash("sha256", value).slice(0, 16);
}
