// Generates the scenario of a seed.

import { Rng } from "../shared/rng.ts";
import { DEFAULT_LOG, dateOf, SYMLINK } from "./file-operations.ts";
import {
  DEFAULTS,
  ENOUGH,
  type FileOperation,
  flatMapOperations,
  type Operation,
  type Rules,
  type Scenario,
  type Settings,
  STATE_PARTS,
} from "./scenario.ts";
import { withinSupportedConditions } from "./supported.ts";
import { UNUSUAL_OPERATIONS } from "./unobserved.ts";

export { ENOUGH };

/** With `series`, the program rotates by moving on to the next name, as `rotatelogs` does. */
interface Layout {
  readonly glob: string;
  readonly logs: readonly string[];
  readonly series?: (index: number) => string;
}

const LAYOUTS: readonly Layout[] = [
  { glob: "*.log", logs: ["a.log", "b.log"] },
  { glob: "*.log", logs: ["a.log"] },
  { glob: "*.log*", logs: ["a.log", "b.log"] },
  { glob: "a.log", logs: ["a.log"] },
  { glob: "**/*.log", logs: ["a.log", "sub/c.log"] },
  { glob: SYMLINK, logs: [SYMLINK] },
  { glob: "app-*.log", logs: [], series: (index) => `app-${dateOf(index)}.log` },
  { glob: "app-*.log", logs: [], series: (index) => `app-${1 + (index % 3)}.log` },
];
const NAMINGS = ["numbered", "numbered", "numbered", "dated", "cyclic", "random", "subfolder"] as const;
/** Each scenario has at most one, because in a file that can't be read, nothing tells zeros or noise from text. */
const SPECIALTIES = [
  "none",
  "none",
  "read errors",
  "read errors",
  "foreign",
  "repeat",
  "shred",
  "zeros",
  "overlay",
] as const;
const FOREIGN_NAMES = ["a-6380.log", "a2.log", "a.log.6380", "a-1.log", "current-7"];
const POLL_MS = [1, 50, 250, 500, 1000, 2500];
/** Polls that add up to more than the minute after which the agent closes a rotated or deleted file. */
const IDLE_POLLS_MS = [1_000, 3_000, 1_000, 30_000, 35_000, 1_000];
const SMALL_CHUNK_BYTES = 64 * 1024;
/** Their names take more than 8 KiB in a directory. */
const LARGE_FOLDER_FILES = 450;
const OPS_MIN = 10;
const OPS_MAX = 80;
const MANY_LINES = 2_000;
const HOUR_MS = 3_600_000;
const CALLS_PER_POLL = 30;
const CALLS_PER_REPLAY = 150;
/** With the delivery log. */
const CALLS_PER_CHECKPOINT_WRITE = 30;
const FORMATS = ["plain", "plain", "plain", "text", "multiline", "json"] as const;
/** Twice the backlog that a rate limit allows. */
const FLOOD = { lines: 110, width: 0.85 };
const POWER_CUT: Operation = { op: "crash", powerFailure: true };
/** Written, commit requested, committed, acknowledged. */
const TRANSACTION_STAGES = 4;
/** Makes the draws of a variant independent of the scenario's. */
const VARIANT_SEED_OFFSET = 1_000_000_000;

