import assert from "node:assert/strict";
import { test } from "node:test";
import { tryDraft } from "../../../../../console/server/change/try-draft.ts";
import { lineOf } from "../../../../../console/server/host/sample-lines.ts";
import { shippedTexts } from "../../../logagent/pipeline/parse/parse-fixture.ts";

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

test("lineOf() unwraps every schema, and leaves a program's own JSON alone", () => {
  const own = '{"message":"mine","@timestamp":"2026-01-01T00:00:00Z"}';
  for (const schema of [undefined, "logagent", "ecs", "otel", "filebeat", "fluent-bit", "vector"])
    assert.deepEqual(shippedTexts({ schema }, own, "text").map(lineOf), [own, "text"], schema);
  assert.deepEqual(shippedTexts({ parse: { preset: "logfmt" } }, "a=1", "oops").map(lineOf), [
    undefined,
    "oops",
  ]);
});
