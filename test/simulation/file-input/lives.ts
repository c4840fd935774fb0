import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { Checkpoint } from "../../../logagent/state/checkpoints/checkpoint.ts";
import type { ManualClock } from "../../support/fakes/manual-clock.ts";
import { checkInvariant } from "../../support/simulation/violation.ts";
import { AgentLife, type LifeOptions, type ModelEntry } from "./agent-life.ts";
import type { Arrivals } from "./arrivals.ts";
import type { Content } from "./content.ts";
import { quickDisk } from "./data-folder.ts";
import { looksRedacted } from "./exceptions.ts";
import type { Facts } from "./facts.ts";
import { IMAGE_BORN_NS } from "./file-operations.ts";
import { noteMissed } from "./findable.ts";
import type { Looks } from "./looks.ts";
import type { SteeredSink } from "./model-sink.ts";
import { pick } from "./plan.ts";
import { checkWritten } from "./written-accounts.ts";

const TOPICS = ["t", "u"];
const LOOKS_DURING_SCAN_BELOW = 4;

export interface LivesOptions {
  readonly facts: Facts;
  readonly looks: Looks;
  readonly arrivals: Arrivals;
  readonly sink: SteeredSink;
  readonly clock: ManualClock;
  readonly random: Random;
}

/** One agent after another, on one disk: how each begins and ends, and what one knows of what those before it did. */
export abstract class Lives {
  /** The agent that lives. */
  current: AgentLife | undefined;
  /** Of the data folder. */
  protected disk = quickDisk();
  readonly #options: LivesOptions;
  readonly #facts: Facts;
  #topic = 0;
  /** The entry is new to the agent that lives, and begins at the ends of files. */
  protected maySkip = false;
  #isDiskFull = false;
  /** Now, or since the agent that lives began. */
  #wasDiskFull = false;

  constructor(options: LivesOptions) {
    this.#options = options;
    this.#facts = options.facts;
  }