export function scenarioOf(seed: number, delivery: Settings["delivery"] = "at-least-once"): Scenario {
  const rng = new Rng(seed);
  const specialty = rng.pick(SPECIALTIES);
  const layout = rng.pick(LAYOUTS);
  const format = rng.pick(FORMATS);
  const settings: Settings = {
    delivery,
    glob: layout.glob,
    from: rng.chance(0.1) ? "end" : "beginning",
    format,
    isContainer: format !== "plain" && rng.chance(0.3),
    rules: format === "plain" ? {} : rulesOf(rng),
    naming: rng.pick(NAMINGS),
    otherFiles: rng.chance(0.02) ? LARGE_FOLDER_FILES : 0,
    hasBirthTimes: rng.chance(0.8),
    tickMs: rng.pick([0, 4, 4, 10]),
    pauseMs: rng.pick([0, 20, 20]),
    hasImage: specialty === "overlay" && layout.logs.includes("a.log"),
    openFilesMax: rng.pick([1, 2, 3, ENOUGH, ENOUGH, ENOUGH]),
    chunkPoolBytes: rng.chance(0.3) ? SMALL_CHUNK_BYTES : DEFAULTS.chunkPoolBytes,
    isWide: specialty !== "overlay" && rng.chance(0.5),
    pollsDuringScan: rng.below(4),
    flushIntervalMs: seed % 2 === 0 ? 1_000 : 0,
    barriers: seed % 3 === 0 ? "urgent" : "periodic",
    ending: seed % 5 === 0 ? "final" : "idle",
    randomSeed: seed,
  };
  const writes = writeChoices(rng, layout, specialty);
  const choices = [
    ...writes,
    ...agentChoices(rng, writes),
    ...(format === "plain" ? [] : ruleChoices(rng, writes)),
    ...(delivery === "exactly-once" ? exactlyOnceChoices(rng) : []),
  ];
  const length = OPS_MIN + rng.below(OPS_MAX - OPS_MIN);
  const ops = Array.from({ length }, () => choose(rng, choices)).flat();
  // The last start has only the positions topic.
  if (delivery === "exactly-once" && rng.chance(0.3))
    ops.push({ op: "poll" }, { op: "ack all" }, { op: "lose data" });
  return { ...settings, ops };
}

/** The scenario of a seed without its unusual changes. Those excuse a false alarm about the files that they concern. */
export function ordinaryScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const isOrdinary = ({ op }: Operation) => !UNUSUAL_OPERATIONS.has(op) && op !== "jump clock";
  const scenario = flatMapOperations(scenarioOf(seed, delivery), (op) => (isOrdinary(op) ? [op] : []));
  return { ...scenario, hasBirthTimes: true, ...(seed % 3 === 0 && { removesBy: "sink" }) };
}

export function supportedScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  return withinSupportedConditions(scenarioOf(seed, delivery));
}

/** An ordinary, supported scenario in which `a.log` has its own entry, and a catch-all entry matches its rotated files. */
export function catchAllScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const rng = new Rng(seed + VARIANT_SEED_OFFSET);
  for (let next = seed; ; next = rng.below(VARIANT_SEED_OFFSET)) {
    const scenario = withinSupportedConditions(ordinaryScenarioOf(next, delivery));
    const { glob = "", naming } = scenario;
    if (!["*.log*", "*.log", "a.log"].includes(glob) || naming === "random") continue;
    const inotify = seed % 2 === 1 && { inotify: {} };
    return {
      ...scenario,
      ...inotify,
      glob: naming === "subfolder" ? "**/*.log*" : "*.log*",
      firstEntry: "a.log",
    };
  }
}

/** An ordinary, supported scenario in which `a.log` is rotated to `a.0.log`. Half of the seeds have inotify. */
export function extensionScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const rng = new Rng(seed + VARIANT_SEED_OFFSET);
  for (let next = seed; ; next = rng.below(VARIANT_SEED_OFFSET)) {
    const scenario = withinSupportedConditions({ ...ordinaryScenarioOf(next, delivery), naming: "infix" });
    if (!["*.log", "**/*.log", "a.log"].includes(scenario.glob ?? "")) continue;
    return { ...scenario, ...(seed % 2 === 1 && { inotify: {} }) };
  }
}

/** An ordinary, supported scenario in which a symlink has its own entry, and a catch-all entry matches its targets. */
export function linkedScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const rng = new Rng(seed + VARIANT_SEED_OFFSET);
  for (let next = seed; ; next = rng.below(VARIANT_SEED_OFFSET)) {
    const scenario = withinSupportedConditions(ordinaryScenarioOf(next, delivery));
    if (scenario.glob !== SYMLINK) continue;
    const inotify = seed % 2 === 1 && { inotify: {} };
    return { ...scenario, ...inotify, glob: `{${SYMLINK},app/*.txt}`, firstEntry: SYMLINK };
  }
}

