import assert from "node:assert/strict";
import { copyFileSync, renameSync, rmSync, truncateSync, utimesSync } from "node:fs";
import { suite, test } from "node:test";
import { messagesOf } from "../../../conf/problems.ts";
import { DeliveryError } from "../../../logagent/outputs/destination.ts";
import { eventually } from "../../../test/support/process.ts";
import { compress } from "../peer-cases/tail-case.ts";
import { type Agent, ExactlyOnceBed, IDENTITY } from "./exactly-once-bed.ts";

const PLAIN = { delivery: "at-least-once" } as const;

function saying({ supervisor }: Agent, problem: RegExp): Promise<void> {
  return eventually(() =>
    assert.match(supervisor.statuses.flatMap(({ problems }) => messagesOf(problems)).join(), problem),
  );
}

async function startCutOff(bed: ExactlyOnceBed, fields = {}): Promise<Agent> {
  bed.broker.hooks.fence = () => {
    throw new DeliveryError("ECONNREFUSED", "Cannot reach the broker", { remedy: "again" });
  };
  const agent = await bed.start(fields);
  await saying(agent, /Cannot reach the broker/);
  return agent;
}

async function shipAndStop(bed: ExactlyOnceBed, fields = {}): Promise<void> {
  const agent = await bed.start(fields);
  await bed.arrived();
  await agent.stop();
}

function copytruncate(bed: ExactlyOnceBed): void {
  copyFileSync(bed.path(), bed.path("app.log.1"));
  truncateSync(bed.path());
}

suite("A new exactly-once entry that waits for the brokers", { concurrency: true }, () => {
  const rename = (bed: ExactlyOnceBed) => renameSync(bed.path(), bed.path("app.log.1"));
  for (const from of ["beginning", "end"] as const) {
    for (const rotate of [rename, copytruncate]) {
      test(`counts from when it was applied, with from: ${from} and a ${rotate.name}`, async () => {
        await using bed = new ExactlyOnceBed();
        bed.write();
        await startCutOff(bed, { from });
        bed.write();
        rotate(bed);
        bed.write();
        bed.broker.hooks = {};
        await bed.arrived(bed.written.slice(from === "end" ? 3 : 0));
      });
    }
  }

  for (const pattern of ["app.log", "app.log*"]) {
    for (const isCompressed of [false, true]) {
      test(`ships the ${isCompressed ? "compressed " : ""}copy of an idle log first, with the pattern ${pattern}`, async () => {
        await using bed = new ExactlyOnceBed();
        bed.write();
        const writtenAtSeconds = Math.floor(Date.now() / 1000) - 60;
        utimesSync(bed.path(), writtenAtSeconds, writtenAtSeconds);
        await startCutOff(bed, { path: bed.path(pattern) });
        copytruncate(bed);
        if (isCompressed) {
          compress(bed.path("app.log.1"), "gz");
          utimesSync(bed.path("app.log.1.gz"), writtenAtSeconds, writtenAtSeconds);
        }
        bed.write();
        bed.broker.hooks = {};
        await bed.arrived();
      });
    }
  }

  test("reports the lines of a file that was truncated meanwhile", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    const { checkpoints } = await startCutOff(bed);
    truncateSync(bed.path());
    bed.broker.hooks = {};
    await eventually(() =>
      assert.ok(checkpoints.newestLosses.some(({ from, to }) => from === 0 && to === 48)),
    );
  });

  test("reports a file that was deleted meanwhile", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    const { checkpoints } = await startCutOff(bed);
    rmSync(bed.path());
    bed.broker.hooks = {};
    await eventually(() => assert.equal(checkpoints.newestLosses[0]?.reason, "gone while nobody held it"));
  });
});

