import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Disk } from "../../../../base/fs/disk.ts";
import { wrappedDisk } from "../../../../store/server/bootstrap/wrapped-disk.ts";
import { entry, hardState, texts, WalFixture } from "./wal-fixture.ts";

/** Makes a simulated power loss drop every unsynced write. */
const LOSES_ALL = { random: { next: () => 0.5, uint64: () => 0n } };

suite("Wal after a kill followed by a power loss", () => {
  test("open() syncs a frame that the killed process wrote but did not sync", async () => {
    const fixture = new WalFixture();
    const first = await fixture.open();
    await first.wal.append({ hardState: hardState(1), entries: [entry(1, 1)] });
    await first.wal.close();
    const dying = { isDying: false };
    const killed = await fixture.open({ disk: syncsUnlessDying(fixture.disk, dying) });
    dying.isDying = true;
    void killed.wal.append({ hardState: hardState(1), entries: [entry(2, 1)] });
    await turns();

    // The dead process's writes are still in the page cache, so the next process reads them and appends to them.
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