/**
 * An ordinary, supported scenario in which the entry excludes all its files for a while. Only a log that stays at its path is owed
 * afterwards, so the agent scans before and after, and programs only append meanwhile.
 */
export function excludedScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const scenario = withinSupportedConditions(ordinaryScenarioOf(seed, delivery));
  const rng = new Rng(seed + VARIANT_SEED_OFFSET);
  const appends = scenario.ops.filter(({ op }) => op === "append");
  const scanned: Operation[] = [{ op: "start" }, { op: "poll", ms: 20_000 }, { op: "poll" }, { op: "poll" }];
  const ops = scenario.ops.flatMap((op): Operation[] => {
    if (op.op === "change rules" || op.op === "change topic") return [...scanned, op];
    if (op.op !== "remove entry" && !rng.chance(0.05)) return [op];
    const meanwhile = [...appends, { op: "stop" } as const, { op: "crash" } as const].filter(() =>
      rng.chance(0.2),
    );
    const exclusion: Operation[] = [...scanned, { op: "remove entry" }, ...meanwhile, ...scanned];
    return op.op === "remove entry" ? exclusion : [op, ...exclusion];
  });
  return { ...scenario, ...(seed % 2 === 1 && { inotify: {} }), removesBy: "exclusion", ops };
}

/** The supported scenario of a seed with inotify, a few short-lived logs that only its events reveal, and some `touch`. */
export function watchedScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const scenario = scenarioOf(seed, delivery);
  const rng = new Rng(seed + VARIANT_SEED_OFFSET);
  const inotify = {
    ...rng.pick([{}, { wakes: "at once" }, { wakes: "after the poll" }] as const),
    ...(rng.chance(0.25) && { queueMax: 2 + rng.below(10) }),
    ...(rng.chance(0.5) && { isFlat: true }),
  };
  const ops = scenario.ops.flatMap((op, index): Operation[] => {
    if (op.op !== "poll" || scenario.glob?.includes("*") !== true || !rng.chance(0.1)) return [op];
    const log = `app-job${index}x.log`;
    const end = rng.pick<FileOperation[]>([
      [{ op: "delete", log }],
      [{ op: "rename", log, to: `${rng.pick(["", "", "old/", "far/away/"])}done-${index}x` }],
      [{ op: "rotate", log, noCreate: true }, { op: "compress" }],
    ]);
    const race: Operation = { op: "poll", afterCalls: rng.below(CALLS_PER_POLL), during: end };
    return [{ op: "append", log }, ...(rng.chance(0.3) ? [race] : end), op];
  });
  const size = rng.chance(0.3) && { isLarge: true };
  const touched = ops.flatMap((op): Operation[] => {
    if ((op.op !== "append" && op.op !== "truncate") || !rng.chance(0.05)) return [op];
    const touch = { op: "touch", ...(op.log !== undefined && { log: op.log }) } as const;
    return rng.pick([
      [touch, op],
      [op, touch],
    ]);
  });
  return withinSupportedConditions({ ...scenario, inotify: { ...inotify, ...size }, ops: touched });
}

/** The supported scenario of a seed, with an idle hour before some of the changes that replace a log. */
export function idleScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const scenario = supportedScenarioOf(seed, delivery);
  const rng = new Rng(seed + VARIANT_SEED_OFFSET);
  const ops = scenario.ops.flatMap((op): Operation[] => {
    if (!["delete", "truncate", "copytruncate", "rotate"].includes(op.op) || rng.chance(0.3)) return [op];
    const end = rng.pick<Operation>([{ op: "poll" }, { op: "stop" }, { op: "crash" }]);
    const writes: Operation[] = "log" in op && rng.chance(0.7) ? [{ op: "append", log: op.log }] : [];
    const unobserved: Operation = { op: "wait", ms: rng.pick([1, 20_000, 61_000]) };
    return [
      ...settle(),
      { op: "poll", ms: HOUR_MS },
      ...settle(),
      end,
      unobserved,
      ...writes,
      op,
      { op: "start" },
    ];
  });
  return withinSupportedConditions({ ...scenario, ops });
}

