import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import { gzipSync } from "node:zlib";
import type { FileEntry } from "../../../conf/collect-config.ts";
import { messagesOf } from "../../../conf/problems.ts";
import { DeliveryError } from "../../../logagent/outputs/destination.ts";
import { eventually } from "../../../test/support/process.ts";
import { type Agent, ExactlyOnceBed, IDENTITY } from "./exactly-once-bed.ts";

const ROTATIONS: Record<string, (bed: ExactlyOnceBed, to: string) => void> = {
  rename: (bed, to) => renameSync(bed.path(), bed.path(to)),
  copytruncate(bed, to) {
    copyFileSync(bed.path(), bed.path(to));
    truncateSync(bed.path());
  },
  compression(bed, to) {
    writeFileSync(bed.path(`${to}.gz`), gzipSync(readFileSync(bed.path())));
    rmSync(bed.path());
  },
};

/** Writes more lines. They arrive behind all earlier ones, so a repeat would show. Then the accounts must add up. */
async function finish(bed: ExactlyOnceBed, agent: Agent, expected = () => bed.written): Promise<void> {
  bed.write();
  await bed.arrived(expected());
  await agent.stop();
  assert.deepEqual(bed.broker.lines("t"), expected());
  const { problems, totals } = await bed.audit();
  assert.deepEqual({ problems, lost: totals.lost }, { problems: [], lost: 0 });
}

async function shipSome(bed: ExactlyOnceBed, fields = {}): Promise<Agent> {
  bed.write();
  const agent = await bed.start(fields);
  await bed.arrived();
  return agent;
}

