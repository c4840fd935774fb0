import { basename, dirname } from "node:path";
import { compareMarks } from "../../../base/generation-name.ts";
import { KERNEL_TICK_MS } from "../disk/kernel-tick.ts";
import { compareAges } from "../lanes/age.ts";
import type { Lanes } from "../lanes/lanes.ts";
import type { TailedFile } from "./tailed-file.ts";

/** A date, with the time or the counter behind it. */
const DATE = /(?:19|20)\d\d[._:-]?[01]\d[._:-]?[0-3]\d(?:[\d._:T-]*\d)?/;
/** The last number of a name, with what separates it. */
const LAST_NUMBER = /[._-]?(\d+)(?=\D*$)/;
/** A counter behind the extension. */
const APPENDED_NUMBER = /\.\d+$/;

interface Member {
  readonly file: TailedFile;
  /** The same for all files of a series. */
  readonly key: string;
  readonly date: string | undefined;
  /** The last one in its name; 0 if there is none. */
  readonly number: number;
  /** The file that has to reach its end before this one is read. */
  waitsFor: Member | undefined;
  next: Member | undefined;
}

/**
 * Keeps the order of a log whose live file changes its name: `app-2026-12-19.log`, then `-20`; or `app.1.log`, then `app.2.log`. Each of
 * these files has its own lane. A file that was just opened waits until the one before it has been read to its end. After that both grow
 * side by side, if they do.
 */
export class Series {
  readonly #members = new Map<TailedFile, Member>();
  readonly #opened = new Set<Member>();
  readonly #lanes: Lanes;

  constructor(lanes: Lanes) {
    this.#lanes = lanes;
  }

  add(file: TailedFile, topic: string): void {
    const { lane } = file.generation;
    const name = basename(lane);
    const date = DATE.exec(name)?.[0];
    const stem =
      date === undefined
        ? name.replace(LAST_NUMBER, "")
        : name.replace(date, "*").replace(APPENDED_NUMBER, "");
    const member = {
      file,
      key: `${topic} ${dirname(lane)}/${stem}`,
      date,
      number: Number(LAST_NUMBER.exec(name)?.[1] ?? 0),
      waitsFor: undefined,
      next: undefined,
    };
    this.#members.set(file, member);
    this.#opened.add(member);
  }

  /** After a scan: puts the files that it has opened behind their predecessors. */
  link(): void {
    if (this.#opened.size === 0) return;
    const keys = new Set(this.#opened.values().map(({ key }) => key));
    const concerned = this.#members
      .values()
      .filter(({ key, file }) => keys.has(key) && this.#isLastInLane(file));
    for (const members of Map.groupBy(concerned, ({ key }) => key).values()) {
      members.sort(
        (a, b) =>
          compareMarks(a.date ?? "", b.date ?? "") ||
          compareAges(a.file.generation.age, b.file.generation.age),
      );
      for (const [at, member] of members.entries()) {
        const isWaiting = this.#opened.has(member) || member.waitsFor !== undefined;
        const before = members[at - 1];
        const isNext = member.date !== undefined || Math.abs(member.number - (before?.number ?? 0)) === 1;
        member.waitsFor = isWaiting && isNext ? before : undefined;
        member.next = members[at + 1];
        if (member.waitsFor?.file.failedReads === 0) member.waitsFor.file.lookAt(0);
      }
    }
    this.#opened.clear();
  }

  mayRead(file: TailedFile): boolean {
    const member = this.#members.get(file);
    if (member?.waitsFor === undefined) return true;
    const before = member.waitsFor.file;
    const mayEnd = before.failedReads === 0 && this.#members.has(before);
    if (mayEnd && this.#isLastInLane(file) && follows(member, before)) return false;
    member.waitsFor = undefined;
    return true;
  }

  /** A file has nothing unread. Returns the file that has waited for that. */
  reachedEnd(file: TailedFile): TailedFile | undefined {
    const member = this.#members.get(file);
    if (member?.next === undefined || member.next.waitsFor !== member || !this.mayRead(file))
      return undefined;
    member.next.waitsFor = undefined;
    return member.next.file;
  }

  remove(file: TailedFile): void {
    const member = this.#members.get(file);
    if (member === undefined) return;
    this.#members.delete(file);
    this.#opened.delete(member);
    member.waitsFor = undefined;
    member.next = undefined;
  }

  /** No file of its lane waits for such a file. So two files never wait for each other. */
  #isLastInLane({ generation }: TailedFile): boolean {
    return this.#lanes.of(generation).generations.at(-1) === generation;
  }
}

/** A number may also tell apart the logs of workers, which are written at the same time. */
function follows({ date, file }: Member, before: TailedFile): boolean {
  return date !== undefined || hasEndedBefore(before, file);
}

/** Has the program gone on from one file to the other? */
export function hasEndedBefore({ mtimeMs }: TailedFile, { generation: { age } }: TailedFile): boolean {
  return mtimeMs <= (age.bornMs || age.writtenMs) + KERNEL_TICK_MS;
}