/** The ordinary scenario of a seed, in which a job also overwrites some logs during outages. Half of the seeds have inotify. */
export function jobScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const scenario = ordinaryScenarioOf(seed, delivery);
  const rng = new Rng(seed + VARIANT_SEED_OFFSET);
  const pause = () => Array.from({ length: 2 + rng.below(4) }, (): Operation => ({ op: "poll", ms: 1_000 }));
  const ops = scenario.ops.flatMap((op): Operation[] => {
    if (op.op !== "append" || rng.chance(0.6)) return [op];
    const run = (): Operation[] => [
      { op: "truncate", log: op.log ?? DEFAULT_LOG },
      { op: "poll" },
      op,
      ...pause(),
    ];
    return [{ op: "brokers down" }, op, ...pause(), ...run(), ...run()];
  });
  return withinSupportedConditions({ ...scenario, ops, ...(seed % 4 < 2 && { inotify: {} }) });
}

/** The supported scenario of a seed, rotated by `cp a.log a.log.1; : > a.log`. Half of the seeds have inotify. */
export function scriptedScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const scenario = flatMapOperations(scenarioOf(seed, delivery), (op) =>
    op.op === "rotate" ? [{ ...op, op: "copytruncate" }] : [op],
  );
  return withinSupportedConditions({ ...scenario, naming: "reused", ...(seed % 4 < 2 && { inotify: {} }) });
}

/** The scripted scenario of a seed, in which each copy is at once compressed into the file of the last archive. */
export function overwrittenScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const scenario = scriptedScenarioOf(seed, delivery);
  const compress = { op: "compress", overwrites: true } as const;
  const ops = scenario.ops.flatMap((op): Operation[] => (op.op === "copytruncate" ? [op, compress] : [op]));
  return withinSupportedConditions({ ...scenario, ops });
}

/** The ordinary scenario of a seed, with an outage that fills the disk buffer, and then a time of unreadable state. */
export function unreadableScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const scenario = ordinaryScenarioOf(seed, delivery);
  const rng = new Rng(seed + VARIANT_SEED_OFFSET);
  const at = rng.below(scenario.ops.length + 1);
  const lastWrite = scenario.ops.slice(0, at).findLast((op) => op.op === "append");
  if (lastWrite?.log === undefined) return scenario;
  const outage: Operation[] = [
    { op: "start" },
    { op: "brokers down" },
    { op: "append", log: lastWrite.log },
    ...settle(),
    { op: "delete", log: lastWrite.log },
    ...settle(),
    rng.pick<Operation>([{ op: "stop" }, { op: "stop" }, POWER_CUT, { op: "poll" }]),
    { op: rng.pick(["brokers up", "brokers down"] as const) },
    { op: "unreadable state", part: rng.pick(STATE_PARTS), polls: 1 + rng.below(6) },
  ];
  return { ...scenario, ops: scenario.ops.toSpliced(at, 0, ...outage) };
}

