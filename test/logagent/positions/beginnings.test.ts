import assert from "node:assert/strict";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import type { Disk } from "../../../base/disk.ts";
import { CodedError } from "../../../base/errors.ts";
import { nodeDisk } from "../../../base/node-disk.ts";
import type { FileEntry } from "../../../conf/collect-config.ts";
import { messagesOf } from "../../../conf/problems.ts";
import { BEGINNINGS_FILE } from "../../../logagent/exactly-once-on-demand.ts";
import { DeliveryError } from "../../../logagent/outputs/destination.ts";
import { eventually } from "../../support/process.ts";
import { type Agent, ExactlyOnceBed } from "./exactly-once-bed.ts";

const fileOf = (bed: ExactlyOnceBed) => join(bed.folder, "data", "checkpoints", BEGINNINGS_FILE);
const hasLogged = (bed: ExactlyOnceBed, message: RegExp) => bed.logged.some(({ msg }) => message.test(msg));
const problemsOf = ({ supervisor }: Agent) =>
  supervisor.statuses.flatMap(({ problems }) => messagesOf(problems)).join();

/** Resolves when the entry has begun, and waits for the brokers. */
async function startCutOff(
  bed: ExactlyOnceBed,
  fields: Partial<FileEntry> = {},
  disk: Disk = nodeDisk,
): Promise<Agent> {
  bed.broker.hooks.fence = () => {
    throw new DeliveryError("ECONNREFUSED", "Cannot reach the broker", { remedy: "again" });
  };
  const agent = await bed.start(fields, { disk });
  await eventually(() => assert.match(problemsOf(agent), /Cannot reach the broker/));
  return agent;
}

/** Leaves the data folder as it is at this moment. */
async function kill(bed: ExactlyOnceBed, agent: Agent): Promise<void> {
  bed.setFolder("killed", "data");
  await agent.abort();
  bed.setFolder("data", "killed");
}

function rotate(bed: ExactlyOnceBed, to: string): void {
  bed.write();
  renameSync(bed.path(), bed.path(to));
  bed.write();
}

/** The disk is full for the files that the test names. */
function fillingDisk(isFull: (path: string) => boolean): Disk {
  return {
    ...nodeDisk,
    open: async (path, options) => {
      if (options.create && isFull(path)) throw new CodedError("ENOSPC", "no space left on device");
      return await nodeDisk.open(path, options);
    },
  };
}

suite("A new exactly-once entry that restarts before the brokers answer", { concurrency: true }, () => {
  for (const from of ["beginning", "end"] as const) {
    for (const [name, end] of Object.entries({
      kill,
      stop: (_: ExactlyOnceBed, agent: Agent) => agent.stop(),
    })) {
      test(`ships the files that were rotated meanwhile, with from: ${from} and a ${name}`, async () => {
        await using bed = new ExactlyOnceBed();
        bed.write();
        const first = await startCutOff(bed, { from });
        rotate(bed, "app.log-20300101");
        await end(bed, first);
        rotate(bed, "app.log-20300102");
        await end(bed, await startCutOff(bed, { from }));
        bed.broker.hooks = {};
        await bed.start({ from });
        await bed.arrived(bed.written.slice(from === "end" ? 3 : 0));
        await eventually(() => assert.ok(!existsSync(fileOf(bed))));
      });
    }
  }

  test("ships the copy of a copytruncate", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    await kill(bed, await startCutOff(bed));
    copyFileSync(bed.path(), bed.path("app.log.1"));
    truncateSync(bed.path());
    bed.write();
    bed.broker.hooks = {};
    await bed.start();
    await bed.arrived();
  });

  test("reports a file that was deleted meanwhile", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    const { length } = readFileSync(bed.path());
    await kill(bed, await startCutOff(bed));
    rmSync(bed.path());
    bed.broker.hooks = {};
    const { checkpoints } = await bed.start();
    await eventually(() =>
      assert.ok(checkpoints.newestLosses.some(({ from, to }) => from === 0 && to === length)),
    );
  });

  test("repeats nothing if it only seemed new, because its data folder was lost", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    const first = await bed.start();
    await bed.arrived();
    await first.stop();
    bed.setFolder("data");
    await kill(bed, await startCutOff(bed));
    rotate(bed, "app.log.1");
    bed.broker.hooks = {};
    await bed.start();
    await bed.arrived();
  });
});

suite("The file of the beginnings", { concurrency: true }, () => {
  test("goes with its entry, also while the agent is down", async () => {
    await using bed = new ExactlyOnceBed();
    const isGone = () => eventually(() => assert.ok(!existsSync(fileOf(bed))));
    const agent = await startCutOff(bed);
    assert.ok(existsSync(fileOf(bed)));
    agent.apply();
    await isGone();
    await agent.stop();
    await (await startCutOff(bed)).stop();
    assert.ok(existsSync(fileOf(bed)));
    await bed.start({ delivery: "at-least-once" });
    await isGone();
  });

  test("stays while the checkpoints cannot be written", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    const disk = fillingDisk((path) => !path.includes(BEGINNINGS_FILE));
    const agent = await bed.start({}, { disk });
    await bed.arrived();
    await eventually(() => assert.ok(agent.checkpoints.wasApplied(bed.path())));
    await agent.stop();
    assert.ok(existsSync(fileOf(bed)));
  });

  test("is written when a full disk has room again", async () => {
    await using bed = new ExactlyOnceBed();
    let isFull = true;
    await startCutOff(
      bed,
      {},
      fillingDisk(() => isFull),
    );
    assert.ok(hasLogged(bed, /beginnings .* cannot be written/));
    isFull = false;
    await eventually(() => assert.ok(existsSync(fileOf(bed))));
  });

  test("is reported and replaced if it is damaged", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    await (await startCutOff(bed)).stop();
    truncateSync(fileOf(bed), 40);
    bed.broker.hooks = {};
    await bed.start();
    await bed.arrived();
    assert.ok(hasLogged(bed, /entries begin anew/));
    await eventually(() => assert.ok(!existsSync(fileOf(bed))));
  });

  test("is left alone if a newer agent wrote it, and a new entry says so", async () => {
    await using bed = new ExactlyOnceBed();
    mkdirSync(dirname(fileOf(bed)), { recursive: true });
    writeFileSync(fileOf(bed), '{"version":2}');
    const agent = await bed.start();
    await eventually(() => assert.match(problemsOf(agent), /format version 2, expected 1 or less/));
    await agent.stop();
    assert.equal(readFileSync(fileOf(bed), "utf8"), '{"version":2}');
  });
});
