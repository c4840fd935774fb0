import type { Logger } from "../../../../base/log/logger.ts";
import type { Random } from "../../../../base/random.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { Sessions } from "../../../../logagent/exactly-once/sessions.ts";
import { initialStatus } from "../../../../logagent/inputs/lazy-task.ts";
import type { InputTask, TailDeps } from "../../../../logagent/inputs/task.ts";
import type { ProcessClock } from "../../shared/world-clock.ts";
import type { AgentLife } from "../agent-life.ts";
import { configOf, type ModelEntry } from "../records/entry.ts";
import type { ModelProducer } from "./model-producer.ts";

const AT_ONCE = { drain: false, signal: AbortSignal.abort() };

export interface OnceLifeParts {
  readonly life: AgentLife;
  readonly identity?: string;
  readonly producer: ModelProducer;
  readonly facts: { isEnding: boolean };
  readonly clock: ProcessClock;
  readonly random: Random;
  readonly logger: Logger;
  /** The positions are merged, and a source is about to begin. */
  readonly onSource: () => void;
}

/** What an agent has besides for an exactly-once entry: the real sessions, which start and stop its source. */
export class OnceLife {
  readonly parts: OnceLifeParts;
  readonly #sessions: Sessions;
  #task: InputTask | undefined;
  #hasEntry = false;

  constructor(parts: OnceLifeParts) {
    const { life, producer, clock, random, logger } = parts;
    this.parts = parts;
    this.#sessions = new Sessions({
      identity: parts.identity ?? "10.0.0.1",
      sink: producer,
      checkpoints: life.checkpoints,
      registry: life.registry,
      owners: life.owners,
      isExactlyOnce: () => (this.#hasEntry ? true : undefined),
      isAlone: () => true,
      clock,
      random,
      logger,
    });
  }

  async addEntry(fields: ModelEntry): Promise<void> {
    const entry = configOf(fields, "exactly-once");
    this.parts.life.owners.setOrder([entry.path]);
    this.#hasEntry = true;
    this.#task ??= this.#sessions.startTask(entry, (sink) => this.#tailTask(entry, sink));
    await this.parts.life.rest();
  }

  get task(): InputTask | undefined {
    return this.#task;
  }

  async removeEntry(): Promise<void> {
    await this.parts.life.finish(Promise.resolve(this.#task?.stop(AT_ONCE)));
    this.#task = undefined;
    this.#hasEntry = false;
  }

  /** It commits its last changes, unless its producer is closed already. */
  async close(): Promise<void> {
    await this.removeEntry();
    await this.parts.life.finish(this.#sessions.close({ signal: new AbortController().signal }));
    await this.parts.producer.close();
  }

  /** The model polls the source itself, so this task has no pulse. */
  #tailTask(entry: FileEntry, sink: TailDeps["sink"]): InputTask {
    const { life, facts, onSource } = this.parts;
    onSource();
    const source = life.startSource(entry, sink);
    let stopped: Promise<void> | undefined;
    const stop = async () => {
      await source.stop();
      const { isEnding } = facts;
      facts.isEnding = true;
      source.close();
      facts.isEnding = isEnding;
      life.source = undefined;
      await life.checkpoints.persisted();
    };
    return {
      entry,
      status: initialStatus(entry),
      catchUp: () => source.catchUp(),
      watermark: (newest) => source.watermark(newest),
      stop: () => (stopped ??= stop()),
    };
  }
}
