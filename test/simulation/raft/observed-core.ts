import type { RaftCore, RaftStart, Ready } from "../../../store/raft/types.ts";
import { DelegatingCore } from "./delegating-core.ts";
import { LogMirror } from "./log-mirror.ts";
import type { RaftInvariants } from "./raft-invariants.ts";

/** Wraps a core and checks the Raft invariants on every Ready. */
export class ObservedCore extends DelegatingCore {
  readonly #invariants: RaftInvariants;
  readonly #id: bigint;
  readonly #log: LogMirror;
  /** The last term for which leader completeness was checked. */
  #checkedTerm = 0;

  constructor(core: RaftCore, start: RaftStart, invariants: RaftInvariants) {
    super(core);
    this.#invariants = invariants;
    this.#id = start.id;
    this.#log = new LogMirror(start);
  }

  override ready(): Ready | undefined {
    const ready = super.ready();
    if (ready === undefined) return undefined;
    const { write, committed } = ready;
    if (write?.snapshot !== undefined) this.#log.reset(write.snapshot);
    for (const entry of write?.entries ?? [])
      this.#invariants.holds(this.#id, entry, this.#log.append(entry));
    const { role, term } = this.status;
    if (role === "leader" && term > this.#checkedTerm) {
      this.#invariants.leads(this.#id, term);
      this.#invariants.leaderHolds(this.#id, term, this.#log);
      this.#checkedTerm = term;
    }
    for (const entry of committed) this.#invariants.commits(this.#id, entry, term);
    return ready;
  }
}
