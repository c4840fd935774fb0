import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentStatus, StatusLoss } from "../../../../../../conf/diagnostics/agent-status.ts";
import {
  DEFAULT_GATES,
  failedGates,
  type Trend,
  toleratedProblems,
  trendWith,
} from "../../../../../../ctl/fleet/rollout/gates/gates.ts";
import {
  type Action,
  nextAction,
  RECONNECT_GRACE_MS,
  type RolloutHost,
  type StepInput,
} from "../../../../../../ctl/fleet/rollout/gates/step-or-roll-back.ts";
import { statusOf } from "../../status-fixture.ts";

const MB = 1_000_000;

/** A minute after the status of {@link statusOf}, which is a minute after its start. */
function later(totals: Partial<AgentStatus["totals"]> = {}, more: Partial<AgentStatus> = {}): AgentStatus {
  return statusOf({ asOf: "2026-01-02T03:06:05.000Z", totals: { ...statusOf().totals, ...totals }, ...more });
}

function earlier(totals: Partial<AgentStatus["totals"]>): AgentStatus {
  return statusOf({ totals: { ...statusOf().totals, ...totals } });
}

/** A healthy host that the rollout has reached. */
function host(more: Partial<RolloutHost> = {}): RolloutHost {
  const stats = { before: statusOf(), isBeforeKnown: true, now: later(), trend: undefined };
  return {
    ip: "a",
    kind: "entries",
    place: 0.5,
    isReached: true,
    outcome: "applied",
    waitedMs: 0,
    ...stats,
    ...more,
  };
}

function other(more: Partial<RolloutHost> = {}): RolloutHost {
  return host({ ip: "b", place: 70, isReached: false, outcome: undefined, ...more });
}

function many(count: number, one: RolloutHost): RolloutHost[] {
  return Array.from({ length: count }, (_, index) => ({ ...one, ip: `${one.ip}${index}` }));
}

function trendOf(backlogs: readonly number[]): Partial<RolloutHost> {
  const statuses = backlogs.map((bytesBehind, index) =>
    later({ bytesBehind }, { asOf: `2026-01-02T03:06:1${index}Z` }),
  );
  return { now: statuses.at(-1), trend: statuses.reduce<Trend | undefined>(trendWith, undefined) };
}

const refusing = (reason: string, mistakesDigest?: string) =>
  later({}, { config: { applied: 7, failed: { revision: 9, reason, mistakesDigest } } });
const WAITING = later({ sinkErrors: 50 }, { flags: ["topic-waiting:web"] });
const LOSS = { path: "/a.log", from: 0, to: 70, reason: "deleted", at: "2026-01-02T03:06:00Z" };
const OLD_LOSS = { ...LOSS, at: "2026-01-02T01:00:00Z" };
const fiveOf = (loss: StatusLoss) => [1, 2, 3, 4, 5].map((from) => ({ ...loss, from }));
/** The agent has lost 70 bytes since the step began, and lists only its open losses. */
const withLedger = (before: StatusLoss[], losses: StatusLoss[], recentBytesLost = 70) => [
  host({
    before: statusOf({ losses: before }),
    now: later({ bytesLost: 70 }, { features: ["ledger"], losses, recentBytesLost }),
  }),
];
const SILENT = { flags: ["silent-since-change"] };
const NOT_LISTENING = {
  worst: [
    {
      path: "syslog:tcp://0.0.0.0:514",
      topic: "t",
      state: "running",
      bytesBehind: 0,
      problems: ["Cannot listen on tcp://0.0.0.0:514: the port is in use"],
    },
  ],
} satisfies Partial<AgentStatus>;
const GONE = { now: undefined, outcome: undefined };

