import assert from "node:assert/strict";
import { copyFileSync, renameSync, rmSync, truncateSync, utimesSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { mergePositions } from "../../../../logagent/exactly-once/merge.ts";
import type { HeldFiles } from "../../../../logagent/exactly-once/stream-facts.ts";
import { NO_BYTES } from "../../../../logagent/state/checkpoints/checkpoint.ts";
import { eventually } from "../../../support/process.ts";
import { compress } from "../inputs/file/reported-bugs/tail-case.ts";
import { ExactlyOnceFixture, IDENTITY } from "./exactly-once-fixture.ts";

const PLAIN = { delivery: "at-least-once" } as const;

async function shipAndStop(fixture: ExactlyOnceFixture, fields = {}): Promise<void> {
  const agent = await fixture.start(fields);
  await fixture.arrived();
  await agent.stop();
}

function copytruncate(fixture: ExactlyOnceFixture): void {
  copyFileSync(fixture.path(), fixture.path("app.log.1"));
  truncateSync(fixture.path());
}

suite("A new exactly-once entry that waits for the brokers", { concurrency: true }, () => {
  const rename = (fixture: ExactlyOnceFixture) => renameSync(fixture.path(), fixture.path("app.log.1"));
  for (const from of ["beginning", "end"] as const) {
    for (const rotate of [rename, copytruncate]) {
      test(`starts from when it was applied, with from: ${from} and a ${rotate.name}`, async () => {
        await using fixture = new ExactlyOnceFixture();
        fixture.write();
        await fixture.startOffline({ from });
        fixture.write();
        rotate(fixture);
        fixture.write();
        fixture.broker.hooks = {};
        await fixture.arrived(fixture.written.slice(from === "end" ? 3 : 0));
      });
    }
  }

  for (const pattern of ["app.log", "app.log*"]) {
    for (const isCompressed of [false, true]) {
      test(`ships the ${isCompressed ? "compressed " : ""}copy of an idle log first, with the pattern ${pattern}`, async () => {
        await using fixture = new ExactlyOnceFixture();
        fixture.write();
        const writtenAtSeconds = Math.floor(Date.now() / 1000) - 60;
        utimesSync(fixture.path(), writtenAtSeconds, writtenAtSeconds);
        await fixture.startOffline({ path: fixture.path(pattern) });
        copytruncate(fixture);
        if (isCompressed) {
          compress(fixture.path("app.log.1"), "gz");
          utimesSync(fixture.path("app.log.1.gz"), writtenAtSeconds, writtenAtSeconds);
        }
        fixture.write();
        fixture.broker.hooks = {};
        await fixture.arrived();
      });
    }
  }

  test("reports the lines of a file that was truncated meanwhile [slow]", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    const { checkpoints } = await fixture.startOffline();
    truncateSync(fixture.path());
    fixture.broker.hooks = {};
    await eventually(() =>
      assert.ok(checkpoints.newestLosses.some(({ from, to }) => from === 0 && to === 48)),
    );
  });

  test("ships a file that was deleted meanwhile", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    await fixture.startOffline();
    rmSync(fixture.path());
    fixture.broker.hooks = {};
    await fixture.arrived();
  });
});

