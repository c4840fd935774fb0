import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CodedError } from "../../../base/errors.ts";
import { LmdbBackend } from "../../../store/backend/lmdb-backend.ts";
import { below, forSeeds, pick } from "../../simulation/fuzz/seeds.ts";
import { inNamespace, mustRun } from "../../support/namespace.ts";
import { runBin, temporaryFolder } from "../../support/process.ts";
import { BackendHistory, contentHash } from "./backend-history.ts";
import { READY, StoreFixture } from "./store-fixture.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

/** A real tmpfs. `leave()` fills it until only `freeBytes` remain. */
function smallDisk(bytes: number) {
  const folder = temporaryFolder("full");
  const filler = join(folder, "filler");
  mustRun("mount", "-t", "tmpfs", "-o", `size=${bytes}`, "none", folder);
  return {
    folder,
    leave(freeBytes: number): void {
      const { bavail, bsize } = statfsSync(folder);
      writeFileSync(filler, Buffer.alloc(Math.max(0, bavail * bsize - freeBytes)));
    },
    makeRoom: () => rmSync(filler),
    [Symbol.dispose]: () => void spawnSync("umount", ["--lazy", folder]),
  };
}

inNamespace(import.meta.filename, () => {
  test("LmdbBackend reports a full disk, and keeps every acknowledged commit", async (report) => {
    using disk = smallDisk(8 * MIB);
    const [path, copyPath] = [join(disk.folder, "db"), join(disk.folder, "copy")];
    const expected = ["open", "commit", "copy", "openCopy"] as const;
    await forSeeds({ count: 40, expected, report }, async (random, seed) => {
      const step = pick(random, expected);
      const fillBefore = (now: string, bytesMax: number) =>
        now === step && disk.leave(below(random, bytesMax));
      const history = new BackendHistory(seed);
      let backend: LmdbBackend | undefined;
      let kept: string | undefined;
      const work = async () => {
        fillBefore("open", 20 * KIB);
        backend = await LmdbBackend.open(path);
        kept = contentHash(backend);
        fillBefore("commit", 2 * MIB);
        for (let commit = 0; commit < 3 || step === "commit"; commit += 1) {
          history.write(backend);
          // Many large pages in one write make the library overrun its buffer.
          if (step === "commit") backend.put("alarm", `a${commit}`, Buffer.alloc(below(random, 400 * KIB)));
          await backend.commit();
          kept = contentHash(backend);
        }
        fillBefore("copy", 40 * KIB);
        await backend.copy(copyPath);
        fillBefore("openCopy", 1);
        await (await backend.openCopy(copyPath)).close();
      };
      await assert.rejects(
        work,
        (error) => error instanceof CodedError && /no space left/.test(error.message),
      );
      await Promise.allSettled([backend?.close()]);
      disk.makeRoom();
      const again = await LmdbBackend.open(path);
      if (kept !== undefined) assert.equal(contentHash(again), kept);
      await again.close();
      for (const file of [path, `${path}-lock`, copyPath]) rmSync(file, { force: true });
      return step;
    });
  });

  test("on a full disk, logstore refuses a backup, exits with a reason, and keeps what it acknowledged", async (report) => {
    await forSeeds({ count: 2, expected: [], report }, async (random, seed) => {
      using disk = smallDisk(160 * MIB);
      const fixture = new StoreFixture(join(disk.folder, "data"));
      // The WAL is either preallocated before the disk fills up, or grows with each write.
      const isFullAtStart = seed % 2 === 0;
      if (isFullAtStart) disk.leave(below(random, 6 * MIB));
      await using store = await fixture.start({ readyLine: new RegExp(`${READY}|"level":60`) });
      if (!isFullAtStart) {
        await fixture.put([MIB]);
        const save = [
          `--endpoints=${fixture.url}`,
          "snapshot",
          "save",
          join(temporaryFolder("backup"), "db"),
        ];
        assert.equal((await runBin("logctl", save)).code, 0);
        disk.leave(below(random, MIB));
        assert.match((await runBin("logctl", save)).stderr, /no space left on the member's disk/);
        await fixture.hasAllAcknowledged();
      }
      await assert.rejects(fixture.put(Array.from({ length: 2_000 }, () => below(random, 300 * KIB))));
      assert.deepEqual(await store.exited, { code: 1, signal: null });
      assert.match(store.output(), new RegExp(`"level":60.*${fixture.dataFolder}.*no space left on device`));
      disk.makeRoom();
      await using _ = await fixture.start();
      await fixture.hasAllAcknowledged();
      return "ended";
    });
  });
});
