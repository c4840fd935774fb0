import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { FINAL_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { entryOf, ship, values } from "./pipeline-fixture.ts";

type Rules = Record<string, unknown>;

const red = (text: string) => `\x1b[1;31m${text}\x1b[0m`;
const shipped = (rules: Rules, ...lines: string[]) =>
  values(ship(entryOf(rules), Buffer.from(`${lines.join("\n")}\n`), { flush: FINAL_FLUSH }));
const recordOf = (rules: Rules, line: string) => JSON.parse(shipped(rules, line)[0] ?? "");

const JAVA = { preset: "java" };
const LINE = `${red("2026-03-04 10:04:06,123")} ${red("ERROR")} [a.Till] (main) stuck`;

suite("color codes", () => {
  test("a line has the same fields and masks wherever its codes are", async () => {
    const redact = [{ fields: ["user.pin", "password"] }, { pattern: "tok-\\d+" }];
    const json = String.raw`{"user":{"pin":77},"a":"x\ntok-12","b":"{\"password\":\"s\"}"}`;
    const cases = [
      [JAVA, "2026-03-04 10:04:06,123 ERROR [a.Till] (main) password=hunter2 and tok-12"],
      [{ preset: "nginx" }, '::1 - ann [04/Mar/2026:10:00:01 +0100] "GET /tok-12 HTTP/1.1" 404 1'],
      [{ preset: "logfmt" }, String.raw`a=1 password="x \"y" b="tok\x2d12"`],
      [{ preset: "json" }, json],
      [{ preset: "json", decode: [{ field: "b" }] }, json],
      [{ columns: ["a", "password", "b"], types: { a: "integer" } }, '1,"x""y",tok-12'],
      [
        { columns: ["a", "b"], decode: [{ field: "b", parser: { preset: "logfmt" } }] },
        "1,password=x c=tok-12",
      ],
    ] as const;
    const code = fc.constantFrom("", "", "", "\x1b[0m", "\x1b[38;5;1m", "\x1b[K", "\x1b(B\x1b[m");
    const property = fc.property(
      fc.constantFrom(...cases),
      fc.array(code, { minLength: 80, maxLength: 80 }),
      ([parse, line], codes) => {
        const colored = red([...line].map((one, at) => one + codes[at]).join(""));
        assert.deepEqual(shipped({ parse, redact }, colored), shipped({ parse, redact }, line));
      },
    );
    await fc.assert(property, { numRuns: 50 });
  });

  test("the line and a colored message keep their codes, and a pattern can match them", () => {
    assert.deepEqual(shipped({ parse: JAVA, format: "raw" }, LINE), [LINE]);
    assert.partialDeepStrictEqual(recordOf({ parse: { ...JAVA, keepLine: true } }, LINE), {
      line: LINE,
      level: "ERROR",
    });
    assert.equal(recordOf({ parse: JAVA }, `10:04:06 INFO ${red("up")}`).message, red("up"));
    assert.equal(recordOf({ parse: { pattern: "^\\x1b\\[(?P<color>[\\d;]+)m" } }, LINE).color, "1;31");
  });

  test("a code does not shift a secret into another column", () => {
    const columns = ["a", "password", "message"];
    const redact = [{ fields: ["password"] }];
    for (const [delimiter, line] of [
      [",", `1,${red('"my pin, is 4711"')}`],
      [",", `1, ${red('"x"",4711"')}`],
      [",", `${red('"a b,c d"')},4711`],
      [",", `1,${red('"my pin,"",4711"')},ok`],
      [";", `1;my ${red("pin 4711")}`],
    ] as const)
      for (const format of ["json", "raw"])
        assert.doesNotMatch(shipped({ parse: { columns, delimiter }, redact, format }, line).join(), /4711/);
    assert.equal(recordOf({ parse: { columns } }, `${red('"a" b')},2,3`).a, red('"a" b'));
  });

  test("a redact pattern that names the codes also masks the fields", () => {
    const redact = [{ pattern: "pin \\x1b\\[1;31m\\d+" }];
    assert.equal(recordOf({ parse: JAVA, redact }, `${LINE} pin ${red("4711")}`).message, "stuck ***");
  });

  test("dropFields removes a colored key, and a colored value from a partly matched line", () => {
    for (const parse of [{ preset: "logfmt" }, { pattern: "pin=(?P<pin>\\d+)" }])
      assert.doesNotMatch(
        shipped({ parse, dropFields: ["pin"] }, `a=1 ${red("pin")}=${red("4711")}`).join(),
        /4711/,
      );
  });

  test("filters match the text with and without its codes", () => {
    for (const pattern of ["^2026.* ERROR ", "\\x1b"]) {
      assert.deepEqual(shipped({ exclude: [pattern] }, "a", LINE), ["a"]);
      assert.deepEqual(shipped({ exclude: [pattern], invalidUtf8: "replace" }, "a", LINE), ["a"]);
      assert.deepEqual(shipped({ include: [pattern] }, "a", LINE), [LINE]);
      assert.deepEqual(shipped({ excludeWhen: [{ "@line": { pattern } }] }, "a", LINE), ["a"]);
      assert.deepEqual(shipped({ includeWhen: [{ "@line": { notPattern: pattern } }] }, "a", LINE), ["a"]);
    }
    assert.deepEqual(shipped({ parse: JAVA, excludeWhen: [{ level: "ERROR" }] }, LINE), []);
  });

  test("multiline patterns join colored lines", () => {
    const trace = `${LINE}\n${red("  at a.b")}`;
    for (const multiline of [
      { start: "^\\d{4}-" },
      { start: "^\\S" },
      { start: "^\\x1b\\S+m2026" },
      { continuation: "^\\D" },
      { end: "b$" },
    ])
      assert.deepEqual(shipped({ multiline }, trace, trace), [trace, trace]);
  });

  test("stripColors removes plain and escaped codes, and redact sees the result", () => {
    const rules = { stripColors: true, redact: [{ pattern: "tok-\\d+" }] };
    assert.deepEqual(shipped(rules, `é ${red("tok")}-1`, "#033[32mok", "[0m"), ["é ***", "ok", "[0m"]);
    const line = JSON.stringify({ a: red("warn"), b: "\\u001b[0m" });
    assert.deepEqual(shipped({ stripColors: true }, line), [JSON.stringify({ a: "warn", b: "\\u001b[0m" })]);
  });
});
