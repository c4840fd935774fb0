import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { entrySchema } from "../../../../conf/collect/entry.ts";
import { KERNEL_TICK_MS } from "../../../../logagent/files/times.ts";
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

async function replayAll(context: SourceContext, signal: AbortSignal): Promise<string[]> {
  const options = { signal };
  const replayed: string[] = [];
  for (const candidate of await listCandidates(context, () => true, options)) {
    using file = await openStored(candidate, options);
    assert.ok(file);
    for await (const { spans } of new RecordReader(file).runs({ from: 0, to: file.size }, options))
      for (let at = 0; at < spans.count; at += 1)
        replayed.push(spans.bytes.toString("utf8", spans.starts[at], spans.ends[at]));
  }
  return replayed;
}

const TORN = {
  "without live shipping": ["*** paid", "4 items", "card ***"],
  "after live shipping": ["*** paid", "4 items", "card ***"],
  "if the first half is gone since": ["***", "4 items"],
};
for (const [when, expected] of Object.entries(TORN))
  for (const hole of [0, 8192])
    test(`RecordReader.runs() masks a torn line's secret at offset ${hole}, ${when}`, async (t) => {
      await using fixture = await SourceFixture.open();
      const path = fixture.path("a.log");
      writeFileSync(`${path}.1`, "card 41111111");
      writeFileSync(path, `${"\0".repeat(hole)}11111111 paid\n4 items\n`);
      const running = fixture.start({ path, redact: [{ preset: "card-number", replacement: "***" }] });
      if (when !== "without live shipping") await fixture.run(running, 20_000);
      if (when.includes("gone")) rmSync(`${path}.1`);

      const replayed = await replayAll(running.context, t.signal);
      await fixture.stop(running);
      assert.deepEqual(replayed.sort(), expected);
    });

test("RecordReader.runs() reads dated logs without a last newline as live shipping has", async (t) => {
  await using fixture = await SourceFixture.open();
  const running = fixture.start({
    path: fixture.path("*.log"),
    redact: [{ preset: "card-number", replacement: "***" }],
  });
  for (const [day, text] of ["done", "card 41111111", "11111111 paid\nunfinished"].entries()) {
    await sleep(2 * KERNEL_TICK_MS);
    writeFileSync(fixture.path(`a-2027010${day + 1}.log`), text);
    await fixture.run(running, 5_000);
  }
  fixture.clock.advance(3_600_000);
  await fixture.run(running, 5_000);
  const replayed = await replayAll(running.context, t.signal);
  await fixture.stop(running);
  const expected = ["*** paid", "card ***", "done"];
  assert.deepEqual([fixture.sink.lines().sort(), replayed.sort()], [expected, expected]);
});

test("RecordReader.runs() masks a secret across dated logs that were never shipped, or were also rotated by size", async (t) => {
  await using fixture = await SourceFixture.open();
  const files = {
    "a-20270101.log.1": "first\n",
    "a-20270101.log": "card 41111111",
    "a-20270102.log": "11111111 paid\n",
  };
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(fixture.path(name), text);
    await sleep(2 * KERNEL_TICK_MS);
  }
  const running = fixture.start({
    path: fixture.path("*.log"),
    redact: [{ preset: "card-number", replacement: "***" }],
  });
  const replayed = await replayAll(running.context, t.signal);
  await fixture.stop(running);
  assert.deepEqual(replayed.sort(), ["*** paid", "first"]);
});

for (const [first, next] of [
  ["a.1.log", "a.2.log"],
  ["a-Mon.log", "a-Tue.log"],
  ["a-20270101.log", "a-20270102.log"],
] as const)
  test(`RecordReader.runs() masks the torn end of ${first} as live shipping has, although ${next} is gone`, async (t) => {
    await using fixture = await SourceFixture.open();
    const running = fixture.start({
      path: fixture.path("*.log"),
      redact: [{ preset: "card-number", replacement: "***" }],
    });
    for (const [name, text] of Object.entries({ [first]: "card 41111111", [next]: "11111111 paid\n" })) {
      await sleep(2 * KERNEL_TICK_MS);
      writeFileSync(fixture.path(name), text);
      await fixture.run(running, 5_000);
    }
    fixture.clock.advance(3_600_000);
    await fixture.run(running, 5_000);
    rmSync(fixture.path(next));
    const replayed = await replayAll(running.context, t.signal);
    await fixture.stop(running);
    assert.deepEqual(replayed, ["card ***"]);
  });
