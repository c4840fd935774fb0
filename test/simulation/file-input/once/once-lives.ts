import { ALONE_MS } from "../../../../logagent/state/positions/sessions.ts";
import type { MemoryDisk } from "../../../support/fakes/memory-disk.ts";
import { checkInvariant } from "../../../support/simulation/violation.ts";
import { ProcessClock } from "../../shared/world-clock.ts";
import type { AgentLife, ModelEntry } from "../agent-life.ts";
import type { Content } from "../content.ts";
import { copyOfFolder, quickDisk } from "../data-folder.ts";
import { noteMissed } from "../findable.ts";
import { Lives, type LivesOptions } from "../lives.ts";
import type { Op } from "../plan.ts";
import type { CommitInvariants } from "./commit-invariants.ts";
import type { ModelLog } from "./model-log.ts";
import { ModelProducer } from "./model-producer.ts";
import { OnceLife } from "./once-life.ts";

/** Written, asked for, committed and acknowledged. */
const STAGES = 4;
const WAIT_STEP_MS = 1_000;
/** One sequence in so many ends with a start from the topic alone. */
const LAST_LOSS_EVERY = 3;

interface Zombie {
  readonly once: OnceLife;
  readonly disk: MemoryDisk;
  readonly maySkip: boolean;
  /** What it had seen of each content. */
  readonly seen: ReadonlyMap<Content, number>;
  readonly takeFilesBack: () => void;
}

/** Agents that ship exactly once. Their data folder may be lost or stale, and one of them may come back from the dead. */
export class OnceLives extends Lives {
  readonly #options: LivesOptions & { readonly sink: ModelLog<CommitInvariants> };
  #once: OnceLife | undefined;
  #zombie: Zombie | undefined;
  #backup: MemoryDisk | undefined;
  /** Has the agent that lives merged the positions since anybody else has committed? */
  #isInformed = false;

  constructor(options: LivesOptions & { readonly sink: ModelLog<CommitInvariants> }) {
    super(options);
    this.#options = options;
    options.sink.onFence = () => options.sink.judge.sessionBegins(this.current?.checkpoints.all() ?? []);
  }

  async apply({ kind, a, b }: Op): Promise<void> {
    const log = this.#options.sink;
    switch (kind) {
      case "abort transaction":
        return log.abort();
      case "crash in transaction":
        for (let left = 1 + Math.floor(a * STAGES); left > 0; left -= 1) log.settle(log.parcels.length - 1);
        await this.crash({ losesUnsynced: b < 0.5 });
        return this.start();
      case "lose session":
        return this.#loseSession();
      case "lose positions":
        await (a < 0.5 ? this.crash({ losesUnsynced: b < 0.5 }) : undefined);
        // A commit that was on its way is in the old topic.
        if (log.producer !== undefined) log.left(log.producer);
        log.positions.clear();
        log.judge.positionsVanished();
        return this.#loseSession();
      case "back up folder":
        this.#backup = await copyOfFolder(this.disk, this.dataFolder);
        return;
      case "lose folder":
      case "restore folder":
        return this.#replaceFolder(kind === "restore folder" ? this.#backup : undefined);
      case "get successor":
        return this.#getSuccessor({ hasFolder: a < 0.5 });
      case "wake zombie":
        return this.#wakeZombie();
      default:
        throw new Error(`no operation ${kind}`);
    }
  }

  /** An agent that has given way waits until it has been alone for a while. */
  override async start(): Promise<void> {
    await super.start();
    const isStandingBack = () => this.#once?.parts.producer.state.kind === "closed";
    for (let waitedMs = 0; isStandingBack(); waitedMs += WAIT_STEP_MS) {
      checkInvariant("an agent that is alone starts anew", waitedMs <= 2 * ALONE_MS, () => `${waitedMs} ms`);
      this.#options.clock.advance(WAIT_STEP_MS);
      await this.current?.rest();
    }
  }

  /** The brokers must be there. A zombie learns of its successor by its next transaction, and need not have one. */
  async untilSession(): Promise<void> {
    const log = this.#options.sink;
    await this.current?.rest();
    if (!log.hasSession) log.producer?.lose({ kind: "superseded", reason: "Another agent has taken over." });
    await this.current?.rest();
    await this.start();
    this.noteMissed();
  }