suite("The merge of positions", { concurrency: true }, () => {
  test("keeps the unread bytes of a removed at-least-once entry", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    await shipAndStop(bed);
    bed.setFolder("data");
    const agent = await bed.start({ ...PLAIN, path: bed.path("other.log") });
    const bytes = { length: 0, hash: "" };
    const file = {
      dev: 1n,
      ino: 1n,
      birthtimeNs: 1n,
      path: "/removed.log",
      entry: "/removed.log",
      topic: "t",
    };
    const progress = { fingerprint: bytes, tail: bytes, offset: 0, seen: 9, seenAtMs: Date.now() };
    const { id } = agent.checkpoints.mint({ ...file, ...progress });
    agent.apply({});
    bed.write();
    await bed.arrived();
    assert.equal(agent.checkpoints.get(id)?.seen, 9);
  });

  test("waits for a task that still drains", async () => {
    await using bed = new ExactlyOnceBed();
    const agent = await bed.start({ ...PLAIN, path: bed.path("other.log") });
    const drained = Promise.withResolvers<void>();
    const [task] = agent.supervisor.tasks;
    assert.ok(task !== undefined);
    const stop = task.stop.bind(task);
    task.stop = (options) => drained.promise.then(() => stop(options));
    try {
      agent.apply({ path: bed.path("other.log") }, {});
      await eventually(() => assert.equal(agent.exactlyOnce.sink?.state.kind, "open"));
      assert.equal(agent.checkpoints.onChange, undefined);
    } finally {
      drained.resolve();
    }
    bed.write();
    await bed.arrived();
  });

  for (const damage of ["missing", "unreadable"]) {
    test(`goes by the checkpoint of an idle file whose position is ${damage}`, async () => {
      await using bed = new ExactlyOnceBed();
      const fields = { path: bed.path("*.log") };
      const { positions } = bed.broker;
      bed.write(3, "idle.log");
      await shipAndStop(bed, fields);
      const key = positions.keys().find((one) => one.includes("/file/")) ?? "";
      bed.write();
      await shipAndStop(bed, fields);
      const stray = `${IDENTITY}/file/1/2/3/stray`;
      if (damage === "missing") positions.delete(key);
      else for (const one of [key, stray]) positions.set(one, Buffer.from("?"));
      bed.write(3, "idle.log");
      const agent = await bed.start(fields);
      await bed.arrived();
      assert.equal(agent.exactlyOnce.conditions[0]?.code, "positions-vanished");
      await eventually(() => assert.ok(!positions.has(stray)));
    });
  }

  for (const data of ["kept", "lost"]) {
    test(`does not go back to a content that was shipped at least once and cut, with a ${data} data folder`, async () => {
      await using bed = new ExactlyOnceBed();
      bed.write();
      await shipAndStop(bed);
      if (data === "lost") bed.setFolder("data");
      bed.write();
      const plain = await bed.start(PLAIN);
      await eventually(() => assert.equal(bed.plain.lines().at(-1), bed.written.at(-1)));
      copytruncate(bed);
      await eventually(() => assert.ok([...plain.checkpoints.records()].some(({ seen }) => seen === 0)));
      await plain.stop();
      bed.write();
      await bed.start();
      await bed.arrived(bed.written.toSpliced(3, 3));
    });
  }

  test("does not go back to an old position after the ids were renewed", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    await shipAndStop(bed);
    bed.write();
    const agent = await bed.start(PLAIN);
    await eventually(() => assert.equal(bed.plain.lines().length, 3));
    agent.apply();
    await agent.supervisor.settled();
    agent.checkpoints.renewIds();
    bed.write();
    agent.apply({});
    await bed.arrived(bed.written.toSpliced(3, 3));
  });

  test("fences a newer agent only once, until it is gone", async () => {
    await using bed = new ExactlyOnceBed();
    bed.broker.positions.set(`${IDENTITY}/file/x`, Buffer.from('{"version": 2}'));
    const agent = await bed.start();
    let looks = 0;
    Object.defineProperty(agent.world, "isAlone", { get: () => ++looks < 0 });
    await eventually(() => assert.ok(looks > 40 || bed.broker.fences > 1));
    assert.equal(bed.broker.fences, 1);
  });
});