suite("Merging positions", { concurrency: true }, () => {
  test("keeps the unread bytes of a removed at-least-once entry", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    await shipAndStop(fixture);
    fixture.setFolder("data");
    const agent = await fixture.start({ ...PLAIN, path: fixture.path("other.log") });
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
    const { id } = agent.checkpoints.create({ ...file, ...progress });
    agent.apply({});
    fixture.write();
    await fixture.arrived();
    assert.equal(agent.checkpoints.get(id)?.seen, 9);
  });

  for (const [glob, name] of [
    ["app-*.log", "app-2027-01-08.log"],
    ["app.log.*", "app.log.1"],
  ]) {
    test(`leaves ${name} with its own entry, although the topic knows only app.log [slow]`, async () => {
      await using fixture = new ExactlyOnceFixture();
      const audit = { path: fixture.path(glob), topic: "audit" };
      fixture.write();
      const first = await fixture.start({});
      first.apply({}, audit);
      await fixture.arrived();
      await eventually(() => assert.ok(first.checkpoints.wasApplied(audit.path)));
      fixture.write();
      await fixture.arrived();
      await first.stop();

      fixture.setFolder("data");
      const agent = await fixture.startOffline({});
      agent.apply({}, audit);
      writeFileSync(fixture.path(name), "audit line\n");
      await eventually(() => assert.ok(agent.checkpoints.hasPath(fixture.path(name))));
      rmSync(fixture.path(name));
      fixture.broker.hooks = {};
      await eventually(() => assert.deepEqual(fixture.broker.lines("audit"), ["audit line"]));
    });
  }

  test("waits for a task that is still draining [slow]", async () => {
    await using fixture = new ExactlyOnceFixture();
    const agent = await fixture.start({ ...PLAIN, path: fixture.path("other.log") });
    const drained = Promise.withResolvers<void>();
    const [task] = agent.supervisor.tasks;
    assert.ok(task !== undefined);
    const stop = task.stop.bind(task);
    task.stop = (options) => drained.promise.then(() => stop(options));
    try {
      agent.apply({ path: fixture.path("other.log") }, {});
      await eventually(() => assert.equal(agent.exactlyOnce.sink?.state.kind, "open"));
      assert.equal(agent.checkpoints.onChange, undefined);
    } finally {
      drained.resolve();
    }
    fixture.write();
    await fixture.arrived();
  });

  for (const damage of ["missing", "unreadable"]) {
    test(`uses the checkpoint of an idle file whose position is ${damage}`, async () => {
      await using fixture = new ExactlyOnceFixture();
      const fields = { path: fixture.path("*.log") };
      const { positions } = fixture.broker;
      fixture.write(3, "idle.log");
      await shipAndStop(fixture, fields);
      const key = positions.keys().find((one) => one.includes("/file/")) ?? "";
      fixture.write();
      await shipAndStop(fixture, fields);
      const stray = `${IDENTITY}/file/1/2/3/stray`;
      if (damage === "missing") positions.delete(key);
      else for (const one of [key, stray]) positions.set(one, Buffer.from("?"));
      fixture.write(3, "idle.log");
      const agent = await fixture.start(fields);
      await fixture.arrived();
      assert.equal(agent.exactlyOnce.conditions[0]?.code, "positions-vanished");
      await eventually(() => assert.ok(!positions.has(stray)));
    });
  }

  for (const data of ["kept", "lost"]) {
    test(`does not reship content that was shipped at least once and then truncated, with a ${data} data folder`, async () => {
      await using fixture = new ExactlyOnceFixture();
      fixture.write();
      await shipAndStop(fixture);
      if (data === "lost") fixture.setFolder("data");
      fixture.write();
      const plain = await fixture.start(PLAIN);
      await eventually(() => assert.equal(fixture.plain.lines().at(-1), fixture.written.at(-1)));
      copytruncate(fixture);
      await eventually(() => assert.ok([...plain.checkpoints.all()].some(({ seen }) => seen === 0)));
      await plain.stop();
      fixture.write();
      await fixture.start();
      await fixture.arrived(fixture.written.toSpliced(3, 3));
    });
  }

  test("does not return to an old position after the ids were renewed", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    await shipAndStop(fixture);
    fixture.write();
    const agent = await fixture.start(PLAIN);
    await eventually(() => assert.equal(fixture.plain.lines().length, 3));
    agent.apply();
    await agent.supervisor.settled();
    agent.checkpoints.renewIds();
    fixture.write();
    agent.apply({});
    await fixture.arrived(fixture.written.toSpliced(3, 3));
  });

  test("fences a newer agent only once while that agent is still running", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.broker.positions.set(`${IDENTITY}/file/x`, Buffer.from('{"version": 2}'));
    const agent = await fixture.start();
    let polls = 0;
    Object.defineProperty(agent.world, "isAlone", { get: () => ++polls < 0 });
    await eventually(() => assert.ok(polls > 40 || fixture.broker.fences > 1));
    assert.equal(fixture.broker.fences, 1);
  });
});

test("mergePositions() keeps the earliest offset at which either side has withheld records", async () => {
  await using fixture = new ExactlyOnceFixture();
  const { checkpoints, log: logger } = await fixture.start(PLAIN);
  const file = { dev: 1n, ino: 1n, birthtimeNs: 1n, path: "/a.log", entry: "/a.log", topic: "t" };
  const progress = { fingerprint: NO_BYTES, tail: NO_BYTES, offset: 0, seen: 90, seenAtMs: 1 };
  const withheldFrom = { sampled: 60, filtered: 10 };
  const local = checkpoints.create({ ...file, ...progress, withheldFrom, mirrored: { writer: 1 } });
  const checkpoint = {
    ...local,
    offset: 50,
    withheldFrom: { sampled: 20, filtered: 30, skipped: 40 },
    filteredBy: { id: "new", from: 30 },
  };
  const registry = { forEachHeld: () => undefined, buffer: {} } as unknown as HeldFiles;
  mergePositions([{ kind: "file", key: "key", writer: "writer", serial: 1, checkpoint }], {
    identity: IDENTITY,
    checkpoints,
    registry,
    logger,
    ownerOf: ({ entry }) => entry,
    isExactlyOnce: () => true,
  });
  assert.deepEqual(local.withheldFrom, { filtered: 10, sampled: 20, skipped: 40 });
  assert.deepEqual(local.filteredBy, { id: "new", from: 30 });
});
