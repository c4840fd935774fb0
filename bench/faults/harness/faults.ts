import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { BrokerProxy } from "./broker-proxy.ts";
import { LIVE, START_MS, type Trial } from "./trial.ts";

export const SMALL_DISK_BYTES = 16 * 1024 * 1024;
/** Without a broker, nothing shows that a shipper has found a file. The slowest one scans every 10 s. */
const SCAN_MS = 15_000;

/** The infrastructure that a fault can manipulate. */
export interface FaultContext {
  /** The shipper uses the proxy only if the fault needs it. */
  readonly proxy: BrokerProxy;
  /** Kills the broker once every trial of the fault has called this, and resolves when it is dead. */
  killBroker(): Promise<void>;
  restartBroker(): Promise<void>;
}

/** Before `inject`, the shipper has shipped some lines of the live file and is idle. More are written afterward. */
export interface Fault {
  readonly name: string;
  readonly title: string;
  /** "the machine" marks a CPU-heavy fault, which starts only after another fault has finished. */
  readonly needs?: "a proxy" | "its own broker" | "a small disk" | "the machine";
  /** The peers turn on their disk buffers. */
  readonly usesDiskBuffer?: true;
  inject(trial: Trial, context: FaultContext): Promise<void>;
}

export const FAULTS: readonly Fault[] = [
  {
    name: "rename",
    title: "rename rotation under load",
    async inject(trial) {
      for (let round = 0; round < 5; round++) {
        const first = trial.files.length;
        await trial.load(2_000);
        // Wait until the shipper has found this generation. The fault "down" covers generations that it never saw.
        await trial.waitForLine(first);
        trial.write(1_000);
        await trial.rotate("create");
      }
    },
  },
  {
    name: "compress",
    title: "rotated and compressed immediately",
    inject: (trial) =>
      trial.shipper.whileSuspended(async () => {
        trial.write(1_000);
        await trial.rotate("create", "compress");
      }),
  },
  {
    name: "down",
    title: "rotated twice while the shipper is down",
    async inject(trial) {
      await trial.shipper.stop();
      for (let round = 0; round < 2; round++) {
        await trial.load(1_000);
        await trial.rotate("create");
      }
      await trial.load(200);
      await trial.shipper.start();
    },
  },
  {
    name: "copytruncate",
    title: "`copytruncate`, all lines already read",
    inject: (trial) => trial.rotate("copytruncate"),
  },
  {
    name: "copytruncate-unread",
    title: "`copytruncate`, unread lines in the copy",
    inject: (trial) =>
      trial.shipper.whileSuspended(async () => {
        trial.write(1_000);
        await trial.rotate("copytruncate");
      }),
  },
  {
    name: "copytruncate-gap",
    title: "`copytruncate`, lines written between copy and truncate",
    // Done by hand, because logrotate has no hook between the copy and the truncation.
    inject: (trial) =>
      trial.shipper.whileSuspended(() => {
        const live = join(trial.logs, LIVE);
        copyFileSync(live, `${live}.1`);
        trial.write(10);
        truncateSync(live);
      }),
  },
  {
    name: "kill",
    title: "`kill -9` every few seconds",
    needs: "a proxy",
    async inject(trial, { proxy }) {
      for (let round = 0; round < 3; round++) {
        for (const reach of [underLoad, arrivedButUnacked, sentButNotArrived]) {
          await reach(trial, proxy);
          await trial.shipper.kill();
          proxy.state = "healthy";
          trial.write(100);
          await trial.shipper.start();
          if (!(await trial.waitForLine())) return;
        }
      }
    },
  },
  {
    name: "broker",
    title: "broker down for a minute",
    needs: "its own broker",
    async inject(trial, context) {
      await context.killBroker();
      for (let second = 0; second < 60; second++) {
        trial.write(100);
        await sleep(1_000);
      }
      await context.restartBroker();
    },
  },
  {
    name: "outage",
    title: "broker down, unshipped files deleted, shipper restarted",
    needs: "its own broker",
    usesDiskBuffer: true,
    async inject(trial, context) {
      await context.killBroker();
      for (let round = 0; round < 5; round++) {
        await trial.load(1_000);
        await sleep(SCAN_MS);
        await trial.rotate("create", "compress", "rotate 3");
      }
      assert.equal(readdirSync(trial.logs).filter((name) => name.endsWith(".gz")).length, 3);
      await trial.load(200);
      await sleep(SCAN_MS);
      await trial.shipper.stop();
      await trial.shipper.start();
      await sleep(SCAN_MS);
      await context.restartBroker();
    },
  },
  {
    name: "disk",
    title: "shipper's state disk is full",
    needs: "a small disk",
    async inject(trial) {
      const ballast = join(trial.state, "ballast");
      assert.throws(() => writeFileSync(ballast, Buffer.alloc(SMALL_DISK_BYTES + 1)), { code: "ENOSPC" });
      await trial.load(10_000);
      rmSync(ballast);
    },
  },
  {
    name: "many",
    title: "10,000 short files",
    needs: "the machine",
    async inject(trial) {
      // Use two halves: rsyslog needs two descriptors per file, and the open file limit must not decide the result.
      const names = Array.from({ length: 10_000 }, (_, file) => `job-${file}-done.log`);
      await shipBacklog(trial, names.slice(0, 5_000));
      await trial.end();
      await trial.shipper.stop();
      const aside = join(trial.folder, "aside");
      mkdirSync(aside);
      // Move the files instead of deleting them, so that the result does not depend on inode reuse.
      for (const name of names.slice(0, 5_000)) await rename(join(trial.logs, name), join(aside, name));
      await shipBacklog(trial, names.slice(5_000));
    },
  },
  {
    name: "deleted",
    title: "file deleted right after its last line",
    inject: (trial) =>
      trial.shipper.whileSuspended(() => {
        trial.write(1_000);
        rmSync(join(trial.logs, LIVE));
      }),
  },
];

async function shipBacklog(trial: Trial, names: readonly string[]): Promise<void> {
  await trial.shipper.stop();
  for (const name of names) {
    trial.write(3, name);
    await nextTurn();
  }
  await trial.shipper.start();
  // A shipper may open every file before it reads any.
  await trial.waitForLine(trial.files.length - 1, START_MS);
}

function underLoad(trial: Trial): Promise<void> {
  return trial.load(1_000);
}

/** A kill at this point causes duplicates, unless the shipper asks the broker what has arrived. */
async function arrivedButUnacked(trial: Trial, proxy: BrokerProxy): Promise<void> {
  proxy.state = "delays responses";
  await trial.waitForLine(trial.write(100));
}

/** A kill at this point loses lines, if the shipper advances its position before the acknowledgement. */
async function sentButNotArrived(trial: Trial, proxy: BrokerProxy): Promise<void> {
  const before = proxy.droppedBytes;
  proxy.state = "drops requests";
  trial.write(100);
  await trial.until(() => proxy.droppedBytes > before);
  await trial.load(1_000);
}