const CASES: readonly (readonly [string, readonly RolloutHost[], readonly string[]])[] = [
  ["a healthy host", [host()], []],
  ["an open loss", withLedger([], [LOSS]), ["lost"]],
  ["a closed loss", withLedger([], [], 0), []],
  ["a closed loss beside an old open one", withLedger([OLD_LOSS], [OLD_LOSS]), []],
  ["an old loss that closed ones had hidden", withLedger(fiveOf(LOSS), [OLD_LOSS]), []],
  ["an open loss that possible ones hide", withLedger([], fiveOf({ ...LOSS, to: "unknown" })), ["lost"]],
  ["an open loss in a truncated status", withLedger([], []), ["lost"]],
  [
    "an old rejection of a renumbered entry",
    [host({ outcome: "refused", before: refusing("entry 1: x"), now: refusing("entry 2: x") })],
    [],
  ],
  [
    "the same errors with different wording",
    [host({ outcome: "refused", before: refusing("x", "d1"), now: refusing("y", "d1") })],
    [],
  ],
  [
    "different errors with the same truncated reason",
    [host({ outcome: "refused", before: refusing("x…", "d1"), now: refusing("x…", "d2") })],
    ["refused"],
  ],
  [
    "one refusal among many",
    [host({ outcome: "refused", now: refusing("x") }), ...many(500, host())],
    ["refused"],
  ],
  [
    "a refusal that was there before",
    [host({ outcome: "refused", before: refusing("x"), now: refusing("x") })],
    [],
  ],
  [
    "another refusal than before",
    [host({ outcome: "refused", before: refusing("x"), now: refusing("y") })],
    ["refused"],
  ],
  ["a host that takes its time", [host({ outcome: "waiting", waitedMs: 59_000 })], []],
  ["a host that takes too long", [host({ outcome: "waiting", waitedMs: 60_000 })], ["late"]],
  ["a host that ships nothing any more", [host({ now: later({}, SILENT) }), other()], ["sink"]],
  ["a silence of an earlier change", [host({ outcome: "waiting", now: later({}, SILENT) })], []],
  [
    "silence during a fleet-wide sink outage",
    [
      host({ now: later({ oldestUnackedAgeMs: 40_000 }, SILENT) }),
      other({ now: later({ oldestUnackedAgeMs: 40_000 }) }),
    ],
    [],
  ],
  ["a port that stays closed", [host({ now: later({}, NOT_LISTENING), ranMs: 20_000 })], ["sink"]],
  ["a port that may be about to open", [host({ now: later({}, NOT_LISTENING), ranMs: 5_000 })], []],
  [
    "a port that was closed before",
    [host({ before: statusOf(NOT_LISTENING), now: later({}, NOT_LISTENING), ranMs: 20_000 })],
    [],
  ],
  ["a death", [host(GONE), other()], ["dead"]],
  ["a restart", [host({ now: later({}, { instance: { id: "a2", host: "web-1", pid: 78 } }) })], ["dead"]],
  ["one death in a hundred", [host(GONE), ...many(99, host())], []],
  ["two deaths in a hundred", [...many(2, host(GONE)), ...many(98, host())], ["dead"]],
  ["a death that is not reached", [host(), other(GONE)], []],
  ["deaths everywhere", [host(GONE), ...many(6, other(GONE)), ...many(4, other())], []],
  ["a topic that waits", [host({ now: WAITING }), other({ now: WAITING }), ...many(9, other())], ["sink"]],
  ["a topic that waited before", [host({ before: statusOf({ flags: WAITING.flags }), now: WAITING })], []],
  ["a topic that waits everywhere", [host({ now: WAITING }), ...many(9, other({ now: WAITING }))], []],
  ["a few sink errors", [host({ now: later({ sinkErrors: 3 }) })], []],
  ["many sink errors", [host({ now: later({ sinkErrors: 4 }) })], ["sink"]],
  [
    "sink errors at their old pace",
    [host({ before: earlier({ sinkErrors: 20 }), now: later({ sinkErrors: 45 }) })],
    [],
  ],
  [
    "problems whose baseline may postdate the step",
    [
      host({
        isBeforeKnown: false,
        before: earlier({ sinkErrors: 20, bytesLost: 20, oldestUnackedAgeMs: 40_000 }),
        now: later({ sinkErrors: 45, bytesLost: 45, oldestUnackedAgeMs: 100_000 }),
      }),
    ],
    ["lost", "sink", "lag"],
  ],
  ["lost bytes", [host({ now: later({ bytesLost: 1 }) })], ["lost"]],
  [
    "bytes that were lost before",
    [host({ before: earlier({ bytesLost: 9 }), now: later({ bytesLost: 9 }) })],
    [],
  ],
  [
    "a loss that a stopped task hides in the total",
    [host({ before: earlier({ bytesLost: 9 }), now: later({}, { losses: [LOSS] }) })],
    ["lost"],
  ],
  ["a line that waits", [host({ now: later({ oldestUnackedAgeMs: 31_000 }) })], ["lag"]],
  ["a backlog that grows", [host(trendOf([0, MB, 2 * MB, 3 * MB]))], ["lag"]],
  [
    "a backlog that was there",
    [host({ ...trendOf([0, MB, 2 * MB, 3 * MB]), before: earlier({ bytesBehind: 9 * MB }) })],
    [],
  ],
  ["the backlog of a new entry", [host(trendOf([0, 900 * MB, 800 * MB, 700 * MB]))], []],
  ["a new entry that discovers its files gradually", [host(trendOf([0, 500 * MB, 900 * MB, 800 * MB]))], []],
  ["a small fluctuating backlog", [host(trendOf([0, 10, 200, 3_000, 4_000]))], []],
];