/** A container's log that is rotated between the rows of its lines. No file is deleted, so each line must arrive. */
export function cutLinesScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const rng = new Rng(seed);
  const choices: Choice<Operation>[] = [
    [6, () => ({ op: "poll", ms: rng.pick([250, 1_000, 2_500, 6_000]) })],
    [3, () => ({ op: "append", lines: rng.pick([1, 2, 3, 60]) })],
    [3, () => ({ op: rng.pick(["ack all", "ack", "brokers down", "brokers up"] as const) })],
    [2, () => [rng.pick<Operation>([{ op: "stop" }, { op: "crash" }, POWER_CUT]), { op: "start" }]],
    [1, () => ({ op: "compress" })],
    [1, () => ({ op: rng.pick(["verify", "replay withheld"] as const) })],
    [
      delivery === "exactly-once" ? 1 : 0,
      () => ({ op: rng.pick(["abort transaction", "lose session"] as const) }),
    ],
  ];
  const some = (max: number) => Array.from({ length: rng.below(max + 1) }, () => choose(rng, choices)).flat();
  const cutLine = (): Operation[] => [
    { op: "begin line" },
    ...some(3),
    { op: "rotate" },
    ...some(2),
    { op: "end line" },
    ...some(10),
  ];
  return {
    delivery,
    format: rng.pick(["json", "text", "multiline"] as const),
    isContainer: true,
    rules: { redact: true, parse: rng.chance(0.5) },
    naming: rng.pick(["numbered", "dated"] as const),
    openFilesMax: rng.pick([1, 2, ENOUGH, ENOUGH, ENOUGH]),
    ending: rng.pick(["idle", "final", "once"] as const),
    randomSeed: seed,
    ops: [{ op: "append" }, ...settle(), ...cutLine(), ...cutLine(), ...cutLine()],
  };
}

/** Like {@link cutLinesScenarioOf}, for a plain log whose program writes in blocks. */
export function tornLinesScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const scenario = cutLinesScenarioOf(seed, delivery);
  const rng = new Rng(seed + VARIANT_SEED_OFFSET);
  let isWithinLine = false;
  const ops = scenario.ops.flatMap((op): Operation[] => {
    if (op.op === "begin line" || op.op === "end line") isWithinLine = !isWithinLine;
    if (op.op === "rotate") return [rng.chance(0.7) ? { op: "copytruncate" } : op];
    return op.op === "append" && isWithinLine ? [] : [op];
  });
  return { ...scenario, isContainer: false, openFilesMax: ENOUGH, ops };
}

/** Like {@link cutLinesScenarioOf}, but each file with a first half is deleted or truncated, often while no agent runs. */
export function lostHalvesScenarioOf(seed: number, delivery: Settings["delivery"]): Scenario {
  const scenario = cutLinesScenarioOf(seed, delivery);
  const rng = new Rng(seed + VARIANT_SEED_OFFSET);
  const deleted: Operation[] = [{ op: "rotate" }, { op: "delete rotated" }];
  const ops = scenario.ops.flatMap((op): Operation[] => {
    // A file that comes and goes unseen leaves no trace.
    if (op.op === "begin line") return [{ op: "append" }, { op: "start" }, ...settle(), op];
    if (op.op !== "rotate") return [op];
    const before = rng.pick<Operation>([
      { op: "stop" },
      { op: "crash" },
      POWER_CUT,
      { op: "poll" },
      { op: "wait" },
    ]);
    return [before, ...rng.pick<Operation[]>([deleted, deleted, [{ op: "truncate" }]])];
  });
  return { ...scenario, ops };
}

