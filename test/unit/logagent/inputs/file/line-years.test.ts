import assert from "node:assert/strict";
import { utimesSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { entrySchema } from "../../../../../conf/collect/entry.ts";
import { TailSource } from "../../../../../logagent/inputs/file/tail-source.ts";
import { SourceContext } from "../../../../../logagent/inputs/file/task/context.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

test("the lines of an old file get their year from its modification time", async () => {
  await using fixture = await SourceFixture.open();
  const path = fixture.path("messages.log");
  writeFileSync(path, "Dec 30 10:00:00 web1 cron[1]: a\nMar 20 10:00:00 web1 cron[1]: b\n");
  const modified = new Date("2021-03-20T10:00:01Z");
  utimesSync(path, modified, modified);
  const entry = entrySchema.parse({ path, topic: "t", format: "json", timeZone: "UTC" });
  const context = new SourceContext(entry, fixture.deps);
  fixture.owners.add(entry.path);
  await fixture.step({ source: new TailSource(context), context });
  assert.deepEqual(
    fixture.sink.lines().map((line) => JSON.parse(line).lineTime),
    ["2020-12-30T10:00:00.000Z", "2021-03-20T10:00:00.000Z"],
  );
});
