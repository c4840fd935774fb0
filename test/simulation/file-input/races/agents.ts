import { pino } from "pino";
import type { Clock } from "../../../../base/async/clock.ts";
import type { Random } from "../../../../base/random.ts";
import { CHUNK_POOL_BYTES } from "../../../../logagent/inputs/shared/chunk-pool.ts";
import type { Checkpoint } from "../../../../logagent/state/checkpoints/checkpoint.ts";
import type { LossRecord } from "../../../../logagent/state/losses/loss.ts";
import type { MemoryDisk } from "../../../support/fakes/memory-disk.ts";
import { ProcessClock } from "../../shared/world-clock.ts";
import { AgentLife } from "../agent-life.ts";
import { copyOfDataDir, quickDisk } from "../data-folder.ts";
import type { ModelLog } from "../once/model-log.ts";
import { ENOUGH } from "../plan.ts";
import { configOf } from "../records/entry.ts";
import type { World } from "../world.ts";
import type { Reader } from "./reader.ts";

export interface AgentsOptions {
  readonly world: World;
  readonly log: ModelLog<Reader>;
  readonly glob: string;
  readonly isWide: boolean;
  readonly flushIntervalMs: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly history: string[];
  /** Calls about files so far. */
  readonly calls: () => number;
}

/** The data folder that an agent starts with. */
export type Folder = "kept" | "lost" | "stale";

/** One agent after another. Each has one entry that ships exactly once. */
export class Agents {
  readonly #options: AgentsOptions;
  #life: AgentLife | undefined;
  #disk = quickDisk();
  #backup: MemoryDisk | undefined;
  /** By id. */
  #told: ReadonlyMap<string, string> = new Map();
  #toldStreams = "";

  constructor(options: AgentsOptions) {
    this.#options = options;
  }

  /** Undefined: no agent runs, or it is killed. */
  get life(): AgentLife | undefined {
    return this.#life?.disk.isDead === true ? undefined : this.#life;
  }

  async start(folder: Folder): Promise<void> {
    const { world, log, glob, isWide, flushIntervalMs, random, calls } = this.#options;
    await this.bury();
    if (folder === "lost") this.#disk = quickDisk();
    if (folder === "stale" && this.#backup !== undefined) this.#disk = await this.#copyOf(this.#backup);
    const clock = new ProcessClock(this.#options.clock);
    const logger = pino({ base: null }, { write: (line) => this.#said(line) });
    this.#life = await AgentLife.begin({
      ...{ disk: this.#disk.forProcess(), clock, random, logger, logs: world.folder, isWide },
      ...{
        chunkPoolBytes: CHUNK_POOL_BYTES,
        openFilesMax: ENOUGH,
        pollsDuringScan: 0,
        flushIntervalMs,
      },
      newProducer: () => log.connect(),
      dataDir: this.#dataDir,
      activity: () => calls() + log.deliveryCount,
    });
    await this.#life.apply([
      configOf({ path: world.path(glob), topic: "t", from: "beginning" }, "exactly-once"),
    ]);
  }

  /** It may happen in the middle of a scan. Nothing that the agent does after it reaches its disk or the brokers. */
  kill(): void {
    this.#life?.disk.dieAfter(0);
    void this.#options.log.producer?.close();
    this.#options.log.producer = undefined;
  }

  /** Kills the agent, and waits until its files are closed. */
  async bury(): Promise<void> {
    this.kill();
    await this.#life?.die();
    this.#life = undefined;
  }

  loseSession(): void {
    this.#options.log.producer?.lose({ kind: "in-doubt", reason: "Only the topic knows what is committed." });
  }

  async backUp(): Promise<void> {
    this.#backup = await this.#copyOf(this.#disk);
  }

  /** Adds the records that have changed to the history. */
  tellRecords(): void {
    const records = [...(this.life?.checkpoints.all() ?? [])];
    const told = new Map(records.map((record) => [record.id, textOf(record)]));
    for (const id of new Set([...this.#told.keys(), ...told.keys()]))
      if (told.get(id) !== this.#told.get(id))
        this.#options.history.push(`    ${id} ${told.get(id) ?? "is gone"}`);
    this.#told = told;
    this.#tellStreams();
  }

  /** Adds the order and the states of the streams to the history, if they have changed. */
  #tellStreams(): void {
    const paths = new Set(this.life?.source?.streams.all.map(({ path }) => path));
    const streams = [...paths].flatMap((path) => path.streams);
    const text = streams
      .map((one) => `${one.checkpoint?.id ?? one.key} ${one.location} ${one.state}`)
      .join(", ");
    if (text !== this.#toldStreams) this.#options.history.push(`    streams: ${text}`);
    this.#toldStreams = text;
  }

  #copyOf(disk: MemoryDisk): Promise<MemoryDisk> {
    return copyOfDataDir(disk, { from: this.#dataDir, to: this.#dataDir });
  }

  get #dataDir(): string {
    return `${this.#options.world.folder}.c`;
  }

  #said(line: string): void {
    if (this.life === undefined) return;
    const { level, time, msg, entry, topic, ...fields } = JSON.parse(line) as Record<string, unknown>;
    this.#options.history.push(`    ${msg} ${JSON.stringify(fields)}`);
    if (fields.loss !== undefined) this.#options.log.judge.lossReported(fields.loss as LossRecord);
  }
}

function textOf(record: Checkpoint): string {
  const {
    path,
    ino,
    offset,
    seen,
    fingerprint,
    startedAtMs,
    leftAtMs,
    truncatedBy,
    archiveKey,
    writes,
    presence,
  } = record;
  const life = JSON.stringify({ startedAtMs, leftAtMs, truncatedBy, archiveKey, writes, presence });
  return `${path}, inode ${ino}, ${offset} of ${seen}, head ${fingerprint.length} ${fingerprint.hash.slice(0, 4)} ${life}`;
}
