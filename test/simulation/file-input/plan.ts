import type { Random } from "../../../base/random.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { CHUNK_POOL_BYTES, SMALL_CHUNK_BYTES } from "../../../logagent/inputs/shared/chunk-pool.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";

/** What may happen, and how often, beside each other. */
const WEIGHTS = {
  // What programs do to their logs.
  create: 6,
  append: 14,
  "append part": 3,
  "append much": 0.3,
  "append late": 1,
  // Rotation.
  rotate: 2,
  "rotate chain": 0.8,
  copytruncate: 0.8,
  truncate: 0.6,
  shorten: 0.5,
  "rewrite larger": 0.5,
  "rewrite as large": 0.4,
  "rewrite shorter": 0.4,
  "rewrite same head": 0.6,
  delete: 0.7,
  "delete and create": 0.7,
  link: 0.5,
  unlink: 0.5,
  "move away": 0.5,
  "move back": 0.5,
  "switch link": 0.7,
  compress: 1,
  // The agent.
  step: 20,
  "step amid": 3,
  crash: 0.5,
  "crash while writing": 0.5,
  stop: 0.5,
  start: 6,
  "remove entry": 0.3,
  "change topic": 0.3,
  "jump clock": 0.3,
  "fill disk": 0.3,
  "free disk": 2,
  // The destination.
  "ack one": 4,
  "ack all": 4,
  reject: 0.2,
  "close topic": 0.5,
  "open topic": 4,
} as const satisfies Record<string, number>;

/** What a disk may do, in a part of the sequences. */
const READ_WEIGHTS = { "fail reads": 1, "heal reads": 1 } as const satisfies Record<string, number>;

/** Habits of some writers and machines. Each has a part of the sequences. */
const HABITS = ["sibling", "copy up", "shred", "repeat", "preallocate"] as const;

/** What may happen to an entry that ships exactly once, beside all else. */
const ONCE_WEIGHTS = {
  "ack one": 6,
  "ack all": 3,
  "abort transaction": 1,
  "crash in transaction": 2,
  "lose session": 1,
  "lose folder": 1,
  "back up folder": 1.5,
  "restore folder": 1,
  "get successor": 0.7,
  "wake zombie": 1,
  "lose positions": 0.3,
} as const satisfies Record<string, number>;

export type OpKind =
  | keyof typeof WEIGHTS
  | keyof typeof READ_WEIGHTS
  | keyof typeof ONCE_WEIGHTS
  | (typeof HABITS)[number];

/** One thing that happens. The numbers, each in [0, 1), decide what it happens to: an operation has no other chance. */
export interface Op {
  readonly kind: OpKind;
  readonly a: number;
  readonly b: number;
  readonly c: number;
}

/** A sequence as data: what a seed stands for, and what a failure shrinks to. */
export interface Plan {
  readonly seed: number;
  /** Of the one entry. */
  readonly glob: string;
  readonly lanes: readonly string[];
  /** Of the times of files, in ms: 0 for ones that are always new, 4 or 10 for a kernel that looks at its clock that often. */
  readonly tickMs: number;
  /** Does the file system keep when a file was born? */
  readonly hasBirthTimes: boolean;
  /** Where the entry begins in files that are there before it. */
  readonly from: Entry["from"];
  /** Room for what all files are read into. */
  readonly chunkPoolBytes: number;
  /** The agent's limit of files that it holds open. */
  readonly openFilesMax: number;
  /** The task takes the short cuts for many files. Its file system is ext4, and not overlayfs. */
  readonly isWide: boolean;
  /** Absent: at least once. */
  readonly delivery?: "exactly-once";
  readonly ops: readonly Op[];
}

