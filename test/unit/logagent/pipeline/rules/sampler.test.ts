import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { entrySchema, isFileEntry, unsupportedValue } from "../../../../../conf/collect/entry.ts";
import { INPUT_SCHEMAS } from "../../../../../conf/collect/inputs/kinds.ts";
import { decidingMetadata } from "../../../../../logagent/inputs/file/metadata/deciding-metadata.ts";
import { MessageRules } from "../../../../../logagent/pipeline/messages/message-rules.ts";
import { withoutMetadataFilters } from "../../../../../logagent/pipeline/rules/container-metadata.ts";
import { entryOf, ORIGIN, type Reading, ship, values } from "./pipeline-fixture.ts";

const linesOf = (count: number, line: (n: number) => string) =>
  Array.from({ length: count }, (_, n) => line(n));
const kept = (fields: object, lines: readonly string[], reading?: Reading) =>
  values(ship(entryOf({ ...fields }), Buffer.from(`${lines.join("\n")}\n`), reading));
const LOGFMT = { parse: { preset: "logfmt" }, format: "raw" };
const isNear = (count: number, expected: number) => Math.abs(count - expected) < 4 * Math.sqrt(expected);

suite("sample", () => {
  test("keeps one in N, whatever the length of the lines [slow]", () => {
    for (const length of [8, 10, 64, 100, 128]) {
      const lines = linesOf(20_000, (n) => String(n).padStart(length - 1));
      for (const oneIn of [2, 10, 64]) {
        const { length: count } = kept({ sample: [{ oneIn }] }, lines);
        assert.ok(
          isNear(count, lines.length / oneIn),
          `${count} lines of ${length} bytes at one in ${oneIn}`,
        );
      }
    }
  });

  test("makes the same choice however the file is read", () => {
    const [entry, lines] = [{ sample: [{ oneIn: 5 }] }, linesOf(500, (n) => `line ${n}`)];
    assert.deepEqual(kept(entry, lines, { room: 7, sizes: [10, 999, 2000] }), kept(entry, lines));
  });

  test("applies the first matching rule, and keeps records that match none or fail to parse", () => {
    const sample = [
      { when: { level: "debug", user: "vip" }, oneIn: 1 },
      { when: { level: "debug" }, oneIn: 1_000_000 },
    ];
    const wanted = ["level=debug user=vip", "level=error", '"unparsable'];
    assert.deepEqual(kept({ ...LOGFMT, sample }, ["level=debug user=x", ...wanted]), wanted);
  });

  test("keeps or drops a trace whole, and a lower rate keeps a subset of a higher one [slow]", () => {
    const traces = (oneIn: number, lines: readonly string[]) =>
      Map.groupBy(kept({ ...LOGFMT, sample: [{ oneIn, by: "trace" }] }, lines), (line) => line.split(" ")[0]);
    const lines = linesOf(30_000, (n) => `trace=${n % 10_000} n=${n}`);
    const [many, few] = [traces(10, lines), traces(100, lines.toReversed())];
    assert.ok(isNear(many.size, 1000) && isNear(few.size, 100), `${many.size} and ${few.size}`);
    assert.ok(many.values().every(({ length }) => length === 3));
    assert.ok(few.keys().every((trace) => many.has(trace)));
  });

  test("keeps the same traces in every version", () => {
    const lines = linesOf(40, (n) => `trace=${n}`);
    assert.deepEqual(kept({ ...LOGFMT, sample: [{ oneIn: 10, by: "trace" }] }, lines), [
      "trace=3",
      "trace=5",
      "trace=6",
      "trace=12",
      "trace=13",
      "trace=20",
    ]);
  });

  test("chooses by position outside a trace, where the ID is all zeros", () => {
    for (const id of ["0", "0".repeat(32), "0x0000", "00000000-0000-0000-0000-000000000000"]) {
      const { length } = kept(
        { ...LOGFMT, sample: [{ oneIn: 4, by: "trace" }] },
        linesOf(400, () => `trace=${id}`),
      );
      assert.ok(isNear(length, 100), `${length} of ${id}`);
    }
  });

  test("chooses by position if the field is missing or empty, instead of dropping all such records", () => {
    for (const line of ["level=info", "trace=- level=info", 'trace="" level=info']) {
      const { length } = kept(
        { ...LOGFMT, sample: [{ oneIn: 4, by: "trace" }] },
        linesOf(2000, () => line),
      );
      assert.ok(isNear(length, 500), `${length} of ${line}`);
    }
  });

  test("hashes a field before it is redacted", () => {
    const entry = { ...LOGFMT, sample: [{ oneIn: 4, by: "user" }], redact: [{ fields: ["user"] }] };
    assert.ok(
      isNear(
        kept(
          entry,
          linesOf(2000, (n) => `user=u${n}`),
        ).length,
        500,
      ),
    );
  });

  test("never tears a split line apart", () => {
    const line = "x".repeat(5000);
    assert.equal(kept({ maxLineBytes: 1024, sample: [{ oneIn: 1_000_000 }] }, [line]).join(""), line);
  });

  test("adds the rate only to sampled records, and keeps a field of the same name", () => {
    const entry = {
      parse: { preset: "logfmt" },
      sample: [{ when: { level: "debug" }, oneIn: 2 }],
      sampleRateField: "rate",
    };
    const [error, debug] = kept(entry, ["level=error", ...linesOf(40, () => "level=debug rate=own")]).map(
      (text) => JSON.parse(text),
    );
    assert.equal(error.rate, undefined);
    assert.deepEqual([debug.rate, debug._rate].sort(), [2, "own"]);
  });

  test("keeps the rate although keepFields lacks it", () => {
    const entry = { format: "json", keepFields: ["line"], sample: [{ oneIn: 2 }], sampleRateField: "rate" };
    assert.deepEqual(
      JSON.parse(
        kept(
          entry,
          linesOf(40, () => "x"),
        )[0]!,
      ),
      { line: "x", rate: 2 },
    );
  });

  test("is off for a container whose labels it tests are unknown", () => {
    const pods = { path: "/var/log/pods/*/*/*.log", kubernetes: {} };
    const exempting = [{ when: { "kubernetes.labels.tier": "audit" }, oneIn: 1 }, { oneIn: 10 }];
    const entry = entryOf({ ...pods, sample: exempting, excludeWhen: [{ stream: "stderr" }] });
    assert.equal(withoutMetadataFilters(entry).sample, undefined);
    assert.ok(isFileEntry(entry));
    assert.equal(decidingMetadata(entry).pod, false, "it can be replayed");
    assert.ok(withoutMetadataFilters(entryOf({ ...pods, sample: [{ oneIn: 10 }] })).sample);
  });

  test("applies to journal and syslog messages", () => {
    const entry = entryOf({ sample: [{ oneIn: 4 }] });
    const rules = new MessageRules(entry, { ...ORIGIN, fields: {} }, {});
    const results = linesOf(2000, String).map((text, offset) =>
      rules.apply(
        { bytes: Buffer.from(text), source: "s", offset, mark: undefined, time: undefined, attributes: {} },
        ORIGIN.readAt,
      ),
    );
    assert.ok(isNear(results.filter(({ records }) => records.length > 0).length, 500));
    assert.ok(results.every(({ records, isSampledOut }) => records.length === (isSampledOut ? 0 : 1)));
  });
});

