import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import { gzipSync } from "node:zlib";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { messagesOf } from "../../../../conf/diagnostics/problems.ts";
import { DeliveryError } from "../../../../kafka/delivery-error.ts";
import { eventually } from "../../../support/process.ts";
import { type Agent, ExactlyOnceFixture, IDENTITY } from "./exactly-once-fixture.ts";

const ROTATIONS: Record<string, (fixture: ExactlyOnceFixture, to: string) => void> = {
  rename: (fixture, to) => renameSync(fixture.path(), fixture.path(to)),
  copytruncate(fixture, to) {
    copyFileSync(fixture.path(), fixture.path(to));
    truncateSync(fixture.path());
  },
  compression(fixture, to) {
    writeFileSync(fixture.path(`${to}.gz`), gzipSync(readFileSync(fixture.path())));
    rmSync(fixture.path());
  },
};

/** Writes more lines, which arrive after any duplicate would. Then checks the topic and the audit. */
async function finish(
  fixture: ExactlyOnceFixture,
  agent: Agent,
  expected = () => fixture.written,
): Promise<void> {
  fixture.write();
  await fixture.arrived(expected());
  await agent.stop();
  assert.deepEqual(fixture.broker.lines("t"), expected());
  const { problems, totals } = await fixture.audit();
  assert.deepEqual({ problems, lost: totals.lost }, { problems: [], lost: 0 });
}

async function shipSome(fixture: ExactlyOnceFixture, fields = {}): Promise<Agent> {
  fixture.write();
  const agent = await fixture.start(fields);
  await fixture.arrived();
  return agent;
}

function fileKeys({ broker }: ExactlyOnceFixture): readonly string[] {
  return [...broker.positions.keys()].filter((key) => key.includes("/file/"));
}

function problemsOf({ supervisor }: Agent): string {
  return supervisor.statuses.flatMap(({ problems }) => messagesOf(problems)).join("\n");
}