/** With the names at which programs write. */
const GLOBS = [
  { glob: "*.log", lanes: ["a.log", "b.log"] },
  { glob: "*.log*", lanes: ["a.log", "b.log"] },
  { glob: "a.log", lanes: ["a.log"] },
  { glob: "**/*.log", lanes: ["a.log", "sub/c.log"] },
  // A symbolic link.
  { glob: "current", lanes: [] },
];
const SEED_OF_LIMIT = 1_000_000_007;
/** Files that an agent may hold, and never comes to. */
export const ENOUGH = 1_000;
const TICKS_MS = [0, 0, 4, 10];
/** Half of the sequences never come to it. */
const OPEN_FILES_MAX = [1, 2, 3, ENOUGH, ENOUGH, ENOUGH];
const OPS_MIN = 10;
const OPS_MAX = 100;
/** By chance of its own, woven between the others: without it a seed stands for what it always has. */
const READS = { seed: 2_000_000_011, weights: READ_WEIGHTS, share: 0.25, ofOps: 0.12 };

const SEED_OF_HABIT = 3_000_000_019;

const ONCE = { seed: 4_000_000_007, weights: ONCE_WEIGHTS, share: 1, ofOps: 0.35 };

/** The plan of the same seed, for an entry that ships exactly once. */
export function exactlyOncePlanOf(seed: number): Plan {
  const plan = planOf(seed);
  return { ...plan, delivery: "exactly-once", ops: woven(plan.ops, seed, ONCE) };
}

export function planOf(seed: number): Plan {
  const random = seededRandom(seed);
  const { glob, lanes } = pick(GLOBS, random.next());
  const tickMs = pick(TICKS_MS, random.next());
  const hasBirthTimes = random.next() < 0.8;
  const ops: Op[] = [];
  for (let left = OPS_MIN + Math.floor(random.next() * (OPS_MAX - OPS_MIN)); left > 0; left -= 1) {
    ops.push(opOf(random, WEIGHTS));
  }
  const from = random.next() < 0.1 ? "end" : "beginning";
  const chunkPoolBytes = random.next() < 0.3 ? SMALL_CHUNK_BYTES : CHUNK_POOL_BYTES;
  // By chance of its own: without it a seed stands for what it always has.
  const openFilesMax = pick(OPEN_FILES_MAX, seededRandom(seed + SEED_OF_LIMIT).next());
  const habit = pick(HABITS, seededRandom(seed + SEED_OF_HABIT).next());
  const habits = { seed: SEED_OF_HABIT + SEED_OF_LIMIT, weights: { [habit]: 1 }, share: 0.5, ofOps: 0.1 };
  const hasHabit = woven(ops, seed, habits) !== ops;
  return {
    seed,
    glob,
    lanes,
    tickMs,
    hasBirthTimes,
    from,
    chunkPoolBytes,
    openFilesMax,
    isWide: habit !== "copy up" && random.next() < 0.5,
    // In a file that can't be read, nothing tells zeros or noise from text, or a copy from another file.
    ops: woven(
      hasHabit && habit !== "sibling" && habit !== "repeat" ? ops : woven(ops, seed, READS),
      seed,
      habits,
    ),
  };
}

/** The item that a number in [0, 1) stands for. */
export function pick<T>(items: readonly T[], at: number): T {
  return items[Math.floor(at * items.length)] as T;
}

type Weights = Partial<Record<OpKind, number>>;

/** With others between them. */
function woven(
  ops: readonly Op[],
  seed: number,
  other: Omit<typeof READS, "weights"> & { readonly weights: Weights },
): readonly Op[] {
  const random = seededRandom(seed + other.seed);
  if (random.next() >= other.share) return ops;
  return ops.flatMap((op) => (random.next() < other.ofOps ? [opOf(random, other.weights), op] : [op]));
}

function opOf(random: Random, weights: Weights): Op {
  return { kind: weighted(random, weights), a: random.next(), b: random.next(), c: random.next() };
}

function weighted(random: Random, weights: Weights): OpKind {
  const kinds = Object.entries(weights) as [OpKind, number][];
  let at = random.next() * kinds.reduce((sum, [, weight]) => sum + weight, 0);
  for (const [kind, weight] of kinds) {
    at -= weight;
    if (at < 0) return kind;
  }
  return "step";
}
