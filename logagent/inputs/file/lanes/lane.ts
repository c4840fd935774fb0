import { compareAges } from "./age.ts";
import type { Generation, State } from "./generation.ts";

/** Another task may hold an older generation while its destination is away. The lane waits for it no longer than this. */
export const HANDOVER_WAIT_MS = 60_000;

/**
 * The generations of one path, from the oldest to the live one. Two rules keep its lines in order: generations are opened oldest first,
 * and an open one ships when the open ones before it are drained. An open file never waits for a closed one, so it always makes room.
 */
export class Lane {
  /** Since when another task holds one of its generations, in monotonic milliseconds. */
  handoverSinceMs: number | undefined;
  #generations: readonly Generation[] = [];

  get generations(): readonly Generation[] {
    return this.#generations;
  }

  /** Gives a generation its place. The others keep their order, whatever a clock that has jumped says. */
  add(generation: Generation): void {
    const compareTo = (other: Generation) => (other.hasTrueAge ? compareAges(generation.age, other.age) : 0);
    // Without a birth time the last writes are compared, and a late write makes an old file look young. The files after it correct that.
    const lastOlder =
      generation.age.bornMs === 0
        ? this.#generations.findLastIndex((other) => !other.isLive && compareTo(other) > 0)
        : -1;
    const isYounger = (other: Generation, at: number) =>
      other.isLive || (at > lastOlder && compareTo(other) < 0);
    const next = generation.isLive ? -1 : this.#generations.findIndex(isYounger);
    this.#generations = this.#generations.toSpliced(
      next === -1 ? this.#generations.length : next,
      0,
      generation,
    );
  }

  remove(generation: Generation): void {
    this.#generations = this.#generations.filter((other) => other !== generation);
  }

  mayOpen(generation: Generation): boolean {
    return !this.hasOlder(generation, "waiting");
  }

  mayShip(generation: Generation, nowMs: number): boolean {
    if (this.handoverSinceMs !== undefined && nowMs - this.handoverSinceMs < HANDOVER_WAIT_MS) return false;
    if (nowMs < (generation.awaitedSearch?.waitsUntilMs ?? 0)) return false;
    return !this.hasOlder(generation, "open");
  }

  hasOlder(generation: Generation, state: State): boolean {
    return this.#generations.find((other) => other === generation || other.state === state) !== generation;
  }
}