suite("An exactly-once entry, after a restart", { concurrency: true }, () => {
  for (const [name, rotate] of Object.entries(ROTATIONS)) {
    for (const [state, from] of [
      ["lost", undefined],
      ["stale", "backup"],
    ] as const) {
      test(`ships each line once with a ${state} data folder, and a ${name} before and during the stop`, async () => {
        await using fixture = new ExactlyOnceFixture();
        const first = await shipSome(fixture);
        await first.checkpoints.persisted();
        await first.stop();
        fixture.setFolder("backup", "data");
        fixture.write();
        rotate(fixture, "app.log-20300101");
        const second = await shipSome(fixture);
        await second.stop();
        fixture.write();
        rotate(fixture, "app.log-20300102");
        fixture.setFolder("data", from);
        await finish(fixture, await shipSome(fixture));
      });
    }
  }

  test("skips nothing more for from: end when its data folder is lost", async () => {
    await using fixture = new ExactlyOnceFixture();
    const fields = { path: fixture.path("*.log"), from: "end" } as const;
    fixture.write();
    const first = await fixture.start(fields);
    await eventually(() => assert.ok(fixture.broker.positions.has(`${IDENTITY}/entry/${fields.path}`)));
    await first.stop();
    fixture.setFolder("data");
    fixture.write(3, "new.log");
    const second = await fixture.start(fields);
    await fixture.arrived(fixture.written.slice(3));
    await finish(fixture, second, () => fixture.written.slice(3));
  });

  test("resumes within a line whose first part is committed", async () => {
    await using fixture = new ExactlyOnceFixture();
    writeFileSync(fixture.path(), "the first half");
    const first = await fixture.start({ partialLineTimeoutMs: 100 });
    await fixture.arrived(["the first half"]);
    await first.stop();
    fixture.setFolder("data");
    appendFileSync(fixture.path(), ", and the rest\n");
    const second = await fixture.start();
    await finish(fixture, second, () => ["the first half", ", and the rest", ...fixture.written]);
  });

  test("ships nothing from a copy that is shorter than the committed position", async () => {
    await using fixture = new ExactlyOnceFixture();
    const first = await shipSome(fixture);
    fixture.write(100);
    copyFileSync(fixture.path(), fixture.path("app.log.1"));
    fixture.write();
    await fixture.arrived();
    await first.stop();
    truncateSync(fixture.path());
    fixture.setFolder("data");
    await finish(fixture, await shipSome(fixture));
  });

  test("treats a file that has lost its end as a new file, as documented", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write(100);
    const size = readFileSync(fixture.path()).length;
    await (await shipSome(fixture)).stop();
    truncateSync(fixture.path(), size);
    await fixture.start();
    await fixture.arrived([...fixture.written, ...fixture.written.slice(0, 100)]);
  });

  test("resumes in a container log whose other stream is in the middle of a line", async () => {
    await using fixture = new ExactlyOnceFixture();
    const row = (text: string) => appendFileSync(fixture.path(), `2030-01-01T00:00:00.000000000Z ${text}\n`);
    const fields = { container: "cri", format: "raw", partialLineTimeoutMs: 100 } as const;
    row("stdout P a");
    row("stderr F b");
    const first = await fixture.start(fields);
    await eventually(() => assert.deepEqual(fixture.broker.lines("t").toSorted(), ["a", "b"]));
    const before = fixture.broker.lines("t");
    await first.stop();
    fixture.setFolder("data");
    row("stdout F c");
    await fixture.start(fields);
    await fixture.arrived([...before, "c"]);
  });

  test("does not reship a multiline group that has grown since its commit", async () => {
    await using fixture = new ExactlyOnceFixture();
    const fields = { multiline: { continuation: "^ ", timeoutMs: 100 } } as Partial<FileEntry>;
    writeFileSync(fixture.path(), "head\n");
    const first = await fixture.start(fields);
    await fixture.arrived(["head"]);
    await first.stop();
    fixture.setFolder("data");
    appendFileSync(fixture.path(), " late\n");
    await finish(fixture, await fixture.start(fields), () => ["head", " late", ...fixture.written]);
  });

  test("does not ship lines that an earlier filter dropped", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    const first = await fixture.start({ exclude: ["line"] });
    await eventually(() => assert.ok((first.supervisor.statuses[0]?.bytesAcked ?? 0) > 0));
    await first.stop();
    fixture.setFolder("data");
    await finish(fixture, await fixture.start(), () => fixture.written.slice(3));
  });

  test("takes over the files of an entry with another path, even without a data folder", async () => {
    await using fixture = new ExactlyOnceFixture();
    await (await shipSome(fixture)).stop();
    fixture.setFolder("data");
    await finish(fixture, await fixture.start({ path: fixture.path("*.log") }));
  });

  test("reports that its positions have vanished, and falls back to its checkpoints", async () => {
    await using fixture = new ExactlyOnceFixture();
    await (await shipSome(fixture)).stop();
    fixture.broker.positions.clear();
    const agent = await shipSome(fixture);
    assert.deepEqual(
      agent.exactlyOnce.conditions.map(({ code }) => code),
      ["positions-vanished"],
    );
    await finish(fixture, agent);
  });

  test("waits at a position in a newer format, and reports that", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    fixture.broker.positions.set(`${IDENTITY}/file/x`, Buffer.from('{"version": 2}'));
    const agent = await fixture.start();
    await eventually(() => assert.match(problemsOf(agent), /format version 2, expected 1 or less/));
    assert.deepEqual(fixture.broker.lines("t"), []);
    fixture.broker.positions.clear();
    agent.world.isAlone = true;
    await finish(fixture, agent);
  });

  test("ships nothing until it has its positions, while another entry runs [slow]", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.broker.hooks.fence = () => {
      throw new DeliveryError("ECONNREFUSED", "Cannot reach the broker", { remedy: "retry" });
    };
    fixture.write();
    writeFileSync(fixture.path("other.log"), "other\n");
    const agent = await fixture.start();
    agent.apply({}, { path: fixture.path("other.log"), delivery: "at-least-once" });
    await eventually(() => assert.deepEqual(fixture.plain.lines(), ["other"]));
    await eventually(() => assert.match(problemsOf(agent), /Cannot reach the broker/));
    assert.deepEqual([fixture.broker.lines("t"), fixture.plain.lines()], [[], ["other"]]);
    fixture.broker.hooks = {};
    await finish(fixture, agent);
  });
});

