import * as fc from "fast-check";
import { mostly, seldom, weighted } from "./weights.ts";

// Request generators. See `resolve()` in operations.ts for placeholders such as "b:a".

export const REQUEST_BYTES_MAX = 100_000;
export const TXN_OPS_MAX = 12;
/** A lease with at least this TTL does not expire during a round. */
export const LASTING_TTL_SECONDS = 50_000;

const bytes = (...texts: string[]) => texts.map((text) => `b:${text}`);

/** At most twelve, because Go's sort is stable only up to that length. */
export const KEYS = bytes(
  "\0",
  "a",
  "a\0",
  "a/1",
  "a/2",
  "ab",
  "b",
  "b\xff",
  "c",
  "d",
  "\xc3\xa9",
  "\xff\xff",
);

export const key = mostly(fc.constantFrom(...KEYS), "b:", 150);
const value = fc.constantFrom(...bytes("", "1", "2", "10", "\0", "\xff"), "x:200");
const flag = fc.boolean();

/** One key, a prefix, all keys, or an arbitrary range, which may be empty or reversed. */
const span = weighted<object>(
  [8, fc.record({ key })],
  [2, { key: "b:a", rangeEnd: "b:b" }],
  [2, { key: "b:\0", rangeEnd: "b:\0" }],
  [2, fc.record({ key, rangeEnd: fc.constant("b:\0") })],
  [3, fc.record({ key, rangeEnd: fc.constantFrom(...KEYS, "b:a0", "b:z") })],
);

function spanWith(fields: Record<string, fc.Arbitrary<unknown>>): fc.Arbitrary<object> {
  return fc.tuple(span, fc.record(fields)).map(([keys, rest]) => ({ ...keys, ...rest }));
}

const fromNewest = (min: number, max: number) => fc.integer({ min, max }).map((offset) => `r:${offset}`);
const nearCompacted = fc.constantFrom("c:-1", "c:0", "c:1");
const INT64_MAX = "i:9223372036854775807";

export const revision = weighted<string | number>(
  [12, fromNewest(-15, 0)],
  [2, fromNewest(1, 2)],
  [5, nearCompacted],
  [1, fc.constantFrom<string | number>(-1, 1, INT64_MAX)],
);
export const lease = mostly(
  fc.constantFrom("i:1", "i:2", "i:3"),
  fc.constantFrom("i:-5", INT64_MAX, "i:0"),
  6,
);

function rangeWith(rareTimes: number): fc.Arbitrary<object> {
  const bound = seldom(revision, 8 * rareTimes);
  return spanWith({
    limit: seldom(mostly<string | number>(fc.integer({ min: -1, max: 11 }), INT64_MAX, 20), 1),
    revision: seldom(revision, 3),
    sortOrder: seldom(mostly(fc.nat(2), 3, 100), rareTimes - 1),
    sortTarget: seldom(mostly(fc.nat(4), 5, 100), rareTimes - 1),
    serializable: flag,
    keysOnly: seldom(true, 4),
    countOnly: seldom(true, 9),
    minModRevision: bound,
    maxModRevision: bound,
    minCreateRevision: bound,
    maxCreateRevision: bound,
  });
}

export const range = rangeWith(1);
/** RangeStream rejects sorting and revision filters, so they are rare here. */
export const streamedRange = rangeWith(6);

export const put = weighted<object>(
  [30, fc.record({ key, value, lease: seldom(lease, 3), prevKv: flag })],
  [3, fc.record({ key, ignoreValue: fc.constant(true), lease: seldom(lease, 1), prevKv: flag })],
  [3, fc.record({ key, value, ignoreLease: fc.constant(true), prevKv: flag })],
  [2, fc.record({ key, value, lease: seldom(lease, 1), ignoreValue: flag, ignoreLease: flag })],
);

export const deleteRange = mostly(fc.record({ key, prevKv: flag }), spanWith({ prevKv: flag }), 1);

const OPERANDS: readonly (readonly [name: string, fc.Arbitrary<unknown>])[] = [
  ["version", fc.nat(3)],
  ["createRevision", mostly(revision, 0, 2)],
  ["modRevision", mostly(revision, 0, 2)],
  ["value", value],
  ["lease", mostly(lease, "i:0", 1)],
];

/** Occasionally the operand is missing or mismatched, or the target or result is an unknown enum value. */
const compare = fc.oneof(
  ...OPERANDS.map(([name, operand], target) =>
    spanWith({
      target: mostly(target, fc.nat(5), 30),
      result: mostly(fc.nat(3), 4, 60),
      targetUnion: mostly<object | undefined>(
        fc.record({ $case: fc.constant(name), value: operand }),
        undefined,
        30,
      ),
    }),
  ),
);

