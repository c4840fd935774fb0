import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock, systemLater } from "../../../../../base/async/clock.ts";
import { readSnapshotMeta } from "../../../../../store/apply/applied-index.ts";
import type { SnapshotStore } from "../../../../../store/replica/snapshot-exchange.ts";
import { memberSnapshots } from "../../../../../store/server/bootstrap/open-replica.ts";
import { SnapshotFolder } from "../../../../../store/snap/snapshot-folder.ts";
import { MemoryDisk } from "../../../../support/fakes/memory-disk.ts";
import { Log, MemberFixture } from "../../apply/install-fixture.ts";
import { logger } from "../../snap/snap-fixture.ts";

const { signal } = new AbortController();
const FOLDER = "/member/snap";

async function open(fixture: MemberFixture): Promise<SnapshotStore> {
  const { disk, backend, state } = fixture;
  const folder = await SnapshotFolder.open({
    disk,
    folder: FOLDER,
    backend,
    readMeta: readSnapshotMeta,
    logger,
  });
  return memberSnapshots({ folder, state, clock: systemClock, later: systemLater });
}

function grow(log: Log, count: number): Log {
  for (let i = 0; i < count; i += 1) log.put(`k${i % 7}`, `v${log.entries.length}`);
  return log;
}

test("memberSnapshots() creates a snapshot of the applied state, and installs a received one", async () => {
  const log = grow(new Log(), 60);
  const leader = new MemberFixture(new MemoryDisk());
  const member = new MemberFixture(new MemoryDisk());
  leader.applyUpTo(log);
  member.applyUpTo(log, 20);
  const [leaders, members] = [await open(leader), await open(member)];
  const { meta, content, remove } = await leaders.create({ signal });
  assert.equal(meta.index, 60);
  await members.receive(meta, content.body);
  await remove();
  assert.equal(member.state.appliedIndex, 20);
  await members.install(meta);
  assert.equal(member.describe(), leader.describe());
  for (const fixture of [leader, member]) assert.deepEqual(await fixture.disk.list(FOLDER), []);
});

test("memberSnapshots().receive() removes snapshots that the state has overtaken", async () => {
  const log = grow(new Log(), 10);
  const leader = new MemberFixture(new MemoryDisk());
  const member = new MemberFixture(new MemoryDisk());
  const [leaders, members] = [await open(leader), await open(member)];
  for (let round = 0; round < 5; round += 1) {
    leader.applyUpTo(log);
    const { meta, content, remove } = await leaders.create({ signal });
    await members.receive(meta, content.body);
    await remove();
    // The entries arrive before the install, which makes the snapshot obsolete.
    member.applyUpTo(log);
    grow(log, 10);
  }
  assert.equal((await member.disk.list(FOLDER)).length, 1);
});

test("memberSnapshots().install() rejects a snapshot that was not received", async () => {
  const fixture = new MemberFixture(new MemoryDisk());
  fixture.applyUpTo(grow(new Log(), 3));
  const snapshots = await open(fixture);
  const { meta } = await snapshots.create({ signal });
  await assert.rejects(snapshots.install(meta), { code: "ESNAPSHOT" });
});