suite("The backlog of an exactly-once entry without a session", { concurrency: true }, () => {
  const sizeOf = (fixture: ExactlyOnceFixture, name?: string) => statSync(fixture.path(name)).size;
  const isBehind = ({ supervisor }: Agent, bytes: number) =>
    eventually(() => assert.equal(supervisor.statuses[0]?.bytesBehind, bytes), { timeoutMs: 20_000 });
  const takeOffline = ({ broker }: ExactlyOnceFixture) => {
    broker.hooks.fence = () => {
      throw new DeliveryError("ECONNREFUSED", "The brokers are unreachable", { remedy: "retry" });
    };
  };

  for (const from of ["beginning", "end"] as const) {
    test(`grows while Kafka has never been reachable (from: ${from})`, async () => {
      await using fixture = new ExactlyOnceFixture();
      takeOffline(fixture);
      fixture.write();
      const skipped = from === "end" ? sizeOf(fixture) : 0;
      const agent = await fixture.start({ from });
      await eventually(() => assert.ok(agent.checkpoints.wasApplied(fixture.path())));
      fixture.write();
      await isBehind(agent, sizeOf(fixture) - skipped);
      fixture.broker.hooks = {};
      await fixture.arrived(fixture.written.slice(from === "end" ? 3 : 0));
      await isBehind(agent, 0);
    });
  }

  test("counts from the checkpoints after a restart, including the rest of a rotated file", async () => {
    await using fixture = new ExactlyOnceFixture();
    await (await shipSome(fixture)).stop();
    const shipped = sizeOf(fixture);
    fixture.write();
    ROTATIONS.rename?.(fixture, "app.log.1");
    fixture.write();
    takeOffline(fixture);
    await isBehind(await fixture.start(), sizeOf(fixture, "app.log.1") - shipped + sizeOf(fixture));
  });

  test("grows after the session is lost, while Kafka is unreachable", async () => {
    await using fixture = new ExactlyOnceFixture();
    const agent = await shipSome(fixture, { path: fixture.path("*.log") });
    await isBehind(agent, 0);
    const shipped = sizeOf(fixture);
    takeOffline(fixture);
    fixture.broker.timeOut();
    fixture.write();
    await eventually(() => assert.match(problemsOf(agent), /unreachable/));
    fixture.write();
    fixture.write(3, "new.log");
    await isBehind(agent, sizeOf(fixture) - shipped + sizeOf(fixture, "new.log"));
  });

  test("grows after another agent has taken the session", async () => {
    await using fixture = new ExactlyOnceFixture();
    const agent = await shipSome(fixture);
    const shipped = sizeOf(fixture);
    // Another producer fences this one.
    await fixture.start({ path: fixture.path("other.log") }, { data: "other" });
    await eventually(() => assert.equal(fixture.broker.fences > 1, true));
    fixture.write();
    await eventually(() => assert.match(problemsOf(agent), /another agent has taken over/));
    fixture.write();
    await isBehind(agent, sizeOf(fixture) - shipped);
  });
});

