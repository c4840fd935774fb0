import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Disk } from "../../../../base/fs/disk.ts";
import { wrappedDisk } from "../../../../store/server/bootstrap/wrapped-disk.ts";
import { entry, hardState, texts, WalFixture } from "./wal-fixture.ts";

/** The power goes, and takes with it whatever was not synced. */
const LOSES_ALL = { random: { next: () => 0.5, uint64: () => 0n } };

suite("Wal after a kill, and then a power cut", () => {
  test("open() syncs a frame that its writer was killed before it synced", async () => {
    const fixture = new WalFixture();
    const first = await fixture.open();
    await first.wal.append({ hardState: hardState(1), entries: [entry(1, 1)] });
    await first.wal.close();
    const dying = { isDying: false };
    const killed = await fixture.open({ disk: syncsUnlessDying(fixture.disk, dying) });
    dying.isDying = true;
    void killed.wal.append({ hardState: hardState(1), entries: [entry(2, 1)] });
    await turns();

    // The writes of a dead process are in the system's memory: a second one reads them, and builds on them.
    const second = await fixture.open();
    assert.deepEqual(texts(second.entries), ["1.1 e1.1", "2.1 e2.1"]);
    await second.wal.append({ hardState: hardState(1), entries: [entry(3, 1, Buffer.alloc(9000))] });
    await second.wal.append({ hardState: hardState(1), entries: [entry(4, 1)] });
    fixture.disk.crash(LOSES_ALL);

    const third = await fixture.open();
    assert.deepEqual(
      third.entries.map(({ index }) => index),
      [1, 2, 3, 4],
    );
    await third.wal.close();
  });
});

function syncsUnlessDying(disk: Disk, state: { readonly isDying: boolean }): Disk {
  return wrappedDisk(disk, (file) => ({
    sync: () => (state.isDying ? new Promise(() => undefined) : file.sync()),
  }));
}

async function turns(): Promise<void> {
  for (let i = 0; i < 10; i += 1) await new Promise((resolve) => setImmediate(resolve));
}