for (const [name, hosts, expected] of CASES) {
  test(`failedGates() of ${name}: ${expected.join() || "none"}`, () => {
    assert.deepEqual(
      failedGates(hosts, DEFAULT_GATES).map(({ gate }) => gate),
      expected,
    );
  });
}

test("failedGates() names the hosts, and accepts limits as host counts", () => {
  const hosts = [...many(7, host(GONE)), host()];
  const why =
    "7 of 8 updated hosts went offline or restarted: a0, a1, a2, a3, a4 and 2 more. For example, a0: the agent is offline";
  assert.deepEqual(failedGates(hosts, { ...DEFAULT_GATES, dead: { hosts: 6 } }), [{ gate: "dead", why }]);
  assert.deepEqual(failedGates(hosts, { ...DEFAULT_GATES, dead: { hosts: 7 } }), []);
});

test("toleratedProblems() lists the tolerated problems with the reason", () => {
  assert.deepEqual(toleratedProblems([host(GONE), ...many(99, host())], DEFAULT_GATES), [
    "within the limit: 1 of 100 updated hosts went offline or restarted: a: the agent is offline",
  ]);
  assert.match(
    toleratedProblems([host(GONE), other(GONE)], DEFAULT_GATES).join(),
    /^also seen on hosts that are not updated yet/,
  );
  assert.deepEqual(toleratedProblems([host(GONE), other()], DEFAULT_GATES), []);
});

const BAKE_MS = 120_000;
const atStep = (step: number, percent: number) => ({ reaches: [{ step, percent, revision: 1, at: "" }] });

/** Calls nextAction() for each sample in order, in the first of three steps. Returns the last action. */
function actionAfter(
  samples: readonly (readonly [number, readonly RolloutHost[]])[],
  more: Partial<StepInput> = {},
): Action | undefined {
  const pace = { steps: [1, 50, 100], bakeMs: BAKE_MS, gates: DEFAULT_GATES };
  let action: Action | undefined;
  for (const [nowMs, hosts] of samples) {
    assert.equal(action?.kind ?? "wait", "wait");
    const timers = action?.kind === "wait" ? action.timers : (more.timers ?? {});
    action = nextAction({ state: atStep(0, 1), pace, hosts, nowMs, ...more, timers });
  }
  return action;
}

test("nextAction() widens a step to include the first live host whose entries change", () => {
  const unfit = [
    other({ place: 2, ...GONE }),
    other({ place: 3, kind: "text" }),
    other({ place: 4, kind: "at the end" }),
  ];
  const state = { reaches: [] };
  const action = actionAfter([[0, [...unfit, other({ place: 30 }), other({ place: 30.000001 })]]], { state });
  assert.ok(action?.kind === "step" && action.percent > 30 && action.percent < 30.000001);
  assert.deepEqual(actionAfter([[0, [other({ place: 0.2 })]]], { state }), {
    kind: "step",
    step: 0,
    percent: 1,
  });
  assert.equal(actionAfter([[0, unfit]], { state })?.kind, "wait");
});

test("nextAction() never lowers the percentage", () => {
  const samples = [
    [0, [host()]],
    [BAKE_MS, [host()]],
  ] as const;
  assert.deepEqual(actionAfter(samples, { state: atStep(0, 80) }), { kind: "step", step: 1, percent: 80 });
});