suite("the options that cut the volume", () => {
  const refusedAt = (fields: object) =>
    entrySchema
      .safeParse({ path: "/a.log", topic: "t", ...fields })
      .error?.issues.map(({ path }) => path.join("."));

  test("are refused where they would have no effect, or a surprising one", () => {
    assert.deepEqual(refusedAt({ sample: [{ oneIn: 10, by: "trace" }] }), ["sample.0.by"]);
    assert.deepEqual(refusedAt({ sample: [{ oneIn: 10, when: { level: "debug" } }] }), [
      "sample.0.when.level",
    ]);
    assert.deepEqual(refusedAt({ sample: [{ oneIn: 10 }, { oneIn: 1, when: { "@line": "x" } }] }), [
      "sample.0",
    ]);
    assert.deepEqual(refusedAt({ sample: [{ oneIn: 0.1 }] }), ["sample.0.oneIn"]);
    assert.deepEqual(refusedAt({ sample: [{ oneIn: 10 }], sampleRateField: "rate" }), ["sampleRateField"]);
    assert.deepEqual(refusedAt({ format: "json", sampleRateField: "rate" }), ["sampleRateField"]);
    const rateLimit = { linesPerSecond: 5, maxBacklogBytes: 1 << 20 };
    const { error } = INPUT_SCHEMAS.journal.entry.safeParse({ journal: {}, topic: "t", rateLimit });
    assert.deepEqual(
      error?.issues.map(({ path }) => path.join(".")),
      ["rateLimit.maxBacklogBytes"],
    );
  });

  test("are reported for an agent that knows only the older rateLimit", () => {
    const entry = { rateLimit: { linesPerSecond: 5, per: "file" } };
    const knownFields = Object.keys(entrySchema.shape);
    assert.equal(unsupportedValue(entry, { knownFields, features: [] }), '"rateLimit.per"');
    assert.equal(unsupportedValue(entry, { knownFields, features: ["volume"] }), undefined);
  });
});