function txnOf(depth: number): fc.Arbitrary<object> {
  const op = (name: string, value: fc.Arbitrary<object>) =>
    value.map((value) => ({ request: { $case: name, value } }));
  const anyOp = weighted<object>(
    [90, op("requestRange", range)],
    [100, op("requestPut", put)],
    [30, op("requestDeleteRange", deleteRange)],
    [1, {}],
    ...(depth === 0 ? [] : [[40, op("requestTxn", txnOf(depth - 1))] as const]),
  );
  const tooMany = op("requestRange", fc.record({ key })).map((one) =>
    Array<object>(TXN_OPS_MAX - 1).fill(one),
  );
  const ops = mostly<object[]>(fc.array(anyOp, { maxLength: 3 }), tooMany, 100);
  return fc.record({ compare: fc.array(compare, { maxLength: 2 }), success: ops, failure: ops });
}

export const txn = txnOf(2);

export const compaction = fc.record({ revision: mostly(revision, 0, 60), physical: flag });

export const leaseGrant = fc.record({
  ID: lease,
  TTL: mostly(
    fc.constantFrom(LASTING_TTL_SECONDS, 2 * LASTING_TTL_SECONDS),
    fc.constantFrom(-1, 0, 1, 9_000_000_000, 9_000_000_001),
    4,
  ),
});

export const keepAlives = fc.array(fc.record({ ID: lease }), { minLength: 1, maxLength: 3 });

function watchFrom(startRevision: fc.Arbitrary<unknown>): fc.Arbitrary<object> {
  return spanWith({
    startRevision,
    filters: seldom(fc.array(fc.nat(2), { maxLength: 2 }), 2),
    prevKv: flag,
    fragment: flag,
    progressNotify: flag,
    watchId: seldom(fc.integer({ min: 1, max: 4 }), 1),
  });
}

export const watchFromNow = watchFrom(weighted<string | number>([14, 0], [5, fromNewest(1, 4)], [1, -1]));
export const watchFromThePast = watchFrom(mostly(fromNewest(-15, 0), nearCompacted, 1));

/** Only known actions: see "ends etcd" in explained.ts. */
export const alarm = fc.record({
  action: fc.nat(2),
  memberID: fc.constantFrom("i:0", "i:7", "i:18446744073709551615"),
  alarm: weighted([2, 0], [4, 1], [2, 2], [1, 3]),
});

export const user = weighted([2, "root"], [4, "alice"], [4, "bob"], [1, "zoë"], [1, ""]);
export const role = weighted([1, "root"], [5, "left"], [5, "right"], [1, "Ünused"], [1, ""]);
export const password = fc.constantFrom("one", "two");
const newPassword = mostly(password, "p".repeat(73), 10);

/** Root always keeps a password, or the round would lock itself out. */
const otherUser = user.filter((name) => name !== "root");

export const userAdd = mostly<object>(
  fc.record({ name: user, password: newPassword }),
  fc.record({ name: otherUser, password: seldom(password, 1), options: fc.record({ noPassword: flag }) }),
  3,
);

export const passwordChange = mostly<object>(
  fc.record({ name: user, password: newPassword }),
  fc.record({ name: otherUser, hashedPassword: fc.constantFrom("", "aGFzaA==", "no base64") }),
  4,
);

/** Adjacent and overlapping ranges, and ranges with the same start. At most twelve valid ones, as for KEYS. */
const permissionRange = fc.constantFrom(
  ...[
    ["a", ""],
    ["a", "b"],
    ["a", "c"],
    ["a/1", ""],
    ["a\0", "ab"],
    ["b", "c"],
    ["b", "\0"],
    ["c", ""],
    ["c", "z"],
    ["\0", "\0"],
    ["\0", "a"],
    ["", ""],
    ["c", "a"],
  ].map(([key, rangeEnd]) => ({ key: `b:${key}`, rangeEnd: `b:${rangeEnd}` })),
);

const permission = fc
  .tuple(permissionRange, mostly(fc.nat(2), 3, 30))
  .map(([keys, permType]) => ({ ...keys, permType }));
export const grant = fc.record({ name: role, perm: mostly<object | undefined>(permission, undefined, 30) });
export const revocation = fc.tuple(role, permissionRange).map(([role, keys]) => ({ role, ...keys }));
