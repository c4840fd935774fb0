import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { crc32 } from "node:zlib";
import { runAtOnce } from "../../../../../base/async/steps.ts";
import { decodePosition, encodeFile } from "../../../../../logagent/exactly-once/format.ts";
import {
  decodeCheckpoints,
  encodeInSteps,
  snapshotOf,
} from "../../../../../logagent/state/checkpoints/checkpoint-codec.ts";

const REQUIRED = {
  id: "0123456789abcd",
  dev: "9223372036854775808",
  ino: "7",
  birthtimeNs: "1800000000123456789",
  path: "/var/log/app.log",
  entry: "/var/log/*.log",
  topic: "t",
  fingerprint: { length: 3, hash: "0123456789abcdef" },
  offset: 3,
  tail: { length: 3, hash: "0123456789abcdef" },
  seen: 3,
  seenAtMs: 1_800_000_001_000,
};
const ACCOUNT = { seen: 3, read: 3, framed: 3, acked: 3 };
const UNCHANGED = { mayHaveWriter: true, followsTruncation: true, laterField: { ms: 1.5 } };

type Fields = readonly [stored: object, inMemory: object];

const WRITES: readonly Fields[] = [
  [{}, { writes: "expected" }],
  [{ isResting: true }, { writes: "ended" }],
  [{ isResting: true, mayComeRound: true }, { writes: "cycled" }],
];
const PRESENCE: readonly Fields[] = [
  [{}, { presence: "present" }],
  [{ isGone: true }, { presence: "deleted" }],
  [{ isGone: true, isMissing: true }, { presence: "missing" }],
];
const OTHERS: readonly Fields[] = [
  [{}, {}],
  [{ cutBy: "rewritten in place" }, { truncatedBy: "rewritten in place" }],
  [
    { isPacked: true, packedAs: "8:9", cameRoundAtMs: 0 },
    { isCompressed: true, archiveKey: "8:9", reusedAtMs: 0 },
  ],
  [UNCHANGED, UNCHANGED],
];
const IN_MEMORY = { ...REQUIRED, dev: 2n ** 63n, ino: 7n, birthtimeNs: 1_800_000_000_123_456_789n };

function* combinations(): Iterable<Fields> {
  for (const writes of WRITES)
    for (const presence of PRESENCE)
      for (const others of OTHERS)
        yield [
          { ...REQUIRED, ...writes[0], ...presence[0], ...others[0] },
          { ...IN_MEMORY, ...writes[1], ...presence[1], ...others[1] },
        ];
}

function decodeFile(version: 1 | 2, stored: object) {
  const lines = version === 1 ? [{}, stored] : [{}, {}, { ...stored, account: ACCOUNT }];
  const body = lines.map((line) => `${JSON.stringify(line)}\n`).join("");
  const header = JSON.stringify({ format: "logagent checkpoints", version, crc32: crc32(body) });
  return decodeCheckpoints(Buffer.from(`${header}\n${body}`), "test");
}

suite("the checkpoint codec", () => {
  for (const version of [1, 2] as const)
    test(`reads each lifecycle from a checkpoint file of version ${version}, and writes the same fields back`, () => {
      for (const [stored, inMemory] of combinations()) {
        const content = decodeFile(version, stored);
        assert.deepEqual(
          content.files.map(({ account: _, ...checkpoint }) => checkpoint),
          [inMemory],
        );
        const lines = Buffer.concat(runAtOnce(encodeInSteps(snapshotOf(content))))
          .toString()
          .split("\n");
        assert.deepEqual(JSON.parse(lines[3] ?? ""), { ...stored, account: ACCOUNT });
      }
    });

  test("reads each lifecycle from a position, and writes the same fields back", () => {
    const stamp = { writer: "one/a", serial: 4 };
    for (const [file, inMemory] of combinations()) {
      const value = { version: 1, ...stamp, file };
      const position = decodePosition({ key: Buffer.from("key"), value: Buffer.from(JSON.stringify(value)) });
      assert.ok(position.kind === "file");
      assert.deepEqual(position.checkpoint, inMemory);
      assert.deepEqual(JSON.parse(encodeFile(position.checkpoint, stamp).toString()), value);
    }
  });

  test("ignores the flags that an older version left behind when it reopened a file", () => {
    const [checkpoint] = decodeFile(2, {
      ...REQUIRED,
      isResting: false,
      mayComeRound: true,
      isMissing: true,
    }).files;
    assert.deepEqual([checkpoint?.writes, checkpoint?.presence], ["expected", "present"]);
  });
});
