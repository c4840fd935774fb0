import { pino } from "pino";
import { compileGlob, matchesAny } from "../../../base/patterns/glob.ts";
import type { Checkpoint } from "../../../logagent/state/checkpoints/checkpoint.ts";
import type { LossRecord } from "../../../logagent/state/losses/loss.ts";
import type { Content } from "./content.ts";
import { IdBook } from "./id-book.ts";
import type { Plan } from "./plan.ts";
import type { World } from "./world.ts";

/** What is known of a sequence by now: the invariants are about it. */
export class Facts {
  readonly plan: Plan;
  readonly world: World;
  readonly ids = new IdBook();
  /** That the agent has said. */
  readonly lossRecords: LossRecord[] = [];
  /** The ids of the contents that the agent has found in another file: a copy, a compressed file, or one with a new identity. */
  readonly copied: string[] = [];
  /** What happened, a line each. */
  readonly history: string[] = [];
  /** The ids that the agent has, or had, in this life. */
  knownIds = new Set<string>();
  /** It is being stopped: what it lets go of now it need not have shipped. */
  isEnding = false;
  /** A file has changed in the middle of this step, perhaps between the agent's last look at it and its closing. */
  isOvertaken = false;
  readonly #globs;
  #violation: unknown;

  constructor(plan: Plan, world: World) {
    this.plan = plan;
    this.world = world;
    this.#globs = compileGlob(world.path(plan.glob));
  }

  matches(path: string): boolean {
    return matchesAny(this.#globs, path);
  }

  /** Is it at a path of the entry, or does a link of the entry lead to it? */
  hasMatch({ inode }: Content): boolean {
    return [...inode.paths].some((path) => {
      if (this.matches(path)) return true;
      return [...this.world.links].some(([link, target]) => target === path && this.matches(link));
    });
  }

  isAbout({ id, fingerprint, ino, birthtimeNs }: Checkpoint, content: Content): boolean {
    const { firstTwin, inode } = content;
    if (firstTwin !== undefined && (ino !== inode.ino || birthtimeNs !== inode.birthNs)) return false;
    if (!this.ids.ownersOf(id, this.world.contents).includes(content)) return false;
    if (fingerprint.length === 0) return content.inode.content === content;
    return content.beginsWith(fingerprint);
  }

  /** May a loss record with this id be about the content? A fenced agent reports it under an id that no reader has seen. */
  mayName(id: string, content: Content): boolean {
    if (this.ids.mayBe(id, content)) return true;
    return this.plan.delivery !== undefined && this.ids.ownersOf(id, this.world.contents).includes(content);
  }

  /** Where the agent says what it does; nothing it says counts while `isSilent`. */
  logger(isSilent: () => boolean): pino.Logger {
    const write = (line: string) => {
      if (!isSilent()) this.#said(line);
    };
    return pino({ base: null }, { write });
  }

  /** What a check throws is kept as well: the agent bears with what its parts throw. */
  watch(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.#violation ??= error;
      throw error;
    }
  }

  /** Throws what a check has thrown within the agent. */
  rethrow(): void {
    if (this.#violation !== undefined) throw this.#violation;
  }

  #said(line: string): void {
    const said = JSON.parse(line) as { msg: string; loss?: LossRecord; file: string; copy?: string };
    if (
      said.copy !== undefined ||
      /^(file has a new device or inode|compressed file is a copy of)/.test(said.msg)
    )
      this.copied.push(said.file);
    // A copy may be shorter than what was sent. Then only its beginning can be compared.
    if (said.copy !== undefined) this.ids.forget(said.file, 0);
    if (said.loss !== undefined) this.lossRecords.push(said.loss);
    const { level, time, msg, ...fields } = said as Record<string, unknown>;
    this.history.push(`    ${msg} ${JSON.stringify(fields)}`);
  }
}