suite("An exactly-once entry, while its agent runs", { concurrency: true }, () => {
  test("keeps one key for a growing file, and deletes it with the checkpoint [slow]", async () => {
    await using fixture = new ExactlyOnceFixture();
    const agent = await shipSome(fixture);
    const before = fileKeys(fixture);
    fixture.write(100);
    await fixture.arrived();
    assert.equal(fileKeys(fixture).length, 1);
    assert.notDeepEqual(fileKeys(fixture), before);
    agent.apply();
    await agent.supervisor.settled();
    for (const checkpoint of agent.checkpoints.all()) agent.checkpoints.remove(checkpoint);
    await eventually(() => assert.deepEqual(fileKeys(fixture), []));
  });

  test("writes nothing for a checkpoint that is touched but unchanged", async () => {
    await using fixture = new ExactlyOnceFixture();
    const { checkpoints, exactlyOnce } = await shipSome(fixture);
    const flush = async () => {
      await checkpoints.persisted();
      await exactlyOnce.sink?.flush({ signal: new AbortController().signal });
    };
    await eventually(() => assert.ok(fixture.broker.positions.has(`${IDENTITY}/entry/${fixture.path()}`)));
    await flush();
    const { commits } = fixture.broker;
    for (const checkpoint of checkpoints.all()) {
      checkpoints.update(checkpoint, { ...checkpoint, seenAtMs: Date.now() + 1 });
      checkpoints.touch(checkpoint);
    }
    await flush();
    assert.equal(fixture.broker.commits, commits);
  });

  test("survives changes of mode and topic, and being removed and added again", async () => {
    await using fixture = new ExactlyOnceFixture();
    const agent = await shipSome(fixture);
    const change = async (...entries: readonly Partial<FileEntry>[]) => {
      agent.apply(...entries);
      await agent.supervisor.settled();
      fixture.write();
    };
    await change({ delivery: "at-least-once" });
    await eventually(() => assert.deepEqual(fixture.plain.lines(), fixture.written.slice(3)));
    await change({ topic: "u" });
    await eventually(() => assert.deepEqual(fixture.broker.lines("u"), fixture.written.slice(6)));
    await change();
    agent.apply({});
    await finish(fixture, agent, () => fixture.written.toSpliced(3, 6));
  });

  test("does not return to an old position after an at-least-once run", async () => {
    await using fixture = new ExactlyOnceFixture();
    await (await shipSome(fixture)).stop();
    fixture.setFolder("data");
    fixture.write();
    const plain = await fixture.start({ delivery: "at-least-once" });
    await eventually(() => assert.deepEqual(fixture.plain.lines(), fixture.written));
    await plain.stop();
    await finish(fixture, await fixture.start(), () => fixture.written.toSpliced(3, 3));
    assert.equal(fileKeys(fixture).length, 1);
  });

  test("can be replaced while a commit response is outstanding", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    const agent = await fixture.start({}, { drainMs: 1 });
    await fixture.arrived();
    const response = Promise.withResolvers<void>();
    fixture.broker.hooks.afterCommit = () =>
      fixture.broker.lines("t").length > 3 ? response.promise : undefined;
    fixture.write();
    await fixture.arrived();
    agent.apply({ headers: false });
    await agent.supervisor.settled();
    response.resolve();
    await finish(fixture, agent);
    assert.equal(fixture.broker.fences, 2);
  });

  test("hands its file to another entry that comes first", async () => {
    await using fixture = new ExactlyOnceFixture();
    const agent = await shipSome(fixture);
    agent.apply({ path: fixture.path("*.log") }, {});
    fixture.write();
    await eventually(() => assert.equal(agent.supervisor.statuses[1]?.openFiles, 1));
    await finish(fixture, agent);
  });

  test("continues under another identity", async () => {
    await using fixture = new ExactlyOnceFixture();
    const agent = await shipSome(fixture);
    agent.world.sender = { ip: "10.0.0.2", partitionBy: IDENTITY };
    agent.apply({});
    await eventually(() => assert.ok(fileKeys(fixture).some((key) => key.startsWith("10.0.0.2/"))));
    assert.deepEqual(agent.exactlyOnce.conditions, []);
    await finish(fixture, agent);
  });

  test("repeats nothing when it comes back to its first identity after a rotation", async () => {
    await using fixture = new ExactlyOnceFixture();
    const agent = await shipSome(fixture);
    agent.world.sender = { ip: "10.0.0.2", partitionBy: IDENTITY };
    agent.apply({});
    await eventually(() => assert.ok(fileKeys(fixture).some((key) => key.startsWith("10.0.0.2/"))));
    ROTATIONS.rename?.(fixture, "app.log.1");
    fixture.write();
    await fixture.arrived();
    agent.world.sender = { ip: IDENTITY, partitionBy: IDENTITY };
    agent.apply({});
    await eventually(() =>
      assert.equal(fileKeys(fixture).filter((key) => key.startsWith(IDENTITY)).length, 2),
    );
    await finish(fixture, agent);
  });

  for (const [name, rotate] of Object.entries(ROTATIONS)) {
    test(`repeats nothing when its file IDs are renewed for each new identity, around a ${name}`, async () => {
      await using fixture = new ExactlyOnceFixture();
      const agent = await shipSome(fixture);
      // The first step is a new address under the same agent ID.
      for (const [step, ip] of [IDENTITY, "10.0.0.2", IDENTITY].entries()) {
        agent.supervisor.stopAll();
        await agent.supervisor.settled();
        agent.checkpoints.renewIds();
        agent.world.sender = { ip, partitionBy: IDENTITY };
        agent.apply({});
        fixture.write();
        await fixture.arrived();
        rotate(fixture, `app.log-2030010${step + 1}`);
        fixture.write();
        await fixture.arrived();
      }
      await finish(fixture, agent);
    });
  }

  test("ships a deleted file that it holds while the file IDs are renewed", async () => {
    await using fixture = new ExactlyOnceFixture();
    fixture.write();
    const agent = await fixture.start({}, { drainMs: 100 });
    await fixture.arrived();
    fixture.broker.hooks.send = () => {
      throw new DeliveryError("ECONNREFUSED", "Cannot reach the broker", { remedy: "retry" });
    };
    fixture.write();
    rmSync(fixture.path());
    await eventually(() => assert.ok(agent.supervisor.statuses[0]?.heldDeletedBytes));
    agent.supervisor.stopAll();
    await agent.supervisor.settled();
    agent.checkpoints.renewIds();
    agent.world.sender = { ip: IDENTITY, partitionBy: IDENTITY };
    agent.apply({});
    await eventually(() => assert.equal(fixture.broker.fences, 2));
    fixture.broker.hooks = {};
    await fixture.arrived();
  });

  test("yields to a successor, and later resumes where the successor stopped", async () => {
    await using fixture = new ExactlyOnceFixture();
    const first = await shipSome(fixture);
    const second = await fixture.start({}, { data: "other" });
    await eventually(() => assert.equal(second.supervisor.statuses[0]?.state, "running"));
    fixture.write();
    await fixture.arrived();
    await eventually(() => assert.match(problemsOf(first), /another agent has taken over/));
    ROTATIONS.rename?.(fixture, "app.log.1");
    fixture.write();
    await fixture.arrived();
    await second.stop();
    assert.equal(fixture.broker.fences, 2);
    first.world.isAlone = true;
    await finish(fixture, first);
  });

  test("shows its lines to the live tail", async () => {
    await using fixture = new ExactlyOnceFixture();
    const agent = await shipSome(fixture);
    let tapped = 0;
    using _ = agent.taps.add(fixture.path(), ({ spans }) => {
      tapped += spans.count;
    });
    await finish(fixture, agent);
    assert.equal(tapped, 3);
  });
});
