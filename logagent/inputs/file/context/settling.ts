import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { LEFT_OUT } from "../shared/file-claims.ts";
import type { ContentLedger } from "./content-ledger.ts";
import type { TailDeps } from "./tail-deps.ts";

/** Tracks closed contents that still wait for acknowledgements. No task resumes such a content before they arrive. */
export class Settling {
  readonly #deps: Pick<TailDeps, "checkpoints" | "claims">;
  readonly #holder: object;
  readonly #ledgers = new Map<Checkpoint, ContentLedger>();
  readonly #writtenOff = new Set<Checkpoint>();

  /** `holder` is the name under which the task claims its files. */
  constructor(deps: Pick<TailDeps, "checkpoints" | "claims">, holder: object) {
    this.#deps = deps;
    this.#holder = holder;
  }

  get ledgers(): ReadonlyMap<Checkpoint, ContentLedger> {
    return this.#ledgers;
  }

  add(ledger: ContentLedger): void {
    if (ledger.isSettled) {
      ledger.detach();
      return;
    }
    this.#deps.claims.takeContent(ledger.record, this.#holder);
    this.#ledgers.set(ledger.record, ledger);
  }

  /** The offset after the last byte that is acknowledged or in flight. */
  sentTo(record: Checkpoint): number {
    return this.#ledgers.get(record)?.sentTo ?? record.offset;
  }

  /** Removes the record of a content that is written off. The record stays while bytes are in flight, so a crash reports them as lost. */
  retire(record: Checkpoint): void {
    const { checkpoints } = this.#deps;
    if (!this.#ledgers.has(record)) {
      checkpoints.remove(record);
      return;
    }
    checkpoints.raiseSeen(record, this.sentTo(record));
    checkpoints.setReplaced(record, true);
    this.#writtenOff.add(record);
  }

  isRetired(record: Checkpoint): boolean {
    return this.#writtenOff.has(record);
  }

  dropSettled(): void {
    for (const ledger of this.#ledgers.values()) if (ledger.isSettled) this.#drop(ledger);
  }

  /**
   * Returns the contents whose lines the sink may drop when the task ends. The sink keeps lines that are in no file, if an entry still
   * ships their path.
   */
  dispensable(): readonly ContentLedger[] {
    return [...this.#ledgers.values()].filter(({ record }) => {
      const isInFile = record.cutBy === undefined && !this.#writtenOff.has(record);
      return isInFile || (this.#deps.claims.ownerOf(record.path) ?? LEFT_OUT) === LEFT_OUT;
    });
  }

  /** The task ends. Later acknowledgements move no checkpoint. */
  close(): void {
    for (const ledger of this.#ledgers.values()) this.#drop(ledger);
  }

  #drop(ledger: ContentLedger): void {
    const { checkpoints, claims } = this.#deps;
    const { record } = ledger;
    ledger.detach();
    claims.release(record.id, this.#holder);
    this.#ledgers.delete(record);
    if (!this.#writtenOff.delete(record)) return;
    if (ledger.isSettled) checkpoints.remove(record);
    else checkpoints.setReplaced(record, false);
  }
}