function fileKeys({ broker }: ExactlyOnceBed): readonly string[] {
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
        await using bed = new ExactlyOnceBed();
        const first = await shipSome(bed);
        await first.checkpoints.persisted();
        await first.stop();
        bed.setFolder("backup", "data");
        bed.write();
        rotate(bed, "app.log-20300101");
        const second = await shipSome(bed);
        await second.stop();
        bed.write();
        rotate(bed, "app.log-20300102");
        bed.setFolder("data", from);
        await finish(bed, await shipSome(bed));
      });
    }
  }

  test("skips nothing more for from: end when its data folder is lost", async () => {
    await using bed = new ExactlyOnceBed();
    const fields = { path: bed.path("*.log"), from: "end" } as const;
    bed.write();
    const first = await bed.start(fields);
    await eventually(() => assert.ok(bed.broker.positions.has(`${IDENTITY}/entry/${fields.path}`)));
    await first.stop();
    bed.setFolder("data");
    bed.write(3, "new.log");
    const second = await bed.start(fields);
    await bed.arrived(bed.written.slice(3));
    await finish(bed, second, () => bed.written.slice(3));
  });

  test("goes on within a line whose first part is committed", async () => {
    await using bed = new ExactlyOnceBed();
    writeFileSync(bed.path(), "the first half");
    const first = await bed.start({ partialLineTimeoutMs: 100 });
    await bed.arrived(["the first half"]);
    await first.stop();
    bed.setFolder("data");
    appendFileSync(bed.path(), ", and the rest\n");
    const second = await bed.start();
    await finish(bed, second, () => ["the first half", ", and the rest", ...bed.written]);
  });

  test("ships nothing of a copy that has less than was committed", async () => {
    await using bed = new ExactlyOnceBed();
    const first = await shipSome(bed);
    bed.write(100);
    copyFileSync(bed.path(), bed.path("app.log.1"));
    bed.write();
    await bed.arrived();
    await first.stop();
    truncateSync(bed.path());
    bed.setFolder("data");
    await finish(bed, await shipSome(bed));
  });

  test("takes a file that has lost its end for another file, as the manual says", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write(100);
    const size = readFileSync(bed.path()).length;
    await (await shipSome(bed)).stop();
    truncateSync(bed.path(), size);
    await bed.start();
    await bed.arrived([...bed.written, ...bed.written.slice(0, 100)]);
  });

  test("goes on in a container's log whose other stream is in the middle of a line", async () => {
    await using bed = new ExactlyOnceBed();
    const row = (text: string) => appendFileSync(bed.path(), `2030-01-01T00:00:00.000000000Z ${text}\n`);
    const fields = { container: "cri", format: "raw", partialLineTimeoutMs: 100 } as const;
    row("stdout P a");
    row("stderr F b");
    const first = await bed.start(fields);
    await eventually(() => assert.deepEqual(bed.broker.lines("t").toSorted(), ["a", "b"]));
    const before = bed.broker.lines("t");
    await first.stop();
    bed.setFolder("data");
    row("stdout F c");
    await bed.start(fields);
    await bed.arrived([...before, "c"]);
  });

  test("does not ship a group of lines again that has grown since its commit", async () => {
    await using bed = new ExactlyOnceBed();
    const fields = { multiline: { continuation: "^ ", timeoutMs: 100 } } as Partial<FileEntry>;
    writeFileSync(bed.path(), "head\n");
    const first = await bed.start(fields);
    await bed.arrived(["head"]);
    await first.stop();
    bed.setFolder("data");
    appendFileSync(bed.path(), " late\n");
    await finish(bed, await bed.start(fields), () => ["head", " late", ...bed.written]);
  });

  test("does not ship lines that an earlier filter has left out", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    const first = await bed.start({ exclude: ["line"] });
    await eventually(() => assert.ok((first.supervisor.statuses[0]?.bytesAcked ?? 0) > 0));
    await first.stop();
    bed.setFolder("data");
    await finish(bed, await bed.start(), () => bed.written.slice(3));
  });

  test("takes over the files of an entry with another path, also without a data folder", async () => {
    await using bed = new ExactlyOnceBed();
    await (await shipSome(bed)).stop();
    bed.setFolder("data");
    await finish(bed, await bed.start({ path: bed.path("*.log") }));
  });

  test("says that its positions have vanished, and goes by its checkpoints", async () => {
    await using bed = new ExactlyOnceBed();
    await (await shipSome(bed)).stop();
    bed.broker.positions.clear();
    const agent = await shipSome(bed);
    assert.deepEqual(
      agent.exactlyOnce.conditions.map(({ code }) => code),
      ["positions-vanished"],
    );
    await finish(bed, agent);
  });

  test("waits at a position of a newer format, and says so", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    bed.broker.positions.set(`${IDENTITY}/file/x`, Buffer.from('{"version": 2}'));
    const agent = await bed.start();
    await eventually(() => assert.match(problemsOf(agent), /format version 2, expected 1 or less/));
    assert.deepEqual([...agent.checkpoints.records()], []);
    bed.broker.positions.clear();
    agent.world.isAlone = true;
    await finish(bed, agent);
  });

  test("makes no record until it has its positions, while another entry runs", async () => {
    await using bed = new ExactlyOnceBed();
    bed.broker.hooks.fence = () => {
      throw new DeliveryError("ECONNREFUSED", "Cannot reach the broker", { remedy: "again" });
    };
    bed.write();
    writeFileSync(bed.path("other.log"), "other\n");
    const agent = await bed.start();
    agent.apply({}, { path: bed.path("other.log"), delivery: "at-least-once" });
    await eventually(() => assert.deepEqual(bed.plain.lines(), ["other"]));
    await eventually(() => assert.match(problemsOf(agent), /Cannot reach the broker/));
    assert.deepEqual([...agent.checkpoints.recordsOf(bed.path())], []);
    bed.broker.hooks = {};
    await finish(bed, agent);
  });
});

