import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  parseRotatedName,
  parseUnsuffixedName,
  type RotatedName,
} from "../../../../../base/patterns/rotated-names.ts";
import { type Classification, classify } from "../../../../../logagent/inputs/file/rotation/classify.ts";

const SECOND = 1_000_000_000n;

/** The btime, mtime and ctime, in seconds. */
type File = readonly [name: string, born: number, written: number, changed: number];

interface Case {
  readonly files: readonly File[];
  readonly known?: readonly string[];
  /** The creation time of `app.log`. */
  readonly live?: number;
  readonly isMatched?: boolean;
  readonly size?: bigint;
}

const CASES: readonly (readonly [what: string, given: Case, expected: Classification["kind"]])[] = [
  ["a counter after the whole name", { files: [["app.log.1", 1, 60, 60]] }, "rotated"],
  [
    "a date after the whole name",
    {
      files: [
        ["app.log-20261219", 1, 60, 60],
        ["app.log2026-12-18", 1, 60, 60],
      ],
    },
    "rotated",
  ],
  ["`old` after the whole name", { files: [["app.log.old", 1, 60, 60]] }, "rotated"],
  ["a padded counter", { files: [["app.log00523", 1, 60, 60]] }, "rotated"],
  ["a process id after the whole name", { files: [["app.log.31337", 1, 60, 60]], live: 61 }, "ambiguous"],
  [
    "a large counter next to a known one",
    { files: [["app.log.524", 1, 60, 60]], known: ["app.log.523"] },
    "rotated",
  ],
  [
    "a file that was renamed when the active file was created",
    { files: [["app-1.log", 1, 60, 61]], live: 61 },
    "rotated",
  ],
  ["a file that was renamed long before that", { files: [["app-1.log", 1, 60, 61]], live: 180 }, "ambiguous"],
  ["a renamed file without a successor", { files: [["app-1.log", 1, 60, 61]] }, "ambiguous"],
  [
    "a sequence of files, of which one was visibly renamed",
    {
      files: [
        ["app-1.log", 1, 60, 60],
        ["app-2.log", 60, 120, 121],
      ],
      live: 121,
    },
    "rotated",
  ],
  [
    "a compressed file that ended when the active file was created",
    { files: [["app-1.log.gz", 500, 60, 500]], live: 60 },
    "rotated",
  ],
  [
    "a compressed file that ended long before",
    { files: [["app-1.log.gz", 500, 60, 500]], live: 180 },
    "ambiguous",
  ],
  [
    "a name like the known ones",
    { files: [["app.1.log", 1, 60, 60]], known: ["app.2.log"], live: 60 },
    "rotated",
  ],
  [
    "a name unlike the known ones",
    { files: [["app-1.log", 1, 60, 60]], known: ["app.2.log"], live: 60 },
    "other",
  ],
  ["a second instance that was never renamed", { files: [["app-2.log", 1, 60, 60]], live: 60 }, "ambiguous"],
  [
    "a port in place of a known counter",
    { files: [["app-6380.log", 1, 60, 61]], known: ["app-1.log"], live: 61 },
    "ambiguous",
  ],
  [
    "a port, in a file that was chowned at the rotation",
    { files: [["app-6380.log", 1, 60, 61]], live: 61 },
    "ambiguous",
  ],
  [
    "a file that is newer than the active file",
    { files: [["app-2.log", 62, 63, 64]], known: ["app-1.log"], live: 61 },
    "other",
  ],
  [
    "a file that grows beside the active file",
    { files: [["app-2.log", 1, 62, 62]], known: ["app-1.log"], live: 61 },
    "ambiguous",
  ],
  [
    "the same, though its mode was changed",
    { files: [["app-2.log", 1, 300, 301]], known: ["app-1.log"], live: 61 },
    "ambiguous",
  ],
  ["an empty file that was chowned", { files: [["app-2.log", 1, 1, 2]], live: 2, size: 0n }, "ambiguous"],
  ["a word in place of a suffix", { files: [["app.log.prev", 1, 60, 61]], live: 61 }, "ambiguous"],
  ["a weekday", { files: [["app.log.Mon", 1, 60, 61]], live: 61 }, "rotated"],
  ["a lock file", { files: [["app.log.lck", 1, 1, 1]], live: 2 }, "other"],
  [
    "the next file of a writer that counts up",
    { files: [["app.log.1", 61, 90, 90]], live: 1, isMatched: true },
    "other",
  ],
];

function nameOf(path: string): RotatedName {
  const name = [...parseRotatedName(path), ...parseUnsuffixedName(path)].find(
    ({ original }) => original === "app.log",
  );
  assert.ok(name !== undefined, `${path} is named after app.log`);
  return name;
}

test("classify() calls a file in a subdirectory ambiguous if the known rotated files are beside the log", () => {
  const stats = { size: 1n, birthtimeNs: 1n, mtimeNs: 2n, ctimeNs: 3n };
  const candidate = {
    name: { ...nameOf("app.log.1"), subfolder: "old" },
    stats,
    isCompressed: false,
    isMatched: false,
  };
  const [classification] = classify([candidate], {
    knownNames: [nameOf("app.log.1")],
    activeCreatedNs: 3n,
    isActiveKnown: false,
  });
  assert.equal(classification?.kind, "ambiguous");
});

suite("classify()", () => {
  for (const [what, { files, known = [], live, isMatched = false, size = 100n }, expected] of CASES) {
    test(`${what}: ${expected}`, () => {
      const ns = (seconds: number) => BigInt(seconds) * SECOND;
      const candidates = files.map(([path, born, written, changed]) => ({
        name: nameOf(path),
        stats: { size, birthtimeNs: ns(born), mtimeNs: ns(written), ctimeNs: ns(changed) },
        isCompressed: path.endsWith(".gz"),
        isMatched,
      }));
      const facts = {
        knownNames: known.map(nameOf),
        activeCreatedNs: live === undefined ? undefined : ns(live),
        isActiveKnown: false,
      };
      assert.deepEqual(
        classify(candidates, facts).map(({ kind }) => kind),
        files.map(() => expected),
      );
    });
  }
});