  /** `finish` lets an agent come to rest again. */
  async checkAtRest(finish: () => Promise<void>): Promise<void> {
    const { sink: log, facts } = this.#options;
    await this.current?.rest();
    log.settleAll();
    log.judge.checkMirrored(this.current?.checkpoints.all() ?? [], log.positions);
    if (facts.plan.seed % LAST_LOSS_EVERY !== 0) return;
    facts.history.push("lose folder");
    await this.#replaceFolder(undefined);
    await finish();
  }

  override async stop(): Promise<void> {
    await this.ends(async () => this.#once?.close());
    this.#forgetAgent();
    await super.stop();
  }

  override async die(): Promise<void> {
    await this.ends(async (life) => {
      life.disk.dieAfter(0);
      await this.#once?.parts.producer.close();
      await life.die();
      await this.#once?.close();
      this.#forgetAgent();
      this.current = undefined;
    });
  }

  override async close(): Promise<void> {
    await this.#wakeZombie();
    await this.die();
  }

  override async removeEntry({ settles }: { readonly settles: boolean }): Promise<void> {
    if (settles) this.#options.sink.settleAll();
    await this.ends(async () => this.#once?.removeEntry());
  }

  /** Before the merge a cache excuses nothing: the topic may know more. */
  override noteMissed(): void {
    noteMissed(this.#options.facts, this.#isInformed ? this.current?.checkpoints.all() : undefined);
  }

  protected async begin(): Promise<AgentLife> {
    const { facts, sink: log, random } = this.#options;
    const [producer, clock] = [new ModelProducer(log), new ProcessClock(this.#options.clock)];
    const life = await this.watchedLife({ sink: producer, clock });
    const onSource = () => {
      const records = [...life.checkpoints.all()];
      // An id that no reader has seen may be replaced.
      facts.ids.endOthers(log.judge.ids);
      facts.ids.keepOnly([...log.judge.ids, ...records.map(({ id }) => id)]);
      // What was sent and not committed binds nobody.
      for (const { id, offset } of records) facts.ids.forget(id, offset);
      this.#isInformed = log.hasSession;
      this.remembers(records);
      this.sourceBegins(life);
    };
    this.#once = new OnceLife({ life, producer, facts, clock, random, logger: this.logger(), onSource });
    log.producer = producer;
    return life;
  }

  protected async addEntry(_life: AgentLife, entry: ModelEntry): Promise<void> {
    await this.#once?.addEntry(entry);
  }

  #forgetAgent(): void {
    this.#once = undefined;
    this.#options.sink.producer = undefined;
    this.#isInformed = false;
  }

  #loseSession(): void {
    this.#once?.parts.producer.lose({ kind: "in-doubt", reason: "Only the topic knows what is committed." });
  }

  async #replaceFolder(backup: MemoryDisk | undefined): Promise<void> {
    await this.die();
    this.disk = backup === undefined ? quickDisk() : await copyOfFolder(backup, this.dataFolder);
    await this.start();
  }

  /** The agent freezes with its files open and its transaction where it is. */
  async #getSuccessor({ hasFolder }: { readonly hasFolder: boolean }): Promise<void> {
    const { looks, facts, sink: log } = this.#options;
    const once = this.#once;
    if (once === undefined || this.#zombie !== undefined || !log.hasSession) return;
    once.parts.clock.freeze();
    log.left(once.parts.producer);
    const seen = new Map(facts.world.contents.map((content) => [content, content.seen]));
    this.#zombie = { once, disk: this.disk, maySkip: this.maySkip, seen, takeFilesBack: looks.setAside() };
    this.disk = hasFolder ? await copyOfFolder(this.disk, this.dataFolder) : quickDisk();
    this.#forgetAgent();
    this.current = undefined;
    this.noteMissed();
    await this.start();
  }

  /** The successor dies. The zombie goes on as if nothing had happened, until it asks for a transaction. */
  async #wakeZombie(): Promise<void> {
    const zombie = this.#zombie;
    if (zombie === undefined) return;
    await this.die();
    const { life, producer, clock } = zombie.once.parts;
    this.#zombie = undefined;
    this.#once = zombie.once;
    this.#options.sink.producer = producer;
    this.current = life;
    this.disk = zombie.disk;
    this.maySkip = zombie.maySkip;
    zombie.takeFilesBack();
    for (const content of this.#options.facts.world.contents)
      content.seen = Math.min(content.seen, zombie.seen.get(content) ?? 0);
    this.#options.facts.knownIds = new Set([...life.checkpoints.all()].map(({ id }) => id));
    clock.thaw();
    await life.rest();
  }
}