suite("An exactly-once entry, while its agent runs", { concurrency: true }, () => {
  test("keeps one key for a growing file, and deletes it with its record", async () => {
    await using bed = new ExactlyOnceBed();
    const agent = await shipSome(bed);
    const before = fileKeys(bed);
    bed.write(100);
    await bed.arrived();
    assert.equal(fileKeys(bed).length, 1);
    assert.notDeepEqual(fileKeys(bed), before);
    agent.apply();
    await agent.supervisor.settled();
    for (const record of agent.checkpoints.records()) agent.checkpoints.remove(record);
    await eventually(() => assert.deepEqual(fileKeys(bed), []));
  });

  test("writes nothing for a record that is touched and has not changed", async () => {
    await using bed = new ExactlyOnceBed();
    const { checkpoints, exactlyOnce } = await shipSome(bed);
    const flush = async () => {
      await checkpoints.persisted();
      await exactlyOnce.sink?.flush({ signal: new AbortController().signal });
    };
    await eventually(() => assert.ok(bed.broker.positions.has(`${IDENTITY}/entry/${bed.path()}`)));
    await flush();
    const { commits } = bed.broker;
    for (const record of checkpoints.records()) {
      checkpoints.note(record, { kind: "seen", atMs: Date.now() + 1 });
      checkpoints.touch(record);
    }
    await flush();
    assert.equal(bed.broker.commits, commits);
  });

  test("changes its mode both ways, and its topic, and comes back after its removal", async () => {
    await using bed = new ExactlyOnceBed();
    const agent = await shipSome(bed);
    const change = async (...entries: readonly Partial<FileEntry>[]) => {
      agent.apply(...entries);
      await agent.supervisor.settled();
      bed.write();
    };
    await change({ delivery: "at-least-once" });
    await eventually(() => assert.deepEqual(bed.plain.lines(), bed.written.slice(3)));
    await change({ topic: "u" });
    await eventually(() => assert.deepEqual(bed.broker.lines("u"), bed.written.slice(6)));
    await change();
    agent.apply({});
    await finish(bed, agent, () => bed.written.toSpliced(3, 6));
  });

  test("does not go back to an old position after a run at least once", async () => {
    await using bed = new ExactlyOnceBed();
    await (await shipSome(bed)).stop();
    bed.setFolder("data");
    bed.write();
    const plain = await bed.start({ delivery: "at-least-once" });
    await eventually(() => assert.deepEqual(bed.plain.lines(), bed.written));
    await plain.stop();
    await finish(bed, await bed.start(), () => bed.written.toSpliced(3, 3));
    assert.equal(fileKeys(bed).length, 1);
  });

  test("is replaced while the answer to a commit is missing", async () => {
    await using bed = new ExactlyOnceBed();
    bed.write();
    const agent = await bed.start({}, { drainMs: 1 });
    await bed.arrived();
    const answer = Promise.withResolvers<void>();
    bed.broker.hooks.afterCommit = () => (bed.broker.lines("t").length > 3 ? answer.promise : undefined);
    bed.write();
    await bed.arrived();
    agent.apply({ headers: false });
    await agent.supervisor.settled();
    answer.resolve();
    await finish(bed, agent);
    assert.equal(bed.broker.fences, 2);
  });

  test("hands its file to another entry that comes first", async () => {
    await using bed = new ExactlyOnceBed();
    const agent = await shipSome(bed);
    agent.apply({ path: bed.path("*.log") }, {});
    bed.write();
    await eventually(() => assert.equal(agent.supervisor.statuses[1]?.openFiles, 1));
    await finish(bed, agent);
  });

  test("goes on under another identity", async () => {
    await using bed = new ExactlyOnceBed();
    const agent = await shipSome(bed);
    agent.world.sender = { ip: "10.0.0.2", partitionBy: IDENTITY };
    agent.apply({});
    await eventually(() => assert.ok(fileKeys(bed).some((key) => key.startsWith("10.0.0.2/"))));
    assert.deepEqual(agent.exactlyOnce.conditions, []);
    await finish(bed, agent);
  });

  test("repeats nothing when it comes back to its first identity after a rotation", async () => {
    await using bed = new ExactlyOnceBed();
    const agent = await shipSome(bed);
    agent.world.sender = { ip: "10.0.0.2", partitionBy: IDENTITY };
    agent.apply({});
    await eventually(() => assert.ok(fileKeys(bed).some((key) => key.startsWith("10.0.0.2/"))));
    ROTATIONS.rename?.(bed, "app.log.1");
    bed.write();
    await bed.arrived();
    agent.world.sender = { ip: IDENTITY, partitionBy: IDENTITY };
    agent.apply({});
    await eventually(() => assert.equal(fileKeys(bed).filter((key) => key.startsWith(IDENTITY)).length, 2));
    await finish(bed, agent);
  });

  test("stands back for a successor, and goes on where that one has ended", async () => {
    await using bed = new ExactlyOnceBed();
    const first = await shipSome(bed);
    const second = await bed.start({}, { data: "other" });
    await eventually(() => assert.equal(second.supervisor.statuses[0]?.state, "running"));
    bed.write();
    await bed.arrived();
    await eventually(() => assert.match(problemsOf(first), /another agent has taken over/));
    ROTATIONS.rename?.(bed, "app.log.1");
    bed.write();
    await bed.arrived();
    await second.stop();
    assert.equal(bed.broker.fences, 2);
    first.world.isAlone = true;
    await finish(bed, first);
  });

  test("shows its lines to the live tail", async () => {
    await using bed = new ExactlyOnceBed();
    const agent = await shipSome(bed);
    let tapped = 0;
    using _ = agent.taps.add(bed.path(), ({ spans }) => {
      tapped += spans.count;
    });
    await finish(bed, agent);
    assert.equal(tapped, 3);
  });
});
