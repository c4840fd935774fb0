import assert from "node:assert/strict";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import { gzipSync } from "node:zlib";
import { type Checkpoint, stableKeyOf } from "../../../../logagent/state/checkpoints/checkpoint.ts";
import { eventually } from "../../../support/process.ts";
import { unreadable } from "../../../support/unreadable.ts";
import { type Agent, ExactlyOnceFixture } from "./exactly-once-fixture.ts";

/** Simulates a kill: the data folder stays as it is at this moment. */
async function kill(fixture: ExactlyOnceFixture, agent: Agent): Promise<void> {
  fixture.setFolder("killed", "data");
  await agent.abort();
  fixture.setFolder("data", "killed");
}

function rotate(fixture: ExactlyOnceFixture, to: string): void {
  fixture.write();
  renameSync(fixture.path(), fixture.path(to));
  fixture.write();
}

suite("A new exactly-once entry that restarts before the brokers respond", { concurrency: true }, () => {
  for (const from of ["beginning", "end"] as const) {
    for (const [name, end] of Object.entries({
      kill,
      stop: (_: ExactlyOnceFixture, agent: Agent) => agent.stop(),
    })) {
      test(`ships the files that were rotated meanwhile, with from: ${from} and a ${name}`, async () => {
        await using fixture = new ExactlyOnceFixture();
        fixture.write();
        const first = await fixture.startOffline({ from });
        rotate(fixture, "app.log-20300101");
        await end(fixture, first);
        rotate(fixture, "app.log-20300102");
        await end(fixture, await fixture.startOffline({ from }));
        fixture.broker.hooks = {};
        await fixture.start({ from });
        await fixture.arrived(fixture.written.slice(from === "end" ? 3 : 0));
      });
    }
  }

  test("ships the copy of a copytruncate", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    await kill(fixture, await fixture.startOffline());
    copyFileSync(fixture.path(), fixture.path("app.log.1"));
    truncateSync(fixture.path());
    fixture.write();
    fixture.broker.hooks = {};
    await fixture.start();
    await fixture.arrived();
  });

  test("reports a file that was deleted meanwhile [slow]", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    const { length } = readFileSync(fixture.path());
    await kill(fixture, await fixture.startOffline());
    rmSync(fixture.path());
    fixture.broker.hooks = {};
    const { checkpoints } = await fixture.start();
    await eventually(() =>
      assert.ok(checkpoints.newestLosses.some(({ from, to }) => from === 0 && to === length)),
    );
  });

  test("reports a file with a dated name that was truncated meanwhile", async () => {
    await using fixture = new ExactlyOnceFixture();
    const [log, entry] = [fixture.path("cron-2030-01-01.log"), { path: fixture.path("*.log") }];
    writeFileSync(log, "lost\n");
    await kill(fixture, await fixture.startOffline(entry));
    truncateSync(log);
    fixture.broker.hooks = {};
    const { supervisor } = await fixture.start(entry);
    await eventually(() => assert.equal(supervisor.statuses[0]?.bytesLost, 5));
  });

  test("repeats nothing if it only seemed new because its data folder was lost", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    const first = await fixture.start();
    await fixture.arrived();
    await first.stop();
    fixture.setFolder("data");
    await kill(fixture, await fixture.startOffline());
    rotate(fixture, "app.log.1");
    fixture.broker.hooks = {};
    await fixture.start();
    await fixture.arrived();
  });
});

