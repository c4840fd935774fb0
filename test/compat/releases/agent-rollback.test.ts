import assert from "node:assert/strict";
import { copyFileSync, readFileSync, renameSync, truncateSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { runAtOnce } from "../../../base/async/steps.ts";
import {
  decodeCheckpoints,
  encodeInSteps,
  snapshotOf,
} from "../../../logagent/state/checkpoints/checkpoint-codec.ts";
import { CURRENT_FILE } from "../../../logagent/state/checkpoints/checkpoint-file.ts";
import { dataPath } from "../../../logagent/state/data-files.ts";
import { type Release, releasesFrom, VERSIONS } from "../../integration/upgrade/fixture.ts";
import { openClient, startLogstore } from "../../support/harness.ts";
import { run, temporaryFolder } from "../../support/process.ts";
import { checkOut } from "../../support/release.ts";
import { change, Server } from "./groups-fixture.ts";

/** Longer than a kernel tick, so that two files get different timestamps. */
const TICK_MS = 30;
/** 0.2.0 does not know this loss reason. */
const NEW_REASON = "another file may have been at the path";

for (const commit of releasesFrom("733b4158"))
  test(`${VERSIONS[commit]} resumes from today's data directory, and keeps the fields and loss reasons that it doesn't know`, () =>
    rollBackTo(commit));

async function rollBackTo(commit: Release): Promise<void> {
  const release = await checkOut(commit);
  await using store = await startLogstore();
  using client = openClient(store.endpoint);
  const dataDir = temporaryFolder("data");
  await using server = new Server({ ip: "one", store: { endpoints: [store.endpoint] }, dataDir });
  await change(client, { "/logagent/one/collect_config": server.list({ copied: "copied", moved: "moved" }) });
  const [copied, moved] = [server.pathOf("copied"), server.pathOf("moved")];
  const file = path.join(dataPath(dataDir, "checkpoints"), CURRENT_FILE);
  const stored = () => decodeCheckpoints(readFileSync(file), file);
  const lines = { copied: [] as string[], moved: [] as string[] };
  /** Adds a line to each log, and runs the agent until exactly the lines so far have arrived. */
  const ship = async (line: string, project?: string) => {
    for (const [log, written] of Object.entries(lines)) {
      server.write(log, line);
      written.push(line);
    }
    await server.start(project);
    for (const [log, written] of Object.entries(lines)) await server.ships(log, written);
    await server.stop();
  };
  const audit = async (project = path.join(import.meta.dirname, "../../..")) => {
    const args = ["audit", "--config", server.configFile, "--output", "json"];
    const { stdout } = await run(process.execPath, [path.join(project, "logagent/bin.js"), ...args]);
    const { losses, totals, problems } = JSON.parse(stdout);
    return { losses, lost: totals.lost, lossesUnknown: totals.lossesUnknown, problems };
  };

  await ship("first");
  // copytruncate gives the next checkpoint a `startedAtMs`.
  copyFileSync(copied, `${copied}.1`);
  truncateSync(copied);
  // A file that was at the path and got an unrelated name gives a loss record.
  renameSync(moved, `${moved}.1`);
  await sleep(TICK_MS);
  server.write("moved", "never seen");
  await sleep(TICK_MS);
  const unrelated = path.join(path.dirname(moved), "zqxw");
  renameSync(moved, unrelated);
  await sleep(TICK_MS);
  await ship("second");
  // Stands for any optional field that a later version adds.
  const files = stored().files.map((checkpoint) => ({ ...checkpoint, laterFieldMs: 1234.5 }));
  writeFileSync(file, Buffer.concat(runAtOnce(encodeInSteps(snapshotOf({ ...stored(), files })))));
  const newFields = () =>
    stored().files.map((one) => [one.id, one.startedAtMs, "laterFieldMs" in one && one.laterFieldMs]);
  const [fields, today] = [newFields(), await audit()];
  assert.ok(files.some(({ startedAtMs }) => startedAtMs !== undefined));
  assert.ok(today.losses.some(({ reason }: { reason: string }) => reason === NEW_REASON));

  await ship("after the rollback", release);
  assert.doesNotMatch(server.output(), /"level":(?:50|60)/);
  assert.deepEqual(newFields(), fields);
  const { problems, ...losses } = await audit(release);
  assert.deepEqual({ ...losses, problems: today.problems }, today);
  // Both versions ask what the file with the unrelated name is, and find nothing else wrong.
  for (const found of [today.problems, problems])
    assert.deepEqual(
      found.filter((text: string) => !text.includes(unrelated)),
      [],
    );

  await ship("after the next upgrade");
  assert.deepEqual(await audit(), today);
}