/** Two upgrades, while short-lived logs come and go. The standby sees each new file, and may be killed before or after it takes over. */
export function handOverScenarioOf(
  seed: number,
  delivery: Settings["delivery"],
  { killsNewAgent = true } = {},
): Scenario {
  const rng = new Rng(seed);
  const standBy = { op: "stand by" } as const;
  const logs = ["a.log"];
  const write = (log: string): Operation[] => [{ op: "append", log }, standBy];
  const crash = (): Operation =>
    rng.pick<Operation>([{ op: "crash" }, { op: "crash", afterDiskCalls: rng.below(20) }]);
  const onDisk: Choice<Operation>[] = [
    [
      3,
      () => write(logs[logs.push(`pod${"abcdefghijklmnopqrstuvwxyz"[logs.length % 26]}.log`) - 1] as string),
    ],
    [4, () => write(rng.pick(logs))],
    [4, () => ({ op: "delete", log: rng.pick(logs) })],
    [1, () => [{ op: "rotate" }, standBy]],
    [1, () => ({ op: "delete rotated" })],
    [killsNewAgent ? 0.5 : 0, () => ({ op: "kill standby" })],
  ];
  const running: Choice<Operation>[] = [
    [8, () => ({ op: "poll", ms: rng.pick([250, 1_000, 3_000, 70_000]) })],
    [5, () => ({ op: rng.pick(["ack all", "ack"] as const) })],
  ];
  const some = (choices: Choice<Operation>[], max: number) =>
    Array.from({ length: rng.below(max + 1) }, () => choose(rng, choices)).flat();
  const upgrade = (): Operation[] => [
    standBy,
    // A file that the old agent misses gets a loss record, which the next one can only withdraw.
    ...some([...onDisk, ...running], 14).flatMap((op): Operation[] =>
      op === standBy && !killsNewAgent ? [op, { op: "poll" }] : [op],
    ),
    rng.chance(0.5) ? { op: "stop" } : crash(),
    ...some(onDisk, 8),
    { op: "start" },
    ...some(onDisk, 2),
    ...(killsNewAgent && rng.chance(0.5) ? [...some(running, 3), crash(), { op: "start" } as const] : []),
    ...settle(),
    ...settle(),
    ...settle(),
    ...settle(),
  ];
  return {
    delivery,
    barriers: "periodic",
    ...(rng.chance(0.5) && { inotify: {} }),
    randomSeed: seed,
    ops: [{ op: "append" }, ...settle(), ...upgrade(), ...upgrade()],
  };
}

/** The item that a number in [0, 1) selects. */
export function pick<T>(items: readonly T[], at: number): T {
  return items[Math.floor(at * items.length)] as T;
}

type Choice<T> = readonly [weight: number, make: () => T | readonly T[]];

function writeChoices(
  rng: Rng,
  { logs, series }: Layout,
  specialty: (typeof SPECIALTIES)[number],
): Choice<FileOperation>[] {
  let seriesIndex = 0;
  const anyLog = () => series?.(seriesIndex) ?? rng.pick(logs);
  const at = (make: (log: string) => FileOperation | readonly FileOperation[]) => () => make(anyLog());
  const share = () => rng.below(100) / 100;
  const file = () => rng.below(4);
  const text = () => ({ lines: 1 + rng.below(4), width: share() });
  const only = (one: typeof specialty, weight: number) => (specialty === one ? weight : 0);
  const maybeAppend = (log: string): FileOperation[] =>
    rng.chance(0.8) ? [{ op: "append", log, ...text() }] : [];
  const rotate = (log: string): FileOperation[] => {
    if (series === undefined) return [{ op: "rotate", log }, ...maybeAppend(log)];
    const next = series(++seriesIndex);
    return [{ op: "truncate", log: next }, { op: "create", log: next }, ...maybeAppend(next)];
  };
  return [
    [2, at((log) => ({ op: "create", log }))],
    [14, at((log) => ({ op: "append", log, ...text() }))],
    [3, at((log) => ({ op: "append", log, width: share(), part: 0.3 + rng.below(60) / 100 }))],
    [0.2, at((log) => ({ op: "append", log, lines: MANY_LINES, width: share() }))],
    [1, () => ({ op: "append to rotated", file: file(), ...text() })],
    [1.5, at(rotate)],
    [0.5, at((log) => ({ op: "rotate", log, noCreate: true }))],
    [0.8, at((log) => Array.from({ length: 2 + rng.below(2) }, () => rotate(log)).flat())],
    [0.8, at((log) => ({ op: "copytruncate", log, gap: rng.chance(0.3) }))],
    [0.6, at((log) => ({ op: "truncate", log }))],
    [0.5, at((log) => ({ op: "truncate", log, keep: share() }))],
    [1.2, at((log) => ({ op: "truncate", log, refill: rng.pick([0.3, 1, 1.5]) }))],
    [0.6, at((log) => ({ op: "truncate", log, keep: share(), refill: rng.pick([0.9, 1, 1.5]) }))],
    [0.7, at((log) => ({ op: "delete", log, staysOpen: rng.chance(0.5) }))],
    [0.7, at((log) => [{ op: "delete", log }, { op: "create", log }, ...maybeAppend(log)])],
    [0.3, () => ({ op: "delete rotated", file: file() })],
    [0.4, at((log) => ({ op: "link", log, to: rng.pick([...logs, "linked.log", "linked"]) }))],
    [
      0.5,
      at((log) => ({
        op: "rename",
        log,
        to: `${rng.pick(["old/", "", "far/away/"])}moved-${rng.below(100)}x`,
      })),
    ],
    [0.5, at((log) => ({ op: "move back", log, file: file() }))],
    [1, () => ({ op: "compress", file: file(), zstd: rng.chance(0.5) })],
    [
      only("read errors", 3),
      at((log) => ({
        op: "fail reads",
        ...(rng.chance(0.6) ? { log } : { file: file() }),
        at: share(),
        isLocal: rng.chance(0.5),
      })),
    ],
    [only("read errors", 3), () => ({ op: "heal reads" })],
    [only("foreign", 8), () => ({ op: "append to foreign", name: rng.pick(FOREIGN_NAMES), ...text() })],
    [
      only("repeat", 6),
      at((log) => ({ op: rng.pick(["rotate", "copytruncate", "truncate"] as const), log, repeat: true })),
    ],
    [only("shred", 6), () => ({ op: "shred", file: file() })],
    [only("zeros", 8), at((log) => ({ op: "preallocate", log, blocks: rng.below(5) }))],
    [only("overlay", 8), () => ({ op: "copy up", keepsIno: rng.chance(0.5) })],
  ];
}

