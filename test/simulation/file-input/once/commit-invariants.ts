import type { Checkpoint } from "../../../../logagent/state/checkpoints/checkpoint.ts";
import { checkInvariant } from "../../../support/simulation/violation.ts";
import type { Arrivals } from "../arrivals.ts";
import { hasReusedNumber, isBackWithoutBirth, isRenumberedAndMoved } from "../exceptions.ts";
import type { Facts } from "../facts.ts";
import {
  isCopyInDisguise,
  isCopyOfOtherName,
  isCopyOfVanished,
  isCopyUnread,
  isPackedAcrossJump,
  timesWritten,
} from "./exceptions.ts";
import type { LogJudge } from "./model-log.ts";
import type { Lines, Transaction } from "./model-producer.ts";

type Positions = ReadonlyMap<string, Buffer>;

interface Commit {
  readonly id: string;
  readonly path: string;
  readonly from: number;
  readonly to: number;
  readonly bytes: Buffer;
  /** Its position has vanished from the topic, and none has taken its place. Only a data folder can know of it. */
  isUnproven: boolean;
}

/** What a reader with read_committed has seen, and the invariants about that and about the positions. */
export class CommitInvariants implements LogJudge {
  readonly #facts: Facts;
  readonly #arrivals: Arrivals;
  /** The ids whose position has ever said that their file was cut. */
  readonly #cutIds = new Set<string>();
  /** By id: those that were known as cut before its first position. */
  readonly #cutBefore = new Map<string, ReadonlySet<string>>();
  #commits: Commit[] = [];

  constructor(facts: Facts, arrivals: Arrivals) {
    this.#facts = facts;
    this.#arrivals = arrivals;
  }

  /** The ids under which something is committed. */
  get ids(): readonly string[] {
    return this.#commits.map(({ id }) => id);
  }

  delivered(lines: Lines): void {
    this.#facts.ids.resume(lines.file.id);
    this.#arrivals.delivered(lines, lines.bytes);
  }

  committed({ parcels, writes }: Transaction, positions: Positions): void {
    for (const { key, value } of writes)
      this.#facts.history.push(`    committed ${key} ${value ?? "deleted"}`);
    for (const parcel of parcels) this.#arrivals.settles(parcel);
    this.#facts.watch(() => this.#checkCommit(parcels, positions));
  }

  #checkCommit(parcels: readonly Lines[], positions: Positions): void {
    const { ids, world } = this.#facts;
    for (const { file, from, to, bytes } of parcels)
      this.#enter({ id: file.id, path: file.path, from, to, bytes, isUnproven: false });
    const offsets = this.#offsets(positions);
    for (const [id, to] of new Map(parcels.map(({ file, to }) => [file.id, to])))
      checkInvariant(
        "lines are committed with their position",
        offsets.get(id) === to,
        () => `${id} to ${to}: ${offsets.get(id)}`,
      );
    for (const [id, offset] of offsets) {
      const isSettled =
        offset === 0 || ids.contentsOf(id, world.contents).some(({ settled }) => settled.has(0, offset));
      checkInvariant("a position says only what is committed", isSettled, () => `${id}: ${offset}`);
    }
    for (const commit of this.#commits) {
      const offset = offsets.get(commit.id);
      if (offset === undefined) continue;
      commit.isUnproven &&= offset < commit.to;
      checkInvariant(
        "a position says all that is committed",
        commit.isUnproven || offset >= commit.to,
        () => `${commit.id} to ${commit.to}: ${offset}`,
      );
    }
  }

  positionsVanished(): void {
    for (const commit of this.#commits) commit.isUnproven = true;
  }

  /**
   * A session begins with this cache. A commit that neither the topic nor the cache knows has left no trace that an agent could read.
   * So its lines may come again.
   */
  sessionBegins(cache: Iterable<Checkpoint>): void {
    const offsets = new Map([...cache].map(({ id, offset }) => [id, offset]));
    this.#commits = this.#commits.filter(
      ({ id, to, isUnproven }) => !isUnproven || to <= (offsets.get(id) ?? 0),
    );
  }

  /** At rest, a start from the topic alone would be as good as one from the checkpoints. */
  checkMirrored(records: Iterable<Checkpoint>, positions: Positions): void {
    const text = (offsets: Iterable<readonly [string, number]>) => [...offsets].map(String).sort().join(" ");
    const [topic, cache] = [
      text(this.#offsets(positions)),
      text([...records].map(({ id, offset }) => [id, offset])),
    ];
    checkInvariant("the topic has what the checkpoints have", topic === cache, () => `${topic} and ${cache}`);
  }

  #enter(commit: Commit): void {
    const { id, from, to } = commit;
    for (const other of this.#commits) {
      const [begin, end] = [Math.max(from, other.from), Math.min(to, other.to)];
      if (begin >= end) continue;
      const bytes = commit.bytes.subarray(begin - from, end - from);
      const before = this.#commits.filter(
        (one) => one.from <= begin && bytes.equals(one.bytes.subarray(begin - one.from, end - one.from)),
      );
      const told = () =>
        `${id}:${begin} to ${end} after ${before.map((one) => `${one.id}:${one.from}`).join(", ")}`;
      checkInvariant("an id has each offset once", other.id !== id, told);
      const holders = this.#facts.world.contents.filter((content) => content.holds(bytes, begin));
      const isCutUnknown = before.every((one) => !(this.#cutBefore.get(id) ?? this.#cutIds).has(one.id));
      const isExcused =
        isCopyUnread(holders) ||
        isCopyInDisguise(holders) ||
        holders.some((one) => one.inode.wasMovedBack === true && isBackWithoutBirth(one)) ||
        isPackedAcrossJump(holders) ||
        isCopyOfOtherName(
          holders,
          [commit, ...before].map(({ path }) => path),
        ) ||
        holders.some((one) => one.hasMoved && isRenumberedAndMoved(one)) ||
        holders.some((one) => one.isCopy && hasReusedNumber(one, this.#facts.world.contents)) ||
        (isCutUnknown && isCopyOfVanished(holders, this.#facts));
      checkInvariant(
        "a reader sees each line once",
        before.length < timesWritten(holders, end) || isExcused,
        told,
      );
    }
    this.#commits.push(commit);
  }

  /** By id. It reads the format by itself, as docs/internals/file-formats.md describes it. */
  #offsets(positions: Positions): ReadonlyMap<string, number> {
    const offsets = new Map<string, number>();
    const cutSoFar = new Set(this.#cutIds);
    for (const value of positions.values()) {
      const { file } = JSON.parse(`${value}`) as {
        readonly file?: { readonly id: string; readonly offset: number; readonly cutBy?: string };
      };
      if (file === undefined) continue;
      checkInvariant("a content has one position", !offsets.has(file.id), () => file.id);
      offsets.set(file.id, file.offset);
      if (!this.#cutBefore.has(file.id)) this.#cutBefore.set(file.id, cutSoFar);
      if (file.cutBy !== undefined) this.#cutIds.add(file.id);
    }
    return offsets;
  }
}