test("nextAction() starts the bake time once the reached hosts have applied, and bakes the last step too", () => {
  const samples = [
    [0, [host(), host({ outcome: "waiting" })]],
    [50_000, [host(), host()]],
    [BAKE_MS + 49_000, [host(), host()]],
  ] as const;
  const whole = [...samples, [BAKE_MS + 50_000, [host(), host()]]] as const;
  assert.deepEqual(actionAfter(whole), { kind: "step", step: 1, percent: 50 });
  assert.deepEqual(actionAfter(whole, { state: atStep(2, 100) }), { kind: "finish" });
});

test("nextAction() adds another host if the only canary was already rejecting its config", () => {
  const stuck = host({ outcome: "refused", before: refusing("x"), now: refusing("x") });
  assert.partialDeepStrictEqual(actionAfter([[0, [stuck, other()]]]), { kind: "step", step: 0 });
});

test("nextAction() rolls back if no host can be a canary, because all reject their config already", () => {
  const stuck = host({ outcome: "refused", before: refusing("x"), now: refusing("x") });
  const why = "no host can test the change, because all of them already reject their config. a: x";
  assert.deepEqual(actionAfter([[0, [stuck]]]), { kind: "roll back", why });
});

test("nextAction() rolls back immediately on a rejection, even while paused", () => {
  const state = { ...atStep(0, 1), paused: { user: "bob", at: "" } };
  assert.equal(
    actionAfter(
      [
        [0, [host()]],
        [BAKE_MS, [host()]],
      ],
      { state },
    )?.kind,
    "wait",
  );
  assert.equal(
    actionAfter([[0, [host({ outcome: "refused", now: refusing("x") })]]], { state })?.kind,
    "roll back",
  );
});

test("nextAction() holds the step while other hosts have time to report the same problem", () => {
  const alone = [host({ now: WAITING }), other()];
  const samples = [
    [0, [host(), other()]],
    [BAKE_MS - 1, alone],
    [BAKE_MS + 10_000, alone],
  ] as const;
  assert.equal(actionAfter([...samples, [BAKE_MS + 20_000, alone]])?.kind, "roll back");
  assert.equal(
    actionAfter([...samples, [BAKE_MS + 20_000, [host({ now: WAITING }), other({ now: WAITING })]]])?.kind,
    "step",
  );
});

test("nextAction() gives hosts time to reconnect after a store outage", () => {
  const more = { timers: { outageAtMs: 0 } };
  const samples = [
    [0, [host(GONE)]],
    [RECONNECT_GRACE_MS - 1, [host(GONE)]],
  ] as const;
  assert.partialDeepStrictEqual(actionAfter([...samples, [RECONNECT_GRACE_MS, [host()]]], more), {
    leftMs: BAKE_MS,
  });
  assert.equal(
    actionAfter(
      [...samples, [RECONNECT_GRACE_MS, [host(GONE)]], [RECONNECT_GRACE_MS + 20_000, [host(GONE)]]],
      more,
    )?.kind,
    "roll back",
  );
});

test("the parse gate fails if an entry's share of parse failures rises", () => {
  const status = (failures: number, records: number) =>
    later({}, { parseFailures: [{ path: "/a", failures, records }] });
  const gatesOf = (before: AgentStatus, now: AgentStatus) =>
    failedGates([host({ before, now })], DEFAULT_GATES).map(({ gate }) => gate);
  assert.deepEqual(gatesOf(statusOf(), status(5, 5)), ["parse"]);
  assert.deepEqual(
    gatesOf(status(5_000, 100_000), status(20, 100)),
    ["parse"],
    "although the counter restarted",
  );
  assert.deepEqual(gatesOf(status(600, 1000), status(100, 100)), ["parse"]);
  assert.deepEqual(gatesOf(statusOf(), status(4, 4)), [], "too few");
  assert.deepEqual(gatesOf(statusOf(), status(50, 10_000)), [], "a small share");
  assert.deepEqual(gatesOf(status(50, 1000), status(8, 100)), [], "about as before");
  const others = Array.from({ length: 20 }, (_, index) => ({
    path: `/${index}`,
    failures: 30,
    records: 100,
  }));
  assert.deepEqual(
    gatesOf(later({}, { parseFailures: others }), status(20, 100)),
    [],
    "the old list was full",
  );
  assert.deepEqual(gatesOf(later({}, { flags: ["worst-truncated"] }), status(20, 100)), [], "it was omitted");
});
