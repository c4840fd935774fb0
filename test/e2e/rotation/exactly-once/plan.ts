import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { MODE_NAMES, MODES, type Mode, type ModeName } from "../modes.ts";

/** The fault schedule of a round. */
export interface Plan {
  readonly seed: number;
  readonly mode: ModeName;
  /** Pauses between rotations, repeated until the faults are over. */
  readonly rotateAfterMs: readonly number[];
  /** Injected sequentially. */
  readonly agentFaults: readonly AgentFault[];
  /** Injected sequentially, in parallel with the agent faults. */
  readonly cuts: readonly Cut[];
  /** The kill also affects the other rounds on that broker. */
  readonly killBrokerAfterMs: number | undefined;
  readonly transactionTimeoutMs: number;
}

export type AgentFault = {
  /** Measured from the agent's first acknowledged line, unless the fault is early. */
  readonly afterMs: number;
  /** Do not wait for shipping, so the fault may hit before the agent has read its positions. */
  readonly isEarly: boolean;
} & (
  | { readonly kind: "kill" | "lost folder" | "stale folder" }
  | {
      readonly kind: "zombie";
      readonly successorHas: "no folder" | "a copy";
      /** Which agent is killed after both have run concurrently. */
      readonly dies: "zombie" | "successor" | "nobody";
    }
);

export interface Cut {
  /** Connections are reset, stall and later resume, or drop the broker's responses. */
  readonly kind: "break" | "hang" | "mute";
  readonly afterMs: number;
  readonly forMs: number;
}

/** In these modes every byte stays in some file, so every line must arrive. */
const KEEPING_MODES = MODE_NAMES.filter((name) => {
  const mode: Mode = MODES[name];
  return mode.destroys !== "files" && mode.unseenMs === undefined;
});
/** Low, because each kill affects about a dozen rounds. */
const BROKER_KILL_SHARE = 0.04;
/** The short timeout expires during a long network cut. */
const TRANSACTION_TIMEOUTS_MS = [2_000, 60_000, 60_000];

export function planOf(seed: number): Plan {
  const random = seededRandom(seed);
  const between = (least: number, most: number) => Math.round(least + random.next() * (most - least));
  const pick = <T>(choices: readonly T[]) => choices[Math.floor(random.next() * choices.length)] as T;
  const moment = () => ({ afterMs: between(100, 1_200), isEarly: random.next() < 0.2 });
  const agentFaults: AgentFault[] = Array.from({ length: 2 }, () => ({
    kind: pick(["kill", "kill", "lost folder", "stale folder"] as const),
    ...moment(),
  }));
  const successorHas = pick(["no folder", "a copy"] as const);
  const dies = pick(["zombie", "zombie", "nobody", "nobody", "successor"] as const);
  const third: AgentFault =
    random.next() < 0.5 ? { kind: "zombie", successorHas, dies, ...moment() } : { kind: "kill", ...moment() };
  return {
    seed,
    mode: KEEPING_MODES[seed % KEEPING_MODES.length] as ModeName,
    // At least one second, because `dateext` names have that resolution.
    rotateAfterMs: Array.from({ length: 8 }, () => between(1_000, 4_000)),
    // A zombie is slow to take over from a killed successor, so that fault comes last.
    agentFaults: agentFaults.toSpliced(dies === "successor" ? 2 : between(0, 2), 0, third),
    cuts: Array.from({ length: between(0, 2) }, () => ({
      kind: pick(["break", "hang", "mute"] as const),
      afterMs: between(200, 3_000),
      forMs: between(200, 3_000),
    })),
    killBrokerAfterMs: random.next() < BROKER_KILL_SHARE ? between(500, 5_000) : undefined,
    transactionTimeoutMs: pick(TRANSACTION_TIMEOUTS_MS),
  };
}