  /** An agent, if there is none, and its entry. */
  async start(): Promise<void> {
    const { plan, world } = this.#facts;
    this.current ??= await this.begin();
    this.current.disk.isFull = this.#isDiskFull;
    const topic = pick(TOPICS, this.#topic / TOPICS.length);
    await this.addEntry(this.current, { path: world.path(plan.glob), topic, from: plan.from });
  }

  /** All is written before it ends. */
  async stop(): Promise<void> {
    await this.ends(async (life) => {
      await life.stop();
      this.current = undefined;
      this.#options.sink.forget();
    });
  }

  async die(): Promise<void> {
    await this.ends(async (life) => {
      await life.die();
      this.current = undefined;
    });
  }

  /** The sequence is over. */
  close(): Promise<void> {
    return this.die();
  }

  /** Its machine goes down with it when `losesUnsynced`. */
  async crash({ losesUnsynced }: { readonly losesUnsynced: boolean }): Promise<void> {
    const { random, sink, arrivals } = this.#options;
    await this.die();
    if (losesUnsynced) this.disk.crash({ random });
    for (const parcel of sink.forget()) {
      // Perhaps it arrived, and only its acknowledgement did not.
      if (random.next() < 0.5) arrivals.settles(parcel);
    }
  }

  /** The agent goes on without it. */
  async removeEntry({ settles }: { readonly settles: boolean }): Promise<void> {
    if (settles) this.#options.sink.settleAll();
    await this.ends((life) => life.removeEntry());
  }

  async changeTopic(options: { readonly settles: boolean }): Promise<void> {
    await this.removeEntry(options);
    this.#topic = 1 - this.#topic;
    await this.start();
  }

  fillDisk(isFull: boolean): void {
    this.#isDiskFull = isFull;
    this.#wasDiskFull ||= isFull;
    if (this.current !== undefined) this.current.disk.isFull = isFull;
  }

  noteMissed(): void {
    noteMissed(this.#facts, this.current?.checkpoints.all());
  }

  checkWritten(): Promise<void> {
    const mayRepeatLoss = this.#facts.history.includes("lose positions");
    return checkWritten(this.disk.forProcess(), this.dataFolder, { mayRepeatLoss });
  }

  protected get dataFolder(): string {
    return `${this.#facts.world.folder}.c`;
  }

  protected async ends(end: (life: AgentLife) => Promise<void>): Promise<void> {
    this.#facts.isEnding = true;
    if (this.current !== undefined) await end(this.current);
    this.#facts.isEnding = false;
    this.noteMissed();
  }

  protected abstract begin(): Promise<AgentLife>;

  /** It does nothing if the agent has its entry. */
  protected abstract addEntry(life: AgentLife, entry: ModelEntry): Promise<void>;

  protected sourceBegins({ checkpoints }: AgentLife): void {
    const { plan, world } = this.#facts;
    this.#options.arrivals.begin(checkpoints.all());
    this.maySkip = plan.from === "end" && !checkpoints.wasApplied(world.path(plan.glob));
  }

  protected logger(): Logger {
    return this.#facts.logger(() => this.#facts.isEnding && this.current?.disk.isDead === true);
  }

  /** An agent whose ids the model hears of. */
  protected async watchedLife({ sink, clock }: Pick<LifeOptions, "sink" | "clock">): Promise<AgentLife> {
    const { facts, looks, random } = this.#options;
    const { plan, world } = facts;
    const life = await AgentLife.begin({
      disk: this.disk.forProcess(),
      clock,
      random,
      sink,
      logs: world.folder,
      chunkPoolBytes: plan.chunkPoolBytes,
      openFilesMax: plan.openFilesMax,
      isWide: plan.isWide,
      looksDuringScan: plan.seed % LOOKS_DURING_SCAN_BELOW,
      activity: () => looks.calls + this.#options.sink.deliveries,
      logger: this.logger(),
    });
    const { checkpoints } = life;
    const mint = checkpoints.create.bind(checkpoints);
    checkpoints.create = (fields) => {
      const record = mint(fields);
      this.#minted(record);
      return record;
    };
    const update = checkpoints.update.bind(checkpoints);
    checkpoints.update = (record, next, losses) => {
      const isSkipped =
        next.offset > record.offset &&
        next.account.acked === record.account.acked &&
        next.id === record.id &&
        next.account !== record.account;
      const reported = update(record, next, losses);
      if (isSkipped) passOver(record);
      return reported;
    };
    const passOver = (record: Checkpoint) => {
      // A copy that is shorter than what was sent of its original. The original's record answers for these bytes.
      const { content } = world.inodes.find(({ ino }) => ino === record.ino) ?? {};
      if (content === undefined) return;
      if (!content.isCopy && content.firstTwin === undefined && !looksRedacted(content)) return;
      content.noteSent(0, record.offset);
      content.noteSettled(0, record.offset);
    };
    const remove = checkpoints.remove.bind(checkpoints);
    checkpoints.remove = (record) => {
      remove(record);
      // Of an empty file that nothing tells from another one: whoever looks at it next knows nothing of it.
      if (record.birthtimeNs !== 0n) return;
      const { content } = world.inodes.find(({ ino }) => ino === record.ino) ?? {};
      if (record.seen === 0) facts.knownIds.delete(record.id);
      if (record.seen === 0 && content?.unreadFrom === 0) content.seen = 0;
      // Under a name that is not the log's, a new content may be a stranger's that has got the inode number.
      if (
        content !== undefined &&
        content.sent.prefix < content.size &&
        checkpoints.find(record).length === 0 &&
        !facts.hasMatch(content)
      ) {
        facts.knownIds.delete(record.id);
        Object.assign(content, { seen: 0, missed: true });
      }
    };
    return life;
  }

  #minted({ id, ino, birthtimeNs, path, offset }: Checkpoint): void {
    const { world, ids, knownIds, history } = this.#facts;
    const inode = world.inodes.find(
      (one) => (birthtimeNs === IMAGE_BORN_NS ? (one.formerIno ?? one.ino) : one.ino) === ino,
    );
    checkInvariant("an id is minted for a file", inode !== undefined, () => `${path} ${ino}`);
    ids.minted(id, inode.content);
    // The file may have been truncated since the agent looked for its end.
    const measured = world.contents.findLast((one) => one.inode === inode && one.size >= offset);
    if (offset > 0)
      for (const content of [inode.content, measured ?? []].flat()) this.#skipped(content, offset);
    knownIds.add(id);
    history.push(`  ${id} is minted for ${inode.content}`);
  }

  /** It is read from `offset` on: it was there before the entry. */
  #skipped(content: Content, offset: number): void {
    checkInvariant(
      "only what was there before the entry is skipped",
      this.maySkip,
      () => `${content} to ${offset}`,
    );
    content.noteSent(0, offset);
    content.noteSettled(0, offset);
  }

  /** An agent begins, and this is all that it knows. */
  protected remembers(records: readonly Checkpoint[]): void {
    const { plan, world, ids } = this.#facts;
    // What is not on disk because that was full comes again under another id. A transaction would have had its id.
    if (this.#wasDiskFull && plan.delivery === undefined)
      ids.endOthers(records.filter(tells).map(({ id }) => id));
    this.#wasDiskFull = this.#isDiskFull;
    this.#facts.knownIds = new Set(records.map(({ id }) => id));
    ids.remembered(this.#facts.knownIds);
    for (const record of records) {
      const { id, ino, birthtimeNs, seen, furthest } = record;
      ids.forget(id, furthest?.to ?? 0);
      const file = world.inodes.find((inode) => inode.ino === ino && inode.birthNs === birthtimeNs);
      const isShorter = file !== undefined && file.content.size < seen;
      if (isShorter && record.isUnsure === true) ids.end(id);
    }
    for (const content of world.contents) {
      // What is known of a copy says nothing of the file that it was copied from.
      const known = records.filter(
        (record) => this.#facts.isAbout(record, content) && (record.isPacked || isOfFile(record, content)),
      );
      content.seen = Math.min(content.seen, Math.max(0, ...known.map((record) => record.seen)));
    }
    noteMissed(this.#facts, records);
  }
}

/** Was it made for the file of a content, as the agent tells files apart? */
function isOfFile({ ino, birthtimeNs }: Checkpoint, { inode }: Content): boolean {
  return ino === inode.ino && birthtimeNs === inode.birthNs;
}

/** Does a record say by what its file would be known again, whatever becomes of it? */
function tells({ fingerprint }: Checkpoint): boolean {
  return fingerprint.length > 0;
}
