import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { entrySchema } from "../../../../../conf/collect/entry.ts";
import { TailSource } from "../../../../../logagent/inputs/file/tail-source.ts";
import { SourceContext } from "../../../../../logagent/inputs/file/task/context.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

for (const [container, prefix] of Object.entries({ none: "", cri: "2030-01-02T03:04:05Z stdout F " }))
  test(`TailSource holds a split record for its filters until it ends or times out (container: ${container})`, async () => {
    await using fixture = await SourceFixture.open();
    const path = fixture.path("a.log");
    const text = (...lines: string[]) => lines.map((line) => `${prefix}${line}\n`).join("");
    const multiline = { start: "^S", maxLines: 2, timeoutMs: 2000 };
    const entry = entrySchema.parse({ path, topic: "t", container, multiline, exclude: ["PRIVATE"] });
    writeFileSync(path, text("S0", "S1", "a", "b", "c"));
    const context = new SourceContext(entry, fixture.deps);
    fixture.owners.add(path);
    const running = { source: new TailSource(context), context };
    await fixture.run(running, 1000);
    appendFileSync(path, text("PRIVATE", "S2", "d", "e"));
    await fixture.run(running, 1000);
    assert.deepEqual(fixture.sink.lines(), ["S0"]);
    await fixture.run(running, 2000);
    assert.deepEqual(fixture.sink.lines(), ["S0", "S2\nd", "e"]);
    await fixture.stop(running);
  });