suite("An exactly-once entry that starts while Kafka is down", { concurrency: true }, () => {
  /** Writes lines, waits until the agent has seen them, and deletes the log. */
  async function writeAndDelete(fixture: ExactlyOnceFixture, agent: Agent): Promise<void> {
    const behind = () => agent.supervisor.statuses[0]?.bytesBehind ?? 0;
    fixture.write();
    // The file may have the inode and the size of a deleted one.
    const stats = statSync(fixture.path(), { bigint: true });
    const isSeen = (one: Checkpoint) =>
      stableKeyOf(one) === stableKeyOf(stats) &&
      one.seen === Number(stats.size) &&
      one.presence === "present";
    await eventually(() => assert.ok([...agent.checkpoints.all()].some(isSeen) && behind() > 0));
    rmSync(fixture.path());
  }

  const FOLDERS = {
    "as it was left": () => undefined,
    "from before the last commit": (fixture: ExactlyOnceFixture) =>
      fixture.setFolder("data", "before commit"),
    "from before the last rotation": (fixture: ExactlyOnceFixture) =>
      fixture.setFolder("data", "before rotation"),
    lost: (fixture: ExactlyOnceFixture) => fixture.setFolder("data"),
  };
  for (const [folder, replace] of Object.entries(FOLDERS)) {
    for (const restarts of [false, true]) {
      test(`ships deleted files once, with a data folder ${folder}${restarts ? ", after a restart" : ""}`, async () => {
        await using fixture = new ExactlyOnceFixture();
        const ship = async (backup: string, change: () => void) => {
          change();
          const agent = await fixture.start();
          await fixture.arrived();
          await agent.stop();
          fixture.setFolder(backup, "data");
        };
        await ship("before rotation", () => fixture.write());
        await ship("before commit", () => rotate(fixture, "app.log.1"));
        await ship("last", () => fixture.write());
        replace(fixture);
        let agent = await fixture.startOffline();
        await writeAndDelete(fixture, agent);
        await writeAndDelete(fixture, agent);
        if (restarts) {
          await agent.stop();
          agent = await fixture.startOffline();
        }
        await writeAndDelete(fixture, agent);
        fixture.write();
        fixture.broker.hooks = {};
        await fixture.arrived();
        await agent.stop();
        assert.deepEqual(fixture.broker.lines("t"), fixture.written);
        // Checkpoints that lack a rotation can't rule out that more files came and went.
        const isUnsure = folder === "lost" || folder === "from before the last rotation";
        assert.deepEqual(
          agent.checkpoints.newestLosses.filter(({ to }) => !isUnsure || to !== "unknown"),
          [],
        );
      });
    }
  }

  /** Resolves once the agent has seen all that is written to the log. */
  const hasSeen = (fixture: ExactlyOnceFixture, agent: Agent, files: number) =>
    eventually(() => {
      const { size } = statSync(fixture.path());
      assert.ok(
        [...agent.checkpoints.all()].some(
          ({ seen, truncatedBy }) => seen === size && truncatedBy === undefined,
        ),
      );
      assert.equal(agent.supervisor.statuses[0]?.openFiles, files);
    });

  for (const hasPosition of [false, true]) {
    test(`ships a truncated file whose archive is deleted, ${hasPosition ? "after its data folder was lost" : "as the first file of its entry"}`, async () => {
      await using fixture = new ExactlyOnceFixture();
      if (hasPosition) fixture.write();
      const first = await fixture.start();
      await eventually(() => assert.ok(fixture.broker.positions.size > 1));
      await fixture.arrived();
      await first.stop();
      if (hasPosition) fixture.setFolder("data");
      fixture.write(50);
      const agent = await fixture.startOffline();
      await hasSeen(fixture, agent, 1);
      writeFileSync(fixture.path("app.log.1.gz"), gzipSync(readFileSync(fixture.path())));
      truncateSync(fixture.path());
      fixture.write();
      await hasSeen(fixture, agent, 2);
      rmSync(fixture.path("app.log.1.gz"));
      await eventually(() => assert.ok(agent.supervisor.statuses[0]?.bufferedBytes));
      fixture.broker.hooks = {};
      await fixture.arrived();
    });
  }

  test("ships each deleted file that starts with the header of a committed one, after its data folder was lost [slow]", async () => {
    await using fixture = new ExactlyOnceFixture();
    writeFileSync(fixture.path(), "time,message\n");
    const first = await fixture.start();
    await fixture.arrived(["time,message"]);
    await first.stop();
    fixture.setFolder("data");
    rmSync(fixture.path());
    const agent = await fixture.startOffline();
    for (let files = 0; files < 3; files += 1) {
      writeFileSync(fixture.path(), "time,message\n");
      await writeAndDelete(fixture, agent);
    }
    fixture.broker.hooks = {};
    const rows = () => fixture.broker.lines("t").filter((line) => line !== "time,message");
    await eventually(() => assert.deepEqual(rows(), fixture.written));
  });

  test("ships a file in the disk buffer after its checkpoints were lost", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    const first = await fixture.start();
    await fixture.arrived();
    await first.stop();
    const second = await fixture.startOffline();
    await writeAndDelete(fixture, second);
    await second.stop();
    fixture.setFolder("data/checkpoints");
    await (await fixture.startOffline()).stop();
    fixture.broker.hooks = {};
    await fixture.start();
    await fixture.arrived();
  });

  test("skips no line with from: end if its data folder is lost", async () => {
    await using fixture = new ExactlyOnceFixture();
    const first = await fixture.start({ from: "end" });
    await eventually(() => assert.ok(fixture.broker.positions.size > 1));
    await first.stop();
    fixture.setFolder("data");
    fixture.write();
    await fixture.startOffline({ from: "end" });
    fixture.write();
    fixture.broker.hooks = {};
    await fixture.arrived();
  });

  test("skips no line of a new file that is then deleted, with from: end and a lost data folder", async () => {
    await using fixture = new ExactlyOnceFixture();
    const first = await fixture.start({ from: "end" });
    await eventually(() => assert.ok(fixture.broker.positions.size > 1));
    await first.stop();
    fixture.setFolder("data");
    fixture.write(1_000);
    const agent = await fixture.startOffline({ from: "end" });
    await writeAndDelete(fixture, agent);
    await eventually(() => assert.ok(agent.supervisor.statuses[0]?.bufferedBytes));
    fixture.broker.hooks = {};
    await fixture.arrived();
    await agent.stop();
    assert.deepEqual([(await fixture.audit()).problems, agent.checkpoints.newestLosses], [[], []]);
  });

  test("reports the age of its oldest line [slow]", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    const { supervisor } = await fixture.startOffline();
    await eventually(() => assert.ok((supervisor.statuses[0]?.oldestUnackedAgeMs ?? 0) > 0));
  });

  test("ships new files that are rotated or deleted meanwhile, and reports those that are truncated [slow]", async () => {
    await using fixture = new ExactlyOnceFixture();
    const agent = await fixture.startOffline({ path: fixture.path("*.log"), from: "end" });
    const deleted = ["job.log", "batch-2030-01-01.log"];
    const truncated = ["truncated.log", "cron-2030-01-01.log"];
    for (const name of deleted) fixture.write(3, name);
    for (const name of truncated) writeFileSync(fixture.path(name), "lost\n");
    fixture.write();
    const bytes = fixture.written.join("\n").length + 1 + 10;
    await eventually(() => assert.equal(agent.supervisor.statuses[0]?.bytesBehind, bytes));
    rotate(fixture, "app.log.1");
    for (const name of deleted) rmSync(fixture.path(name));
    for (const name of truncated) truncateSync(fixture.path(name));
    fixture.broker.hooks = {};
    await eventually(() =>
      assert.deepEqual(fixture.broker.lines("t").toSorted(), fixture.written.toSorted()),
    );
    await eventually(() => assert.equal(agent.supervisor.statuses[0]?.bytesLost, 10));
  });
});

test("a damaged beginnings file of an older agent is reported and removed", async () => {
  await using fixture = new ExactlyOnceFixture();
  const file = join(fixture.folder, "data", "checkpoints", "beginnings.json");
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, '{"version":1,"beginn');
  fixture.write();
  await fixture.start();
  await fixture.arrived();
  assert.ok(fixture.logged.some(({ msg }) => /cannot read the start state/.test(msg)));
  assert.ok(!existsSync(file));
});

test("an unreadable beginnings file of an older agent is kept, reported and retried", async () => {
  await using fixture = new ExactlyOnceFixture();
  const file = join(fixture.folder, "data", "checkpoints", "beginnings.json");
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, '{"version":1,"beginnings":[]}');
  fixture.write();
  {
    using _ = unreadable(file);
    const { supervisor } = await fixture.start();
    await eventually(() => assert.equal(supervisor.statuses[0]?.problems[0]?.code, "task-start-failed"));
  }
  await fixture.arrived();
  assert.ok(!existsSync(file));
});
