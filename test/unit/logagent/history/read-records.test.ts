import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { entrySchema } from "../../../../conf/collect/entry.ts";
import { RecordReader } from "../../../../logagent/history/read-records.ts";
import { listCandidates, openStored } from "../../../../logagent/history/stored-files.ts";
import { TailSource } from "../../../../logagent/inputs/file/tail-source.ts";
import { SourceContext } from "../../../../logagent/inputs/file/task/context.ts";
import { SourceFixture } from "../../../support/source-fixture.ts";

test("RecordReader.runs() gives a secret the same hash as live shipping", async () => {
  await using fixture = await SourceFixture.open();
  const [path, hashKey] = [fixture.path("a.log"), Buffer.from("0123456789abcdef")];
  const options = { signal: new AbortController().signal };
  writeFileSync(path, "ann@example.com\n");
  const entry = entrySchema.parse({
    path,
    topic: "t",
    from: "beginning",
    redact: [{ preset: "email", hash: true }],
  });
  const context = new SourceContext(entry, { ...fixture.deps, hashKey });
  fixture.owners.add(path);
  const running = { source: new TailSource(context), context };
  await fixture.step(running);

  const [candidate] = await listCandidates(context, () => true, options);
  assert.ok(candidate);
  using file = await openStored(candidate, options);
  assert.ok(file);
  const replayed: string[] = [];
  for await (const { spans } of new RecordReader(file).runs({ from: 0, to: file.size }, options))
    replayed.push(spans.bytes.toString("utf8", spans.starts[0], spans.ends[0]));
  await fixture.stop(running);
  const expected = [
    `hmac:${createHmac("sha256", hashKey).update("ann@example.com").digest("hex").slice(0, 32)}`,
  ];
  assert.deepEqual({ live: fixture.sink.lines(), replayed }, { live: expected, replayed: expected });
});