function agentChoices(rng: Rng, writes: readonly Choice<FileOperation>[]): Choice<Operation>[] {
  const share = () => rng.below(100) / 100;
  const afterAcks = (op: Operation): Operation[] => (rng.chance(0.5) ? [{ op: "ack all" }, op] : [op]);
  const idle = () => [
    ...afterAcks({ op: "poll" }),
    ...IDLE_POLLS_MS.map((ms): Operation => ({ op: "poll", ms })),
  ];
  return [
    [20, () => ({ op: "poll", ms: rng.pick(POLL_MS) })],
    [
      3,
      () => ({
        op: "poll",
        ms: rng.pick(POLL_MS),
        afterCalls: rng.below(CALLS_PER_POLL),
        during: raceOf(rng, writes),
      }),
    ],
    [1, idle],
    // A program that was not told to reopen its log.
    [0.3, () => [{ op: "delete", staysOpen: true }, ...idle(), { op: "append to rotated" }]],
    [0.5, () => ({ op: "crash", powerFailure: rng.chance(0.5) })],
    [
      0.5,
      () =>
        afterAcks({
          op: "crash",
          powerFailure: rng.chance(0.5),
          afterDiskCalls: 1 + rng.below(CALLS_PER_CHECKPOINT_WRITE),
        }),
    ],
    [0.5, () => ({ op: "stop" })],
    [6, () => ({ op: "start" })],
    [0.3, () => afterAcks({ op: "remove entry" })],
    [0.3, () => afterAcks({ op: "change topic" })],
    [0.4, () => afterAcks({ op: "new agent id" })],
    [0.5, () => ({ op: "verify", ...(rng.chance(0.5) && { lost: share() }) })],
    // Nothing that was synced may be lost.
    [0.5, () => [...settle(), ...(rng.chance(0.5) ? [{ op: "stop" } as const] : []), POWER_CUT]],
    [0.3, () => ({ op: "jump clock", ms: rng.below(3 * HOUR_MS) - 1.5 * HOUR_MS })],
    [0.3, () => ({ op: "fill data disk" })],
    [2, () => ({ op: "free data disk" })],
    [4, () => ({ op: "ack", at: share(), ...(rng.chance(0.3) && { part: share() }) })],
    [4, () => ({ op: "ack all" })],
    [0.2, () => ({ op: "reject", at: share() })],
    [0.5, () => ({ op: "brokers down" })],
    [0.7, () => [{ op: "brokers down" }, { op: rng.pick(["stop", "crash"] as const) }, { op: "start" }]],
    [4, () => ({ op: "brokers up" })],
  ];
}

