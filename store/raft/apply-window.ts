import { invariant } from "../../base/invariant.ts";
import { payloadSize } from "./entry-bytes.ts";
import type { Entry } from "./types.ts";

/** Flow control for applying: tracks the committed entries that were returned in a Ready but are not applied yet. */
export class ApplyWindow {
  readonly #bytesMax: number;
  #applied: number;
  #applying: number;
  /** Payload bytes of the entries in (applied, applying]. */
  #bytes = 0;
  /** If set, no more entries are released until the next `appliedTo`. */
  #isPaused = false;

  /** `bytesMax` limits the outstanding bytes. A single entry may exceed it. */
  constructor(start: { readonly applied: number; readonly bytesMax: number }) {
    this.#applied = start.applied;
    this.#applying = start.applied;
    this.#bytesMax = start.bytesMax;
  }

  get applied(): number {
    return this.#applied;
  }

  get applying(): number {
    return this.#applying;
  }

  get availableBytes(): number {
    return this.#bytesMax - this.#bytes;
  }

  /** Whether any entry up to index `last` can be released now. */
  canReleaseUpTo(last: number): boolean {
    return !this.#isPaused && this.#applying < last;
  }

  acceptApplying(entries: readonly Entry[], last: number): void {
    this.#applying += entries.length;
    this.#bytes += payloadSize(entries);
    this.#isPaused = this.#bytes >= this.#bytesMax || this.#applying < last;
  }

  /** `bytes` is the payload size of the newly applied entries. */
  appliedTo(index: number, bytes: number): void {
    invariant(index <= this.#applying, `applied ${index} was handed out, up to ${this.#applying}`);
    this.#bytes -= bytes;
    this.#applied = index;
    this.#isPaused = this.#bytes >= this.#bytesMax;
  }

  /** Advances to the index of an installed snapshot, which supersedes all outstanding entries. */
  skipTo(index: number): void {
    if (index <= this.#applied) return;
    this.#applied = index;
    this.#applying = Math.max(this.#applying, index);
    this.#bytes = 0;
    this.#isPaused = false;
  }
}
