import assert from "node:assert/strict";
import fs, { appendFileSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { test } from "node:test";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const BODY = Array.from({ length: 2_000 }, (_, number) => `line ${number}\n`).join("");

test("a file that has only grown costs a read of its end and one of its start", async ({ mock }) => {
  await using fixture = await SourceFixture.open();
  const path = fixture.path("app.log");
  writeFileSync(path, BODY);
  const running = fixture.start({ path });
  await fixture.run(running, 2_000);
  const read = mock.method(fs, "readSync");
  syncBuiltinESMExports();
  appendFileSync(path, "more\n");
  await fixture.run(running, 250);
  const positions = read.mock.calls.map((call) => (call.arguments as unknown[])[4]);
  mock.restoreAll();
  syncBuiltinESMExports();
  assert.equal(fixture.sink.lines().at(-1), "more");
  assert.deepEqual(positions, [BODY.length - 4_096, 0]);
  await fixture.stop(running);
});

test("a rewrite that differs only in its first line is not taken for growth", async () => {
  await using fixture = await SourceFixture.open();
  const path = fixture.path("app.log");
  writeFileSync(path, `run 1\n${BODY}`);
  const running = fixture.start({ path });
  await fixture.run(running, 2_000);
  writeFileSync(path, `run 2\n${BODY}more\n`);
  await fixture.run(running, 3_000);
  await fixture.stop(running);
  assert.equal(`${fixture.sink.lines().join("\n")}\n`, `run 1\n${BODY}run 2\n${BODY}more\n`);
});