function rulesOf(rng: Rng): Rules {
  return {
    ...(rng.chance(0.4) && { parse: true }),
    ...(rng.chance(0.4) && { filter: rng.pick(["exclude", "excludeWhen"] as const) }),
    ...(rng.chance(0.6) && { oneIn: rng.pick([2, 5]) }),
    ...(rng.chance(0.4) && { limit: true }),
    ...(rng.chance(0.4) && { routes: true }),
    ...(rng.chance(0.5) && { redact: true }),
    ...(rng.chance(0.1) && { replayFiltered: true }),
  };
}

function ruleChoices(rng: Rng, writes: readonly Choice<FileOperation>[]): Choice<Operation>[] {
  const flood = () => choose(rng, writes).map((op) => (op.op === "append" ? { ...op, ...FLOOD } : op));
  return [
    [2, () => ({ op: "change rules", rules: rulesOf(rng) })],
    [3, flood],
    [3, settle],
    [1, () => ({ op: "replay withheld" })],
    [2, () => ({ op: "replay withheld", range: [rng.below(100) / 100, rng.below(100) / 100] })],
    [
      1,
      () => ({ op: "replay withheld", afterCalls: rng.below(CALLS_PER_REPLAY), during: raceOf(rng, writes) }),
    ],
  ];
}

/** Long enough for the agent to ship what it has, and to write its checkpoints. */
function settle(): Operation[] {
  return Array.from({ length: 4 }, (): Operation[] => [{ op: "poll" }, { op: "ack all" }]).flat();
}

/** A change between two calls of the agent. */
function raceOf(rng: Rng, writes: readonly Choice<FileOperation>[]): FileOperation[] {
  // Appends would otherwise be most of them.
  const races = writes.map(([weight, make]): Choice<FileOperation> => [Math.min(weight, 1), make]);
  // A size that is gone before the read may have been text, even if it was zeros.
  return choose(rng, races).filter(({ op }) => op !== "preallocate");
}

function exactlyOnceChoices(rng: Rng): Choice<Operation>[] {
  const stages = () =>
    Array.from({ length: 1 + rng.below(TRANSACTION_STAGES) }, (): Operation => ({ op: "ack", at: 0.99 }));
  return [
    [8, () => ({ op: "ack", at: rng.below(100) / 100 })],
    [4, () => ({ op: "ack all" })],
    [1.4, () => ({ op: "abort transaction" })],
    [2.8, () => [...stages(), { op: "crash", powerFailure: rng.chance(0.5) }, { op: "start" }]],
    [1.4, () => ({ op: "lose session" })],
    [1.4, () => ({ op: "lose data" })],
    [0.7, () => [{ op: "brokers down" }, { op: rng.pick(["lose data", "restore data"] as const) }]],
    [2, () => ({ op: "back up data" })],
    [1.4, () => ({ op: "restore data" })],
    [1, () => ({ op: "freeze", sharesData: rng.chance(0.5) })],
    [1.4, () => ({ op: "thaw" })],
    [0.4, () => (rng.chance(0.5) ? [{ op: "crash" }, { op: "lose positions" }] : { op: "lose positions" })],
  ];
}

function choose<T>(rng: Rng, choices: readonly Choice<T>[]): T[] {
  let at = rng.random.next() * choices.reduce((sum, [weight]) => sum + weight, 0);
  for (const [weight, make] of choices) {
    at -= weight;
    if (at < 0) return [make()].flat() as T[];
  }
  return [];
}
