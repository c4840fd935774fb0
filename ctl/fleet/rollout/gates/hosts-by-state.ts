import type { Subject } from "./step-or-roll-back.ts";

/** The living hosts whose lists change. */
export interface HostsByState {
  readonly applied: readonly string[];
  readonly waiting: readonly string[];
  readonly refused: readonly string[];
  readonly notReached: readonly string[];
  /** Too old for steps. */
  readonly atTheEnd: readonly string[];
}

export function hostsByState(hosts: readonly Subject[]): HostsByState {
  const byState = Map.groupBy(hosts, ({ outcome, kind }) => outcome ?? kind);
  const ips = (...names: Parameters<typeof byState.get>[0][]) =>
    names.flatMap((name) => byState.get(name) ?? []).map(({ ip }) => ip);
  return {
    applied: ips("applied"),
    waiting: ips("waiting"),
    refused: ips("refused"),
    notReached: ips("entries", "text"),
    atTheEnd: ips("at the end"),
  };
}
