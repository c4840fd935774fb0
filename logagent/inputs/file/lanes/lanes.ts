import { invariant } from "../../../../base/invariant.ts";
import { ageOf } from "./age.ts";
import { Generation } from "./generation.ts";
import { Lane } from "./lane.ts";
import type { ScanResult } from "./scan-result.ts";

/** Every generation that one task knows, by key and by lane. */
export class Lanes {
  readonly #byKey = new Map<string, Generation>();
  readonly #byPath = new Map<string, Lane>();
  /** Each look asks for the lane of its file, and a map finds an object faster than a path. */
  readonly #byGeneration = new Map<Generation, Lane>();

  get generations(): IteratorObject<Generation> {
    return this.#byKey.values();
  }

  get(key: string): Generation | undefined {
    return this.#byKey.get(key);
  }

  at(path: string): Lane | undefined {
    return this.#byPath.get(path);
  }

  of(generation: Generation): Lane {
    const lane = this.#byGeneration.get(generation);
    invariant(lane !== undefined, "a generation is in its lane");
    return lane;
  }

  /** Adds the generation of a scan result, or brings it up to date. */
  enter(scanResult: ScanResult, nowMs: number): Generation {
    const known = this.#byKey.get(scanResult.key);
    const generation = known ?? new Generation(scanResult, nowMs);
    const isLive = scanResult.place.kind === "live";
    // Nearly every scan result is of a live file that is still open.
    if (isLive && generation.isLive && generation.isHeld) return generation;
    const isBack = isLive && !generation.isLive;
    const wasInOrder = generation.isHeld || generation.hasTrueAge;
    if (isLive) generation.movedAtMs = undefined;
    else generation.movedAtMs ??= nowMs;
    generation.isMatched = scanResult.isMatched;
    generation.age = ageOf(scanResult);
    if (!generation.isHeld) generation.record = scanResult.record;
    if (isBack && generation.state === "drained") generation.become("open", nowMs);
    if (known?.lane !== scanResult.lane || isBack || (!wasInOrder && generation.hasTrueAge))
      this.#place(generation, scanResult.lane);
    return generation;
  }

  /** The pattern no longer finds an open file. `writtenMs` is the time of its last write. */
  lostSight(
    generation: Generation,
    { writtenMs, nowMs }: { readonly writtenMs: number; readonly nowMs: number },
  ): void {
    generation.movedAtMs ??= nowMs;
    generation.isMatched = false;
    generation.age = { ...generation.age, writtenMs, foundMs: generation.record?.foundAtMs };
  }

  /** The kernel has given an open file another identity. */
  rekey(generation: Generation, key: string): void {
    const twin = this.#byKey.get(key);
    if (twin !== undefined) this.remove(twin);
    this.#byKey.delete(generation.key);
    generation.key = key;
    this.#byKey.set(key, generation);
  }

  /** Other tasks hold a generation of each of these paths, and of no other. */
  awaitHandovers(paths: ReadonlySet<string>, nowMs: number): void {
    for (const [path, lane] of this.#byPath)
      lane.handoverSinceMs = paths.has(path) ? (lane.handoverSinceMs ?? nowMs) : undefined;
  }

  remove(generation: Generation): void {
    this.#byKey.delete(generation.key);
    const lane = this.#byGeneration.get(generation);
    this.#byGeneration.delete(generation);
    lane?.remove(generation);
    if (lane?.generations.length === 0) this.#byPath.delete(generation.lane);
  }

  #place(generation: Generation, path: string): void {
    const lane = this.#byPath.get(path) ?? new Lane();
    this.remove(generation);
    generation.lane = path;
    this.#byGeneration.set(generation, lane);
    lane.add(generation);
    this.#byPath.set(path, lane);
    this.#byKey.set(generation.key, generation);
  }
}
