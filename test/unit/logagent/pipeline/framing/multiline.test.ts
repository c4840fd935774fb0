import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { TENTATIVE_LINES_MAX } from "../../../../../logagent/pipeline/framing/multiline.ts";
import { FINAL_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { entryOf, ship, values } from "../rules/pipeline-fixture.ts";

const fileOf = (records: readonly string[]): Buffer =>
  Buffer.from(records.map((record) => `${record}\n`).join(""));
const shipped = (preset: string, records: readonly string[], limits = {}) =>
  ship(entryOf({ multiline: { preset, ...limits } }), fileOf(records), { flush: FINAL_FLUSH });

const FRAME = "\tat shop.Report.run(Report.java:7)";
const text = (lines: number): string[] => Array.from({ length: lines }, (_, i) => `line ${i}`);

suite("groupLines() with tentative lines", () => {
  test("joins them if a stack frame follows, and ships them separately otherwise", () => {
    const thrown = "java.sql.SQLException: Syntax error; SQL statement:";
    const whole = [thrown, "select 1", "", FRAME].join("\n");
    assert.deepEqual(values(shipped("java", [whole, "next"])), [whole, "next"]);
    const apart = [thrown, "select 1", "", "next"];
    assert.deepEqual(values(shipped("java", apart)), apart);
  });

  test("looks ahead no further than its limit", () => {
    const within = ["shop.Problem: x", ...text(TENTATIVE_LINES_MAX - 1), FRAME].join("\n");
    assert.deepEqual(values(shipped("java", [within])), [within]);
    const beyond = ["shop.Problem: x", ...text(TENTATIVE_LINES_MAX)];
    const records = values(shipped("java", [...beyond, FRAME]));
    assert.deepEqual(records.slice(0, -1), beyond.slice(0, -1));
  });

  test("holds them while more may follow, up to maxLines", () => {
    const lines = ["shop.Problem: x", "one", "two", "three", FRAME];
    const rules = entryOf({ multiline: { preset: "java" } });
    assert.equal(ship(rules, fileOf(lines.slice(0, 4))).to, 0);
    const short = shipped("java", lines, { maxLines: 3 });
    assert.deepEqual(values(short).slice(0, 3), lines.slice(0, 3));
  });

  test("splits long traces into parts of maxLines lines", () => {
    const traces: Readonly<Record<string, readonly string[]>> = {
      python: ["Traceback (most recent call last):", '  File "a.py", line 1, in f', "    f()"],
      go: ["goroutine 1 [running]:", "main.f(0x1)", "\t/srv/a.go:7 +0x1d"],
      java: ["java.lang.Error: x", FRAME, FRAME],
      ruby: ["a.rb:2:in `f': x (RuntimeError)", "\tfrom a.rb:2:in `f'", "\tfrom a.rb:2:in `f'"],
    };
    for (const [preset, [head = "", ...frame]] of Object.entries(traces)) {
      const lines = [head, ...Array.from({ length: 20 }, () => frame).flat()];
      const { records } = shipped(preset, lines, { maxLines: 10 });
      assert.deepEqual(
        records.map(({ value, part }) => [value.split("\n").length, part]),
        [
          [10, "1"],
          [10, "2"],
          [10, "3"],
          [10, "4"],
          [1, "5/5"],
        ],
        preset,
      );
    }
  });

  test("finds the same records when restarted at any record [slow]", async () => {
    const line = fc.constantFrom(
      ...["10:00:01 ERROR failed", "10:00:02 INFO next", "text", "  text", "", '{"a":1}', FRAME, "{", "}"],
      ...[
        "java.lang.Error: x",
        "shop.Problem: x",
        "Caused by: java.lang.Error: y",
        "Error: x",
        "    at f (/a.js:1:2) {",
      ],
      ...[
        "Traceback (most recent call last):",
        '  File "a.py", line 1',
        "ValueError: x",
        "  + Exception Group Traceback (most recent call last):",
      ],
      ...[
        "During handling of the above exception, another exception occurred:",
        "Stack (most recent call last):",
        "  | x",
      ],
      ...[
        "panic: x",
        "goroutine 1 [running]:",
        "main.f(0x1)",
        "\t/srv/a.go:7 +0x1d",
        "==================",
        "WARNING: DATA RACE",
      ],
      ...[
        "a.rb:2:in `f': x (RuntimeError)",
        "a.rb:2:in `f'",
        "\tfrom a.rb:2:in `f'",
        "Stack trace:",
        "#0 {main}",
        "Next Error: x",
      ],
      ...[
        "System.Exception: x",
        "   at T.F() in a.cs:line 1",
        " ---> System.Exception: y",
        "   at T.F() <---",
        "fail: A[0]",
        "      x",
      ],
    );
    const preset = fc.constantFrom("java", "python", "go", "node", "dotnet", "ruby", "php");
    const property = fc.property(
      preset,
      fc.array(line, { maxLength: 30 }),
      fc.nat(),
      fc.array(fc.nat()),
      (of, lines, nth, cuts) => {
        const file = fileOf(lines);
        const rules = entryOf({ multiline: { preset: of } });
        const { records } = ship(rules, file, { flush: FINAL_FLUSH });
        assert.equal(records.map(({ value }) => `${value}\n`).join(""), file.toString("latin1"));
        const sizes = cuts.map((cut) => cut % (file.length + 1));
        assert.deepEqual(ship(rules, file, { flush: FINAL_FLUSH, sizes }).records, records);
        const from = records[nth % Math.max(1, records.length)]?.offset ?? 0;
        const again = ship(rules, file, { flush: FINAL_FLUSH, from });
        assert.deepEqual(
          again.records,
          records.filter(({ offset }) => offset >= from),
        );
      },
    );
    await fc.assert(property, { numRuns: 500 });
  });
});
