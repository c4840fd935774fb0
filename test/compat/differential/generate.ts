import * as fc from "fast-check";
import type { Method } from "./methods.ts";
import type { Caller, Operation } from "./operations.ts";
import * as requests from "./requests.ts";
import { mostly, weighted } from "./weights.ts";

type Steps = fc.Arbitrary<readonly Operation[]>;

/** Longer rounds are slower to shrink. Shorter ones spend more of their time starting stores. */
export const ROUND_OPERATIONS = 20_000;

/** Generates the operations of one round. It is deterministic, and a smaller `count` gives a prefix. */
export async function generate(options: {
  readonly seed: number;
  readonly round: number;
  readonly count: number;
}): Promise<Operation[]> {
  const { round, count } = options;
  const seed = (Math.imul(options.seed, 1_000_003) + round) | 0;
  const sample = <Value>(values: fc.Arbitrary<Value>, numRuns: number) =>
    fc.sample<Value>(values, { seed, numRuns, plugins: [fc.unbiased()] });
  const operations = (await sample(STEPS, count)).flat();
  for (const { at, gap, kinds } of await sample(RESTARTS, 1)) {
    operations.splice(at, 0, { kind: kinds[0] });
    operations.splice(at + gap, 0, { kind: kinds[1] });
  }
  return operations.slice(0, count);
}

/** Each round has one restart and one kill, close together because logstore is slow until V8 has warmed up. */
const RESTARTS = fc.record({
  at: fc.integer({ min: 1, max: ROUND_OPERATIONS - 300 }),
  gap: fc.integer({ min: 1, max: 200 }),
  kinds: fc.constantFrom(["restart", "kill"] as const, ["kill", "restart"] as const),
});

const anyone = weighted<Caller>([8, "root"], [6, "alice"], [4, "bob"], [1, "nobody"], [1, "stale"]);
const admin = mostly<Caller>("root", anyone, 3);
const watcher = weighted<Caller>([10, "root"], [4, "alice"], [1, "nobody"], [1, "stale"]);

const asRoot = (method: Method, request: object): Operation => ({
  kind: "call",
  as: "root",
  method,
  request,
});

function call(method: Method, request: fc.Arbitrary<object> = fc.constant({}), as = anyone): Steps {
  return fc.tuple(as, request).map(([as, request]) => [{ kind: "call", as, method, request }]);
}

const one = (operation: fc.Arbitrary<Operation>): Steps => operation.map((step) => [step]);
const watch = (request: fc.Arbitrary<object>) =>
  fc.record({ kind: fc.constant("watch"), as: watcher, request });

/** The steps to enable auth. Random operations rarely get there, and would leave the users without permissions. */
const ENABLE_AUTH: readonly Operation[] = [
  ...["root", "alice", "bob"].map((name) => asRoot("UserAdd", { name, password: "one" })),
  ...["left", "right"].map((name) => asRoot("RoleAdd", { name })),
  asRoot("RoleGrantPermission", { name: "left", perm: { permType: 2, key: "b:a", rangeEnd: "b:c" } }),
  asRoot("UserGrantRole", { user: "root", role: "root" }),
  asRoot("UserGrantRole", { user: "alice", role: "left" }),
  asRoot("UserGrantRole", { user: "bob", role: "right" }),
  asRoot("AuthEnable", {}),
];

/** One revision whose events exceed the response size, watched with and without fragmentation. */
const LARGE_REVISION: readonly Operation[] = [
  ...[true, false].map(
    (fragment): Operation => ({
      kind: "watch",
      as: "root",
      request: { key: "b:a", rangeEnd: "b:\0", prevKv: true, filters: [0], fragment },
    }),
  ),
  ...requests.KEYS.slice(1, 9).map((key) => asRoot("Put", { key, value: "x:90000" })),
  asRoot("DeleteRange", { key: "b:a", rangeEnd: "b:\0" }),
];

const PUT_ALL_KEYS = asRoot("Txn", {
  compare: [],
  failure: [],
  success: requests.KEYS.map((key) => ({ request: { $case: "requestPut", value: { key, value: key } } })),
});

const malformed = fc.record({
  kind: fc.constant("malformed"),
  as: anyone,
  method: fc.constantFrom<Method>("Range", "Put", "Txn", "Compact", "LeaseGrant", "HashKV", "UserAdd"),
  bytes: fc.constantFrom("\x0a\x05a", "\x08", "\x00\x00", "\x0f"),
});

const { user, role } = requests;

/** Weights add up to about 10,000. Slow steps are rare: a wrong password, or a watch from a past revision. */
const STEPS: Steps = weighted<readonly Operation[]>(
  [1900, call("Range", requests.range)],
  [400, call("RangeStream", requests.streamedRange)],
  [2000, call("Put", requests.put)],
  [450, call("DeleteRange", requests.deleteRange)],
  [1700, call("Txn", requests.txn)],
  [40, [PUT_ALL_KEYS]],
  [12, call("Put", fc.record({ key: requests.key, value: fc.constantFrom("x:150000", "x:700000") }))],
  [25, one(malformed)],
  [130, call("Compact", requests.compaction, admin)],
  [250, call("HashKV", fc.record({ revision: mostly(0, requests.revision, 1) }), admin)],

  [330, call("LeaseGrant", requests.leaseGrant)],
  [110, call("LeaseRevoke", fc.record({ ID: requests.lease }))],
  [200, call("LeaseTimeToLive", fc.record({ ID: requests.lease, keys: fc.boolean() }))],
  [80, call("LeaseLeases")],
  [130, one(fc.record({ kind: fc.constant("keepAlive"), as: anyone, requests: requests.keepAlives }))],

  [200, one(watch(requests.watchFromNow))],
  [25, fc.array(watch(requests.watchFromThePast), { minLength: 2, maxLength: 4 })],
  [130, one(fc.record({ kind: fc.constant("cancel"), as: watcher, nth: fc.nat(3) }))],
  [120, one(fc.record({ kind: fc.constant("progress"), as: watcher }))],
  [30, one(fc.record({ kind: fc.constant("closeStream"), as: watcher }))],
  [3, LARGE_REVISION],

  [90, call("Alarm", requests.alarm, admin)],
  [200, [{ kind: "disarm" }]],
  [50, call("Status")],
  [15, call("MemberList", fc.record({ linearizable: fc.boolean() }))],
  [6, call("Defragment", undefined, admin)],

  [12, ENABLE_AUTH],
  [10, call("AuthEnable", undefined, admin)],
  [25, call("AuthDisable", undefined, admin)],
  [40, call("AuthStatus")],
  [8, call("Authenticate", fc.record({ name: user, password: requests.password }))],
  [40, call("UserAdd", requests.userAdd, admin)],
  [14, call("UserDelete", fc.record({ name: user }), admin)],
  [18, call("UserChangePassword", requests.passwordChange, admin)],
  [70, call("UserGrantRole", fc.record({ user, role }), admin)],
  [35, call("UserRevokeRole", fc.record({ name: user, role }), admin)],
  [50, call("UserGet", fc.record({ name: user }))],
  [25, call("UserList")],
  [35, call("RoleAdd", fc.record({ name: role }), admin)],
  [14, call("RoleDelete", fc.record({ role }), admin)],
  [120, call("RoleGrantPermission", requests.grant, admin)],
  [60, call("RoleRevokePermission", requests.revocation, admin)],
  [60, call("RoleGet", fc.record({ role }))],
  [25, call("RoleList")],
);
