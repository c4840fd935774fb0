import { type JournaledLoss, weightOf } from "../../state/losses/loss-codec.ts";
import type { BufferAccount } from "./syslog-accounts.ts";

/** The account of a syslog port that has a buffer or losses. */
export interface PortAccount extends BufferAccount {
  /** Sums of `losses`. */
  readonly lost: number;
  readonly lossesUnknown: number;
  /** Newest first. The oldest may have been rotated out. */
  readonly losses: readonly JournaledLoss[];
}

export function portAccounts(
  buffers: readonly BufferAccount[],
  losses: ReadonlyMap<number, JournaledLoss>,
): readonly PortAccount[] {
  const held = new Map(buffers.map((buffer) => [buffer.entry, buffer.held]));
  const ofPorts = [...losses.values()].filter(({ reason }) => String(reason).startsWith("syslog:"));
  const byEntry = Map.groupBy(ofPorts.reverse(), ({ entry }) => entry);
  return [...new Set([...held.keys(), ...byEntry.keys()])].sort().map((entry) => {
    const own = byEntry.get(entry) ?? [];
    const weights = own.map(weightOf);
    return {
      entry,
      held: held.get(entry) ?? 0,
      lost: weights.reduce((sum, { bytes }) => sum + bytes, 0),
      lossesUnknown: weights.reduce((sum, { unknown }) => sum + unknown, 0),
      losses: own,
    };
  });
}
