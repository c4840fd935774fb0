import assert from "node:assert/strict";
import { test } from "node:test";
import { tryDraft } from "../../../../../console/server/change/try-draft.ts";
import { lineOf } from "../../../../../console/server/host/sample-lines.ts";
import { shippedTexts } from "../../../logagent/pipeline/parse/parse-fixture.ts";
import { entryOf } from "../../../logagent/pipeline/rules/pipeline-fixture.ts";

const target = { kind: "group", name: "web" } as const;
const tried = (text: string, lines: string, path: string | null = null) =>
  tryDraft({ target, text, path, lines }, 0);

test("tryDraft() joins the lines and explains the chosen entry", () => {
  const text =
    "- {path: /a, topic: a}\n- {path: /b, topic: b, multiline: {start: ^a}, parse: {preset: logfmt}, keepFields: [a, b]}";
  const { paths, records } = tried(text, "a=1\nb=2\nab", "/b");
  assert.deepEqual(paths, ["/a", "/b"]);
  assert.deepEqual(records[0]?.at(-1), { stage: "output", outcome: "ok", text: '{"a":"1","b":"2"}' });
  assert.deepEqual(
    records[1]?.map(({ outcome }) => outcome),
    ["ok", "failed", "ok"],
  );
});

test("tryDraft() reports an invalid entry, and gives up on expensive rules", () => {
  assert.match(tried("- {path: /a}", "x").problem ?? "", /has errors/);
  const redact = Array(32).fill({ pattern: "a.*z|a", replacement: "a" });
  assert.match(
    tried(JSON.stringify([{ path: "/a", topic: "a", redact }]), `${"a".repeat(999)}${"b".repeat(30_000)}`)
      .problem ?? "",
    /too expensive/,
  );
});

test("tryDraft() says that samples lack the attributes that a condition tests", () => {
  const text = "- {journal: {name: a}, topic: a, includeWhen: [{unit: a.service}]}";
  assert.match(tried(text, "x").problem ?? "", /conditions on "unit"/);
});

test("lineOf() doesn't take a normalized message for the line", () => {
  for (const schema of ["ecs", "otel"])
    for (const keepLine of [false, true]) {
      const entry = { schema, normalize: true, parse: { preset: "logfmt", keepLine } };
      const lines = shippedTexts(entry, "msg=hi", "oops").map((value) => lineOf(value, entryOf(entry)));
      assert.deepEqual(lines, [keepLine ? "msg=hi" : undefined, "oops"]);
    }
});

test("lineOf() unwraps every schema, and takes no other field for the line", () => {
  const linesOf = (entry: Record<string, unknown>, ...lines: string[]) =>
    shippedTexts(entry, ...lines).map((value) => lineOf(value, entryOf(entry)));
  const own = '{"message":"mine","source_type":"app"}';
  for (const schema of [undefined, "logagent", "ecs", "otel", "filebeat", "fluent-bit", "vector"]) {
    assert.deepEqual(linesOf({ schema }, own, "text"), [own, "text"], schema);
    const fields = "line=42 message=hi log=x";
    assert.deepEqual(
      linesOf({ schema, parse: { preset: "logfmt" } }, fields, "oops"),
      [undefined, "oops"],
      schema,
    );
    assert.deepEqual(
      linesOf({ schema, parse: { preset: "logfmt", keepLine: true } }, fields),
      [fields],
      schema,
    );
  }
  assert.deepEqual(linesOf({ schema: "ecs", jsonField: "app" }, own, "text"), [own, "text"]);
});

test("tryDraft() shows the replacement for a hash, and says so", () => {
  const text = "- {path: /a, topic: a, redact: [{preset: email, hash: true}]}";
  const { records, problem } = tried(text, "to ann@example.com");
  assert.deepEqual(records[0]?.at(-1), { stage: "output", outcome: "ok", text: "to ***" });
  assert.match(problem ?? "", /hashes are shown as the rule's replacement/);
});
