import assert from "node:assert/strict";
import { test } from "node:test";
import { DRAFT_BYTES_MAX, readDraft } from "../../../../../console/server/change/draft.ts";

const target = { kind: "group", name: "web" } as const;

test("readDraft() reads a list of a thousand entries [slow]", () => {
  const entry = (index: number) =>
    `- path: /var/log/services/service-${index}/current/*.log\n  topic: service-${index}\n  excludePaths: ["/var/log/**/debug.log"]\n`;
  const read = readDraft({
    target,
    text: Array.from({ length: 1_000 }, (_, index) => entry(index)).join(""),
  });
  assert.equal("items" in read && read.items.length, 1_000);
});

test("readDraft() rejects an oversized text without parsing it, and suggests a fix", () => {
  const text = "the config is larger than 128 KiB: split it into groups, or use logctl apply";
  for (const tooLong of ["[".repeat(DRAFT_BYTES_MAX + 1), "é".repeat(DRAFT_BYTES_MAX / 2 + 1)])
    assert.deepEqual(readDraft({ target, text: tooLong }), { error: { line: null, text } });
});
