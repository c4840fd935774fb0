import assert from "node:assert/strict";
import { appendFileSync, cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { type Clock, systemClock } from "../../../../base/async/clock.ts";
import { nodeDisk as disk } from "../../../../base/fs/node-disk.ts";
import { systemRandom as random } from "../../../../base/random.ts";
import { agentConfigSchema } from "../../../../conf/agent/config.ts";
import { entrySchema, type FileEntry } from "../../../../conf/collect/entry.ts";
import { messagesOf } from "../../../../conf/diagnostics/problems.ts";
import { DeliveryError } from "../../../../kafka/delivery-error.ts";
import { audit } from "../../../../logagent/cli/audit/audit.ts";
import { locateFiles } from "../../../../logagent/cli/audit/file-locations.ts";
import { readAccounts } from "../../../../logagent/cli/audit/read-accounts.ts";
import { LazyExactlyOnce } from "../../../../logagent/exactly-once/lazy-exactly-once.ts";
import { PathOwners } from "../../../../logagent/inputs/file/discovery/owners.ts";
import { ScanQueue } from "../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { ChunkPool } from "../../../../logagent/inputs/shared/chunk-pool.ts";
import { TransactionSink } from "../../../../logagent/outputs/transactions/transaction-sink.ts";
import { WrittenFiles } from "../../../../logagent/runtime/own-files/written-files.ts";
import { systemPlatform } from "../../../../logagent/runtime/platform.ts";
import { openSupervisor } from "../../../../logagent/runtime/sink-runtime.ts";
import { Taps } from "../../../../logagent/runtime/taps.ts";
import { CheckpointStore } from "../../../../logagent/state/checkpoints/checkpoint-store.ts";
import { MemorySink } from "../../../support/fakes/memory-sink.ts";
import { eventually } from "../../../support/process.ts";
import type { Logged } from "../../../support/source-fixture.ts";
import { MemoryBroker } from "../outputs/transactions/memory-broker.ts";

export const IDENTITY = "10.0.0.1";
export type Agent = Awaited<ReturnType<ExactlyOnceFixture["start"]>>;

interface StartOptions {
  /** The name of the data folder. */
  readonly data?: string;
  readonly drainMs?: number;
}

/** Shortens the waits between sessions by a factor of 100. */
const fastClock: Clock = {
  wallMs: () => systemClock.wallMs(),
  monotonicMs: () => systemClock.monotonicMs(),
  sleep: (ms, options) => systemClock.sleep(ms / 100, options),
};

/** Real files and the real supervisor, checkpoints and transactional sink, with an in-memory broker. */
export class ExactlyOnceFixture implements AsyncDisposable {
  readonly folder = realpathSync(mkdtempSync(join(tmpdir(), "logagent-once-")));
  readonly broker = new MemoryBroker();
  /** The sink for at-least-once entries. */
  readonly plain = new MemorySink();
  readonly logged: Logged[] = [];
  /** Every line that `write()` has written. */
  readonly written: string[] = [];
  readonly #agents = new AsyncDisposableStack();

  constructor() {
    mkdirSync(this.path(""));
  }

  path(name = "app.log"): string {
    return join(this.folder, "logs", name);
  }

  write(count = 3, name = "app.log"): void {
    const lines = Array.from({ length: count }, (_, at) => `line ${this.written.length + at} of a log`);
    appendFileSync(this.path(name), `${lines.join("\n")}\n`);
    this.written.push(...lines);
  }

  /** Waits until the topic has as many lines as expected, and compares them. */
  async arrived(expected: readonly string[] = this.written): Promise<void> {
    await eventually(() =>
      assert.ok(this.broker.lines("t").length >= expected.length, this.broker.lines("t").join()),
    );
    assert.deepEqual(this.broker.lines("t"), expected);
  }

  /** Replaces a data folder with a copy of another, or deletes it. */
  setFolder(name: string, from?: string): void {
    rmSync(join(this.folder, name), { recursive: true, force: true });
    if (from !== undefined) cpSync(join(this.folder, from), join(this.folder, name), { recursive: true });
  }

  /** The result of `logagent audit` for a data folder. */
  async audit(name = "data") {
    const written = await readAccounts(join(this.folder, name, "checkpoints"));
    const locations = await locateFiles(written.checkpoints.files, new ScanQueue().folders);
    return audit(written, { locations, hasAgent: false });
  }

  /** Starts an agent with one entry. It ships app.log exactly once, unless `fields` says otherwise. */
  async start(fields: Partial<FileEntry> = {}, { data = "data", drainMs = 60_000 }: StartOptions = {}) {
    const dataDir = join(this.folder, data);
    const config = agentConfigSchema.parse({ dataDir, allow: [this.path("**")], shutdown: { drainMs } });
    const logger = pino({ base: null }, { write: (line) => void this.logged.push(JSON.parse(line)) });
    const [scans, owners, taps] = [new ScanQueue(), new PathOwners(), new Taps()];
    const deps = { clock: systemClock, random, logger };
    const folder = join(dataDir, "checkpoints");
    const checkpoints = await CheckpointStore.open({ ...deps, folder, disk });
    const limits = { lingerMs: 1, bytes: 1 << 20 };
    const world = { isAlone: false, sender: { ip: IDENTITY, partitionBy: IDENTITY } };
    const exactlyOnce = new LazyExactlyOnce({
      ...deps,
      clock: fastClock,
      disk,
      checkpoints,
      owners,
      isAlone: () => world.isAlone,
      loadSink: async () => (identity) =>
        new TransactionSink({ identity, destination: this.broker.connect(), limits, deps }),
    });
    const own = WrittenFiles.open(config, { isAgent: true });
    const parts = {
      exactlyOnce,
      taps,
      owners,
      checkpoints,
      scans,
      scheduler: systemPlatform.newScheduler(logger, scans.mounts),
      own,
      platform: systemPlatform,
      log: logger,
    };
    const supervisor = openSupervisor(config, { ...parts, sink: this.plain, chunks: new ChunkPool() });
    const apply = (...entries: readonly Partial<FileEntry>[]) => {
      const usual = { path: this.path(), topic: "t", delivery: "exactly-once" };
      supervisor.apply(
        entries.map((entry) => entrySchema.parse({ ...usual, ...entry })),
        world.sender,
      );
    };
    const end = async (signal: AbortSignal) => {
      await supervisor.close({ signal });
      await exactlyOnce.close({ signal });
      await checkpoints.close();
    };
    this.#agents.defer(() => end(AbortSignal.abort()));
    apply(fields);
    return {
      ...parts,
      supervisor,
      world,
      apply,
      stop: () => end(new AbortController().signal),
      abort: () => end(AbortSignal.abort()),
    };
  }

  /** Starts an agent that cannot reach the brokers. Resolves once its entry has noticed that, and has saved its first scan. */
  async startOffline(fields: Partial<FileEntry> = {}) {
    this.broker.hooks.fence = () => {
      throw new DeliveryError("ECONNREFUSED", "Cannot reach the broker", { remedy: "retry" });
    };
    const agent = await this.start(fields);
    const { supervisor, checkpoints } = agent;
    await eventually(() => {
      assert.match(messagesOf(supervisor.statuses[0]?.problems ?? []).join(), /Cannot reach the broker/);
      assert.ok(checkpoints.wasApplied(fields.path ?? this.path()));
    });
    await checkpoints.persisted();
    return agent;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.broker.hooks = {};
    await this.#agents.disposeAsync();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
